"""Clients that record their sends. Only the producer and the transport are replaced, so the encoding is real."""

import uuid
from collections.abc import Awaitable, Callable
from typing import Any, NoReturn, cast

from .._client import AsyncClient, Client
from .._deadline import Deadline
from .._exchange import Response
from .._json import dumps, loads
from .._message import Item, SendResult
from .._producer import Producer
from .._token import TokenSource
from .._transport import Transport
from ..errors import ClosedError, UnsupportedError
from .sent import SentMessage, read_item


class _Recorder(Transport):
    """A transport without brokers. None of its coroutines ever waits."""

    def __init__(self) -> None:
        super().__init__([], TokenSource(None, 0), None, 0, None)
        self.messages: list[SentMessage] = []
        self.failure: Exception | None = None

    def record(self, items: list[dict[str, Any]]) -> list[SendResult]:
        self.check_usable()
        if self.failure is not None:
            raise self.failure

        messages = [read_item(item) for item in items]
        self.messages.extend(messages)
        return [_result_of(message) for message in messages]

    async def request(self, method: str, path: str, **options: Any) -> Response:
        if path != "/api/v1/transaction":
            raise _needs_broker(f"{method} {path}")

        transaction = loads(options["body"])
        if transaction["kv"] or transaction["timers"]:
            raise _needs_broker("a transaction with key-value or timer operations")

        push, *acks = transaction["operations"]
        results = [_transaction_entry(result) for result in self.record(push["items"])]
        body = dumps({"success": True, "results": results + acks})
        return Response(200, {}, body.encode(), "the recording client")

    async def require_binary_support(self) -> None:
        self.check_usable()

    def move_to_thread(self) -> NoReturn:
        raise _needs_broker("a worker")

    def wait_slots(self) -> NoReturn:
        raise _needs_broker("a wait for a job")

    def check_usable(self) -> None:
        if self._closed:
            raise ClosedError("the client is closed")


class _RecordingProducer(Producer):
    _transport: _Recorder

    async def send(self, queue: str, items: list[Item], deadline: Deadline | None = None) -> list[SendResult]:
        return self._transport.record([loads(item.json) for item in items])


class _Recording:
    """What both recording clients offer."""

    _recorder: _Recorder

    def sent(self, queue: str | None = None) -> list[SentMessage]:
        """Return the messages of one queue or of all, in order. Those of `submit` and of commits are included."""
        return [message for message in self._recorder.messages if queue in (None, message.queue)]

    def clear(self) -> None:
        """Discard the recorded messages."""
        self._recorder.messages.clear()

    def fail_sends(self, error: Exception | None) -> None:
        """Have sends and commits raise this error and record nothing. None lets them succeed again."""
        self._recorder.failure = error


class AsyncRecordingClient(_Recording, AsyncClient):
    """An AsyncClient that records its sends. Whatever needs a broker raises UnsupportedError."""

    def __init__(self) -> None:
        self._recorder = _Recorder()
        self._transport = self._recorder
        self._producer = _RecordingProducer(self._recorder)


class RecordingClient(_Recording, Client):
    """A Client that records its sends. Whatever needs a broker raises UnsupportedError."""

    def __init__(self) -> None:
        self._inner = AsyncRecordingClient()
        self._recorder = self._inner._recorder

    def close(self) -> None:
        """Refuse further sends. The recorded messages stay."""
        self._call(lambda client: client._transport.aclose())

    def _submit(self, function: object) -> NoReturn:
        raise _needs_broker("a worker")

    def _call[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Run the coroutine without an event loop, which would open a pair of sockets."""
        try:
            next(function(self._inner).__await__())
        except StopIteration as end:
            return cast(T, end.value)
        raise _needs_broker("a call that waits")


def _result_of(message: SentMessage) -> SendResult:
    message_id = str(uuid.uuid4())
    if message.delay is None and message.deliver_at is None:
        return SendResult("queued", message.transaction_id, message_id)
    return SendResult("scheduled", message.transaction_id, message_id, timer_key=message_id)


def _transaction_entry(result: SendResult) -> dict[str, object]:
    return {
        "type": "push",
        "transactionId": result.transaction_id,
        "messageId": result.message_id,
        "timerKey": result.timer_key,
    }


def _needs_broker(what: str) -> UnsupportedError:
    return UnsupportedError(
        f"{what} needs a broker, and a recording client only records sends; "
        "test handlers with run_handler, or use a real client with `waggle dev`"
    )

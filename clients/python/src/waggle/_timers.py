"""Timers: messages that are delivered later, under a key that the application chooses."""

import base64
from collections.abc import Coroutine, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, Unpack

from ._duration import parse_optional_time, parse_time
from ._eager import eager
from ._json import dumps, loads
from ._message import (
    Message,
    SendOptions,
    check_name,
    is_binary,
    message_of,
    metadata_fields,
    partition_of,
    shown_payload,
    timing_fields,
    transaction_id_of,
    with_payload,
)
from ._page import Page, read_page
from ._transport import Response, path_segment
from .errors import InvalidRequestError
lazy from ._client import AsyncClient, Client


@dataclass(frozen=True)
class TimerResult:
    """The outcome of scheduling or cancelling a timer."""

    status: Literal["scheduled", "rescheduled", "cancelled", "absent"]
    """A timer is "absent" if it has fired or never existed."""
    timer_key: str
    """Identifies the timer within its queue."""
    transaction_id: str | None
    """The message's transaction ID, if the broker reports it."""
    message_id: str | None
    """The ID under which a scheduled message will be delivered."""
    deliver_at: datetime | None
    """When a scheduled timer is due."""


@dataclass(frozen=True)
class Timer:
    """A timer that has not fired. In a list, it has no payload or metadata."""

    timer_key: str
    """Identifies the timer within its queue."""
    deliver_at: datetime
    """When the timer is due."""
    transaction_id: str
    """The message's transaction ID."""
    message_id: str
    """The ID under which the message will be delivered."""
    partition: str | None
    """The message's partition, unless its key selects it."""
    data: Any = field(repr=False)
    """The payload. If another client has compressed it, this holds the Zstandard bytes."""
    key: str | None
    """The message's key."""
    headers: Mapping[str, str] = field(repr=False)
    """The message's headers."""
    schema_version: int | None
    """The message's schema version."""
    attempts: int
    """How often the timer has failed to fire."""
    last_error: str | None
    """Why it last failed."""
    dead: bool
    """Whether the broker has given up. Scheduling the timer again revives it."""


def encode_schedule(queue: str, timer_key: str, message: Message[Any]) -> str:
    """Encode the operation that schedules a timer."""
    timing = timing_fields(message)
    if not timing:
        raise InvalidRequestError("a timer needs delay or deliver_at")

    transaction_id = transaction_id_of(message)
    fields = {**_identity("schedule", queue, timer_key), "txn": transaction_id, **metadata_fields(message), **timing}
    if "key" not in fields:
        fields.setdefault("partition", str(partition_of(transaction_id)))

    if is_binary(message.data):
        return with_payload(fields, message.data)
    return dumps({**fields, "payload": base64.b64encode(dumps(message.data).encode()).decode()})


def encode_cancel(queue: str, timer_key: str) -> str:
    """Encode the operation that cancels a timer."""
    return dumps(_identity("cancel", queue, timer_key))


def read_result(fields: Mapping[str, Any]) -> TimerResult:
    """Decode the result of a timer operation."""
    return TimerResult(
        status=fields["status"],
        timer_key=fields["timerKey"],
        transaction_id=fields.get("txn"),
        message_id=fields.get("messageId"),
        deliver_at=parse_optional_time(fields.get("deliverAt")),
    )


class AsyncTimers:
    """The timers of one queue. Get them from `AsyncClient.timers`.

    A write is not repeated once it may have been applied, because a timer that has fired meanwhile would fire again.
    """

    def __init__(self, client: AsyncClient, queue: str) -> None:
        self._transport = client._transport
        self.queue = check_name(queue, "the queue name")

    @eager
    def schedule(self, timer_key: str, data: Any, **options: Unpack[SendOptions]) -> Coroutine[Any, Any, TimerResult]:
        """Create or replace a timer. It takes the options of `send`, and needs `delay` or `deliver_at`."""
        operation = encode_schedule(self.queue, timer_key, message_of(data, options))
        return self._schedule(operation, is_binary(data))

    async def _schedule(self, operation: str, binary: bool) -> TimerResult:
        if binary:
            await self._transport.require_binary_support()
        return await self._write(operation)

    async def cancel(self, timer_key: str) -> bool:
        """Remove a timer. Return False if it has fired or never existed."""
        result = await self._write(encode_cancel(self.queue, timer_key))
        return result.status == "cancelled"

    async def get(self, timer_key: str) -> Timer | None:
        """Return a timer, or None if it has fired, was cancelled or never existed."""
        response = await self._get(f"/{path_segment(timer_key)}", {})
        return response.read(lambda fields: _read_timer(fields) if fields["found"] else None)

    async def list(self, *, after: str | None = None, limit: int = 100) -> Page[Timer]:
        """Return up to `limit` timers, at most 1,000, whose keys come after `after`."""
        response = await self._get("", {"after": after, "limit": limit})
        return response.read(lambda fields: read_page(fields, "rows", _read_timer))

    async def _write(self, operation: str) -> TimerResult:
        response = await self._transport.request(
            "POST", "/api/v1/timers", body=f"[{operation}]", affinity=self.queue, repeatable=False, limited=True
        )
        return response.read(lambda body: read_result(body["results"][0]))

    async def _get(self, suffix: str, query: Mapping[str, str | int | None]) -> Response:
        path = f"/api/v1/timers/{path_segment(self.queue)}{suffix}"
        return await self._transport.request("GET", path, query=query, repeatable=True, limited=True)


class Timers:
    """The blocking form of AsyncTimers. Get them from `Client.timers`."""

    def __init__(self, client: Client, queue: str) -> None:
        self._client = client
        self.queue = check_name(queue, "the queue name")

    def schedule(self, timer_key: str, data: Any, **options: Unpack[SendOptions]) -> TimerResult:
        """Create or replace a timer. It takes the options of `send`, and needs `delay` or `deliver_at`."""
        operation = encode_schedule(self.queue, timer_key, message_of(data, options))
        return self._client._call(lambda client: client.timers(self.queue)._schedule(operation, is_binary(data)))

    def cancel(self, timer_key: str) -> bool:
        """Remove a timer. Return False if it has fired or never existed."""
        return self._client._call(lambda client: client.timers(self.queue).cancel(timer_key))

    def get(self, timer_key: str) -> Timer | None:
        """Return a timer, or None if it has fired, was cancelled or never existed."""
        return self._client._call(lambda client: client.timers(self.queue).get(timer_key))

    def list(self, *, after: str | None = None, limit: int = 100) -> Page[Timer]:
        """Return up to `limit` timers, at most 1,000, whose keys come after `after`."""
        return self._client._call(lambda client: client.timers(self.queue).list(after=after, limit=limit))


def _identity(op: str, queue: str, timer_key: str) -> dict[str, object]:
    return {"op": op, "queue": check_name(queue, "the queue name"), "timerKey": check_name(timer_key, "timer_key")}


def _read_timer(fields: Mapping[str, Any]) -> Timer:
    data = None
    if fields.get("payload"):
        data = base64.b64decode(fields["payload"])
        if not fields.get("payloadZstd"):
            data = shown_payload(loads(data), fields.get("wire"))

    return Timer(
        timer_key=fields["timerKey"],
        deliver_at=parse_time(fields["deliverAt"]),
        transaction_id=fields["txn"],
        message_id=fields["messageId"],
        partition=fields.get("partition") or None,
        data=data,
        key=fields.get("key"),
        headers=fields.get("headers") or {},
        schema_version=fields.get("schemaVersion"),
        attempts=fields["attempts"],
        last_error=fields.get("lastError"),
        dead=fields["dead"],
    )

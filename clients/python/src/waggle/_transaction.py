"""Transactions: sends, acks, key-value operations and timers that commit together or not at all."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol, Self, Unpack

from . import _kv, _settlement, _timers
from ._deadline import Deadline
from ._duration import Duration
from ._json import dumps, with_member
from ._kv import KVResult
from ._message import (
    Item,
    SendOptions,
    SendResult,
    check_name,
    delay_ignored,
    encode_item,
    is_binary,
    message_of,
    partition_of,
)
from ._refusal import error_of_reason
from ._reports import reports_of
from ._timers import TimerResult
from ._transport import Response
from .errors import InvalidRequestError, PreconditionError, WaggleError
lazy from ._client import AsyncClient, Client


class Ackable(Protocol):
    """The fields of a Job that identify its delivery."""

    @property
    def transaction_id(self) -> str: ...
    @property
    def partition_id(self) -> str: ...
    @property
    def lease_id(self) -> str: ...
    @property
    def group(self) -> str: ...
    @property
    def offset(self) -> int | None: ...


@dataclass(frozen=True)
class TransactionResult:
    """The results of a committed transaction. Each kind is in the order of its calls."""

    sends: tuple[SendResult, ...]
    """The results of `send`."""
    kv: tuple[KVResult, ...]
    """The results of the `kv_` methods."""
    timers: tuple[TimerResult, ...]
    """The results of `schedule_timer` and `cancel_timer`."""


@dataclass(frozen=True)
class _Ack:
    job: Ackable
    json: str

    def encode(self) -> str:
        """Add the result only now, so that the handler can set it at any time before the commit."""
        return with_member(self.json, "result", reports_of(self.job).result)

    def confirm(self, response: Response) -> None:
        _settlement.settle(self.job)

        listener = reports_of(self.job).listener
        if listener is not None:
            listener.committed(response)


class _Builder:
    """Collects encoded operations. Each method returns the transaction, so that calls can be chained.

    A key-value write that is not applied rolls the transaction back only if it has `required=True`.
    """

    def __init__(self) -> None:
        self._items: list[Item] = []
        self._acks: list[_Ack] = []
        self._kv: list[str] = []
        self._timers: list[str] = []
        self._affinity: str | None = None
        self._queues: set[str] = set()
        self._has_binary = False
        self._spent = False

    def send(self, queue: str, data: Any, **options: Unpack[SendOptions]) -> Self:
        """Send a message. Message describes the options. It is never spooled."""
        self._check_open()
        item = encode_item(check_name(queue, "the queue name"), message_of(data, options))
        item.place(partition_of(item.transaction_id))

        self._items.append(item)
        self._queues.add(queue)
        self._affinity = self._affinity or queue
        self._has_binary |= item.binary
        return self

    def ack(self, job: Ackable) -> Self:
        """Complete a job, with its result. If its lease has ended, the transaction rolls back with LeaseLostError."""
        self._check_open()
        if not getattr(job, "lease_id", None):  # The broker would accept the ack without checking a lease.
            raise InvalidRequestError("ack takes the Job that a worker gave to its handler")
        if _settlement.is_settled(job):  # The broker could accept the ack, and apply the other operations twice.
            raise InvalidRequestError("an earlier transaction has acknowledged this job; ack it only once")
        if any(job is ack.job for ack in self._acks):
            return self

        fields: dict[str, object] = {
            "type": "ack",
            "status": "completed",
            "transactionId": job.transaction_id,
            "partitionId": job.partition_id,
            "leaseId": job.lease_id,
            "consumerGroup": job.group,
        }
        if job.offset is not None:
            fields["offset"] = job.offset
        else:  # With partition delivery, this keeps the job's earlier failures from counting against the next job.
            fields["sequential"] = True

        self._acks.append(_Ack(job, dumps(fields)))
        return self

    def kv_get(self, namespace: str, key: str) -> Self:
        """Read a key, after the transaction's earlier writes."""
        return self._add_kv("get", namespace, key)

    def kv_put(
        self,
        namespace: str,
        key: str,
        value: Any,
        *,
        ttl: Duration | None = None,
        if_version: int | None = None,
        required: bool = True,
    ) -> Self:
        """Set a key; see AsyncKV.put. A write that is not applied rolls everything back, unless `required` is False."""
        expiry = _kv.expiry_fields(ttl)
        return self._add_kv("put", namespace, key, value=value, expect=if_version, required=required, **expiry)

    def kv_put_if_absent(
        self, namespace: str, key: str, value: Any, *, ttl: Duration | None = None, required: bool = True
    ) -> Self:
        """Set a key unless it exists. An existing key rolls everything back, unless `required` is False."""
        return self._add_kv("putIfAbsent", namespace, key, value=value, required=required, **_kv.expiry_fields(ttl))

    def kv_increment(
        self,
        namespace: str,
        key: str,
        delta: float = 1,
        *,
        ttl: Duration | None = None,
        min: float | None = None,
        max: float | None = None,
        required: bool = True,
    ) -> Self:
        """Add to a number; see AsyncKV.increment. `required` is as in `kv_put`."""
        expiry = _kv.expiry_fields(ttl)
        return self._add_kv("incr", namespace, key, delta=delta, min=min, max=max, required=required, **expiry)

    def kv_delete(
        self, namespace: str, key: str, *, if_version: int | None = None, required: bool | None = None
    ) -> Self:
        """Remove a key. `required` is as in `kv_put`, but without `if_version` its default is False."""
        if required is None:
            required = if_version is not None
        return self._add_kv("delete", namespace, key, expect=if_version, required=required)

    def schedule_timer(self, queue: str, timer_key: str, data: Any, **options: Unpack[SendOptions]) -> Self:
        """Create or replace a timer; see AsyncTimers.schedule."""
        self._check_open()
        self._timers.append(_timers.encode_schedule(queue, timer_key, message_of(data, options)))
        self._has_binary |= is_binary(data)
        return self

    def cancel_timer(self, queue: str, timer_key: str) -> Self:
        """Remove a timer if it has not fired."""
        self._check_open()
        self._timers.append(_timers.encode_cancel(queue, timer_key))
        return self

    def _add_kv(self, op: str, namespace: str, key: str, **fields: object) -> Self:
        self._check_open()
        self._kv.append(_kv.encode_operation(op, namespace, key, **fields))
        return self

    def _check_open(self) -> None:
        if self._spent:
            raise InvalidRequestError("this transaction has been or may have been committed; start a new one")

    async def _commit(self, client: AsyncClient) -> TransactionResult:
        self._check_open()
        self._spent = True
        try:
            if self._has_binary:
                await client._transport.require_binary_support()
            result = await self._apply(client)
        except WaggleError as error:
            self._spent = error.outcome_unknown
            raise

        if any(item.delayed and not sent.timer_key for item, sent in zip(self._items, result.sends, strict=True)):
            raise delay_ignored()
        return result

    async def _apply(self, client: AsyncClient) -> TransactionResult:
        for ack in self._acks:
            _settlement.begin(ack.job)

        try:
            request = partial(
                client._transport.request,
                "POST",
                "/api/v1/transaction",
                body=self._encode(),
                affinity=self._affinity,
                repeatable=False,
                has_receipt=True,
                limited=not self._acks,  # An ack must arrive within its lease.
            )
            response = await client._producer.in_order(self._queues, request, Deadline(None))
            outcome = response.read(self._read)
            if isinstance(outcome, WaggleError):
                raise outcome
        except BaseException:
            for ack in self._acks:
                _settlement.abort(ack.job)
            raise

        for ack in self._acks:
            ack.confirm(response)
        return outcome

    def _encode(self) -> str:
        items = b",".join(item.json for item in self._items).decode()
        acks = [ack.encode() for ack in self._acks]
        operations = ",".join([f'{{"type":"push","items":[{items}]}}', *acks])
        return f'{{"operations":[{operations}],"kv":[{",".join(self._kv)}],"timers":[{",".join(self._timers)}]}}'

    def _read(self, body: Mapping[str, Any]) -> TransactionResult | WaggleError:
        if not body["success"]:
            return self._read_rollback(body)

        def results(kind: str, operations: list[Any]) -> list[Mapping[str, Any]]:
            selected = [result for result in body["results"] if result["type"] == kind]
            if len(selected) != len(operations):
                raise ValueError(kind)
            return selected

        results("ack", self._acks)
        return TransactionResult(
            sends=tuple(map(_read_sent, results("push", self._items))),
            kv=tuple(map(_kv.read_result, results("kv", self._kv))),
            timers=tuple(map(_timers.read_result, results("timer", self._timers))),
        )

    def _read_rollback(self, body: Mapping[str, Any]) -> WaggleError:
        reason = body.get("cause") if body["reason"] == "db_error" else body["reason"]
        error = error_of_reason(reason, f"the transaction failed: {body.get('error') or reason}")

        if isinstance(error, PreconditionError):
            error.index = body["failedIndex"] - len(self._items) - len(self._acks)
            error.kv_reason = body.get("kvReason")
            error.version = body.get("version")
            error.value = body.get("value")
        return error


class AsyncTransaction(_Builder):
    """Operations that commit together or not at all. Get one from `AsyncClient.transaction`."""

    def __init__(self, client: AsyncClient) -> None:
        super().__init__()
        self._client = client

    async def commit(self) -> TransactionResult:
        """Apply the operations. A rollback raises DuplicateError, LeaseLostError or PreconditionError.

        If the response is lost, the client asks the brokers for it, and repeats the request only if it was not applied.
        If they cannot tell, the error has `outcome_unknown`. After any other failure, `commit` may be called again.
        """
        return await self._commit(self._client)


class Transaction(_Builder):
    """The blocking form of AsyncTransaction. Get one from `Client.transaction`."""

    def __init__(self, client: Client) -> None:
        super().__init__()
        self._client = client

    def commit(self) -> TransactionResult:
        """Apply the operations. See AsyncTransaction.commit."""
        return self._client._call(self._commit)


def _read_sent(fields: Mapping[str, Any]) -> SendResult:
    identifiers = fields["transactionId"], fields["messageId"], fields.get("timerKey")
    if fields.get("duplicate"):
        return SendResult("duplicate", *identifiers)
    return SendResult("scheduled" if fields.get("timerKey") else "queued", *identifiers)

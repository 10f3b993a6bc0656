"""Push requests that keep a queue's order when a broker spools.

A broker without its database spools messages and stores them later. Pushes then stay with that broker. If they have to
move, copies of the spooled messages go first: whichever copy is stored second is a duplicate, and the order holds.
"""

import time
from collections import OrderedDict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from ._message import Item, SendResult, delay_ignored
from ._refusal import error_of_reason
from ._transport import Response, Transport
from .errors import InvalidRequestError, OrderLostError, UnauthorizedError, UnsupportedError, WaggleError

BATCH_BYTES = 1 << 20
"""The size at which a request is full. A larger message goes alone."""
MAX_COPY_BYTES = 64 << 20
"""The limit for the copies of all queues together."""
COPY_LIFETIME = 600.0
"""The seconds after which an idle queue's copies are dropped. A resend could miss the deduplication window."""
MAX_SPOOLED_QUEUES = 10_000

# How often a load balancer may pick another broker before the pushes move.
_BROKER_TRIES = 12
_ITEM_OVERHEAD = 64

type Outcome = SendResult | WaggleError


def size_of(item: Item) -> int:
    """Return the bytes that an item counts toward the limits."""
    return len(item.json) + _ITEM_OVERHEAD


def first_batch(items: Iterable[Item], room: int) -> list[Item]:
    """Return the leading items that fit into `room` bytes, and at least one."""
    batch: list[Item] = []
    for item in items:
        room -= size_of(item)
        if batch and room < 0:
            break
        batch.append(item)
    return batch


@dataclass
class _Spooled:
    """The messages of one queue that a broker has spooled and may not have stored."""

    url: str
    instance: str | None
    """The broker process. It is None if a proxy hides its name."""
    copies: list[Item] = field(default_factory=list)
    size: int = 0
    complete: bool = True
    updated: float = 0.0

    def drop_copies(self) -> None:
        self.copies = []
        self.size = 0
        self.complete = False


class Pusher:
    """Sends push requests. The caller must not overlap those of one queue, except for delayed items."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._spooled: OrderedDict[str, _Spooled] = OrderedDict()  # The least recently updated is first.
        self._copy_bytes = 0

    async def push(self, queue: str, items: list[Item]) -> list[Outcome]:
        """Return the outcome of each item, or raise the failure of the whole request."""
        if items[0].delayed:  # These are never spooled, so any broker will do.
            _, outcomes = await self._request(queue, items, None)
            return outcomes

        spooled = self._spooled.get(queue)
        if spooled is not None and time.monotonic() - spooled.updated > COPY_LIFETIME:
            self._drop_copies(spooled)

        try:
            response, outcomes = await self._request(queue, items, spooled)
        except WaggleError as failure:
            if spooled is None or not _is_gone(spooled, failure):
                raise
            response, outcomes = await self._push_elsewhere(queue, items, spooled, failure.outcome_unknown)

        self._remember(queue, _updated(self._forget(queue), response, items, outcomes))
        return outcomes

    async def _push_elsewhere(
        self, queue: str, items: list[Item], spooled: _Spooled, unknown: bool
    ) -> tuple[Response, list[Outcome]]:
        try:
            await self._move(queue, spooled)
        except WaggleError as failure:
            failure.outcome_unknown = unknown  # The failure is about the copies, not about these items.
            raise

        try:
            response, outcomes = await self._request(queue, items, self._spooled.get(queue))
        except WaggleError as failure:
            failure.outcome_unknown |= unknown
            raise

        for outcome in outcomes:
            if isinstance(outcome, WaggleError):
                outcome.outcome_unknown |= unknown
        return response, outcomes

    async def _move(self, queue: str, spooled: _Spooled) -> None:
        """Send the copies to another broker. After a temporary failure, the next push starts over."""
        cause = None
        if spooled.complete:
            try:
                moved = await self._resend(queue, spooled.copies)
            except WaggleError as failure:
                if failure.retryable or isinstance(failure, UnauthorizedError):
                    raise
                cause = failure
            else:
                self._forget(queue)
                self._remember(queue, moved)
                return

        self._forget(queue)
        raise OrderLostError(
            "the broker that spooled earlier messages is gone, so later ones may overtake them until its spool is "
            "replayed; send this message again to accept that"
        ) from cause

    async def _resend(self, queue: str, copies: list[Item]) -> _Spooled | None:
        moved = None
        while copies:
            batch = first_batch(copies, BATCH_BYTES)
            response, outcomes = await self._request(queue, batch, moved)
            for outcome in outcomes:
                if isinstance(outcome, WaggleError):
                    raise outcome

            moved = _updated(moved, response, batch, outcomes)
            copies = copies[len(batch) :]
        return moved

    async def _request(self, queue: str, items: list[Item], to: _Spooled | None) -> tuple[Response, list[Outcome]]:
        body = b'{"items":[%b]}' % b",".join(item.json for item in items)
        try:
            response, unknown = await self._post(queue, body, to)
        except InvalidRequestError as refusal:
            if any(item.binary for item in items) and not refusal.outcome_unknown:
                await self._refuse_old_broker()
            raise

        outcomes = response.read(
            lambda results: [_outcome(item, result, unknown) for item, result in zip(items, results, strict=True)]
        )

        # Perhaps only this broker has lost its database.
        if to is None and any(isinstance(outcome, WaggleError) and outcome.retryable for outcome in outcomes):
            self._transport.take_down(response.url, "it could not store a message")
        return response, outcomes

    async def _refuse_old_broker(self) -> None:
        """Raise UnsupportedError for a broker before 0.4.0, which refuses a binary push without naming the remedy."""
        try:
            await self._transport.require_binary_support()
        except UnsupportedError:
            raise
        except WaggleError:
            return  # The push's own refusal says more.

    async def _post(self, queue: str, body: bytes, to: _Spooled | None) -> tuple[Response, bool]:
        """Return the response, and whether an earlier attempt may have been applied."""
        unknown = False
        tries = 0
        while True:
            try:
                response = await self._transport.request(
                    "POST",
                    "/api/v1/push",
                    body=body,
                    headers={"waggle-if-broker": to.instance} if to and to.instance else None,
                    affinity=queue,
                    prefer=to.url if to else None,
                    pinned=to is not None and to.instance is None,
                    repeatable=True,
                    message_route=True,
                    limited=True,
                    rounds=1,
                )
                return response, unknown or response.repeated
            except WaggleError as failure:
                unknown |= failure.outcome_unknown
                failure.outcome_unknown = unknown
                tries += 1
                if to is None or failure.status != 421 or tries == _BROKER_TRIES:
                    raise

    def _forget(self, queue: str) -> _Spooled | None:
        spooled = self._spooled.pop(queue, None)
        if spooled is not None:
            self._copy_bytes -= spooled.size
        return spooled

    def _remember(self, queue: str, spooled: _Spooled | None) -> None:
        if spooled is None:
            return

        self._spooled[queue] = spooled
        self._copy_bytes += spooled.size
        if len(self._spooled) > MAX_SPOOLED_QUEUES:
            self._forget(next(iter(self._spooled)))

        for oldest in self._spooled.values():
            if self._copy_bytes <= MAX_COPY_BYTES:
                break
            self._drop_copies(oldest)

    def _drop_copies(self, spooled: _Spooled) -> None:
        self._copy_bytes -= spooled.size
        spooled.drop_copies()


def _is_gone(spooled: _Spooled, failure: WaggleError) -> bool:
    if spooled.instance is None:
        return failure.retryable and failure.status not in (401, 429)
    return failure.status == 421


def _updated(
    spooled: _Spooled | None, response: Response, items: list[Item], outcomes: list[Outcome]
) -> _Spooled | None:
    """Return what is spooled after a response."""
    statuses = [outcome.status for outcome in outcomes]
    if "queued" in statuses or "duplicate" in statuses:  # The broker has replayed the queue.
        spooled = None

    buffered = [item for item, status in zip(items, statuses, strict=True) if status == "buffered"]
    if not buffered:
        return spooled

    spooled = spooled or _Spooled(response.url, response.headers.get("waggle-broker"))
    spooled.updated = time.monotonic()
    if spooled.complete:
        spooled.copies += buffered
        spooled.size += sum(map(size_of, buffered))
    return spooled


def _outcome(item: Item, result: dict[str, Any], unknown: bool) -> Outcome:
    status = result["status"]
    if status == "failed":
        cause = result.get("cause") or result.get("reason")
        detail = result.get("detail") or result.get("reason") or cause or "no reason given"
        error = error_of_reason(cause, f"the push failed: {detail}")
        error.outcome_unknown |= unknown
        return error

    if status not in ("queued", "duplicate", "buffered", "scheduled"):
        raise ValueError(status)
    if item.delayed and not result.get("timerKey"):
        return delay_ignored()
    return SendResult(status, item.transaction_id, result["message_id"], result.get("timerKey"))

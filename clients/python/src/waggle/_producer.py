"""Batches and retries the sends of a client.

Each queue has one request in flight, which orders its messages. Sends that arrive meanwhile form the next request.
Delayed messages have a lane of their own: they cannot be spooled, and must not hold up the others in an outage.

A send whose caller is interrupted is dropped if no broker can have it. Otherwise it keeps its place and its retries, so
that a request that arrives late is a duplicate.
"""

import asyncio
import copy
import functools
import math
import random
import sys
import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Collection, Coroutine
from dataclasses import dataclass, field
from typing import Any

from ._deadline import Deadline
from ._message import SPREAD_PARTITIONS, Item, SendResult
from ._push import BATCH_BYTES, Outcome, Pusher, first_batch, size_of
from ._shared_loop import is_borrowing
from ._stragglers import Stragglers, Waiter
from ._transport import Transport
from .errors import ClosedError, UnavailableError, WaggleError

RETRY_FOR = 60.0
"""The seconds for which a send is retried after temporary failures, unless it has a `send_timeout`."""
MAX_WAITING_BYTES = 64 << 20
"""The limit for the unfinished sends of one lane. An empty lane accepts a larger send, or burst of sends."""

_FIRST_PAUSE = 0.02
_MAX_PAUSE = 1.0


@dataclass(eq=False, slots=True)
class _Send:
    """One call of `send` or `send_many`."""

    pending: list[Item]
    """The items that are not stored yet."""
    size: int
    deadline: Deadline
    done: Waiter
    """Is cancelled when the caller is interrupted."""
    results: dict[Item, SendResult] = field(default_factory=dict)
    retry_until: float = math.inf
    """The end of the retries of a send without a deadline."""
    unknown: bool = False
    """Whether an attempt may have stored a pending item."""
    max_sharers: int = sys.maxsize
    """How many sends may share a request that begins with this one."""
    ended: asyncio.Future[None] | None = None
    """Exists once it goes on without its caller."""

    def renew_retries(self) -> None:
        if not self.deadline.is_set:
            self.retry_until = time.monotonic() + RETRY_FOR


_Batch = dict[_Send, list[Item]]


class Producer:
    """The lanes of a client. A lane exists only while it has sends."""

    def __init__(self, transport: Transport, send_timeout: float | None = None) -> None:
        self._transport = transport
        self._send_timeout = send_timeout
        self._pusher = Pusher(transport)
        self._lanes: dict[tuple[str, bool], _Lane] = {}
        self._interrupted_pushes = Stragglers()
        self._interrupted_requests = Stragglers()
        self._calls = 0
        self._idle: asyncio.Event | None = None  # Exists once the client is closing.

    def deadline(self, send_timeout: float | None = None) -> Deadline:
        """Start the time of a send. The default limit is the client's."""
        return Deadline(send_timeout or self._send_timeout)

    async def send(self, queue: str, items: list[Item], deadline: Deadline | None = None) -> list[SendResult]:
        """Store the items and return their results in order."""
        self._transport.check_usable()
        if self._idle is not None:
            raise ClosedError("the client is closed")

        deadline = deadline or self.deadline()
        results: dict[Item, SendResult] = {}
        self._calls += 1
        try:
            for delayed in (False, True):
                part = [item for item in items if item.delayed == delayed]
                if part:
                    results |= await self._lane(queue, delayed).send(part, deadline)
        except WaggleError as error:
            error.outcome_unknown |= bool(results)
            raise
        finally:
            self._calls -= 1
            if self._idle is not None and self._calls == 0:
                self._idle.set()

        return [results[item] for item in items]

    async def in_order[T](
        self, queues: Collection[str], request: Callable[[], Coroutine[Any, Any, T]], deadline: Deadline
    ) -> T:
        """Make another request that stores messages, after interrupted sends. It goes on if it is interrupted too."""
        if not queues or not self._transport.has_brokers:
            return await request()

        with deadline.enforced(may_store=False):
            await self._interrupted_pushes.wait(queues)
            await self._interrupted_requests.wait(queues)

        # A KeyboardInterrupt on the main thread would end the request halfway.
        at_once = threading.current_thread() is not threading.main_thread()
        task = asyncio.Task(request(), loop=asyncio.get_running_loop(), eager_start=at_once)
        if not task.done():
            await self._interrupted_requests.watch(task, queues)
        return task.result()

    async def drain(self) -> None:
        """Refuse new sends, and wait for the others."""
        await asyncio.sleep(0)  # Sends in tasks that were just created count as begun.
        self._idle = self._idle or asyncio.Event()
        if self._calls > 0:
            await self._idle.wait()

    async def stop(self) -> None:
        """Fail the sends that are left with ClosedError."""
        tasks: list[asyncio.Future[Any]] = [lane.task for lane in self._lanes.values() if lane.task is not None]
        tasks += self._interrupted_requests.queues_of
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _lane(self, queue: str, delayed: bool) -> _Lane:
        key = (queue, delayed)
        if key not in self._lanes:
            self._lanes[key] = _Lane(self, queue, functools.partial(self._lanes.pop, key))
        return self._lanes[key]


class _Lane:
    """The unfinished sends of one queue, and the task that delivers them."""

    def __init__(self, producer: Producer, queue: str, on_end: Callable[[], object]) -> None:
        self._on_end = on_end
        self._producer = producer
        self._queue = queue
        self._waiting: OrderedDict[_Send, None] = OrderedDict()  # Includes the sends in flight.
        self._waiting_bytes = 0
        self._in_burst = False
        self._in_flight: _Batch = {}
        self._last_failure: WaggleError | None = None
        self._has_ended = False
        self.task: asyncio.Task[None] | None = None

    async def send(self, items: list[Item], deadline: Deadline) -> dict[Item, SendResult]:
        size = sum(map(size_of, items))
        if not self._in_burst and self._waiting and self._waiting_bytes + size > MAX_WAITING_BYTES:
            raise UnavailableError(
                f"more than {MAX_WAITING_BYTES} bytes of messages would wait for this queue; send fewer at a time",
                code="buffer_full",
            )

        # Sends that are started together, as by gather, count as one: the caller has no chance to slow down.
        loop = asyncio.get_running_loop()
        is_blocking = is_borrowing()
        if not self._in_burst and not is_blocking:
            self._in_burst = True
            loop.call_soon(self._end_burst)

        send = _Send(items, size, deadline, Waiter(loop=loop))
        send.done.on_cancel = functools.partial(self._abandon, send)
        send.renew_retries()
        timer = None
        try:
            self._waiting[send] = None
            self._waiting_bytes += size
            if self.task is None:
                self._start(send, at_once=is_blocking)
            if deadline.is_set and not send.done.done():
                timer = loop.call_later(deadline.remaining(), self._time_out, send)
            await send.done
        finally:
            if timer is not None:
                timer.cancel()
            send.done.cancel()
            del send.done.on_cancel  # The cycle would keep the items until the next garbage collection.
        return send.results

    def _abandon(self, send: _Send) -> None:
        """Drop the send of an interrupted caller, unless a broker may still store it."""
        if send not in self._waiting or not (send.unknown or send in self._in_flight):
            self._finish(send, None)
            return

        send.retry_until = min(send.retry_until, time.monotonic() + RETRY_FOR)
        send.ended = send.done.get_loop().create_future()
        self._producer._interrupted_pushes.add(send.ended, [self._queue])

    def _start(self, first: _Send, *, at_once: bool) -> None:
        """Start the task. A blocking caller has no other sends to wait for, and makes the request on its own thread."""
        try:
            self.task = asyncio.Task(self._run(), loop=asyncio.get_running_loop(), eager_start=at_once)
            if self.task.done():
                self.task.result()
            else:
                self.task.add_done_callback(self._fail_rest)
        except BaseException:  # A KeyboardInterrupt has ended the request. Its sends and the others go on.
            interrupted, self.task = self.task, None
            if interrupted is not None and not interrupted.cancel():
                interrupted.exception()  # asyncio would log it.
            for send in list(self._waiting):
                send.unknown |= send in self._in_flight
                if not send.pending:
                    self._finish(send, None)
            self._in_flight = {}
            first.done.cancel()
            if not self._has_ended:
                self._start(first, at_once=False)
            raise

    def _time_out(self, send: _Send) -> None:
        """Fail a send at its deadline. Its request goes on, because other sends may share it or must follow it."""
        send.unknown |= send in self._in_flight
        send.deadline.last_failure = self._last_failure
        self._finish(send, send.deadline.error(outcome_unknown=send.unknown))

    def _end_burst(self) -> None:
        self._in_burst = False

    async def _run(self) -> None:
        self.task = asyncio.current_task()
        pause = _FIRST_PAUSE
        while self._waiting:
            await self._producer._interrupted_requests.wait([self._queue])
            self._in_flight = self._take()
            failure = await self._attempt(self._in_flight) if self._in_flight else None
            self._in_flight = {}
            self._last_failure = failure

            if failure is None:
                pause = _FIRST_PAUSE
                if self._waiting or not is_borrowing():
                    await asyncio.sleep(0)  # Lets the senders of the last request join the next.
                continue

            self._expire(failure)
            if self._waiting:
                await asyncio.sleep(max(pause * random.uniform(0.7, 1.3), failure.retry_after or 0))
                pause = min(pause * 2, _MAX_PAUSE)
        self._end()

    def _end(self) -> None:
        if not self._has_ended:
            self._has_ended = True
            self._on_end()

    def _take(self) -> _Batch:
        """Select the next request's items. Only the first send can be split."""
        batch: _Batch = {}
        room = BATCH_BYTES
        max_sharers = next((send.max_sharers for send in self._waiting), 0)
        partition = random.randrange(SPREAD_PARTITIONS)

        for send in self._waiting:
            if batch and (send.size > room or len(batch) == max_sharers):
                break

            batch[send] = first_batch(send.pending, room)
            room -= send.size
            for item in batch[send]:
                item.place(partition)
        return batch

    async def _attempt(self, batch: _Batch) -> WaggleError | None:
        """Make one request, and return a temporary failure if there was one."""
        items = [item for part in batch.values() for item in part]
        try:
            outcomes = await self._producer._pusher.push(self._queue, items)
        except WaggleError as error:
            outcomes = [error] * len(items)

        outcome_of = dict(zip(items, outcomes, strict=True))
        temporary = None
        for send, part in batch.items():
            failure = _record(send, [(item, outcome_of[item]) for item in part])
            if send.done.cancelled() and not send.unknown:
                self._finish(send, None)

            if failure is None:
                if not send.pending or send.done.cancelled():
                    self._finish(send, None)
            elif failure.retryable:
                temporary = failure
            elif len(batch) > 1 and _may_be_caused_by_another(failure):
                send.max_sharers = len(batch) // 2  # Halving finds the cause, so that only it fails.
            else:
                self._finish(send, failure)
        return temporary

    def _expire(self, failure: WaggleError) -> None:
        """Fail the sends whose time ends before the next attempt."""
        next_attempt = time.monotonic() + (failure.retry_after or 0)
        for send in [send for send in self._waiting if send.retry_until <= next_attempt]:
            self._finish(send, failure)

    def _finish(self, send: _Send, failure: WaggleError | None) -> None:
        if send in self._waiting:
            del self._waiting[send]
            self._waiting_bytes -= send.size
            if send.ended is not None:
                send.ended.set_result(None)

        if send.done.done():
            return
        if failure is None:
            send.done.set_result(None)
            return

        error = copy.copy(failure)
        error.__cause__ = failure.__cause__
        error.outcome_unknown = send.unknown or bool(send.results)
        send.done.set_exception(error)

    def _fail_rest(self, task: asyncio.Task[None]) -> None:
        if task is not self.task:
            return

        self._end()
        failure: WaggleError = ClosedError("the client is closed")
        if not task.cancelled() and task.exception() is not None:
            failure = WaggleError("the producer failed unexpectedly")
            failure.__cause__ = task.exception()

        for send in list(self._waiting):
            send.unknown = True
            self._finish(send, failure)


def _record(send: _Send, outcomes: list[tuple[Item, Outcome]]) -> WaggleError | None:
    """Note the outcomes of a send's leading items. Return its failure, preferring a permanent one."""
    failed = []
    failure = None
    for item, outcome in outcomes:
        if isinstance(outcome, SendResult):
            send.results[item] = outcome
            continue

        failed.append(item)
        send.unknown |= outcome.outcome_unknown
        if failure is None or failure.retryable:
            failure = outcome

    send.pending = failed + send.pending[len(outcomes) :]
    if failure is None:  # A long send gets its time again for each request.
        send.renew_retries()
    return failure


def _may_be_caused_by_another(failure: WaggleError) -> bool:
    """Report whether a permanent failure can be the refusal of another message in the request."""
    if failure.status in (401, 403):
        return failure.code == "timer_horizon_exceeded"
    return failure.status is not None or failure.reason is not None

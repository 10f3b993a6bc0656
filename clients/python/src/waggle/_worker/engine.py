"""The life cycle of one queue in a worker, and the decision when to send which request."""

import asyncio
import logging
import time
from collections.abc import Coroutine
from functools import partial
from typing import Any

from ..errors import UnavailableError, WaggleError
from . import group, slots
from .acks import MAX_ACKS_PER_REQUEST, Acks, PendingAck
from .api import Api, Exchange, PopRequest, describe, is_permanent
from .compact import Pop
from .lease import Lease, split_into_runs
from .options import Options, retry_delay
from .shared import Shared

_MAX_BATCH = 500
# The worker stops popping while its acks do not keep up.
_MAX_UNSENT_ACKS = 2 * MAX_ACKS_PER_REQUEST
# While jobs wait for slots, acks wait this long for a pop to travel with. A request costs much more than a job.
_ACK_LINGER = 0.02
# Paces the long polls if a proxy or a stopping broker responds without waiting.
_MIN_EMPTY_POLL = 0.1
# The delay of the long poll that follows one with jobs. Preparing it at once would keep their handlers from starting.
_HEAD_START = 0.001
# How long a stopping worker that holds nothing waits for a silent pop. It covers a short poll, and leaves time to
# exit within a second. A distant broker gets longer.
_POP_GRACE = 0.75
# How long a stop waits for its last requests after it has abandoned the handlers.
_LAST_REQUESTS = 5.0


class Engine:
    """Consumes one queue. It has at most one pop and one request with acks in flight, which may be the same."""

    def __init__(self, api: Api, options: Options, shared: Shared) -> None:
        self._api = api
        self.options = options
        self._shared = shared
        self._loop = asyncio.get_running_loop()
        self._acks = Acks(options, self._settle)
        self.slots = slots.Slots(options, shared, self._acks)
        self._leases: set[Lease] = set()
        self._tasks: set[asyncio.Task[Any]] = set()

        # The jobs that the scheduler allows the next pop to fetch, and the queue's standing in its round-robin.
        self.granted = 0
        self.credit = 0

        self.prepared = False
        # Set once a broker has responded to the check of its release, or to a pop.
        self._popping: PopRequest | None = None
        # Set if the last pop failed or returned less than it asked for. The next one is then a long poll.
        self._idle = False
        self._pop_at = 0.0
        self._pop_failures = 0
        self._average_size = 1

        self._alarm: asyncio.TimerHandle | None = None
        self._stop_timer: asyncio.TimerHandle | None = None
        self._grace_timer: asyncio.TimerHandle | None = None
        self._finished = asyncio.Event()

    async def run(self) -> None:
        """Work until a stop is complete. The first cancellation starts a stop, and the second cuts it short."""
        self._spawn(self._maintain_group())
        try:
            await self._finished.wait()
        except asyncio.CancelledError:
            self.stop()
            await self._finished.wait()
            raise
        finally:
            await self._close()

    def stop(self) -> None:
        """Start no more jobs, and give the running ones `stop_timeout`."""
        if self.slots.stopping:
            return

        self.slots.stop()
        if self._popping is not None:
            self._popping.progress.stop.set()
        self._stop_timer = self._loop.call_later(self.options.stop_timeout, self.abort)
        self._shared.changed()

    def abort(self) -> None:
        """Stop, and cancel the running handlers now."""
        self.stop()
        if not self._acks.may_retry:
            return

        self._acks.may_retry = False
        self.slots.cancel_all()
        if self._stop_timer is not None:
            self._stop_timer.cancel()
        self._stop_timer = self._loop.call_later(slots.ABANDON_AFTER + _LAST_REQUESTS, self._finished.set)

    def restart_long_poll(self) -> None:
        """End a waiting long poll, so that the next one has the current options."""
        if self._popping is not None and self._popping.wait:
            self._popping.progress.stop.set()

    @property
    def reserved(self) -> int:
        """The jobs that the queue is about to fetch. A long poll reserves none."""
        if self._popping is None or self._popping.wait:
            return self.granted
        return self.granted + self._popping.batch

    def has_backlog(self) -> bool:
        """Report whether the queue can use a grant."""
        return not self._idle and self._can_fetch()

    def headroom(self) -> int:
        """Return how many more jobs the queue's own concurrency allows it to hold."""
        concurrency = self.options.concurrency
        prefetch = 0 if self.options.delivery == "partition" else self._shared.prefetch(concurrency)
        return concurrency - self.slots.running + prefetch - self.slots.waiting

    def advance(self, poll_size: int) -> None:
        """Send the requests that are due. `poll_size` takes the place of a grant while the queue is idle."""
        if self._finished.is_set():
            return

        overdue_at = self.slots.overdue_at()
        now = time.monotonic()
        pop = self._plan_pop(poll_size if self._idle else self.granted) if now >= self._pop_at else None
        acks_at = self._acks_due_at(with_pop=pop is not None)
        acks = self._acks.take() if acks_at is not None and now >= acks_at else []

        # The results of acks would arrive only at the end of a long poll. A large result may be refused.
        if acks and pop is not None and (pop.wait or acks[0].is_large):
            self._send(acks, None)
            acks = []
        if acks or pop is not None:
            self._send(acks, pop)

        if self.slots.stopping and not self._leases:
            self._finish_after_pop()

        deadlines = [at for at in (overdue_at, acks_at, self._pop_at) if at is not None and at > now]
        if self._alarm is not None:
            self._alarm.cancel()
        if deadlines:
            self._alarm = self._loop.call_later(min(deadlines) - now, self._shared.changed)

    async def _close(self) -> None:
        self._finished.set()
        self.abort()
        for pending in (self._alarm, self._stop_timer, self._grace_timer, *self._tasks):
            if pending is not None:
                pending.cancel()
        for lease in self._leases:
            lease.close()

        if self._tasks:
            await asyncio.wait(self._tasks, timeout=_LAST_REQUESTS)

    def _spawn[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = self._loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _maintain_group(self) -> None:
        try:
            await group.prepare(self._api, self.options)
        except Exception as error:
            self._shared.fail(error)
            return

        self.prepared = True
        self._shared.changed()
        await group.keep_filter(self._api, self.options)

    def _finish_after_pop(self) -> None:
        """Wait for the broker to end a long poll, because its response could be on the way."""
        if self._popping is None:
            self._finished.set()
        elif self._grace_timer is None:
            self._grace_timer = self._loop.call_later(_POP_GRACE, self._abandon_silent_pop, _POP_GRACE)

    def _abandon_silent_pop(self, waited: float) -> None:
        """End the run. A broker that later finds the connection closed takes the messages back."""
        if self._popping is None or self._popping.progress.has_content:
            return

        needed = self._popping.progress.end_time()
        if needed > waited:
            self._grace_timer = self._loop.call_later(needed - waited, self._abandon_silent_pop, needed)
        else:
            self._finished.set()

    def _acks_due_at(self, *, with_pop: bool) -> float | None:
        if self._acks.in_flight or not self._acks.pending:
            return None
        if with_pop or not self.slots.waiting:
            return self._acks.retry_at
        return max(self._acks.retry_at, self._acks.waiting_since + _ACK_LINGER)

    def _can_fetch(self) -> bool:
        state, options = self.slots, self.options
        if not self.prepared or state.stopping or len(self._acks.pending) >= _MAX_UNSENT_ACKS:
            return False
        return state.held_bytes < options.max_bytes

    def _plan_pop(self, limit: int) -> PopRequest | None:
        """Return the pop that is due, if any."""
        options, state = self.options, self.slots
        if self._popping or not self._can_fetch():
            return None

        capacity = min(limit, self.headroom())
        if capacity <= 0 or capacity < min(state.waiting / 2, _MAX_BATCH):  # a later pop is larger, and still in time
            return None

        # Half of the limit is divided evenly among the slots, so that stalled handlers cannot take the others' room.
        # The other half allows larger responses while little is held.
        half = options.max_bytes // 2
        allowance = max(half // options.concurrency, (half - state.held_bytes) // 8, 1)
        batch = min(max(allowance // self._average_size, 1), _MAX_BATCH)
        if options.delivery == "partition":
            return PopRequest(batch=batch, max_bytes=allowance, wait=self._idle, partitions=capacity)

        # One slot runs a key's messages in turn, so it gets as many as it can finish soon.
        batch = min(batch, capacity)
        per_key = min(max(self._shared.prefetch(1), 1), batch) if options.delivery == "key" else None
        return PopRequest(batch=batch, max_bytes=allowance, wait=self._idle, per_key=per_key)

    def _send(self, acks: list[PendingAck], pop: PopRequest | None) -> None:
        if pop is not None:
            self._popping = pop
            self.granted = max(self.granted - pop.batch, 0)

        received = partial(self._receive, acks, pop, time.monotonic())
        self._spawn(self._api.exchange([pending.ack for pending in acks], pop)).add_done_callback(received)

    def _receive(
        self, acks: list[PendingAck], pop: PopRequest | None, sent: float, task: asyncio.Task[Exchange]
    ) -> None:
        if self._finished.is_set():
            return

        if task.cancelled():  # by a loop that shuts down
            exchange = Exchange.failed(UnavailableError("the request was cancelled"), len(acks), pop)
        else:
            exchange = task.result()

        if acks:
            self._acks.finish(acks, exchange.ack_failures)
        if pop is not None:
            self._finish_pop(pop, sent, exchange)
        self._shared.changed()

    def _finish_pop(self, request: PopRequest, sent: float, exchange: Exchange) -> None:
        self._popping = None
        self._idle = True
        if not request.wait:
            self._shared.pace.observe_pop(time.monotonic() - sent)

        error = exchange.pop_error
        self._pop_failures = 0 if error is None else self._pop_failures + 1
        if error is not None and is_permanent(error):
            self._shared.fail(error)
        elif error is not None:
            self.options.log(logging.WARNING, "pop failed; retrying: %s", describe(error))
            asked = error.retry_after if isinstance(error, WaggleError) else None
            self._pop_at = time.monotonic() + max(retry_delay(self._pop_failures, longest=5), asked or 0)
        elif exchange.pop is not None:
            self._hold(request, exchange.leased_at or sent, exchange.pop)
        elif request.wait:
            self._pop_at = sent + _MIN_EMPTY_POLL

    def _hold(self, request: PopRequest, sent: float, pop: Pop) -> None:
        lease = Lease(
            self._api, self.options, pop, sent, self.slots.cancel_lease, self.slots.cancel_jobs, self._shared.mailbox
        )
        self._leases.add(lease)
        if not lease.is_held():
            self.options.log(logging.WARNING, "a pop took longer than the lease; handing its jobs back")

        runs = split_into_runs(self.options, lease, pop.messages)
        self.slots.add(runs)

        size = sum(message.size for message in pop.messages)
        self._average_size = size // len(pop.messages)
        is_full = len(pop.messages) >= request.batch or size >= request.max_bytes / 2 or len(runs) == request.partitions
        self._idle = not is_full
        if request.wait and self._idle:
            self._pop_at = time.monotonic() + _HEAD_START

    def _settle(self, lease: Lease, messages: int) -> None:
        lease.open -= messages
        if lease.open == 0:
            lease.close()
            self._leases.remove(lease)

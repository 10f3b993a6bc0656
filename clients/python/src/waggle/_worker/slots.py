"""The handler slots: they take runs in turn, call the handler for each message, and queue its outcome."""

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..errors import ClosedError, LeaseLostError, WaggleError
from . import handlers
from .acks import Acks
from .job import HandlerTimeoutError, Job
from .lease import Lease, Run
from .options import Options
from .outcome import HAND_BACK, Rejection, make_job, rejection_for
from .pace import Pace

# How long a cancelled handler may take to return before it is abandoned.
ABANDON_AFTER = 5.0
# How long a run may wait for a slot before it is handed back for other workers.
_MAX_WAIT = 1.0
# A message whose subject is busy is delayed for as long as the subject has been busy, within these bounds.
_MIN_BUSY_DELAY = 0.05
_MAX_BUSY_DELAY = 5.0


class _NotStarted(Exception):
    """The job was withdrawn between its scheduling and the call of its handler."""


@dataclass(eq=False, slots=True)
class _Call:
    run: Run
    job: Job[Any]
    began: float
    interrupt: Callable[[], object] = lambda: None
    # The handler timeout, and after a cancellation the abandonment.
    timer: asyncio.TimerHandle | None = None


class Slots:
    """Runs at most `concurrency` handlers at once."""

    def __init__(
        self,
        options: Options,
        runner: handlers.Runner,
        acks: Acks,
        on_change: Callable[[], None],
        on_fatal: Callable[[Exception], None],
    ) -> None:
        self.pace = Pace()
        # The occupied slots, the messages that wait for a slot, and the bytes of both.
        self.running = 0
        self.waiting = 0
        self.held_bytes = 0
        self.stopping = False

        self._options = options
        self._runner = runner
        self._acks = acks
        self._on_change = on_change
        self._on_fatal = on_fatal
        self._loop = asyncio.get_running_loop()
        self._ready: deque[Run] = deque()
        # The calls whose result is still wanted.
        self._calls: set[_Call] = set()

    def add(self, runs: list[Run]) -> None:
        """Queue runs for the next `advance`."""
        for run in runs:
            self._ready.append(run)
            self.waiting += len(run.messages)
            self.held_bytes += run.charge

    def advance(self) -> float | None:
        """Start or hand back the waiting runs. Return when the first remaining one becomes overdue."""
        while self._ready:
            run = self._ready[0]
            overdue_at = run.lease.received + _MAX_WAIT
            has_slot = self.running < self._options.concurrency
            if not has_slot and not self.stopping and time.monotonic() < overdue_at:
                return overdue_at

            self._ready.popleft()
            self.waiting -= len(run.messages)
            if has_slot:
                self.running += 1
                self._step(run)
            else:
                self._acks.reject(run, HAND_BACK)
                self.held_bytes -= run.charge
                self.pace = Pace()  # the estimate was wrong
        return None

    def cancel_lease(self, lease: Lease) -> None:
        """Cancel the handlers of a lost lease."""
        for call in self._calls:
            if call.run.lease is lease:
                self._cancel_for_lost_lease(call)

    def cancel_all(self) -> None:
        """Cancel all handlers, because a stop has run out of time."""
        for call in self._calls:
            self._cancel(call, ClosedError("the worker is stopping and stop_timeout has passed"), may_abandon=True)

    def _step(self, run: Run) -> None:
        """Call the handler for the run's next message, or end the run."""
        rejection = self._start_call(run) if run.messages else None
        if rejection is not None:
            self._acks.reject(run, rejection)
        if not run.messages:
            self._vacate(run)

    def _start_call(self, run: Run) -> Rejection | None:
        if not self._may_start(run) or run.messages[0] is run.deferred:
            return HAND_BACK

        job = make_job(self._options, run.lease, run.messages[0])
        if isinstance(job, Rejection):
            return job

        busy_for = handlers.enter(run.subject)
        if busy_for is not None:
            return Rejection("retry", min(max(busy_for, _MIN_BUSY_DELAY), _MAX_BUSY_DELAY), is_attempt=False)

        call = _Call(run, job, time.monotonic())
        self._calls.add(call)
        call.interrupt = self._runner.start(job, run.subject, partial(self._begin, run), partial(self._finish, call))
        if self._options.handler_timeout is not None:
            call.timer = self._loop.call_later(self._options.handler_timeout, self._time_out, call)
        return None

    def _may_start(self, run: Run) -> bool:
        return not self.stopping and not run.refused and run.lease.is_held()

    def _begin(self, run: Run) -> None:
        """Check again in the handler's task or thread, since another handler may have blocked the process."""
        if not self._may_start(run):
            raise _NotStarted

    def _finish(self, call: _Call, error: BaseException | None) -> None:
        if call in self._calls:
            self.pace.observe_call(time.monotonic() - call.began)
            self._conclude(call, error)

        self._step(call.run)
        self._on_change()

    def _conclude(self, call: _Call, error: BaseException | None) -> None:
        """Queue the outcome of the call's message."""
        self._calls.remove(call)
        if call.timer is not None:
            call.timer.cancel()

        run, job = call.run, call.job
        # A loop that shuts down cancels the handlers' tasks together with the worker's.
        shut_down = self.stopping and isinstance(error, asyncio.CancelledError) and job.cancel_reason is None

        if job._settlement.settled:
            self._acks.skip(run)
            if error is not None:
                self._options.log(logging.WARNING, "job %r failed after its commit", job.transaction_id, error=error)
        elif error is None:
            self._acks.complete(run)
        elif isinstance(error, handlers.HandlerSetupError):
            self._acks.reject(run, HAND_BACK)
            self._on_fatal(error)
        elif isinstance(error, _NotStarted) or shut_down:
            self._acks.reject(run, HAND_BACK)
        else:
            self._acks.reject(run, rejection_for(self._options, job, run.messages[0], error))

    def _vacate(self, run: Run) -> None:
        self.running -= 1
        self.held_bytes -= run.charge

    def _time_out(self, call: _Call) -> None:
        reason = HandlerTimeoutError(f"the handler exceeded handler_timeout of {self._options.handler_timeout} s")
        self._cancel(call, reason, may_abandon=True)

    def _cancel_for_lost_lease(self, call: _Call) -> None:
        # A broker also refuses to renew a lease whose last job a transaction has acknowledged.
        if call not in self._calls or call.job._settlement.settled:
            return
        if call.job._settlement.pending:
            self._loop.call_later(0.05, self._cancel_for_lost_lease, call)
            return

        self._options.log(logging.WARNING, "job %r has lost its lease; cancelling it", call.job.transaction_id)
        reason = LeaseLostError("the job's lease is lost, and another worker may have the job")
        self._cancel(call, reason, may_abandon=self._options.handler_timeout is not None)

    def _cancel(self, call: _Call, reason: WaggleError, *, may_abandon: bool) -> None:
        is_first = call.job.cancel_reason is None
        if is_first:
            call.job.cancel_reason = reason
            call.job.cancelled.set()
            call.interrupt()

        if may_abandon and (is_first or call.timer is None):
            if call.timer is not None:
                call.timer.cancel()
            call.timer = self._loop.call_later(ABANDON_AFTER, self._abandon, call)

    def _abandon(self, call: _Call) -> None:
        """Stop waiting for a handler. It keeps its slot and its subject until it returns."""
        message = "the handler of job %r ignores its cancellation; its slot stays occupied until it returns"
        self._options.log(logging.ERROR, message, call.job.transaction_id)

        self._conclude(call, call.job.cancel_reason)
        if call.run.messages:
            self._acks.reject(call.run, HAND_BACK)
        self._on_change()

"""The handler slots: they take runs in turn, call the handler for each message, and queue its outcome."""

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._reports import Reports
from .._waits import Awaited, Loan
from ..errors import ClosedError, LeaseLostError, WaggleError
from . import handlers
from .acks import Acks
from .compact import Message
from .job import HandlerTimeoutError, Job, JobCancelledError
from .lease import Lease, Run
from .lending import IN_CHILDREN
from .options import JobRules, Options
from .outcome import HAND_BACK, Rejection, make_job, rejection_for
from .pace import Pace
from .shared import Shared

# How long a cancelled handler may take to return before it is abandoned.
ABANDON_AFTER = 5.0
# How long a run may wait for a slot before it is handed back for other workers.
_MAX_WAIT = 1.0
# A message whose subject is busy is delayed for as long as the subject has been busy, within these bounds.
_MIN_BUSY_DELAY = 0.05
_MAX_BUSY_DELAY = 5.0
# A longer timeout gets its timer within this many seconds. Most handlers have returned by then, and need none.
_TIMER_DELAY = 1.0


class _NotStarted(Exception):
    """The job was withdrawn between its scheduling and the call of its handler."""


@dataclass(eq=False, slots=True)
class _Call:
    run: Run
    message: Message
    job: Job[Any]
    rules: JobRules
    scheduled: float
    # The handler's thread sets `began` and then reads `withdrawn`. The worker does the reverse, so one sees both.
    began: float | None = None
    withdrawn: bool = False
    # The ack of a failure, if the application's loop has chosen it.
    rejection: Rejection | None = None
    interrupt: Callable[[], object] = lambda: None
    # The handler timeout, and after a cancellation the abandonment.
    timer: asyncio.TimerHandle | None = None
    awaits_abandonment: bool = False
    has_returned: bool = False


class Slots:
    """The running and waiting jobs of one queue."""

    def __init__(self, options: Options, shared: Shared, acks: Acks) -> None:
        # The messages that wait for a slot, and the bytes of those and of the occupied slots.
        self.waiting = 0
        self.held_bytes = 0
        self.stopping = False

        self._options = options
        self._shared = shared
        self._acks = acks
        self._loop = asyncio.get_running_loop()
        self._ready: deque[Run] = deque()
        # The calls whose result is still wanted.
        self._calls: set[_Call] = set()
        self._has_deferred_timers = False
        self._occupied = 0
        # The calls whose handlers wait for jobs or flows, with those waits.
        self._blocked: dict[_Call, set[Loan]] = {}

    @property
    def running(self) -> int:
        """The slots that count against the queue's concurrency."""
        return self._occupied - self._shared.runner.lending.lent(len(self._blocked), self._options.concurrency)

    def add(self, runs: list[Run]) -> None:
        """Queue runs until the scheduler starts them."""
        for run in runs:
            self._ready.append(run)
            self.waiting += len(run.messages)
            self.held_bytes += run.charge

    def can_start(self) -> bool:
        """Report whether a run waits, and the queue's own concurrency allows it."""
        return bool(self._ready) and self.running < self._options.concurrency

    def waiting_since(self) -> float:
        """Return when the first waiting run arrived."""
        return self._ready[0].lease.received

    def overdue_at(self) -> float | None:
        """Return when the first waiting run is handed back, if there is one."""
        return self.waiting_since() + _MAX_WAIT if self._ready else None

    def start_next(self) -> None:
        """Give the first waiting run a slot."""
        self._occupied += 1
        self._shared.occupied += 1
        self._step(self._take())

    def hand_back_overdue(self) -> None:
        """Hand back the runs that have waited too long, or all in a stop."""
        while (overdue_at := self.overdue_at()) is not None:
            if not self.stopping and time.monotonic() < overdue_at:
                return

            run = self._take()
            self._acks.reject(run, HAND_BACK)
            self.held_bytes -= run.charge
            self._shared.pace = Pace()  # the estimate was wrong

    def stop(self) -> None:
        """Start no more jobs, and tell the running ones."""
        self.stopping = True
        for call in self._calls:
            call.job._reports.is_worker_stopping = True

    def cancel_lease(self, lease: Lease) -> None:
        """Cancel the handlers of a lost lease."""
        for call in self._calls:
            if call.run.lease is lease:
                self._cancel_for_lost_lease(call)

    def cancel_jobs(self, lease: Lease) -> None:
        """Cancel the handlers of a lease's cancelled jobs. Each keeps its lease, and so its key, until it returns."""
        for call in self._calls:
            if call.run.lease is not lease or not lease.is_cancelled(call.message):
                continue

            # `_begin` refuses a call that has not begun. If a commit fails, the next renewal names the job again.
            settlement = call.job._settlement
            if call.began is not None and not settlement.pending and not settlement.settled:
                self._cancel(call, JobCancelledError("the job was cancelled"), may_abandon=False)

    def cancel_all(self) -> None:
        """Cancel all handlers, because a stop has run out of time."""
        for call in self._calls:
            self._cancel(call, ClosedError("the worker is stopping and stop_timeout has passed"), may_abandon=True)

    def _take(self) -> Run:
        run = self._ready.popleft()
        self.waiting -= len(run.messages)
        return run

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

        job = make_job(self._options, run.lease.id, run.lease.group, run.messages[0])
        if isinstance(job, Rejection):
            return job

        busy_for = handlers.enter(run.subject)
        if busy_for is not None:
            return Rejection("retry", min(max(busy_for, _MIN_BUSY_DELAY), _MAX_BUSY_DELAY), is_attempt=False)

        job._reports = Reports(job.partition_id, job.offset, listener=run.lease)
        call = _Call(run, run.messages[0], job, self._options.rules_for(job.headers), time.monotonic())
        self._calls.add(call)
        done = partial(self._report, call)
        on_wait = partial(self._shared.mailbox.post, self._lend, call)
        call.interrupt = self._shared.runner.start(
            handlers.Invocation(self._options.handler, job, run.subject, partial(self._begin, call), done, on_wait)
        )

        timeout = call.rules.timeout
        if timeout is not None and timeout <= _TIMER_DELAY:
            call.timer = self._loop.call_later(timeout, self._time_out, call, timeout)
        elif timeout is not None and not self._has_deferred_timers:
            self._has_deferred_timers = True
            self._loop.call_later(_TIMER_DELAY, self._start_deferred_timers)
        return None

    def _start_deferred_timers(self) -> None:
        self._has_deferred_timers = False
        for call in self._calls:
            timeout = call.rules.timeout
            if timeout is not None and call.timer is None:
                remaining = call.scheduled + timeout - time.monotonic()
                call.timer = self._loop.call_later(remaining, self._time_out, call, timeout)

    def _may_start(self, run: Run) -> bool:
        return not self.stopping and not run.refused and run.lease.is_held()

    def _begin(self, call: _Call) -> None:
        """Check again in the handler's task or thread, since another handler may have blocked the process."""
        call.began = time.monotonic()
        if call.withdrawn or not self._may_start(call.run) or call.run.lease.is_cancelled(call.message):
            raise _NotStarted

    def _report(self, call: _Call, error: BaseException | None) -> None:
        """Pass a result to the client's loop. An async worker's `backoff` runs first, on the application's."""
        try:
            if error is not None and self._shared.runner.is_async and self._has_failed(call, error):
                call.rejection = rejection_for(self._options, call.job, call.message, error)
        finally:
            self._shared.mailbox.post(self._finish, call, error)

    def _has_failed(self, call: _Call, error: BaseException) -> bool:
        if call.job._settlement.settled or call not in self._calls:
            return False
        if isinstance(error, asyncio.CancelledError):  # Without a reason, it may be part of a stop; see `_conclude`.
            return call.job.cancel_reason is not None
        return not isinstance(error, _NotStarted | handlers.HandlerSetupError)

    def _lend(self, call: _Call, loan: Loan) -> None:
        """Count a handler as waiting, and tell it whether its wait can end."""
        if call.has_returned:  # A thread or task has outlived it.
            loan.deadlock.fulfill(lambda: None)
            return

        if call not in self._blocked:
            self._blocked[call] = set()
            self._shared.blocked += 1
        self._blocked[call].add(loan)

        problem = self._deadlock(call.job, loan.awaited)
        if problem is None:
            loan.ended.listen(partial(self._shared.mailbox.post, self._take_back, call, loan))
            self._shared.changed()
        else:
            self._take_back(call, loan)
        loan.deadlock.fulfill(lambda: problem)

    def _deadlock(self, job: Job[Any], awaited: Awaited) -> str | None:
        """Return why the wait of a handler that counts as blocked could never end, if that is so."""
        options, shared = self._options, self._shared
        if not awaited.may_use(options.queue, options.group):
            return self._lack_of_slots() if shared.may_serve(awaited) else None

        if awaited.includes(job.id, job.transaction_id, job.headers):
            return "it includes the handler's own job"
        if job.key and options.delivery != "message" and awaited.needs_key(options.queue, job.key):
            return "it needs the key that the handler's own job holds"
        if sum(call.run.charge for call in self._blocked) >= options.max_bytes:
            return "the jobs of the waiting handlers fill the worker's max_bytes"
        if shared.runner.lending.is_exhausted(len(self._blocked), options.concurrency):
            return f"all {len(self._blocked)} handlers that the worker can run for this queue are waiting"
        return self._lack_of_slots()

    def _lack_of_slots(self) -> str | None:
        shared = self._shared
        if shared.runner.lending.is_exhausted(shared.blocked, shared.concurrency):
            return f"all {shared.blocked} handlers that the worker can run are waiting"
        return None

    def _take_back(self, call: _Call, loan: Loan) -> None:
        """End a loan. The handler goes on at once, and no job starts until the worker is within its concurrency."""
        loans = self._blocked.get(call, set())
        loans.discard(loan)
        if not loans:
            self._unblock(call)

    def _unblock(self, call: _Call) -> None:
        if self._blocked.pop(call, None) is not None:
            self._shared.blocked -= 1

    def _finish(self, call: _Call, error: BaseException | None) -> None:
        call.has_returned = True
        self._unblock(call)
        if call in self._calls:
            # The wait for a child that starts says nothing about the pace, unlike one for a busy interpreter.
            began = call.began if self._shared.runner.lending is IN_CHILDREN else None
            self._shared.pace.observe_call(time.monotonic() - (began or call.scheduled))
            self._conclude(call, error)

        self._step(call.run)
        self._shared.changed()

    def _conclude(self, call: _Call, error: BaseException | None) -> None:
        """Queue the outcome of the call's message."""
        self._calls.remove(call)
        del call.interrupt  # It refers back to the call, and the cycle would keep the payload in memory.
        if call.timer is not None:
            call.timer.cancel()

        run, job = call.run, call.job
        job._reports.listener = None
        # A loop that shuts down cancels the handlers' tasks together with the worker's.
        shut_down = self.stopping and isinstance(error, asyncio.CancelledError) and job.cancel_reason is None

        if job._settlement.settled:
            self._acks.skip(run)
            run.refused = run.refused or job._settlement.ends_run
            if error is not None:
                self._options.log(logging.WARNING, "job %r failed after its commit", job.transaction_id, error=error)
        elif error is None:
            self._acks.complete(run, job._reports.result)
        elif isinstance(error, handlers.HandlerSetupError):
            self._acks.reject(run, HAND_BACK)
            self._shared.fail(error)
        elif isinstance(error, _NotStarted) or shut_down:
            self._acks.reject(run, HAND_BACK)
        else:
            rejection = call.rejection or rejection_for(self._options, job, call.message, error)
            self._acks.reject(run, rejection, job._reports.result)

    def _vacate(self, run: Run) -> None:
        self._occupied -= 1
        self._shared.occupied -= 1
        self.held_bytes -= run.charge

    def _time_out(self, call: _Call, timeout: float) -> None:
        """Count the timeout from the handler's start. A job that a held loop has not started is not at fault."""
        if call.began is None and time.monotonic() - call.scheduled >= _MAX_WAIT:
            call.withdrawn = True
        began = call.began
        if began is None and call.withdrawn:
            self._conclude(call, _NotStarted())
            self._shared.changed()
            return

        remaining = timeout if began is None else began + timeout - time.monotonic()
        if remaining > 0:
            call.timer = self._loop.call_later(remaining, self._time_out, call, timeout)
            return

        reason = HandlerTimeoutError(f"the handler exceeded handler_timeout of {timeout} s")
        self._cancel(call, reason, may_abandon=True)

    def _cancel_for_lost_lease(self, call: _Call) -> None:
        # A broker also refuses to renew a lease whose last job a transaction has acknowledged.
        is_committing = call.job._settlement.pending
        if call not in self._calls or call.job._settlement.settled:
            return
        if is_committing:
            self._loop.call_later(0.05, self._cancel_for_lost_lease, call)
            return

        self._options.log(logging.WARNING, "job %r has lost its lease; cancelling it", call.job.transaction_id)
        reason = LeaseLostError("the job's lease is lost, and another worker may have the job")
        self._cancel(call, reason, may_abandon=call.rules.timeout is not None)

    def _cancel(self, call: _Call, reason: WaggleError, *, may_abandon: bool) -> None:
        if call.job.cancel_reason is None:
            call.job.cancel_reason = reason
            call.interrupt()

        if may_abandon and not call.awaits_abandonment:
            call.awaits_abandonment = True
            if call.timer is not None:
                call.timer.cancel()
            call.timer = self._loop.call_later(ABANDON_AFTER, self._abandon, call)

    def _abandon(self, call: _Call) -> None:
        """Stop waiting for a handler. It keeps its slot and its subject until it returns."""
        message = "the handler of job %r ignores its cancellation; its slot stays occupied until it returns"
        self._options.log(logging.ERROR, message, call.job.transaction_id)

        self._conclude(call, call.job.cancel_reason)
        self._options.abandoned(call.job)
        if call.run.messages:
            self._acks.reject(call.run, HAND_BACK)
        self._shared.changed()

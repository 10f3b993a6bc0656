"""For how long a run goes on although all of its calls are idle, before the job is suspended."""

import asyncio
import time
from collections.abc import Collection
from contextvars import Context

from .._tasks.context import current_attempt
from .call import Call
from .handler import awaits_other_task, with_waiters
from .state import RunState

# Nothing tells whether the handler's thread waits for another. It gets this many seconds for its next call.
_FOR_THREADS = 0.25
# The timers and tasks of an async handler do not outlast the run. They get this many seconds for their next call.
_FOR_ASYNCIO = 2.0
# A handler that may be busy gets the rest of its run. The harness cannot wait that long, and gives it these seconds.
_FOR_SIMULATED_HANDLER = 30.0
# A run waits for a message for a multiple of what a further run would cost, if that is within these seconds.
_LINGER_FACTOR = 20
_MIN_LINGER = 0.05
_MAX_LINGER = 1.0


def remaining(state: RunState, idle: Collection[Call], since: float) -> float:
    """Return the seconds to wait, if the last call has become idle at `since`. Call this in the line of an idle one."""
    waited = time.monotonic() - since
    longest = max(
        _for_threads(state, idle) - waited,
        _for_asyncio(state, idle, _FOR_ASYNCIO - waited),
        _linger(state, idle) - waited,
    )
    return max(min(longest, state.spare_time()), _for_handler(state, idle, waited), 0)


def may_be_abandoned(state: RunState, idle: Collection[Call]) -> bool:
    """Report whether the handler may go on without its idle calls, so that a suspension might never end."""
    return not state.rules.is_undoing and state.handler.may_be_busy(idle)


def _for_handler(state: RunState, idle: Collection[Call], waited: float) -> float:
    if state.job._reports.is_worker_stopping or not may_be_abandoned(state, idle):
        return 0
    if state.connection.is_simulated:
        return min(state.remaining_time(), _FOR_SIMULATED_HANDLER - waited)
    return state.remaining_time()


def _for_threads(state: RunState, idle: Collection[Call]) -> float:
    is_handler_idle = any(call.line in state.order.own_lines for call in idle)
    has_threads = any(call.caller.loop is None for call in idle)
    return _FOR_THREADS if has_threads and not is_handler_idle else 0


def _for_asyncio(state: RunState, idle: Collection[Call], limit: float) -> float:
    loop = asyncio._get_running_loop()
    is_blocked = any(call.caller.loop is None and isinstance(call.line, asyncio.Task) for call in idle)
    if loop is None or is_blocked or limit <= 0:
        return 0
    if _has_busy_task(state, idle):
        return limit

    # Such as the timer of `asyncio.timeout`. Only asyncio's own loops have this list.
    timers = [timer for timer in getattr(loop, "_scheduled", ()) if _is_of_job(state, timer.get_context())]
    delays = [max(timer.when() - loop.time(), 0.001) for timer in timers if not timer.cancelled()]
    return min((delay for delay in delays if delay <= limit), default=0)


def _has_busy_task(state: RunState, idle: Collection[Call]) -> bool:
    """Report whether a task of the job awaits something else than its idle calls, such as a response."""
    tasks = {task for task in asyncio.all_tasks() if _is_of_job(state, task.get_context())}
    for call in idle:
        if isinstance(call.line, asyncio.Task):
            tasks.difference_update(with_waiters(call.line))
    return not all(map(awaits_other_task, tasks))


def _is_of_job(state: RunState, context: Context) -> bool:
    attempt = context.get(current_attempt)
    return attempt is not None and attempt.job is state.job


def _linger(state: RunState, idle: Collection[Call]) -> float:
    if state.connection.is_simulated or state.rules.is_undoing or not any(call.kind == "receive" for call in idle):
        return 0

    linger = min(_LINGER_FACTOR * state.replay_time, _MAX_LINGER)
    return linger if linger >= _MIN_LINGER else 0

"""For how long a run goes on although all of its calls are idle, before the job is suspended."""

import asyncio
import time
from collections.abc import Collection, Iterator
from contextvars import Context
from typing import Any

from .._tasks.context import current_attempt
from .call import Call
from .state import RunState

# Nothing tells whether the handler's thread waits for another. It gets this many seconds for its next call.
_FOR_THREADS = 0.25
# The timers and tasks of an async handler do not outlast the run. They get this many seconds for their next call.
_FOR_ASYNCIO = 2.0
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
    return max(min(longest, state.spare_time()), 0)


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
            tasks.difference_update(_with_waiters(asyncio.capture_call_graph(call.line, limit=0)))
    return not all(map(_awaits_other_task, tasks))


def _with_waiters(graph: asyncio.FutureCallGraph | None) -> Iterator[object]:
    if graph is not None:
        yield graph.future
        for waiter in graph.awaited_by:
            yield from _with_waiters(waiter)


def _awaits_other_task(task: asyncio.Task[Any]) -> bool:
    """Report whether a task waits for a semaphore, an event or a queue, as in `asyncio.as_completed`."""
    coroutine: Any = task.get_coro()
    while getattr(coroutine, "cr_frame", None) is not None:
        if coroutine.cr_frame.f_globals.get("__name__") in ("asyncio.locks", "asyncio.queues"):
            return True
        coroutine = coroutine.cr_await
    return False


def _is_of_job(state: RunState, context: Context) -> bool:
    attempt = context.get(current_attempt)
    return attempt is not None and attempt.job is state.job


def _linger(state: RunState, idle: Collection[Call]) -> float:
    if state.connection.is_simulated or state.rules.is_undoing or not any(call.kind == "receive" for call in idle):
        return 0

    linger = min(_LINGER_FACTOR * state.replay_time, _MAX_LINGER)
    return linger if linger >= _MIN_LINGER else 0

"""Tells whether a handler is busy outside its steps, and so may have abandoned its idle calls."""

import asyncio
import sys
from collections.abc import Collection, Hashable, Iterable, Iterator
from typing import Any

from .call import Call


class HandlerLine:
    """The handler's own asyncio task or thread. Use it in the line of a call."""

    def __init__(self, own_lines: set[Hashable]) -> None:
        self._own_lines = own_lines
        # The other tasks that the handler has been seen to await.
        self._awaited: set[Hashable] = set()

    def note(self, call: Call) -> None:
        """Record whether the handler awaits the task of a call that begins."""
        line = call.line
        if line in self._own_lines or line in self._awaited or not isinstance(line, asyncio.Task):
            return
        if self._awaits_any([line]):
            self._awaited.add(line)

    def may_be_busy(self, idle: Collection[Call]) -> bool:
        """Report whether nothing shows that the handler waits for one of these calls."""
        lines = [call.line for call in idle]
        if not self._own_lines.isdisjoint(lines):
            return False

        has_own_task = any(isinstance(line, asyncio.Task) for line in self._own_lines)
        tasks = [line for line in lines if isinstance(line, asyncio.Task)]
        if not has_own_task:
            return not tasks and any(map(_is_thread_busy, self._own_lines))

        if any(call.caller.loop is None for call in idle) or self._awaits_any(tasks):
            return False
        if not self._awaited.isdisjoint(tasks):  # It has lost a race.
            return True
        return not self._awaits_any(filter(awaits_other_task, asyncio.all_tasks()))

    def _awaits_any(self, tasks: Iterable[asyncio.Task[Any]]) -> bool:
        return any(not self._own_lines.isdisjoint(with_waiters(task)) for task in tasks)


def with_waiters(task: asyncio.Task[Any]) -> Iterator[object]:
    """Yield a task, and all that await it at any depth."""
    graph = asyncio.capture_call_graph(task, limit=0)
    graphs = [] if graph is None else [graph]
    while graphs:
        graph = graphs.pop()
        yield graph.future
        graphs.extend(graph.awaited_by)


def awaits_other_task(task: asyncio.Task[Any]) -> bool:
    """Report whether a task waits for a semaphore, an event, a queue or a task group, as in `asyncio.as_completed`."""
    coroutine: Any = task.get_coro()
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        if frame.f_globals.get("__name__") in ("asyncio.locks", "asyncio.queues"):
            return True
        if frame.f_code.co_qualname == "TaskGroup.__aexit__":  # That of AnyIO is not in the call graph.
            return True
        coroutine = coroutine.cr_await
    return False


def _is_thread_busy(line: Hashable) -> bool:
    """A thread that waits for a future, a queue or another thread does so in the module `threading`."""
    frame = sys._current_frames().get(line) if isinstance(line, int) else None
    return frame is not None and frame.f_globals.get("__name__") != "threading"

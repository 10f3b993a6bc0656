"""The two places where a handler runs: a task, or a thread."""

import asyncio
import contextlib
import contextvars
import inspect
import os
import queue
import time
from collections import deque
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from .._threads import Action, Application, new_queue
from .._waits import WaitListener, current_listener
from ..errors import InvalidRequestError
from .job import Job
from .lending import IN_PROCESS, Lending

# The seconds between checks whether the application has closed its event loop.
_WATCH_INTERVAL = 1.0

# The subjects that have a running handler, and since when. All workers of the process share it, because a handler can
# outlive its lease and even its worker. Each access is one atomic operation of the dict.
_busy_since: dict[Hashable, float] = {}

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_busy_since.clear)


class HandlerSetupError(InvalidRequestError):
    """The handler is of the other worker's kind, or has nowhere to run. It stops the worker: no job is at fault."""


NEEDS_ASYNC = "AsyncWorker needs a handler defined with async def; use Worker for a plain function"
NEEDS_PLAIN = "Worker needs a plain function that does not yield; use AsyncWorker for one defined with async def"


def enter(subject: Hashable) -> float | None:
    """Reserve the subject for a handler. If it is taken, return for how many seconds it has been."""
    now = time.monotonic()
    since = _busy_since.setdefault(subject, now)
    return None if since is now else now - since


@dataclass(eq=False, slots=True)
class Invocation:
    """One call of a handler."""

    handler: Callable[[Job[Any]], object]
    job: Job[Any]
    subject: Hashable
    # Called straight before the handler, which does not run if this raises.
    begin: Callable[[], None]
    # Receives what the handler raised, or None, in any thread.
    done: Callable[[BaseException | None], None]
    # Receives the handler's waits for jobs and flows, in any thread.
    on_wait: WaitListener

    def finish(self, error: BaseException | None) -> None:
        """Free the subject and report the result."""
        del _busy_since[self.subject]
        self.done(error)


class Runner(Protocol):
    """Calls handlers. It is created where the application calls `run`, and used on the client's thread."""

    is_async: bool
    lending: Lending

    def start(self, invocation: Invocation) -> Action:
        """Have the handler called and the invocation finished. Return what tells the handler to give up."""

    def close(self) -> None:
        """Release what is idle, without waiting for handlers."""


class TaskRunner:
    """Runs each call of a coroutine function in its own task, on the application's event loop."""

    is_async = True
    lending = IN_PROCESS

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        # The invocations of this turn of the client's loop, which pass to the application's together.
        self._batch: list[Invocation] = []
        # The unfinished invocations. The client's loop adds them, and the application's owns them until it is closed.
        self._tasks: dict[Invocation, asyncio.Task[None] | None] = {}
        self._watch: asyncio.TimerHandle | None = None

    def start(self, invocation: Invocation) -> Action:
        """See Runner."""
        if not self._batch:
            asyncio.get_running_loop().call_soon(self._pass_batch)
        self._batch.append(invocation)
        self._tasks[invocation] = None
        return partial(self._interrupt, invocation)

    def close(self) -> None:
        """See Runner."""
        if self._watch is not None:
            self._watch.cancel()

    def _pass_batch(self) -> None:
        batch = self._batch
        self._batch = []
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._create_tasks, batch, context=self._context)
        if self._watch is None:
            self._watch_loop()

    def _watch_loop(self) -> None:
        """End the invocations of a closed loop, whose leases would otherwise be renewed indefinitely."""
        if self._loop.is_closed():
            error = HandlerSetupError("the worker's event loop is closed; await run() before closing it")
            for invocation in list(self._tasks):
                self._finish(invocation, error)

        self._watch = asyncio.get_running_loop().call_later(_WATCH_INTERVAL, self._watch_loop) if self._tasks else None

    def _interrupt(self, invocation: Invocation) -> None:
        invocation.job.cancelled.set()
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._cancel_task, invocation)

    def _create_tasks(self, batch: list[Invocation]) -> None:
        for invocation in batch:
            task = self._loop.create_task(self._call(invocation))
            if invocation in self._tasks:  # An eager task may finish before create_task returns.
                self._tasks[invocation] = task
                task.add_done_callback(partial(self._finish_interrupted, invocation))

    def _cancel_task(self, invocation: Invocation) -> None:
        task = self._tasks.get(invocation)
        if task is not None:
            task.cancel()

    async def _call(self, invocation: Invocation) -> None:
        failure = None
        try:
            invocation.begin()
            current_listener.set(invocation.on_wait)
            await call_async(invocation.handler, invocation.job)
        except KeyboardInterrupt, asyncio.CancelledError:
            raise
        except BaseException as error:  # a SystemExit that leaves a task ends the event loop
            failure = error

        # Here, because the task's callbacks would wait for other handlers that hold the loop.
        self._finish(invocation, failure)

    def _finish_interrupted(self, invocation: Invocation, task: asyncio.Task[None]) -> None:
        if invocation in self._tasks:
            self._finish(invocation, asyncio.CancelledError() if task.cancelled() else task.exception())

    def _finish(self, invocation: Invocation, failure: BaseException | None) -> None:
        if invocation in self._tasks:  # The task of a closed loop ends again when it is collected.
            del self._tasks[invocation]
            invocation.finish(failure)


class ThreadRunner:
    """Runs plain functions in daemon threads, which are started on demand and reused.

    ThreadPoolExecutor would not do: the interpreter joins its threads at exit, even those of abandoned handlers.

    Waking a thread costs more than a short handler. So one is woken at a time. It wakes the next before it calls a
    handler, and then takes further invocations itself.
    """

    is_async = False
    lending = IN_PROCESS

    def __init__(self) -> None:
        self._application = Application()
        self._context = contextvars.copy_context()
        self._invocations: deque[Invocation] = deque()
        # True wakes a thread, and False ends one.
        self._wakeups: queue.SimpleQueue[bool] = new_queue()
        self._is_waking = False
        self._threads = 0
        # One entry for each thread without work. The threads append, and `start` pops.
        self._idle: deque[None] = deque()

    def start(self, invocation: Invocation) -> Action:
        """See Runner."""
        try:
            self._reserve_thread()
        except RuntimeError:
            problem = f"the system allows only {self._threads} handler threads; lower concurrency"
            invocation.finish(HandlerSetupError(problem))
        else:
            self._invocations.append(invocation)
            self._wake()
        return partial(self._application.notify, invocation.job.cancelled.set)

    def close(self) -> None:
        """See Runner."""
        for _ in range(self._threads):
            self._application.notify(self._wakeups.put, False)

    def _reserve_thread(self) -> None:
        if self._idle:
            self._idle.pop()
            return

        self._application.start_thread(self._serve, f"waggle-handler-{self._threads}")
        self._threads += 1

    def _wake(self) -> None:
        if not self._is_waking:
            self._is_waking = True
            self._application.notify(self._wakeups.put, True)

    def _serve(self) -> None:
        while self._wakeups.get():
            self._is_waking = False
            while self._call_next():
                pass

    def _call_next(self) -> bool:
        try:
            invocation = self._invocations.popleft()
        except IndexError:
            return False

        if self._invocations:
            self._wake()
        self._call(invocation)
        return True

    def _call(self, invocation: Invocation) -> None:
        failure = None
        try:
            invocation.begin()
            context = self._context.copy()
            context.run(current_listener.set, invocation.on_wait)
            context.run(call_plain, invocation.handler, invocation.job)
        except BaseException as error:
            failure = error

        self._idle.append(None)
        invocation.finish(failure)


def call_async(handler: Callable[[Job[Any]], object], job: Job[Any]) -> Awaitable[object]:
    """Call an async handler. Raise if it turns out to be a plain function."""
    result = handler(job)
    if not inspect.isawaitable(result):
        raise HandlerSetupError(NEEDS_ASYNC)
    return result


def call_plain(handler: Callable[[Job[Any]], object], job: Job[Any]) -> None:
    """Call a plain handler. Raise if it has only created a coroutine or generator, so that its body has not run."""
    result = handler(job)
    if result is None:
        return

    if inspect.iscoroutine(result):
        result.close()
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise HandlerSetupError(NEEDS_PLAIN)

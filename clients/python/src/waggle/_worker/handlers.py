"""The two places where a handler runs: a task, or a thread."""

import asyncio
import contextlib
import contextvars
import inspect
import os
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Hashable
from typing import Any, Protocol

from ..errors import InvalidRequestError
from .job import Job

# Receives what the handler raised, or None. It is called once, on the event loop.
Done = Callable[[BaseException | None], None]

# The subjects that have a running handler, and since when. All workers of the process share it, because a handler can
# outlive its lease and even its worker. Each access is one atomic operation of the dict.
_busy_since: dict[Hashable, float] = {}

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_busy_since.clear)


class HandlerSetupError(InvalidRequestError):
    """The handler is of the other worker's kind, or gets no thread. It stops the worker, since no job is at fault."""


NEEDS_ASYNC = "AsyncWorker needs a handler defined with async def; use Worker for a plain function"
NEEDS_PLAIN = "Worker needs a plain function that does not yield; use AsyncWorker for one defined with async def"


def enter(subject: Hashable) -> float | None:
    """Reserve the subject for a handler. If it is taken, return for how many seconds it has been."""
    now = time.monotonic()
    since = _busy_since.setdefault(subject, now)
    return None if since is now else now - since


class Runner(Protocol):
    """Calls the handler, and frees the job's subject when the handler has returned."""

    def start(self, job: Job[Any], subject: Hashable, begin: Callable[[], None], done: Done) -> Callable[[], object]:
        """Call `begin` and, unless it raises, the handler straight after it. Return what interrupts the handler."""

    def close(self) -> None:
        """Release what is idle, without waiting for handlers."""


class TaskRunner:
    """Runs each call of a coroutine function in its own task."""

    def __init__(self, handler: Callable[[Job[Any]], Awaitable[object]]) -> None:
        self._handler = handler
        self._context = contextvars.copy_context()

    def start(self, job: Job[Any], subject: Hashable, begin: Callable[[], None], done: Done) -> Callable[[], object]:
        """See Runner."""

        def finish(task: asyncio.Task[BaseException | None]) -> None:
            del _busy_since[subject]
            done(asyncio.CancelledError() if task.cancelled() else task.exception() or task.result())

        task = self._context.copy().run(asyncio.create_task, self._call(job, begin))
        task.add_done_callback(finish)
        return task.cancel

    def close(self) -> None:
        """See Runner."""

    async def _call(self, job: Job[Any], begin: Callable[[], None]) -> BaseException | None:
        try:
            begin()
            result = self._handler(job)
            if not inspect.isawaitable(result):
                return HandlerSetupError(NEEDS_ASYNC)
            await result
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # a SystemExit that leaves a task ends the event loop
            return error
        return None


class ThreadRunner:
    """Runs a plain function in daemon threads, which are started on demand and reused.

    ThreadPoolExecutor would not do: the interpreter joins its threads at exit, even those of abandoned handlers.
    """

    def __init__(self, handler: Callable[[Job[Any]], object], context: contextvars.Context) -> None:
        self._handler = handler
        self._context = context
        self._loop = asyncio.get_running_loop()
        self._calls: queue.SimpleQueue[tuple[Job[Any], Hashable, Callable[[], None], Done] | None] = queue.SimpleQueue()
        # Only the event loop uses the counts.
        self._threads = 0
        self._unfinished = 0

    def start(self, job: Job[Any], subject: Hashable, begin: Callable[[], None], done: Done) -> Callable[[], object]:
        """See Runner."""
        if self._unfinished == self._threads:
            try:
                threading.Thread(target=self._serve, name=f"waggle-handler-{self._threads}", daemon=True).start()
            except RuntimeError:
                del _busy_since[subject]
                error = HandlerSetupError(f"the system allows only {self._threads} handler threads; lower concurrency")
                self._loop.call_soon(done, error)
                return job.cancelled.set
            self._threads += 1

        self._unfinished += 1
        self._calls.put((job, subject, begin, done))
        return job.cancelled.set

    def close(self) -> None:
        """See Runner."""
        for _ in range(self._threads):
            self._calls.put(None)

    def _serve(self) -> None:
        while call := self._calls.get():
            self._call(*call)
            del call  # an idle thread must not hold a payload

    def _call(self, job: Job[Any], subject: Hashable, begin: Callable[[], None], done: Done) -> None:
        failure = None
        try:
            begin()
            _reject_lazy_result(self._context.copy().run(self._handler, job))
        except BaseException as error:
            failure = error

        del _busy_since[subject]
        with contextlib.suppress(RuntimeError):  # the loop is closed if the handler was abandoned long ago
            self._loop.call_soon_threadsafe(self._finish, done, failure)

    def _finish(self, done: Done, failure: BaseException | None) -> None:
        self._unfinished -= 1
        done(failure)


def _reject_lazy_result(result: object) -> None:
    """Raise if the handler has only created a coroutine or generator, so that its body has not run."""
    if result is None:
        return

    if inspect.iscoroutine(result):
        result.close()
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise HandlerSetupError(NEEDS_PLAIN)

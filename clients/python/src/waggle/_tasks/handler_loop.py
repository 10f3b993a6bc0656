"""The event loop that all async handlers of a process share, so that they can keep connections."""

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from typing import Any

from .._mailbox import Mailbox
from .._remote import RemoteTask
from .._worker.job import Job
from .django_orm import fresh_connections_async

type Work = Coroutine[Any, Any, Any]

current_completer: ContextVar[Callable[[Work], Any]] = ContextVar("waggle.tasks.completer", default=asyncio.run)
"""What runs a coroutine for the plain handler of this context. The default serves the test harness."""


def complete(work: Work) -> Any:
    """Run a coroutine of a plain handler on its worker's loop, and return its result."""
    return current_completer.get()(work)


class HandlerLoop:
    """Runs jobs' coroutines for callers that block.

    With `is_driven`, another thread runs the loop. Otherwise it runs in the one caller's thread, during `complete`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, *, is_driven: bool) -> None:
        self._loop = loop
        self._is_driven = is_driven
        # Only the loop uses this.
        self._tasks: dict[Job[Any], asyncio.Task[Any] | None] = {}

    def complete(self, job: Job[Any], work: Work) -> Any:
        """Run a coroutine with the caller's context variables. Raises CancelledError if the job's cancellation does."""
        task = RemoteTask(Mailbox(self._loop), lambda: self._run(job, work))
        if self._is_driven:
            task.block()
        else:
            self._loop.run_until_complete(task.wait())

        result = task.result()
        if isinstance(result, SystemExit):
            raise result
        return result

    def cancel(self, job: Job[Any]) -> None:
        """Cancel the coroutine of a job that has a `cancel_reason`, from any thread."""
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._cancel, job)

    def _cancel(self, job: Job[Any]) -> None:
        task = self._tasks.get(job)
        if task is not None:
            task.cancel()

    async def _run(self, job: Job[Any], work: Work) -> Any:
        self._tasks[job] = asyncio.current_task()
        try:
            if job.cancel_reason is not None:
                raise asyncio.CancelledError
            async with fresh_connections_async():
                return await work
        except SystemExit as error:  # It would end the loop.
            return error
        finally:
            del self._tasks[job]
            work.close()  # It may not have started.

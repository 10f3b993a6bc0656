"""Tasks on the event loop of another thread."""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable

from ._mailbox import Mailbox
from ._promise import Promise
from ._shared_loop import is_borrowing
from ._threads import SIGNAL_CHECK_INTERVAL, Action
from .errors import ClosedError


class RemoteTask[T](Promise[T]):
    """Runs a coroutine function on a loop, with the caller's context variables."""

    def __init__(self, mailbox: Mailbox, function: Callable[[], Awaitable[T]], *, start: bool = True) -> None:
        """Without `start`, the caller must have the loop call `begin`."""
        super().__init__()
        self.loop = mailbox.loop
        self._mailbox = mailbox
        self._function = function
        self._context = contextvars.copy_context()
        self._task: asyncio.Task[None] | None = None
        if start:
            mailbox.post(self.begin)

    def begin(self) -> None:
        """Run the coroutine until it first suspends. Call this on the loop."""
        asyncio.Task(self._run(), loop=self.loop, context=self._context, eager_start=True)

    def cancel(self) -> None:
        """Cancel the task unless it is done."""
        if not self.done:
            self._mailbox.post(lambda: self._task and self._task.cancel())

    def client_result(self) -> T:
        """Return the result of a task on the client's loop, which cancels its tasks when the client is closed."""
        if isinstance(self.error, asyncio.CancelledError):
            raise ClosedError("the client is closed", outcome_unknown=True)
        return self.result()

    async def supervise(self, stop: Action) -> None:
        """Wait for a worker. Each cancellation calls `stop` and is passed on, and is raised when the worker ends."""
        cancellation = None
        while not self.done:
            try:
                await self.wait(SIGNAL_CHECK_INTERVAL)
            except asyncio.CancelledError as error:
                cancellation = error
                stop()
                self.cancel()

        if cancellation is not None:
            raise cancellation
        self.client_result()

    def supervise_blocking(self, stop: Action) -> None:
        """Wait for a worker. An interruption, such as a KeyboardInterrupt, is raised when the worker has stopped."""
        try:
            self.block()
        except BaseException:
            stop()
            self.block()
            raise
        self.client_result()

    async def _run(self) -> None:
        task = self._task = asyncio.current_task()
        try:
            self._value = await self._function()
        except GeneratorExit:  # The loop has ended without it.
            raise
        except BaseException as error:
            self.error = error
        self._end()

        # As in any task, these end the loop. A borrower raises them itself.
        if isinstance(self.error, KeyboardInterrupt | SystemExit) and task is not None and not is_borrowing():
            task.add_done_callback(asyncio.Task.exception)  # asyncio would log it.
            raise self.error

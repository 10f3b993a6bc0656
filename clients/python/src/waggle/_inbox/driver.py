"""What differs between psycopg's blocking and asyncio forms.

The worker and its own statements run on a thread of the client, so that no handler can delay a renewal. Handlers and
pools belong to the application, and are called where it runs.
"""

import asyncio
import contextvars
import inspect
from collections.abc import Callable
from functools import partial
from typing import Any

import psycopg

from .._mailbox import Mailbox
from .._promise import Promise, in_thread
from .._remote import RemoteTask
from .._threads import Application

Connection = psycopg.Connection[Any] | psycopg.AsyncConnection[Any]

# How long a statement on an aborted connection has to fail. An unfinished copy or stream never frees the lock.
_LOCK_TIMEOUT = 1
_LAST_STATEMENT_TIMEOUT = 10


class AsyncDriver:
    """Calls psycopg and handlers on event loops. A connection may move between loops while no statement runs."""

    connection_class: type[Connection] = psycopg.AsyncConnection
    cursor_class: Callable[[Any], psycopg.RawCursor[Any] | psycopg.AsyncRawCursor[Any]] = psycopg.AsyncRawCursor
    is_async = True

    def attach(self) -> None:
        """Take the caller's event loop for the application's."""
        self._loop = asyncio.get_running_loop()

    async def call(self, function: Callable[[], Any], undo: Callable[[Any], object] | None = None) -> Any:
        """Return the function's result. `undo` receives one that arrives after this call was cancelled."""
        return await function()

    async def call_application(self, function: Callable[[], Any], undo: Callable[[Any], Any] | None = None) -> Any:
        """Do the same for a function of the application. A first cancellation waits for it to end."""
        task: RemoteTask[Any] = RemoteTask(Mailbox(self._loop), function)
        try:
            await task.wait()
        except asyncio.CancelledError:
            task.cancel()
            await task.wait()
            if undo is not None and task.error is None:
                await self.call_application(partial(undo, task.result()))
            raise
        finally:
            task.cancel()

        if isinstance(task.error, KeyboardInterrupt | SystemExit):  # It would end the client's loop too.
            raise RuntimeError(f"the handler raised {task.error!r}")
        return task.result()

    async def call_handler(self, handler: Callable[[], Any], connection: Any) -> None:
        """Call a handler, and wait for the statements that it has left running on its loop."""

        async def handle() -> None:
            await handler()
            if connection.lock.locked() and not await _await_statements(connection, _LAST_STATEMENT_TIMEOUT):
                raise RuntimeError("the handler left a statement running; finish it before the handler returns")

        await self.call_application(handle)

    async def close(self, connection: Any) -> None:
        """Close a connection once no statement waits on its descriptor, which the next socket may reuse."""

        async def finish() -> None:
            await _await_statements(connection, _LOCK_TIMEOUT)
            connection.pgconn.finish()  # close() may return it to its pool instead

        await self.call_application(finish)


class BlockingDriver(AsyncDriver):
    """Calls them in daemon threads, so that a stuck handler cannot keep the process from exiting."""

    connection_class = psycopg.Connection
    cursor_class = psycopg.RawCursor
    is_async = False

    def attach(self) -> None:
        """Take the caller's thread for the application's."""
        self._application = Application()

    async def call(self, function: Callable[[], Any], undo: Callable[[Any], object] | None = None) -> Any:
        """Return the function's result. `undo` receives one that arrives after this call was cancelled."""
        return await _result_of(in_thread(_in_context(function), "waggle-inbox"), undo)

    async def call_application(self, function: Callable[[], Any], undo: Callable[[Any], Any] | None = None) -> Any:
        """Do the same for a function of the application."""
        promise: Promise[Any] = Promise()
        self._application.start_thread(partial(promise.fulfill, _in_context(function)), "waggle-inbox")
        return await _result_of(promise, undo)

    async def call_handler(self, handler: Callable[[], Any], connection: Any) -> None:
        """Call a handler."""
        await self.call_application(handler)

    async def close(self, connection: Any) -> None:
        """Close a connection once no statement waits on its descriptor, which the next socket may reuse."""

        def finish() -> None:
            is_locked = connection.lock.acquire(timeout=_LOCK_TIMEOUT)
            connection.pgconn.finish()
            if is_locked:
                connection.lock.release()

        await self.call_application(finish)


async def _await_statements(connection: Any, limit: float) -> bool:
    """Report whether the connection's statements have ended within `limit` seconds."""
    try:
        await asyncio.wait_for(connection.lock.acquire(), limit)
    except TimeoutError:
        return False

    connection.lock.release()
    return True


async def _result_of(promise: Promise[Any], undo: Callable[[Any], object] | None) -> Any:
    try:
        await promise.wait()
    except asyncio.CancelledError:
        if undo is not None:
            promise.listen(lambda: promise.error or undo(promise.result()))
        raise

    # A task cannot carry StopIteration, and SystemExit would end the event loop.
    if isinstance(promise.error, StopIteration) or not isinstance(promise.error, Exception | None):
        raise RuntimeError(f"the handler raised {promise.error!r}")

    result = promise.result()
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the handler returned a coroutine; use AsyncInboxWorker")
    return result


def _in_context(function: Callable[[], Any]) -> Callable[[], Any]:
    return partial(contextvars.copy_context().run, function)

"""What differs between psycopg's blocking and asyncio forms."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
import threading
from collections.abc import Callable
from typing import Any

import psycopg

Connection = psycopg.Connection[Any] | psycopg.AsyncConnection[Any]

# How long a statement on an aborted connection has to fail. An unfinished copy or stream never frees the lock.
_LOCK_TIMEOUT = 1


class AsyncDriver:
    """Calls psycopg and handlers on the event loop."""

    connection_class: type[Connection] = psycopg.AsyncConnection
    cursor_class: Callable[[Any], psycopg.RawCursor[Any] | psycopg.AsyncRawCursor[Any]] = psycopg.AsyncRawCursor
    is_async = True

    async def call(self, function: Callable[[], Any], undo: Callable[[Any], object] | None = None) -> Any:
        """Return the function's result. `undo` receives one that arrives after this call was cancelled."""
        return await function()

    async def close(self, connection: Any) -> None:
        """Close a connection once no statement waits on its descriptor, which the next socket may reuse."""
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(connection.lock.acquire(), _LOCK_TIMEOUT)
            connection.lock.release()
        connection.pgconn.finish()  # close() may return it to its pool instead


class BlockingDriver(AsyncDriver):
    """Calls them in daemon threads, so that a stuck handler cannot keep the process from exiting."""

    connection_class = psycopg.Connection
    cursor_class = psycopg.RawCursor
    is_async = False

    async def call(self, function: Callable[[], Any], undo: Callable[[Any], object] | None = None) -> Any:
        """Return the function's result. `undo` receives one that arrives after this call was cancelled."""
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()
        threading.Thread(target=contextvars.copy_context().run, args=(_run, function, future), daemon=True).start()

        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if undo is not None:
                future.add_done_callback(lambda done: done.exception() or undo(done.result()))
            raise

    async def close(self, connection: Any) -> None:
        """Close a connection once no statement waits on its descriptor, which the next socket may reuse."""
        is_locked = await self.call(lambda: connection.lock.acquire(timeout=_LOCK_TIMEOUT))
        connection.pgconn.finish()
        if is_locked:
            connection.lock.release()


def _run(function: Callable[[], Any], future: "concurrent.futures.Future[Any]") -> None:
    try:
        result = function()
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; use AsyncInboxWorker")
        future.set_result(result)
    except BaseException as error:
        # An asyncio future cannot carry StopIteration, and SystemExit would end the event loop.
        is_ordinary = isinstance(error, Exception) and not isinstance(error, StopIteration)
        future.set_exception(error if is_ordinary else RuntimeError(f"the handler raised {error!r}"))

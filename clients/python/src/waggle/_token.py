"""The bearer token, and its replacement after a 401."""

import asyncio
import inspect
import re
import threading
import time
from collections.abc import Awaitable, Callable
from functools import partial

from ._mailbox import Mailbox
from ._promise import in_thread
from ._remote import RemoteTask
from ._threads import Application
from .errors import InvalidRequestError, UnavailableError

type TokenFunction = Callable[[], str | Awaitable[str]]

REFRESH_INTERVAL = 0.25
"""The shortest time between two calls of the token function, in seconds."""

_HEADER_TEXT = re.compile(r"[!-~]+")


def header_text(value: object, name: str) -> str:
    """Return a value that is safe in a header, without the newline that ends most token files."""
    if not isinstance(value, str) or not _HEADER_TEXT.fullmatch(value.strip()):
        raise InvalidRequestError(f"{name} must be a non-empty str of visible ASCII characters")
    return value.strip()


class TokenSource:
    """Holds the token. Concurrent requests share one call of the token function, and calls never overlap."""

    def __init__(self, token: str | TokenFunction | None, timeout: float) -> None:
        self.function = token if callable(token) else None
        self.current = header_text(token, "token") if token and not callable(token) else ""
        # The client's loop, on which an async function runs, because what it uses may belong to that loop.
        self.home: asyncio.AbstractEventLoop | None = None
        self.refresh: RemoteTask[Exception | None] | None = None
        self._refresh_lock = threading.Lock()  # Requests may come from that loop and from a worker's thread.
        self._application = Application()
        self._timeout = timeout
        self._next_call = 0.0

    async def replace(self, rejected: str) -> str:
        """Return the token to use instead of a missing or rejected one."""
        if self.function is None or self.current != rejected:
            return self.current

        with self._refresh_lock:
            if self.refresh is None or self.refresh.done or self.refresh.loop.is_closed():
                self.refresh = RemoteTask(Mailbox(), partial(self._fetch, self.function))
            refresh = self.refresh

        await refresh.wait(REFRESH_INTERVAL + self._timeout)
        if not refresh.done or refresh.error is not None:
            raise UnavailableError("the token function did not return in time")

        failure = refresh.result()
        if failure is not None:
            raise UnavailableError(f"the token function failed with {type(failure).__name__}") from failure
        return self.current

    async def _fetch(self, function: TokenFunction) -> Exception | None:
        await asyncio.sleep(self._next_call - time.monotonic())

        try:
            token = await self._call(function)
            if inspect.isawaitable(token):
                token = await self._await_at_home(token)
            self.current = header_text(token, "the token")
        except Exception as failure:
            return failure
        finally:
            self._next_call = time.monotonic() + REFRESH_INTERVAL
        return None

    async def _call(self, function: TokenFunction) -> str | Awaitable[str]:
        if inspect.iscoroutinefunction(function):
            return function()

        call = in_thread(function, "waggle-token", self._application.start_thread)
        await call.wait()
        if call.error is not None and not isinstance(call.error, Exception):  # SystemExit would end the loop
            raise RuntimeError from call.error
        return call.result()

    async def _await_at_home(self, token: Awaitable[str]) -> str:
        task = RemoteTask(Mailbox(self.home), lambda: asyncio.wait_for(token, self._timeout))
        try:
            await task.wait()
        finally:
            task.cancel()
        return task.result()

"""The bearer token, and its replacement after a 401."""

import asyncio
import concurrent.futures
import inspect
import re
import threading
import time
from collections.abc import Awaitable, Callable
from typing import TypeAlias

from .errors import InvalidRequestError, UnavailableError

TokenFunction: TypeAlias = Callable[[], str | Awaitable[str]]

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
        self.refresh: asyncio.Task[Exception | None] | None = None
        self._timeout = timeout
        self._next_call = 0.0

    async def replace(self, rejected: str) -> str:
        """Return the token to use instead of a missing or rejected one."""
        if self.function is None or self.current != rejected:
            return self.current

        if self.refresh is None or self.refresh.done():
            self.refresh = asyncio.create_task(self._fetch(self.function))
        refresh = self.refresh

        await asyncio.wait([refresh], timeout=REFRESH_INTERVAL + self._timeout)
        if not refresh.done() or refresh.cancelled():
            raise UnavailableError("the token function did not return in time")

        failure = refresh.result()
        if failure is not None:
            raise UnavailableError(f"the token function failed with {type(failure).__name__}") from failure
        return self.current

    async def _fetch(self, function: TokenFunction) -> Exception | None:
        await asyncio.sleep(self._next_call - time.monotonic())

        try:
            token = await _call_in_thread(function)
            if inspect.isawaitable(token):
                token = await asyncio.wait_for(token, self._timeout)
            self.current = header_text(token, "the token")
        except Exception as failure:
            return failure
        finally:
            self._next_call = time.monotonic() + REFRESH_INTERVAL
        return None


async def _call_in_thread(function: TokenFunction) -> str | Awaitable[str]:
    """Use a thread of its own: the default executor may be full, and would delay the exit if the function hangs."""
    if inspect.iscoroutinefunction(function):
        return function()

    result: concurrent.futures.Future[str | Awaitable[str]] = concurrent.futures.Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(function())
        except Exception as failure:
            result.set_exception(failure)

    threading.Thread(target=run, name="waggle-token", daemon=True).start()
    return await asyncio.wrap_future(result)

"""One call of a step or wait, and the two ways in which its caller can wait."""

import asyncio
import hashlib
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Hashable
from dataclasses import dataclass, field
from typing import Any

from .._client import AsyncClient
from .._promise import Promise
from .._remote import RemoteTask
from .._tasks.connection import Connection
from .values import MAX_NAME_BYTES

# An outcome passes through each gather, wait or TaskGroup in up to three turns of the event loop.
_REACTION_TURNS = 32
# Nothing tells when threads have reacted. Several short sleeps give them time even if the whole process is paused.
_REACTION_SLEEPS = (0.002,) * 5
_DIGEST_LENGTH = 16

WAIT_KINDS = ("sleep", "signal", "run", "receive")
"""The kinds of waits that end in an outcome."""


def current_line() -> Hashable:
    """Identify the caller's line of execution: its asyncio task, or else its thread or greenlet."""
    try:
        return asyncio.current_task() or threading.get_ident()
    except RuntimeError:
        return threading.get_ident()


def with_suffix(name: str, suffix: str) -> str:
    """Return `name#suffix`. If that is too long, a digest replaces the end of the name."""
    whole = f"{name}#{suffix}"
    if len(whole.encode()) <= MAX_NAME_BYTES:
        return whole

    digest = hashlib.sha256(name.encode()).hexdigest()[:_DIGEST_LENGTH]
    ending = f"~{digest}#{suffix}"
    return name.encode()[: MAX_NAME_BYTES - len(ending)].decode(errors="ignore") + ending


def pause_key(key: str) -> str:
    """Return the name under which the pause before a step's next repeat is stored."""
    return with_suffix(key, "retry")


class BlockingCaller:
    """Waits by blocking. Its coroutines never suspend, so `run_blocking` can run the code that asyncio callers use."""

    loop = None

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    async def request[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Run a coroutine function on the client's thread."""
        return self._connection.call(function)

    async def wait(self, promise: Promise[None], limit: float | None) -> None:
        """Wait until a promise is done, or for `limit` seconds."""
        promise.block(limit)

    async def let_others_react(self) -> None:
        """Let the rest of the handler react to what has happened so far."""
        for pause in _REACTION_SLEEPS:
            time.sleep(pause)  # noqa: ASYNC251


class AsyncCaller:
    """Waits on the running event loop. See BlockingCaller."""

    def __init__(self, connection: Connection) -> None:
        self.loop = asyncio.get_running_loop()
        self._connection = connection
        self._request: RemoteTask[Any] | None = None

    async def request[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Run a coroutine function on the client's thread. After a cancellation, it runs until `end_request`."""
        request = self._connection.client._submit(function)
        self._request = request
        await request.wait()
        return request.client_result()

    async def end_request(self, grace: float) -> None:
        """Cancel the last request, unless it ends within `grace` seconds."""
        if self._request is None:
            return

        try:
            if grace:
                await self._request.wait(grace)
        finally:
            self._request.cancel()

    async def wait(self, promise: Promise[None], limit: float | None) -> None:
        """See BlockingCaller."""
        await promise.wait(limit)

    async def let_others_react(self) -> None:
        """See BlockingCaller."""
        for _ in range(_REACTION_TURNS):
            await asyncio.sleep(0)


def run_blocking[T](work: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine that waits only through a BlockingCaller."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a blocking call has suspended")


@dataclass(eq=False, kw_only=True)
class Call:
    """A step or wait that the handler has asked for."""

    name: str
    """What the handler calls it."""
    kind: str
    key: str
    """The name under which its outcome is stored. It is `NAME#2` for the second try of a step."""
    marker: str
    """The name under which it is stored as abandoned, if `key` may already hold an outcome."""
    caller: BlockingCaller | AsyncCaller
    line: Hashable = field(default_factory=current_line)

    began: float | None = None
    """When the step's function was called, in monotonic seconds."""
    is_storing: bool = False
    """Whether that function has returned a result."""
    is_taking: bool = False
    """Whether it is a receive that has its turn, and whose request may take a message."""
    has_left: bool = False
    """Whether it has no more claim to a place in the order."""
    outcomes_before: int = 0
    """How many results and errors the handler had got when it asked."""
    woken: Promise[None] = field(default_factory=Promise)
    """Tells it that its turn may have come."""

    def duration_ms(self) -> int:
        """Return for how long the step's function has run."""
        return 0 if self.began is None else round((time.monotonic() - self.began) * 1000)

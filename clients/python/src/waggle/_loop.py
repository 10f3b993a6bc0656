"""The background event loop behind a blocking Client."""

import asyncio
import concurrent.futures
import os
import threading
from collections.abc import Awaitable, Callable
from typing import Generic, Protocol, TypeVar

from .errors import ClosedError, InvalidRequestError

T = TypeVar("T")


class _Closable(Protocol):
    async def aclose(self) -> None: ...


C = TypeVar("C", bound=_Closable)

# A forked child must never finalize the loops and connections of its parent: they share an epoll instance, from which
# the child would remove the parent's sockets. This set keeps them alive there.
_running: set[object] = set()


class Loop(Generic[C]):
    """Runs coroutines on a thread that starts at the first call. Each process gets its own thread and client."""

    def __init__(self, create: Callable[[], C]) -> None:
        self._create = create
        self._threads = {os.getpid(): _LoopThread(create())}
        self._closed = False

    @property
    def client(self) -> C:
        """The asyncio client of this process."""
        return self._current().client

    def submit(self, function: Callable[[], Awaitable[T]]) -> concurrent.futures.Future[T]:
        """Start a coroutine function on the loop. Cancelling the future cancels its task."""
        if self._closed:
            raise ClosedError("the client is closed")
        return self._current().submit(function)

    def call(self, function: Callable[[], Awaitable[T]]) -> T:
        """Run a coroutine function on the loop and wait for it. KeyboardInterrupt cancels it."""
        if threading.current_thread() is self._current().thread:
            raise InvalidRequestError(
                "a blocking Client cannot be called from its own event loop; use a plain function"
            )

        future = self.submit(function)
        try:
            return future.result()
        except concurrent.futures.CancelledError:
            raise ClosedError("the client is closed", outcome_unknown=True) from None
        finally:
            future.cancel()

    def close(self, wait: bool = True) -> None:
        """Close the client and end the thread."""
        self._closed = True
        current = self._threads.get(os.getpid())
        if current is not None:
            current.stop(wait)

    def _current(self) -> "_LoopThread[C]":
        # No lock: another thread could hold it at a fork. setdefault is atomic.
        pid = os.getpid()
        return self._threads.get(pid) or self._threads.setdefault(pid, _LoopThread(self._create()))


class _LoopThread(Generic[C]):
    def __init__(self, client: C) -> None:
        self.client = client
        self.thread: threading.Thread | None = None
        self._stop = asyncio.Event()

        # The lock guards what follows. It is reentrant because a signal handler may use the client.
        self._lock = threading.RLock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping = False

    def submit(self, function: Callable[[], Awaitable[T]]) -> concurrent.futures.Future[T]:
        async def run() -> T:
            return await function()

        with self._lock:
            if self._stopping:
                raise ClosedError("the client is closed")
            return asyncio.run_coroutine_threadsafe(run(), self._loop or self._start())

    def stop(self, wait: bool) -> None:
        with self._lock:
            if self._loop is not None and not self._stopping:
                self._loop.call_soon_threadsafe(self._stop.set)
            self._stopping = True

        if wait and self.thread is not None and self.thread is not threading.current_thread():
            self.thread.join()

    def _start(self) -> asyncio.AbstractEventLoop:
        loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self._run, args=(loop,), name="waggle-loop", daemon=True)
        self.thread.start()
        self._loop = loop
        return loop

    def _run(self, loop: asyncio.AbstractEventLoop) -> None:
        _running.add(self)
        try:
            loop.run_until_complete(self._serve())
            loop.run_until_complete(loop.shutdown_asyncgens())
        finally:
            loop.close()
            _running.discard(self)

    async def _serve(self) -> None:
        await self._stop.wait()
        await self.client.aclose()

        # Most calls now end with their own ClosedError, which says whether they may have been applied.
        others = asyncio.all_tasks() - {asyncio.current_task()}
        while others:
            _, others = await asyncio.wait(others, timeout=0.1)
            for task in others:
                task.cancel()

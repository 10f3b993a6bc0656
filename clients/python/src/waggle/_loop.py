"""The client's own event loop, on which a blocking Client and every worker make their requests."""

import asyncio
import contextvars
import os
import threading
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Protocol

from ._mailbox import Mailbox
from ._network import resolver
from ._promise import Promise
from ._remote import RemoteTask
from ._shared_loop import SharedLoop, is_borrowing
from ._threads import new_lock, start_thread, unpatched
from .errors import ClosedError, InvalidRequestError


class _Closable(Protocol):
    async def aclose(self) -> None: ...


# A forked child must never finalize the loops and connections of its parent: they share an epoll instance, from which
# the child would remove the parent's sockets. This set keeps them alive there.
_running: set[object] = set()


class Loop[C: _Closable]:
    """Gives each process its own client and LoopThread.

    A finalizer may run in the middle of a call that has borrowed the loop, and could then wait for that call forever.
    So it gets a second client.
    """

    def __init__(self, create: Callable[[], C]) -> None:
        self._create = create
        self._of_process: dict[tuple[int, bool], tuple[C, LoopThread]] = {}
        self._closed = False
        self._current()

    @property
    def client(self) -> C:
        """The asyncio client of this process."""
        return self._current()[0]

    def submit[T](self, function: Callable[[], Awaitable[T]]) -> RemoteTask[T]:
        """See LoopThread."""
        return self._open_thread().submit(function)

    def call[T](self, function: Callable[[], Awaitable[T]]) -> T:
        """See LoopThread."""
        return self._open_thread().call(function)

    def close(self, wait: bool = True) -> None:
        """Close the client and end the thread."""
        self._closed = True
        for (pid, _), (_, thread) in list(self._of_process.items()):
            if pid == os.getpid():
                thread.close(wait and not is_borrowing())

    async def aclose(self) -> None:
        """Do the same without blocking the caller's event loop."""
        self._closed = True
        await self._current()[1].aclose()

    def _open_thread(self) -> LoopThread:
        if self._closed:
            raise ClosedError("the client is closed")
        return self._current()[1]

    def _current(self) -> tuple[C, LoopThread]:
        # No lock: another thread could hold it at a fork. setdefault is atomic.
        key = (os.getpid(), is_borrowing())
        if key not in self._of_process:
            client = self._create()
            self._of_process.setdefault(key, (client, LoopThread(client)))
        return self._of_process[key]


class LoopThread:
    """Runs coroutines on a thread that starts at the first call, and closes `client` at its end.

    While Python refuses new threads, as at the system's limit, the callers of `call` take turns at running the loop.
    """

    def __init__(self, client: _Closable | None = None, name: str = "waggle-loop") -> None:
        self._client = client
        self._name = name
        self._stop = asyncio.Event()
        self._ended: Promise[None] = Promise()

        # The lock guards what follows. It is reentrant because a signal handler may use the client.
        self._lock = unpatched("_thread", "RLock")()
        self._loop: SharedLoop | None = None
        self._mailbox: Mailbox
        self._thread: threading.Thread | None = None
        self._has_thread = False
        self._stopping = False

    def submit[T](self, function: Callable[[], Awaitable[T]]) -> RemoteTask[T]:
        """Start a coroutine function on the loop."""
        with self._lock:
            if not self._start():
                raise InvalidRequestError(
                    "Python refuses the thread that a worker needs; run the worker before the interpreter exits, "
                    "or raise the system's limit on threads"
                )
            return RemoteTask(self._mailbox, function)

    def call[T](self, function: Callable[[], Awaitable[T]]) -> T:
        """Run a coroutine function on the loop, if possible on this thread. KeyboardInterrupt cancels it."""
        if self._is_current():
            raise InvalidRequestError(
                "a blocking Client cannot be called from its own event loop; use a plain function"
            )

        with self._lock:
            has_thread = self._start()
            loop = self._event_loop()
            task = RemoteTask(self._mailbox, function, start=not has_thread)
            if not has_thread:
                loop.run_until_complete(task.wait())

        try:
            if has_thread and not loop.borrow(partial(self._begin, task)):
                self._post(task)
            if not task.done:
                task.block()
        finally:
            task.cancel()
        return task.client_result()

    def close(self, wait: bool = True) -> None:
        """Close the client, cancel the remaining tasks and end the thread."""
        with self._lock:
            is_first = not self._stopping
            self._stopping = True
            if self._loop is not None and is_first:
                self._mailbox.post(self._stop.set)
                if not self._has_thread:
                    self._run()

        if wait and self._has_thread and not self._is_current():
            self._ended.block()
            if self._thread is not None:
                self._thread.join()

    async def aclose(self) -> None:
        """Do the same without blocking the caller's event loop."""
        self.close(wait=False)
        if self._has_thread:
            await self._ended.wait()
        self.close()

    def _begin(self, task: RemoteTask[Any]) -> None:
        if self._stopping:
            raise ClosedError("the client is closed")
        task.begin()

    def _post(self, task: RemoteTask[Any]) -> None:
        with self._lock:
            self._start()  # The loop must not have been told to stop.
            self._mailbox.post(task.begin)

    def _is_current(self) -> bool:
        return self._loop is not None and asyncio._get_running_loop() is self._loop

    def _start(self) -> bool:
        """Report whether the loop has a thread."""
        if self._stopping:
            raise ClosedError("the client is closed")
        if self._has_thread:
            return True

        # The thread creates the loop, because gevent ties a selector to the thread that creates it.
        created: Promise[object] = Promise()
        ready = new_lock()
        ready.acquire()

        def run() -> None:
            created.fulfill(self._event_loop)
            self._has_thread = created.error is None
            ready.release()
            if created.error is None:
                self._ended.fulfill(self._run)

        try:
            self._thread = start_thread(run, self._name)
        except RuntimeError:
            return False

        ready.acquire()
        created.result()
        return True

    def _event_loop(self) -> SharedLoop:
        if self._loop is None:
            self._loop = _EventLoop()
            self._mailbox = contextvars.Context().run(Mailbox, self._loop)
            _running.add(self)
        return self._loop

    def _run(self) -> None:
        loop = self._event_loop()
        try:
            loop.run_until_complete(self._serve())
            loop.run_until_complete(loop.shutdown_asyncgens())
        finally:
            loop.close()
            _running.discard(self)

    async def _serve(self) -> None:
        await self._stop.wait()
        if self._client is not None:
            await self._client.aclose()

        # Most calls now end with their own ClosedError, which says whether they may have been applied.
        others = asyncio.all_tasks() - {asyncio.current_task()}
        while others:
            _, others = await asyncio.wait(others, timeout=0.1)
            for task in others:
                task.cancel()


class _EventLoop(SharedLoop):
    """A loop on which psycopg and token functions resolve names without an executor."""

    async def getaddrinfo(
        self, host: Any, port: Any, *, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
    ) -> Any:
        return await resolver.getaddrinfo(host, port, family, type, proto, flags)

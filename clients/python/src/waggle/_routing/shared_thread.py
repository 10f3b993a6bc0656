"""The one thread on which all clients of a process do their background work.

On the application's event loop, that work would stop while the loop is held, and would leave tasks behind when the loop
ends. The thread is a daemon, and runs only while a client uses it.
"""

import contextvars
import os
from collections.abc import Awaitable, Callable
from functools import partial

from .._loop import LoopThread
from .._remote import RemoteTask
from .._threads import unpatched

type Work = Callable[[], Awaitable[None]]

_NAME = "waggle-monitor"


class SharedThread:
    """Starts the thread for the first piece of work, and ends it after the last."""

    def __init__(self) -> None:
        self._lock = unpatched("_thread", "RLock")()  # guards what follows
        self._thread = LoopThread(name=_NAME)
        # This also keeps a forked child from finalizing the connections of its parent's work.
        self._running: set[Work] = set()

    def start(self, work: Work) -> RemoteTask[LoopThread | None]:
        """Run a coroutine function. The task's result is the thread, if that ends with it.

        Raises InvalidRequestError if Python refuses the thread.
        """
        with self._lock:
            # The caller's context variables could keep its client alive.
            task = contextvars.Context().run(self._thread.submit, partial(self._run, work))
            self._running.add(work)
        return task

    async def _run(self, work: Work) -> LoopThread | None:
        await work()

        with self._lock:
            self._running.remove(work)
            if self._running:
                return None
            ending = self._thread
            self._thread = LoopThread(name=_NAME)

        ending.close(wait=False)
        return ending


_of_process: dict[int, SharedThread] = {}


def shared_thread() -> SharedThread:
    """Return the thread of this process."""
    return _of_process.setdefault(os.getpid(), SharedThread())

"""An event loop on which a blocking caller can run its coroutine without leaving its own thread.

Passing a call to the loop's thread and back takes longer than the rest of a request. So one lock guards the loop and
all that runs on it. The loop's thread holds it except while it waits for events, and a caller can then *borrow* the
loop: it takes the lock and starts its coroutine as an eager task.

A borrower that needs a response waits for the socket itself, without the lock, so an ordinary request ends without ever
suspending. A task that does suspend, as for a connection, a retry or a slow response, continues on the loop's thread.
Timeouts, cancellation and failover therefore exist only there.

A KeyboardInterrupt can come at any place, so code that a borrower can reach must clean up after any exception.
"""

import asyncio
import contextlib
import select
import selectors
import socket
import sys
import threading
import time
from typing import Any

from ._signals import has_own_handlers, raise_if_from_handler
from ._threads import Action, unpatched

OWN_WAIT = 0.01
"""The seconds after which a borrower leaves its task to the loop's thread. Timers can be late by as much."""


class _Borrower(threading.local):
    """The state of a thread that has borrowed a loop."""

    loop: SharedLoop | None = None
    waits_until = 0.0
    interruption: BaseException | None = None


_borrower = _Borrower()


def is_borrowing() -> bool:
    """Report whether this thread has borrowed a loop."""
    return _borrower.loop is not None


def wait_on_own_thread(connected: socket.socket) -> bool:
    """If this thread has borrowed a loop, wait briefly for a socket. Report whether that is readable."""
    loop = _borrower.loop
    return loop is not None and loop._wait_without_lock(connected)


class SharedLoop(asyncio.SelectorEventLoop):
    """A loop that other threads can borrow while it waits for events."""

    _csock: socket.socket | None
    _ready: Any
    _scheduled: Any

    def __init__(self) -> None:
        self._lock = unpatched("_thread", "RLock")()
        # How many timers there were when the loop's thread was last told of them.
        self._known_timers = 0

        selector = selectors.DefaultSelector()  # gevent may have replaced the class
        self._select = selector.select
        selector.select = self._select_without_lock  # type: ignore[method-assign]
        super().__init__(selector)
        self.set_debug(False)  # The debug mode refuses calls from other threads.

    def run_forever(self) -> None:
        """Run the loop on this thread."""
        with self._lock:
            super().run_forever()

    def borrow(self, action: Action) -> bool:
        """Call a function on this thread as if it were a callback of the loop, unless the loop is busy. Report a call.

        A KeyboardInterrupt in `wait_on_own_thread` is raised when the function has returned.
        """
        # All greenlets of a thread would take the loop for their own.
        if self._lock.locked() or "gevent.monkey" in sys.modules or not hasattr(select, "poll"):
            return False
        if is_borrowing() or asyncio._get_running_loop() is not None:
            return False
        # A handler's exception could pass for a failure of the connection, and its waits could need this call to end.
        if threading.current_thread() is threading.main_thread() and has_own_handlers():
            return False

        try:
            _borrower.loop = self
            _borrower.waits_until = time.monotonic() + OWN_WAIT
            asyncio._set_running_loop(self)
            with self._lock:
                if self._ready or not self.is_running():  # Earlier calls go first.
                    return False
                action()
                self._announce_work()
        except BaseException:
            self._wake()
            raise
        finally:
            _borrower.loop = None
            interruption, _borrower.interruption = _borrower.interruption, None
            asyncio._set_running_loop(None)

        if interruption is not None:
            raise interruption
        return True

    def _wait_without_lock(self, connected: socket.socket) -> bool:
        remaining = _borrower.waits_until - time.monotonic()
        if remaining <= 0 or _borrower.interruption is not None:
            return False

        poller = select.poll()
        poller.register(connected, select.POLLIN)
        self._announce_work()
        try:
            self._lock.release()
            is_readable = bool(poller.poll(remaining * 1000))
            self._lock.acquire()
        except BaseException as interruption:
            # The request goes on, because later sends must follow it.
            _borrower.interruption = interruption
            if not self._lock._is_owned():
                self._lock.acquire()
            return False
        return is_readable

    def _announce_work(self) -> None:
        """Wake the loop's thread if it has new callbacks or timers. A task that waits for a socket has a new timer."""
        if self._ready or len(self._scheduled) != self._known_timers:
            self._known_timers = len(self._scheduled)
            self._wake()

    def _wake(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self.call_soon_threadsafe(lambda: None)

    def _write_to_self(self) -> None:
        """Wake the loop's thread. asyncio's own method discards any OSError, even that of a signal handler."""
        waker = self._csock
        if waker is None:
            return

        try:
            waker.send(b"\0")
        except OSError as failure:  # Otherwise the loop is closed, or has wake-ups to read.
            raise_if_from_handler(failure)

    def _select_without_lock(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self._known_timers = len(self._scheduled)
        try:
            self._lock.release()
            return self._select(timeout)
        finally:
            self._lock.acquire()

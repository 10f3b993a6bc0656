"""Results that pass between threads.

concurrent.futures would not do: its executors refuse work once the main thread has ended, and gevent replaces its
locks.
"""

import asyncio
from collections.abc import Callable
from functools import partial

from ._mailbox import mailbox_of
from ._threads import Action, start_thread, wakeup


class Promise[T]:
    """A value or error that is set once. Any thread, greenlet or event loop may wait for it."""

    _value: T

    def __init__(self) -> None:
        self.done = False
        self.error: BaseException | None = None
        # There is no lock: the thread that pops a listener calls it, and each access is one atomic operation.
        self._listeners: set[Action] = set()

    def fulfill(self, function: Callable[[], T]) -> None:
        """Take what the function returns or raises."""
        try:
            self._value = function()
        except BaseException as error:
            self.error = error
        self._end()

    def result(self) -> T:
        """Return the value or raise the error. The promise must be done."""
        if self.error is not None:
            raise self.error
        return self._value

    def listen(self, listener: Action) -> None:
        """Call the listener once the promise is done, in any thread."""
        self._listeners.add(listener)
        if self.done:
            self._notify()

    def block(self, limit: float | None = None) -> None:
        """Block until the promise is done, or for `limit` seconds."""
        with wakeup() as (sleep, wake):
            self.listen(wake)
            sleep(limit)
            self._listeners.discard(wake)

    async def wait(self, limit: float | None = None) -> None:
        """Wait until the promise is done, or for `limit` seconds."""
        loop = asyncio.get_running_loop()
        woken = loop.create_future()
        timer = None if limit is None else loop.call_later(limit, _resolve, woken)
        wake = partial(mailbox_of(loop).post, _resolve, woken)

        self.listen(wake)
        try:
            await woken
        finally:
            self._listeners.discard(wake)
            if timer is not None:
                timer.cancel()

    def _end(self) -> None:
        self.done = True
        self._notify()

    def _notify(self) -> None:
        while self._listeners:
            try:
                listener = self._listeners.pop()
            except KeyError:
                return
            listener()


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


def in_thread[T](
    function: Callable[[], T], name: str, start: Callable[[Action, str], object] = start_thread
) -> Promise[T]:
    """Call a function in a thread of its own, or at once if Python refuses the thread."""
    promise: Promise[T] = Promise()
    try:
        start(partial(promise.fulfill, function), name)
    except RuntimeError:
        promise.fulfill(function)
    return promise

"""Calls from any thread to an event loop."""

import asyncio
import contextvars
import threading
from collections import deque
from collections.abc import Callable


class Mailbox:
    """Passes calls in order to a loop, by default the running one. Calls that arrive together wake the loop once."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self.loop = loop or asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        self._calls: deque[tuple[Callable[..., object], tuple[object, ...]]] = deque()
        self._is_awake = False

    def post(self, function: Callable[..., object], *arguments: object) -> None:
        """Have the loop call a function, unless it is closed. This is safe in any thread and in a signal handler."""
        self._calls.append((function, arguments))
        self._wake()

    def _wake(self) -> None:
        if self._is_awake:
            return

        try:
            self._is_awake = True
            self.loop.call_soon_threadsafe(self._deliver, context=self._context)
        except BaseException as error:
            if isinstance(error, RuntimeError) and self.loop.is_closed():
                return

            # A signal handler has raised it.
            self._is_awake = False
            self._wake()
            raise

    def _deliver(self) -> None:
        try:
            for _ in range(len(self._calls)):  # Later calls wait for the next turn, so that timers run too.
                function, arguments = self._calls.popleft()
                function(*arguments)
        finally:
            self._is_awake = False
            if self._calls:
                self._wake()


_of_thread = threading.local()


def mailbox_of(running: asyncio.AbstractEventLoop) -> Mailbox:
    """Return a mailbox that all callers on the running loop share. Its calls see no context variables."""
    mailbox: Mailbox | None = getattr(_of_thread, "mailbox", None)
    if mailbox is None or mailbox.loop is not running:
        mailbox = _of_thread.mailbox = contextvars.Context().run(Mailbox, running)
    return mailbox

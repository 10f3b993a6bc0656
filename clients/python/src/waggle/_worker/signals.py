"""The handling of SIGINT and SIGTERM, which all workers of the main thread share."""

import contextlib
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

_listeners: list[Callable[[], None]] = []
_previous: dict[signal.Signals, Any] = {}


@contextlib.contextmanager
def on_stop_signal(listener: Callable[[], None]) -> Iterator[None]:
    """Call `listener` for each signal, if this is the main thread. The last worker to leave restores the handlers."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    _listeners.append(listener)
    if len(_listeners) == 1:
        for number in (signal.SIGINT, signal.SIGTERM):
            _previous[number] = signal.signal(number, _notify)

    try:
        yield
    finally:
        if listener in _listeners:  # not in a forked child
            _listeners.remove(listener)
        if not _listeners:
            _restore()


def _notify(number: int, frame: FrameType | None) -> None:
    for listener in list(_listeners):
        listener()

    # uvicorn must stop too, and its handler only sets a flag. Another one might exit or close the client mid-job.
    previous: Any = _previous.get(signal.Signals(number))
    if _is_of_uvicorn(previous):
        previous(number, frame)


def _is_of_uvicorn(handler: object) -> bool:
    server_class = getattr(sys.modules.get("uvicorn"), "Server", ())
    return isinstance(getattr(handler, "__self__", None), server_class)


def _restore() -> None:
    for number, handler in _previous.items():
        # The application may have installed another handler meanwhile. None stands for one that Python did not install.
        if signal.getsignal(number) is _notify:
            signal.signal(number, signal.SIG_DFL if handler is None else handler)


def _reset_in_child() -> None:
    """Let signals end a process that a handler forks, as `multiprocessing` expects. It runs none of these workers."""
    _listeners.clear()
    _restore()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_in_child)

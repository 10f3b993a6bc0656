"""The handling of SIGINT and SIGTERM, which all workers of the main thread share."""

import asyncio
import contextlib
import functools
import os
import signal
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

    # A server that hosts the worker must stop too. An exit from here would cut the worker's stop short.
    previous = _previous.get(signal.Signals(number))
    if callable(previous) and previous is not _notify and not _is_of_asyncio_run(previous):
        with contextlib.suppress(KeyboardInterrupt, SystemExit):
            previous(number, frame)


def _is_of_asyncio_run(handler: object) -> bool:
    """Recognize the handler with which asyncio.run cancels its main task, from Python 3.11."""
    return isinstance(handler, functools.partial) and getattr(handler.func, "__module__", "") == asyncio.run.__module__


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

"""The application's signal handlers, which Python runs on the main thread in the middle of any code."""

import _signal  # type: ignore[import-not-found]  # The `signal` module converts each result, which is slow.
import contextlib
import inspect
import signal
import traceback
from collections.abc import Iterator
from itertools import pairwise

_NUMBERS = range(1, signal.NSIG)


def ignore_signal(*_: object) -> None:
    """Do nothing. Unlike SIG_IGN, subprocesses do not inherit this handler."""


def has_own_handlers() -> bool:
    """Report whether a signal can do more in Python than raise KeyboardInterrupt."""
    handlers = list(filter(callable, map(_signal.getsignal, _NUMBERS)))
    return len(handlers) > handlers.count(signal.default_int_handler) + handlers.count(ignore_signal)


def raise_if_from_handler(error: BaseException) -> None:
    """Raise a caught error again if it comes from a signal handler, which gets the frame that it interrupts."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    for interrupted, frame in pairwise(frames):
        names, rest, _, values = inspect.getargvalues(frame)
        arguments = [values.get(name) for name in names]
        if rest is not None and type(values.get(rest)) is tuple:
            arguments += values[rest]

        for number, argument in pairwise(arguments):
            if argument is interrupted and isinstance(number, int):
                raise error


@contextlib.contextmanager
def suppress_failure() -> Iterator[None]:
    """Suppress any Exception but that of a signal handler."""
    try:
        yield
    except Exception as error:
        raise_if_from_handler(error)

"""Checks the names and durations of steps, waits and signals, and converts their values as a task's results are."""

import functools
import inspect
import re
import typing
from collections import abc
from datetime import timedelta
from typing import Any

from .._duration import Duration, milliseconds
from .._json import utf8
from .._reports import MAX_RESULT_BYTES, encode_report
from .._tasks import hints
from .._tasks.signature import encode_result
from ..errors import InvalidRequestError

MAX_WAIT_MS = 90 * 86400 * 1000
MAX_NAME_BYTES = 256

_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")


def check_name(name: str) -> None:
    """Raise InvalidRequestError unless brokers accept the name for a step, a wait or a signal."""
    if not 0 < len(utf8(name, "name")) <= MAX_NAME_BYTES or _CONTROL.search(name):
        raise InvalidRequestError(f"name must have 1 to {MAX_NAME_BYTES} bytes, without control characters")


def wait_ms(duration: Duration, field: str) -> int:
    """Return the length of a wait in milliseconds. It may be negative, as the time until a date is in a later run."""
    number = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(number, int | float) and number < 0:
        return 0

    length = milliseconds(duration, field)
    if length > MAX_WAIT_MS:
        raise InvalidRequestError(f"{field} must be at most 90 days; wait several times, under different names")
    return length


def result_type(function: abc.Callable[[], object], warn: abc.Callable[[str], None]) -> Any:
    """Return the type that a step's function declares for its result, once that is awaited, or else Any."""
    while isinstance(function, functools.partial):
        function = function.func
    if isinstance(function, type):
        return function

    try:
        annotation = hints.return_annotation(function)
    except TypeError, ValueError:  # Some built-in functions have no signature.
        return Any

    if annotation is inspect.Parameter.empty:
        return Any

    hint = hints.resolve(annotation, getattr(inspect.unwrap(function), "__globals__", {}), warn)
    if typing.get_origin(hint) in (abc.Awaitable, abc.Coroutine):
        return (Any, *typing.get_args(hint))[-1]
    return hint


def encode(hint: Any, value: object, path: str, *, only_declared: bool = False) -> str:
    """Return JSON text. Raises InvalidRequestError or TooLargeError, which begin with `path`."""
    encoded = encode_result(hint, value, path, only_declared=only_declared)
    return encode_report(encoded, path, MAX_RESULT_BYTES)

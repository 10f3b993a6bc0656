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

NEEDS_STEPS = (
    "the broker does not support steps, waits and signals; "
    "upgrade all brokers to 0.7.0 or later, then run `waggle migrate finalize`"
)
NEEDS_WORKFLOWS = "needs brokers of release 0.8.0 or later; upgrade all of them, then run `waggle migrate finalize`"

_MAX_TOPIC_BYTES = 128
_MAX_TOPICS = 16
_MAX_RETRIES = 100
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")


def check_name(name: str) -> None:
    """Raise InvalidRequestError unless brokers accept the name for a step, a wait or a signal."""
    _check_text(name, "name", MAX_NAME_BYTES)


def check_topic(topic: str) -> None:
    """Do the same for the topic of a message."""
    _check_text(topic, "topic", _MAX_TOPIC_BYTES)


def check_topics(topics: abc.Sequence[str]) -> list[str]:
    """Return the topics of a receive, each once."""
    if not 0 < len(topics) <= _MAX_TOPICS:
        raise InvalidRequestError(f"receive needs 1 to {_MAX_TOPICS} topics after its name")
    for topic in topics:
        check_topic(topic)
    return list(dict.fromkeys(topics))


def check_step(name: str, function: object, retries: int, undo: object) -> None:
    """Raise InvalidRequestError unless these can be the arguments of a step."""
    check_name(name)
    if not callable(function):
        raise InvalidRequestError(f"the step {name!r} needs a function, not its result; write lambda: CALL")
    if undo is not None and not callable(undo):
        raise InvalidRequestError(f"the undo of the step {name!r} must be a function that takes the step's result")
    if type(retries) is not int or not 0 <= retries <= _MAX_RETRIES:
        raise InvalidRequestError(f"retries must be an integer from 0 to {_MAX_RETRIES}")


def result_path(name: str) -> str:
    """Return what errors call the result of a step."""
    return f"step {name!r}: result"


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


def encode(hint: Any, value: object, path: str, *, only_declared: bool = False, limit: int = MAX_RESULT_BYTES) -> str:
    """Return JSON text. Raises InvalidRequestError or TooLargeError, which begin with `path`."""
    encoded = encode_result(hint, value, path, only_declared=only_declared)
    return encode_report(encoded, path, limit)


def _check_text(text: str, field: str, limit: int) -> None:
    if not 0 < len(utf8(text, field)) <= limit or _CONTROL.search(text):
        raise InvalidRequestError(f"{field} must have 1 to {limit} bytes, without control characters")

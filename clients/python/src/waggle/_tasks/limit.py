"""The limit of a task, which the brokers enforce."""

import inspect
from collections.abc import Callable
from dataclasses import asdict, dataclass

from .._json import utf8
from ..errors import InvalidRequestError
from . import hints
from .signature import names_outcomes

_MAX_CONCURRENCY = 1_000_000
_MIN_RATE = 0.00001
_MAX_RATE = 1_000_000
_MAX_NAME_BYTES = 120


@dataclass(frozen=True, kw_only=True)
class Limit:
    """Bounds a task's jobs over all workers, including jobs that are already queued. Set concurrency, rate or both."""

    concurrency: int | None = None
    """The most jobs that run at a time."""
    rate: float | None = None
    """The most attempts that start per second. One second's worth may start at once."""
    by: str | None = None
    """Names an argument. The limit then applies to each of its values, and to the jobs that omit it as one value."""

    def __post_init__(self) -> None:
        concurrency, rate, by = self.concurrency, self.rate, self.by
        if concurrency is None and rate is None:
            raise InvalidRequestError("a Limit needs concurrency, rate or both")
        if concurrency is not None and (type(concurrency) is not int or not 1 <= concurrency <= _MAX_CONCURRENCY):
            raise InvalidRequestError(f"the limit's concurrency must be an integer from 1 to {_MAX_CONCURRENCY}")
        if rate is not None and (type(rate) not in (int, float) or not _MIN_RATE <= rate <= _MAX_RATE):
            raise InvalidRequestError(f"the limit's rate must be from {_MIN_RATE:.5f} to {_MAX_RATE} jobs per second")
        if by is not None and (len(utf8(by, "the limit's by")) > _MAX_NAME_BYTES or not by.isidentifier()):
            raise InvalidRequestError(f"the limit's by must be the name of an argument, within {_MAX_NAME_BYTES} bytes")


def check_limit(limit: object, function: Callable[..., object]) -> None:
    """Raise InvalidRequestError unless this is a Limit that the function's jobs can have."""
    if not isinstance(limit, Limit):
        raise InvalidRequestError("limit must be a waggle.tasks.Limit, such as Limit(concurrency=5)")

    names = [each.name for each in hints.signature_of(function).parameters.values() if _is_sent(each)]
    if limit.by is not None and limit.by not in names:
        raise InvalidRequestError(f"the limit's by={limit.by!r} is not an argument of the task; choose from {names}")


def limit_fields(limit: Limit) -> dict[str, object]:
    """Return a limit as a part of a request."""
    return {name: value for name, value in asdict(limit).items() if value is not None}


def _is_sent(parameter: inspect.Parameter) -> bool:
    is_variadic = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    return not is_variadic and not names_outcomes(parameter)

"""The numbers of a limit, which the brokers enforce."""

from dataclasses import dataclass

from .._duration import Duration, seconds
from .._json import dumps, utf8
from ..errors import InvalidRequestError
from . import codec

_MAX_COUNT = 1_000_000
_MIN_RATE = 0.00001
_MIN_PER = 0.001
_MAX_PER = 31 * 86400
_MAX_NAME_BYTES = 120
_MAX_VALUE_BYTES = 1024


@dataclass(frozen=True, kw_only=True)
class Limit:
    """Bounds a task's jobs over all workers and priorities, including queued ones. Set concurrency, rate or both.

    Two tasks with the same Limit have a budget each. To share one, use `App.limit`.
    """

    concurrency: int | None = None
    """The most jobs that run at a time."""
    rate: float | None = None
    """The most attempts that start in `per`."""
    per: Duration | None = None
    """The period of `rate`. The default is one second."""
    burst: int | None = None
    """The most attempts that start at once after a pause. The default is one second's worth, and at least one."""
    by: str | None = None
    """Names an argument. The limit then applies to each of its values. A job that omits it has its default."""

    def __post_init__(self) -> None:
        check_numbers("a limit", self.rate, self.concurrency)
        _check_count("burst", self.burst)
        if self.rate is None and (self.per is not None or self.burst is not None):
            raise InvalidRequestError("the limit's per and burst apply to a rate; also set rate")

        period = period_of(self)
        if not _MIN_PER <= period <= _MAX_PER:
            raise InvalidRequestError(f"the limit's per must be from {_MIN_PER} seconds to 31 days")
        if self.rate is not None and self.rate / period > _MAX_COUNT:
            raise InvalidRequestError(f"the limit's rate must be at most {_MAX_COUNT} jobs per second; raise per")

        by = self.by
        if by is not None and (len(utf8(by, "the limit's by")) > _MAX_NAME_BYTES or not by.isidentifier()):
            raise InvalidRequestError(f"the limit's by must be the name of an argument, within {_MAX_NAME_BYTES} bytes")


def check_numbers(subject: str, rate: float | None, concurrency: int | None) -> None:
    """Raise InvalidRequestError unless a limit or an override can have these numbers."""
    if concurrency is None and rate is None:
        raise InvalidRequestError(f"{subject} needs concurrency, rate or both")

    _check_count("concurrency", concurrency)
    if rate is not None and (type(rate) not in (int, float) or not _MIN_RATE <= rate <= _MAX_COUNT):
        raise InvalidRequestError(f"the limit's rate must be from {_MIN_RATE:.5f} to {_MAX_COUNT} jobs")


def period_of(limit: Limit) -> float:
    """Return `per` in seconds."""
    return 1 if limit.per is None else seconds(limit.per, "the limit's per")


def limit_fields(limit: Limit) -> dict[str, object]:
    """Return a limit as a part of a request. Limits with the same period have the same fields for it."""
    period = period_of(limit)
    fields = {
        "concurrency": limit.concurrency,
        "rate": limit.rate,
        "per": None if period == 1 else period,
        "burst": limit.burst,
        "by": limit.by,
    }
    return {name: value for name, value in fields.items() if value is not None}


def encode_value(value: object, path: str) -> object:
    """Return a value of a limit's argument as it is in a job's payload. Raises InvalidRequestError."""
    encoded = codec.encode(value, path)
    if len(dumps(encoded).encode()) > _MAX_VALUE_BYTES:
        raise InvalidRequestError(f"{path} must have at most {_MAX_VALUE_BYTES} bytes as JSON; limit by a shorter ID")
    return encoded


def _check_count(name: str, count: int | None) -> None:
    if count is not None and (type(count) is not int or not 1 <= count <= _MAX_COUNT):
        raise InvalidRequestError(f"the limit's {name} must be an integer from 1 to {_MAX_COUNT}")

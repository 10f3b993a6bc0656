"""The limits of a retry delay."""

import math
from datetime import timedelta

from ..errors import InvalidRequestError

MAX_DELAY = 24 * 60 * 60.0


def delay_seconds(delay: float | timedelta) -> float:
    """Return a retry delay in seconds, within the range that brokers accept."""
    if isinstance(delay, timedelta):
        delay = delay.total_seconds()

    is_number = isinstance(delay, int | float) and not math.isnan(delay)
    if not is_number:
        raise InvalidRequestError("the delay must be a number of seconds or a timedelta")
    return min(max(delay, 0), MAX_DELAY)

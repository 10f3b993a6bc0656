"""The time limit of one send, which may consist of several requests."""

import asyncio
import contextlib
import math
import time
from collections.abc import Iterator

from ._duration import Duration, seconds
from .errors import InvalidRequestError, UnavailableError, WaggleError


def check_send_timeout(limit: Duration | None) -> float | None:
    """Return the option in seconds. Raises InvalidRequestError."""
    if limit is None:
        return None

    checked = seconds(limit, "send_timeout")
    if checked == 0:
        raise InvalidRequestError("send_timeout must be more than 0")
    return checked


class Deadline:
    """When a send fails, even in the middle of a request. Use it on the client's event loop."""

    def __init__(self, limit: float | None) -> None:
        self.is_set = limit is not None
        """Without a limit, the send ends when its retries do."""
        self.last_failure: WaggleError | None = None
        """The latest temporary failure, which the error names."""
        self._limit = limit
        self._at = math.inf if limit is None else time.monotonic() + limit

    def remaining(self) -> float:
        """Return the seconds that are left, which are infinite without a limit."""
        return max(self._at - time.monotonic(), 0)

    def retry_for(self, default: float) -> float:
        """Return the seconds for which temporary failures are retried from now on."""
        return self.remaining() if self.is_set else default

    def error(self, *, outcome_unknown: bool) -> UnavailableError:
        """Return the error for a send that has run out of time."""
        cause = self.last_failure
        why = "no response from the brokers" if cause is None else cause.args[0]
        message = f"the send was not confirmed within {self._limit:g} s (send_timeout): {why}"

        error = UnavailableError(message, code="send_timeout", outcome_unknown=outcome_unknown)
        if cause is not None:
            error.status = cause.status
            error.reason = cause.reason
            error.retry_after = cause.retry_after
        return error

    @contextlib.contextmanager
    def enforced(self, *, may_store: bool) -> Iterator[None]:
        """End a step of the send at the deadline, or when its retries end before that.

        It cancels the running task, which must be the client's own. `may_store` says whether the step sends the job.
        """
        task = asyncio.current_task() if self.is_set else None
        if task is None:
            yield
            return

        has_expired = False

        def expire() -> None:
            nonlocal has_expired
            has_expired = True
            task.cancel()

        timer = asyncio.get_running_loop().call_later(self.remaining(), expire)
        try:
            yield
        except asyncio.CancelledError:
            if not has_expired:
                raise
            raise self.error(outcome_unknown=may_store) from None
        except WaggleError as failure:
            if not failure.retryable:
                raise
            self.last_failure = failure
            raise self.error(outcome_unknown=failure.outcome_unknown) from failure
        finally:
            timer.cancel()

"""What a handler receives, and the exceptions with which it selects a job's outcome."""

import builtins
import re
import threading
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

from .._reports import Reports
from .._settlement import Settlement
from .._tags import tags_of
from ..errors import WaggleError
from .delay import delay_seconds

_FIRST_ID = re.compile(r":first-id:([0-9a-fA-F-]{36})")


@dataclass(eq=False, kw_only=True)
class Job[T = Any]:
    """One delivery of a message. `T` is the type of `data`; it is not checked at run time."""

    data: T = field(repr=False)
    """The parsed JSON, a `str` for a text payload, `bytes` for a binary one, or None for a null value."""
    bytes: builtins.bytes = field(repr=False)
    """The payload exactly as the producer sent it."""
    key: str | None
    """The message's key. None if it has none, or one that is not text."""
    headers: dict[str, str] = field(repr=False)
    """The message's headers."""
    schema_version: int | None
    """The producer's schema version, if it set one."""
    attempt: int
    """The number of this delivery, from 1."""
    id: str
    """The message ID that the broker assigned. A replay can change it; see `idempotency_key`."""
    transaction_id: str
    """The producer's deduplication key. A replay can change it; see `idempotency_key`."""
    queue: str
    """The name of the queue."""
    partition: str
    """The name of the partition."""
    created_at: datetime
    """When the broker stored the message, in UTC."""
    partition_id: str
    """The ID of the partition, for acks."""
    lease_id: str
    """The lease that holds the job, for acks."""
    group: str
    """The consumer group, for acks. In queue mode it is `__QUEUE_MODE__`."""
    offset: int | None
    """The position in the partition. None with partition delivery."""
    cancelled: threading.Event = field(default_factory=threading.Event, repr=False)
    """Set when the handler should give up. In asyncio, its task is also cancelled."""
    cancel_reason: WaggleError | None = field(default=None, repr=False)
    """Why: a JobCancelledError, a LeaseLostError, a HandlerTimeoutError, or a ClosedError at the end of a stop."""

    _settlement: Settlement = field(default_factory=Settlement, init=False, repr=False)
    # This is an argument, so that `dataclasses.replace` passes it on.
    _reports: Reports = field(default_factory=Reports, repr=False)

    @property
    def idempotency_key(self) -> str:
        """The job's first message ID, which is the same in every attempt and after `waggle dlq replay`.

        Store it with the job's effect, or pass it to a payment provider. A replay with the scope queue keeps it only
        after `waggle migrate finalize` of release 0.7.0.
        """
        # The header counts only on a replayed copy, because a handler may pass its headers on to other jobs.
        if not self.transaction_id.startswith("dlq:"):
            return self.id

        # The broker uses the transaction ID if the headers have no room.
        match = _FIRST_ID.search(self.transaction_id.partition(":replay-of:")[0])
        return match[1] if match else self.headers.get("waggle-first-id") or self.id

    @property
    def tags(self) -> dict[str, str]:
        """A copy of the tags of a task's job, including inherited ones."""
        return tags_of(self.headers)

    def set_result(self, value: object) -> None:
        """Set the JSON value that is stored when the job is completed, or given up with DeadLetter.

        It is encoded at once, and raises TooLargeError above 4 MiB. The group needs `history_seconds`.
        """
        self._reports.set_result(value)

    def progress(self, value: object) -> None:
        """Report progress as a JSON value, without blocking. The latest is sent every 500 ms while the handler runs.

        It is encoded at once, and raises TooLargeError above 4 KiB. The group needs `history_seconds`.
        """
        self._reports.set_progress(value)

    def raise_if_cancelled(self) -> None:
        """Raise `cancel_reason` if there is one. A cancelled handler that returns instead completes its job."""
        if self.cancel_reason is not None:
            raise self.cancel_reason


class RetryAfter(Exception):
    """Fails the job, and retries it after `delay` instead of the back-off. The delay is capped at 24 hours."""

    def __init__(self, delay: float | timedelta, cause: BaseException | str | None = None) -> None:
        super().__init__(delay, cause)
        self.delay = delay_seconds(delay)
        self.cause = cause

    def __str__(self) -> str:
        return str(self.cause or self.__cause__ or "the handler requested a retry")


class Snooze(Exception):
    """Delivers the job again after `delay`, without counting a failure. The delay is capped at 24 hours."""

    def __init__(self, delay: float | timedelta) -> None:
        super().__init__(delay)
        self.delay = delay_seconds(delay)


class DeadLetter(Exception):
    """Gives the job up without retries. `reason` is stored with the dead letter."""

    def __init__(self, reason: BaseException | str | None = None) -> None:
        super().__init__(reason)
        self.reason = reason

    def __str__(self) -> str:
        return str(self.reason or self.__cause__ or "the handler gave the job up")


class JobCancelledError(WaggleError):
    """The `cancel_reason` of a job that was cancelled through its handle, the command line or the dashboard."""


class HandlerTimeoutError(WaggleError):
    """The `cancel_reason` of a job whose handler has exceeded `handler_timeout`."""


def original_id(job: Job[Any]) -> str:
    """Return the transaction ID that a job shares with its replayed copies.

    The header counts only on a copy, because a handler may pass its headers on to other jobs.
    """
    if not job.transaction_id.startswith("dlq:"):
        return job.transaction_id

    suffix = job.transaction_id.partition(":replay-of:")[2]  # The broker uses this if the headers have no room.
    return suffix or job.headers.get("waggle-replay-of") or job.transaction_id

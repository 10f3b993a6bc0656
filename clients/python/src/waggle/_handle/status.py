"""What brokers report of a job."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from .._duration import parse_optional_time, parse_time

JobState = Literal[
    "delayed",
    "unread",
    "ready",
    "behind_key",
    "retry_wait",
    "leased",
    "suspended",
    "completed",
    "dead_lettered",
    "dropped",
    "cancelled",
    "settled",
]
"""Where a job stands. The last five are final, and "settled" stands for any of them if there is no history."""

CancelState = Literal["cancelled", "cancelling", "settled"]
"""The result of a cancellation. A job is "cancelling" while it runs or is undone, and "settled" if it had ended."""


@dataclass(frozen=True, kw_only=True)
class JobAttempt:
    """One delivery that has ended."""

    attempt: int
    """Counts from 1, and again after a seek or a replay."""
    started_at: datetime | None
    """None for a redelivery from before the history was switched on."""
    ended_at: datetime
    """The time of the ack or the expiry."""
    outcome: Literal["completed", "failed", "retry", "dlq", "expired", "cancelled"]
    """How it ended. Snooze gives "retry"."""
    error: str
    """The first 1 KiB of the error's text, or an empty string."""


@dataclass(frozen=True, kw_only=True)
class JobStep:
    """A stored step or wait of a task's job."""

    name: str
    """Unique within the job, except that an undo has the name of its step."""
    kind: Literal["step", "error", "patch", "undo", "sleep", "signal", "run", "receive", "retry"]
    """An "error" is a step whose error was caught. The last five are waits, "retry" for the next repeat of a step."""
    state: Literal["completed", "failed", "waiting", "timed_out"]
    """Only "waiting" can change, and only an "error" or "undo" is "failed"."""
    value: Any = field(default=None, repr=False)
    """The step's result or error, the signal's value, the message or the child's outcome, as JSON values."""
    value_omitted: bool = False
    """Whether the value exceeds 4 KiB, or cannot be read."""
    started_at: datetime
    """When it began."""
    ended_at: datetime | None = None
    """None while it is waiting."""
    due_at: datetime | None = None
    """The deadline of a wait."""
    flow: str | None = None
    """The ID of the flow that runs the child of a "run"."""
    signal: str | None = None
    """The signal of a wait that has another name."""
    topics: tuple[str, ...] = ()
    """The topics of a "receive"."""


@dataclass(frozen=True, kw_only=True)
class JobStatus:
    """All that is known of a job. `result`, `progress` and `attempts` need a group with `history_seconds`."""

    state: JobState
    """Where the job stands."""
    reason: str | None = None
    """What removed a "dropped" job, such as "timer_dead", "size_limit" or "purged", if that is known."""
    result: Any = field(default=None, repr=False)
    """The value of the handler's `set_result`, or None."""
    result_omitted: bool = False
    """Whether `result` is left out, because it exceeds 64 KiB. A handle's `wait` and `result` return it."""
    progress: Any = field(default=None, repr=False)
    """The last value of the handler's `progress` that reached a broker, or None."""
    attempts: tuple[JobAttempt, ...] = ()
    """The last 100 attempts that have ended, oldest first."""
    partition: str | None = None
    """The name of the partition. None while the job is delayed."""
    offset: int | None = None
    """The position in the partition. None while the job is delayed."""
    attempt: int = 0
    """The number of deliveries so far, until the job is final."""
    cancelling: bool = False
    """Whether the job is leased and has been cancelled."""
    undoing: bool = False
    """Whether the job has failed for good or is cancelled, and ends when its steps are undone."""
    due_at: datetime | None = None
    """The end of the delay, the lease or the retry delay, or the deadline of a suspended job."""
    last_error: str | None = None
    """The error of the last failure until the job is final, or that of its dead letter or timer."""
    started_at: datetime | None = None
    """When the attempt of a leased job began. Brokers before release 0.7.0 do not report it."""
    steps: tuple[JobStep, ...] = ()
    """The steps and waits in the order in which they ended. Only a task's handle reads them."""

    @property
    def final(self) -> bool:
        """Whether only a seek or a replay can deliver the job again."""
        return self.state in ("completed", "dead_lettered", "dropped", "cancelled", "settled")


def read_status(fields: Mapping[str, Any]) -> JobStatus:
    """Decode a response."""
    return JobStatus(
        state=fields["state"],
        reason=fields.get("reason"),
        result=fields.get("result"),
        result_omitted=fields.get("resultOmitted", False),
        progress=fields.get("progress"),
        attempts=tuple(map(_read_attempt, fields.get("attempts") or ())),
        partition=fields.get("partition"),
        offset=fields.get("offset"),
        attempt=fields.get("attempt", 0),
        cancelling=fields.get("cancelling", False),
        undoing=fields.get("undoing", False),
        due_at=parse_optional_time(fields.get("dueAt")),
        last_error=fields.get("lastError"),
        started_at=parse_optional_time(fields.get("startedAt")),
        steps=tuple(map(read_step, fields.get("steps") or ())),
    )


def read_step(fields: Mapping[str, Any]) -> JobStep:
    """Decode a step or wait."""
    return JobStep(
        name=fields["name"],
        kind=fields["kind"],
        state=fields["state"],
        value=fields.get("value"),
        value_omitted=fields.get("valueOmitted", False),
        started_at=parse_time(fields["startedAt"]),
        ended_at=parse_optional_time(fields.get("endedAt")),
        due_at=parse_optional_time(fields.get("dueAt")),
        flow=fields.get("flow") or None,
        signal=fields.get("signal") or None,
        topics=tuple(fields.get("topics") or ()),
    )


def _read_attempt(fields: Mapping[str, Any]) -> JobAttempt:
    return JobAttempt(
        attempt=fields["attempt"],
        started_at=parse_optional_time(fields.get("startedAt")),
        ended_at=parse_time(fields["endedAt"]),
        outcome=fields["outcome"],
        error=fields.get("error", ""),
    )

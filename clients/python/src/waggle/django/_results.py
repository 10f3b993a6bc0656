"""Translates between jobs and Django's TaskResult."""

import builtins
import contextlib
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks.base import Task, TaskError, TaskResult, TaskResultStatus
from django.tasks.exceptions import InvalidTask
from django.utils import timezone

import waggle

from .._duration import parse_optional_time
from .._handle.status import JobAttempt, JobStatus
from ..errors import InvalidRequestError
from ._stored import ResultId
from ._values import unpack

# Django counts attempts by their workers, which a job's history does not name.
WORKER_ID = "waggle"
UNSTORABLE = "the handler's result cannot be stored: "
"""Begins the reason of a dead letter, and is followed by the type and message of the error that Django reports."""

_FRAME = '  File "'


def new_result(task: Task, alias: str, result_id: ResultId, payload: Mapping[str, Any]) -> TaskResult:
    """Return the result of a job that has not started. A sender in another language may omit any field.

    Raises InvalidRequestError for a malformed payload, without quoting it.
    """
    task = task.using(backend=alias, queue_name=result_id.queue_name)
    task = _read(payload, "priority", lambda priority: task.using(priority=priority))
    task = _read(payload, "run_after", lambda text: task.using(run_after=_local(parse_optional_time(text))))
    arguments = _read(payload, "packed", lambda packed: payload if packed is None else dict(unpack(packed)))
    return TaskResult(
        task=task,
        id=str(result_id),
        status=TaskResultStatus.READY,
        enqueued_at=_read(payload, "enqueued_at", lambda text: _local(parse_optional_time(text))),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=_read(arguments, "args", _as_list),
        kwargs=_read(arguments, "kwargs", lambda kwargs: {**(kwargs or {})}),
        backend=alias,
        errors=[],
        worker_ids=[],
    )


def update(result: TaskResult, **fields: object) -> None:
    """Change a result, which is frozen, as Django's own backends do."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def apply_status(result: TaskResult, status: JobStatus) -> None:
    """Add what the brokers know of the job."""
    attempts = status.attempts
    _apply_attempts(result, attempts)
    result.worker_ids.extend(WORKER_ID for _ in attempts)
    if attempts and status.final:
        update(result, finished_at=_local(attempts[-1].ended_at))

    if status.state == "leased":
        # Brokers before release 0.7.0 do not report the start.
        begin_attempt(result, _local(status.started_at) or result.last_attempted_at)
        result.worker_ids.append(WORKER_ID)
    elif status.state == "completed":
        update(result, status=TaskResultStatus.SUCCESSFUL, _return_value=unpack(status.result))
    elif status.final:
        update(result, status=TaskResultStatus.FAILED)
        if status.state == "cancelled":
            result.errors.append(error_of("JobCancelledError: the job was cancelled"))
        elif not result.errors:
            result.errors.append(error_of(f"the job has the state {status.state!r}"))


def apply_history(result: TaskResult, status: JobStatus, attempt: int) -> datetime | None:
    """Add the attempts before this one. Return when this one began, if the brokers know."""
    _apply_attempts(result, [each for each in status.attempts if each.attempt < attempt])
    if status.state == "leased" and status.attempt == attempt:
        return _local(status.started_at)

    starts = [each.started_at for each in status.attempts if each.attempt == attempt]
    return _local(starts[-1]) if starts else None


def begin_attempt(result: TaskResult, at: datetime | None) -> None:
    """Mark a result as running. Its `started_at` remains that of the first attempt."""
    update(result, status=TaskResultStatus.RUNNING, started_at=result.started_at or at, last_attempted_at=at)


def error_of(text: str) -> TaskError:
    """Return Django's form of a stored error, whose type has no module if it is built in or waggle's."""
    name = text.removeprefix(f"DeadLetter: {UNSTORABLE}").partition("\n")[0].partition(":")[0]
    if name in waggle.__all__:
        name = f"waggle.{name}"
    elif hasattr(builtins, name):
        name = f"builtins.{name}"
    elif "." not in name or " " in name:
        name = "waggle.tasks.JobFailedError"
    return TaskError(exception_class_path=name, traceback=_traceback_of(text))


def _apply_attempts(result: TaskResult, attempts: Sequence[JobAttempt]) -> None:
    for attempt in attempts:
        if attempt.error:
            result.errors.append(error_of(attempt.error))
        elif attempt.outcome == "expired":
            result.errors.append(error_of("LeaseLostError: the worker died or lost its connection"))

    if attempts:
        update(result, started_at=_local(attempts[0].started_at), last_attempted_at=_local(attempts[-1].started_at))


def _traceback_of(text: str) -> str:
    """Put a stored error, which begins with its message and its innermost frame, in Python's order."""
    parts = []
    for part in reversed(text.split("\nCaused by ")):
        headline, *frames = part.split("\n" + _FRAME)
        lines = [_FRAME + frame for frame in reversed(frames)]
        if lines:
            lines.insert(0, "Traceback (most recent call last):")
        parts.append("\n".join([*lines, headline, ""]))
    return "\nThe above exception was the direct cause of the following exception:\n\n".join(parts)


def _read(payload: Mapping[str, Any], name: str, convert: Callable[[Any], Any]) -> Any:
    with contextlib.suppress(ValueError, TypeError, OverflowError, InvalidTask):
        return convert(payload.get(name))
    raise InvalidRequestError(f"the payload has an invalid {name}; send the job with Django's enqueue")


def _as_list(value: object) -> list[Any]:
    if not isinstance(value, list | None):
        raise TypeError
    return value or []


def _local(time: datetime | None) -> datetime | None:
    if time is None or settings.USE_TZ:
        return time
    naive: datetime = timezone.make_naive(time, timezone.get_default_timezone())
    return naive

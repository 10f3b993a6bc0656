"""Translates between jobs and Django's TaskResult."""

import builtins
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks.base import Task, TaskError, TaskResult, TaskResultStatus
from django.utils import timezone

import waggle

from .._duration import parse_optional_time
from .._handle.status import JobStatus
from ._stored import ResultId

# Django counts attempts by their workers, which a job's history does not name.
WORKER_ID = "waggle"


def new_result(task: Task, alias: str, result_id: ResultId, payload: Mapping[str, Any]) -> TaskResult:
    """Return the result of a job that has not started. A sender in another language may omit any field."""
    run_after = _local(parse_optional_time(payload.get("run_after")))
    priority = payload.get("priority")
    return TaskResult(
        task=task.using(backend=alias, queue_name=result_id.queue_name, priority=priority, run_after=run_after),
        id=str(result_id),
        status=TaskResultStatus.READY,
        enqueued_at=_local(parse_optional_time(payload.get("enqueued_at"))),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=payload.get("args", []),
        kwargs=payload.get("kwargs", {}),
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
    result.errors.extend(error_of(attempt.error) for attempt in attempts if attempt.error)
    result.worker_ids.extend(WORKER_ID for _ in attempts)
    if attempts:
        update(result, started_at=_local(attempts[0].started_at), last_attempted_at=_local(attempts[-1].started_at))
    if attempts and status.final:
        update(result, finished_at=_local(attempts[-1].ended_at))

    if status.state == "leased":
        update(result, status=TaskResultStatus.RUNNING)
        result.worker_ids.append(WORKER_ID)
    elif status.state == "completed":
        update(result, status=TaskResultStatus.SUCCESSFUL, _return_value=status.result)
    elif status.final:
        update(result, status=TaskResultStatus.FAILED)
        if not result.errors:
            result.errors.append(error_of(f"the job has the state {status.state!r}"))


def error_of(text: str) -> TaskError:
    """Return Django's form of a stored error, whose type has no module if it is built in or waggle's."""
    name = text.partition("\n")[0].partition(":")[0]
    if name in waggle.__all__:
        name = f"waggle.{name}"
    elif hasattr(builtins, name):
        name = f"builtins.{name}"
    elif "." not in name or " " in name:
        name = "waggle.tasks.JobFailedError"
    return TaskError(exception_class_path=name, traceback=text)


def _local(time: datetime | None) -> datetime | None:
    if time is None or settings.USE_TZ:
        return time
    naive: datetime = timezone.make_naive(time)
    return naive

"""The option LIMITS of the backend."""

from collections.abc import Mapping, Sequence
from typing import Any

from django.tasks.base import Task

from .._tasks import hints
from .._tasks.limit import Limit, check_limit
from ..errors import InvalidRequestError
from ._values import pack

# The fields of a job's payload. A broker reads the argument of `by` from a further one.
_PAYLOAD_FIELDS = ("args", "kwargs", "packed", "priority", "enqueued_at", "run_after")


def check_limits(limits: object) -> Mapping[str, Limit]:
    """Return the option's value. Raises InvalidRequestError."""
    if not isinstance(limits, Mapping) or not all(isinstance(limit, Limit) for limit in limits.values()):
        raise InvalidRequestError("LIMITS must map the module paths of tasks to waggle.tasks.Limit objects")
    return limits


def check_limited_task(task: Task, limit: Limit) -> None:
    """Raise InvalidRequestError unless the task can have this limit."""
    check_limit(limit, task.func)
    if limit.by in _PAYLOAD_FIELDS or (limit.by is not None and limit.by not in _argument_names(task)):
        raise InvalidRequestError(f"the limit's by cannot be {limit.by!r}; use or rename another argument")


def by_field(task: Task, limit: Limit, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
    """Return the part of a payload that repeats the argument of `by`, if the job has one."""
    given = dict(zip(_argument_names(task, only_positional=True), args, strict=False), **kwargs)
    return {limit.by: pack(given[limit.by])} if limit.by is not None and limit.by in given else {}


def _argument_names(task: Task, *, only_positional: bool = False) -> list[str]:
    parameters = list(hints.signature_of(task.func).parameters.values())
    if task.takes_context:
        del parameters[:1]
    return [each.name for each in parameters if not only_positional or each.kind < each.VAR_POSITIONAL]

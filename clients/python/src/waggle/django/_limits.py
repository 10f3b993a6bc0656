"""The option LIMITS of the backend."""

from collections.abc import Mapping, Sequence
from typing import Any

from django.tasks.base import Task

from .._tasks import hints
from .._tasks.task_limits import TaskLimit, limits_of, listed
from ..errors import InvalidRequestError
from ._values import pack

# The fields of a job's payload. A broker reads the argument of `by` from a further one.
_PAYLOAD_FIELDS = ("args", "kwargs", "packed", "priority", "enqueued_at", "run_after")


def check_limits(limits: object) -> Mapping[str, object]:
    """Return the option's value. Raises InvalidRequestError."""
    problem = "LIMITS must map the module paths of tasks to their limits"
    if not isinstance(limits, Mapping):
        raise InvalidRequestError(problem)

    try:
        for given in limits.values():
            listed(given)
    except InvalidRequestError as error:
        raise InvalidRequestError(f"{problem}: {error}") from None
    return limits


def task_limits(app: str, task: Task, given: object) -> list[TaskLimit]:
    """Return a task's limits, whose `by` names an argument of Django's function. Raises InvalidRequestError."""
    limits = limits_of(app, task.module_path, task.func, given)
    for by in _by_names(limits):
        if by in _PAYLOAD_FIELDS or by not in _argument_names(task):
            raise InvalidRequestError(f"the limit's by cannot be {by!r}; use or rename another argument")
    return limits


def by_fields(
    task: Task, limits: Sequence[TaskLimit], args: Sequence[Any], kwargs: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the part of a payload that repeats the arguments of `by` that the job has."""
    given = dict(zip(_argument_names(task, only_positional=True), args, strict=False), **kwargs)
    return {by: pack(given[by]) for by in _by_names(limits) if by in given}


def _by_names(limits: Sequence[TaskLimit]) -> list[str]:
    return [limit.numbers.by for limit in limits if limit.numbers.by is not None]


def _argument_names(task: Task, *, only_positional: bool = False) -> list[str]:
    parameters = list(hints.signature_of(task.func).parameters.values())
    if task.takes_context:
        del parameters[:1]
    return [each.name for each in parameters if not only_positional or each.kind < each.VAR_POSITIONAL]

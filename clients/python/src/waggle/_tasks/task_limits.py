"""The limits of a task, and the rules for their names within an app."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidRequestError
from . import codec, hints
from .limit import Limit, encode_value, limit_fields
from .named_limit import NamedLimit
from .signature import names_outcomes

type Limits = Limit | NamedLimit | Sequence[Limit | NamedLimit]
"""What the option `limit` takes."""

_MAX_LIMITS = 4


@dataclass(frozen=True)
class TaskLimit:
    """A limit as one task has it."""

    # The brokers call a task's own limits TASK, TASK#2 and so on.
    name: str
    is_own: bool
    numbers: Limit
    # The value of the jobs that omit the argument of `by`, as a JSON value.
    default: object

    def value_in(self, arguments: Mapping[str, object]) -> object:
        """Return a job's value, which is None for a limit without `by`."""
        return None if self.numbers.by is None else arguments.get(self.numbers.by, self.default)

    def fields(self) -> dict[str, object]:
        """Return the limit as a part of a registration."""
        fields = limit_fields(self.numbers)
        if not self.is_own:
            fields["name"] = self.name
        if self.default is not None:
            fields["default"] = self.default
        return fields


class LimitNames:
    """The names of an app's limits. Named limits and the tasks' own share them."""

    def __init__(self) -> None:
        self._named: dict[str, Limit] = {}
        # The task of each own limit.
        self._owners: dict[str, str] = {}

    def declare(self, name: str, numbers: Limit) -> None:
        """Add a named limit. Raises InvalidRequestError if the name has another meaning."""
        if name in self._owners:
            raise _name_taken(name, self._owners[name])

        earlier = limit_fields(self._named.setdefault(name, numbers))
        if earlier != limit_fields(numbers):
            raise InvalidRequestError(
                f"the limit {name!r} is already declared with {earlier}; declare it once, or change it with set()"
            )

    def add_task(self, task: str, limits: Sequence[TaskLimit]) -> None:
        """Do the same for a task's limits. A named one may come from another App with the same name."""
        for limit in limits:
            if not limit.is_own:
                self.declare(limit.name, limit.numbers)

        own = [limit.name for limit in limits if limit.is_own]
        for name in own:
            if name in self._named:
                raise _name_taken(name, task)
        self._owners |= dict.fromkeys(own, task)


def listed(given: object) -> list[Limit | NamedLimit]:
    """Return the option `limit` as a list. Raises InvalidRequestError."""
    if given is None:
        return []

    limits: list[Any] = list(given) if isinstance(given, Sequence) and not isinstance(given, str) else [given]
    if not all(isinstance(limit, Limit | NamedLimit) for limit in limits):
        raise InvalidRequestError(
            "limit must be a waggle.tasks.Limit such as Limit(concurrency=5), one from app.limit(), or a list of them"
        )
    if len(limits) > _MAX_LIMITS:
        raise InvalidRequestError(f"a task has at most {_MAX_LIMITS} limits; one limit can have a rate and concurrency")
    return limits


def limits_of(app: str, task: str, function: Callable[..., object], given: object) -> list[TaskLimit]:
    """Return a task's limits in their given order. Raises InvalidRequestError unless its jobs can have them."""
    limits: list[TaskLimit] = []
    for limit in listed(given):
        if isinstance(limit, Limit):
            number = 1 + sum(earlier.is_own for earlier in limits)
            name = task if number == 1 else f"{task}#{number}"
            limits.append(TaskLimit(name, True, limit, _default_of(task, function, limit)))
            continue

        numbers = _numbers_of(app, limit)
        if any(earlier.name == limit.name and not earlier.is_own for earlier in limits):
            raise InvalidRequestError(f"the task {task!r} has the limit {limit.name!r} twice; give it once")
        limits.append(TaskLimit(limit.name, False, numbers, _default_of(task, function, numbers)))
    return limits


def _numbers_of(app: str, limit: NamedLimit) -> Limit:
    if limit._app.name != app:
        raise InvalidRequestError(
            f"the limit {limit.name!r} belongs to the app {limit._app.name!r}, and apps share no limits; "
            f"declare one in the app {app!r}"
        )
    if limit._numbers is None:
        raise InvalidRequestError(
            f"the limit {limit.name!r} has no numbers, so it serves only set, reset and hold; "
            "pass app.limit() its rate or concurrency"
        )
    return limit._numbers


def _default_of(task: str, function: Callable[..., object], limit: Limit) -> object:
    if limit.by is None:
        return None

    parameters = {each.name: each for each in hints.signature_of(function).parameters.values() if _is_sent(each)}
    if limit.by not in parameters:
        raise InvalidRequestError(
            f"the limit's by={limit.by!r} is not an argument of the task {task!r}; choose from {list(parameters)}"
        )

    default = parameters[limit.by].default
    if default is inspect.Parameter.empty:
        return None

    path = f"the default of {limit.by!r} in the task {task!r}"
    try:
        encoded = codec.encode(default, path)
    except InvalidRequestError:
        return None  # No job can give this value, such as a sentinel. It stands for the lack of one.
    return encode_value(encoded, path)


def _is_sent(parameter: inspect.Parameter) -> bool:
    is_variadic = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    return not is_variadic and not names_outcomes(parameter)


def _name_taken(name: str, task: str) -> InvalidRequestError:
    return InvalidRequestError(
        f"the task {task!r} has a Limit of its own, which is called {name!r}; give the named limit another name"
    )

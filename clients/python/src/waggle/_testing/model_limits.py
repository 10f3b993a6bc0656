"""The limits of a Model: rates, concurrency, overrides and holds."""

import dataclasses
import itertools
import json
import math
from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

from .._tasks.api import Row
from .._tasks.limit import Limit, period_of
from .._tasks.options import TASK_HEADER
from .._tasks.task import Definition
from .._tasks.task_limits import TaskLimit
from ..errors import InvalidRequestError, NotFoundError
lazy from .model import ModelJob


class _Gate(NamedTuple):
    """One budget: a limit, or one value of its argument."""

    app: str
    name: str
    # The text of the value. None stands for all values.
    value: str | None = None


@dataclasses.dataclass
class _Override:
    numbers: Row = dataclasses.field(default_factory=dict)
    held_until: float = 0


class _Bucket(NamedTuple):
    """The numbers of a gate with its overrides. The rate is per second."""

    concurrency: float
    rate: float | None
    capacity: float
    held_until: float


class ModelLimits:
    """Decides when jobs may start. It reads the limits from the tasks, as if their workers had just started."""

    def __init__(self, definitions: Callable[[], list[Definition]]) -> None:
        self._definitions = definitions
        # By the app, and the name of the task or limit.
        self._of_task: dict[tuple[str, str], list[TaskLimit]] = {}
        self._numbers: dict[tuple[str, str], Limit] = {}
        self._overrides: dict[_Gate, _Override] = {}
        # The tokens of each gate that has been used, and their time.
        self._balances: dict[_Gate, tuple[float, float]] = {}
        # The IDs of the jobs that have been held since their last start.
        self._held: set[str] = set()
        # The number of the last start of each task with each set of values.
        self._last_starts: dict[tuple[object, ...], int] = {}
        self._start_numbers = itertools.count(1)

    def earliest_starts(self, jobs: Iterable[ModelJob], running: Iterable[ModelJob], now: float) -> dict[str, float]:
        """Return, by ID, when each job is due and has room. That is infinite if it needs a running job's place."""
        self._read_declarations()
        places = Counter(gate for job in running for gate in self._gates_of(job))

        opens_at: dict[_Gate, float] = {}
        starts = {}
        for job in jobs:
            gates = self._gates_of(job)
            for gate in gates:
                if gate not in opens_at:
                    opens_at[gate] = self._opens_at(gate, places[gate])

            due = max(job.due, now)
            starts[job.id] = max([due, *(opens_at[gate] for gate in gates)])
            if starts[job.id] > due:
                self._held.add(job.id)
        return starts

    def turn_of(self, job: ModelJob) -> int:
        """Return a job's place among those that can start together. Held jobs take turns by task and value."""
        return self._last_starts.get(self._lane_of(job), 0) if job.id in self._held else 0

    def start(self, job: ModelJob, now: float) -> None:
        """Charge a delivery to all of a job's rates."""
        self._held.discard(job.id)
        self._last_starts[self._lane_of(job)] = next(self._start_numbers)

        for gate in self._gates_of(job):
            bucket = self._bucket_of(gate)
            if bucket.rate is not None:
                tokens, since = self._balances.get(gate, (bucket.capacity, now))
                refilled = min(tokens + (now - since) * bucket.rate, bucket.capacity)
                self._balances[gate] = (refilled - 1, now)

    def set(self, request: Row) -> None:
        """Override the numbers that the request has."""
        override = self._overrides.setdefault(self._gate_in(request), _Override())
        override.numbers |= {name: request[name] for name in ("rate", "concurrency") if name in request}

    def reset(self, request: Row) -> bool:
        """Remove an override with its hold, and report whether there was one."""
        return self._overrides.pop(self._gate_in(request), None) is not None

    def hold(self, request: Row, now: float) -> float:
        """Stop starts, and return until when."""
        override = self._overrides.setdefault(self._gate_in(request), _Override())
        override.held_until = max(override.held_until, now + request["durationMs"] / 1000)
        return override.held_until

    def _read_declarations(self) -> None:
        """The last declaration wins. That of an external task counts only if no app has its handler."""
        tasks = sorted(self._definitions(), key=lambda task: not task.is_external)
        self._of_task = {(task.app.name, task.name): task.limits for task in tasks}
        self._numbers = {(task.app.name, limit.name): limit.numbers for task in tasks for limit in task.limits}

    def _gate_in(self, request: Row) -> _Gate:
        self._read_declarations()
        app, name = request["app"], request["name"]
        if (app, name) not in self._numbers:
            problem = f"no task of the app {app!r} has the limit {name!r}; give TaskHarness an app with such a task"
            raise NotFoundError(problem, status=404, code="limit_not_found")
        if "value" not in request:
            return _Gate(app, name)

        if self._numbers[app, name].by is None:
            raise InvalidRequestError(f"the limit {name!r} has no by, and so no values; omit the value", status=400)
        return _Gate(app, name, _text_of(request["value"]))

    def _gates_of(self, job: ModelJob) -> list[_Gate]:
        message = job.message
        app = message.queue.rpartition(".")[0]
        arguments = message.data if isinstance(message.data, dict) else {}

        gates = []
        for limit in self._of_task.get((app, message.headers.get(TASK_HEADER, "")), ()):
            value = None if limit.numbers.by is None else _text_of(limit.value_in(arguments))
            gates.append(_Gate(app, limit.name, value))
        return gates

    def _lane_of(self, job: ModelJob) -> tuple[object, ...]:
        return job.message.headers.get(TASK_HEADER), *self._gates_of(job)

    def _bucket_of(self, gate: _Gate) -> _Bucket:
        limit = self._numbers[gate.app, gate.name]
        for_all = self._overrides.get(_Gate(gate.app, gate.name), _Override())
        for_value = self._overrides.get(gate, _Override())
        numbers = {"rate": limit.rate, "concurrency": limit.concurrency} | for_all.numbers | for_value.numbers

        rate = None if numbers["rate"] is None else numbers["rate"] / period_of(limit)
        capacity = limit.burst or max(rate or 0, 1)
        held_until = max(for_all.held_until, for_value.held_until)
        return _Bucket(numbers["concurrency"] or math.inf, rate, capacity, held_until)

    def _opens_at(self, gate: _Gate, running: int) -> float:
        bucket = self._bucket_of(gate)
        if running >= bucket.concurrency:
            return math.inf
        if bucket.rate is None or gate not in self._balances:
            return bucket.held_until

        tokens, since = self._balances[gate]
        return max(bucket.held_until, _round_down(since + (1 - tokens) / bucket.rate))


def _round_down(time: float) -> float:
    """Return whole microseconds. The bucket carries the rest as a debt, so rounding errors delay no later start."""
    return math.floor(round(time * 1_000_000, 3)) / 1_000_000


def _text_of(value: object) -> str:
    """Return the same text for all ways to write one JSON value, and for a number and its text."""
    if isinstance(value, str):
        return value

    canonical = json.loads(json.dumps(value), parse_float=_read_number)
    return json.dumps(canonical, ensure_ascii=False, separators=(",", ":"), sort_keys=True)


def _read_number(text: str) -> float:
    number = float(text)
    return int(number) if number.is_integer() else number

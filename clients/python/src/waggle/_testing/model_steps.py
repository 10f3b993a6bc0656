"""The steps, waits, signals and messages of a Model."""

import hashlib
import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._duration import format_time
from .._json import dumps
from .._tasks.api import Row
from .._tasks.options import TASK_HEADER
from .._worker.outcome import Rejection
from ..errors import ConflictError
from .model import Model, ModelFlow, ModelJob
from .model_mailbox import Mailbox, ModelMessage

_MAX_STEPS = 1000
_MAX_BYTES = 32 << 20
_MAX_OUTCOME_BYTES = 16 << 20
_MAX_SHOWN_BYTES = 4 << 10
_MAX_WAIT_MS = 90 * 86400 * 1000
_SIGNAL_KEPT = 7 * 86400
# The state for each kind that is no wait.
_ENDED_AS = {"step": "completed", "error": "failed", "patch": "completed"}


@dataclass(eq=False)
class _Step:
    name: str
    kind: str
    started_at: float
    deadline: float | None = None
    state: str = "waiting"
    value: Any = None
    size: int = 0
    ended_at: float | None = None
    flow: str | None = None
    signal: str | None = None
    topics: Sequence[str] = ()


class ModelSteps:
    """Serves the routes of steps. A suspended job is due at its deadline, unless an outcome wakes it."""

    def __init__(self, model: Model) -> None:
        self._model = model
        # By the job's ID and the step's name.
        self._steps: defaultdict[str, dict[str, _Step]] = defaultdict(dict)
        # By the job's ID: its messages, and the waits for which it was last suspended.
        self._mailboxes: defaultdict[str, Mailbox] = defaultdict(Mailbox)
        self._suspended_for: dict[str, list[_Step]] = {}
        # The time and value of each signal, by app and name.
        self._signals: dict[tuple[str, str], tuple[float, Any]] = {}

    def read(self, job_id: str) -> Row:
        """Return a job's steps in order, unless it is undoing."""
        _refuse_undoing(self._model.job(job_id))
        return {"steps": self._rows(job_id), "workflows": True}

    def read_undos(self, job_id: str) -> Row:
        """Return the steps of an undoing job, and the names of those to undo."""
        undoing = self._model.job(job_id).undoing
        if undoing is None:
            raise ConflictError("the job is not undoing", code="not_undoing")
        return {"steps": self._rows(job_id), "undos": [undo.name for undo in undoing.pending()]}

    def status_rows(self, job: ModelJob) -> list[Row]:
        """Return a job's steps without large values, and then its undos."""
        undos = self._undo_steps(job)
        forgotten = {undo.name for undo in undos if undo.state == "completed" and job.ending is not None}
        steps = [step for step in self._steps[job.id].values() if step.name not in forgotten]

        omitted = {"value": None, "valueOmitted": True}
        return [self._row(step) | (omitted if step.size > _MAX_SHOWN_BYTES else {}) for step in (*steps, *undos)]

    def store(self, request: Row) -> Row:
        """Store an outcome or begin a wait, unless its name is stored, and return what the name holds."""
        job = self._held_job(request)
        _refuse_undoing(job)
        is_wait = request["kind"] not in _ENDED_AS
        if is_wait:
            _refuse_cancelled(job)

        step = self._steps[job.id].get(request["name"]) or self._add(job, request)
        _refuse_cancelled(job)
        if step.kind != request["kind"]:
            problem = f"the name {step.name!r} is stored with the kind {step.kind!r}; use another name"
            raise ConflictError(problem, code="step_kind_mismatch")

        if step.kind == "retry" and "value" in request:
            step = self._begin_pause(job, request)
        if step.state == "waiting":
            self._end_if_over(job, step)
        if step.state != "waiting":
            self._order_before(job, step, is_wait, request.get("pending", ()))
        return self._row(step)

    def undo(self, request: Row) -> int:
        """Store the next undo, and return how many remain."""
        job = self._held_job(request)
        assert job.undoing is not None  # The run has read its undos.
        self._model.end_undo(job, "completed")
        return len(job.undoing.pending())

    def watch(self, request: Row) -> tuple[Row, float]:
        """Return which of some waits are over and which have a child, and their first deadline."""
        job = self._model.job(request["idempotencyKey"])
        waits = [self._steps[job.id][name] for name in request["names"]]
        over = sorted((moment, wait.name) for wait in waits if (moment := self._over_since(job, wait)) is not None)
        started = [wait.name for wait in waits if wait.flow is not None and self._model.has_flow(wait.flow)]
        return {"over": [name for _, name in over], "started": started}, min(map(_deadline, waits))

    def suspend(self, request: Row) -> bool:
        """End a delivery, and report whether the job still has to wait."""
        job = self._held_job(request)
        if job.is_cancelling:
            self._model.settle(job, Rejection("retry"))
            return False

        waits = [self._steps[job.id][name] for name in request.get("names") or [request["name"]]]
        is_pending = all(self._over_since(job, wait) is None for wait in waits)
        kind = "run" if any(wait.kind == "run" for wait in waits) else waits[0].kind
        self._suspended_for[job.id] = waits
        self._model.suspend(job, kind, min(map(_deadline, waits)) if is_pending else self._model.now)
        return is_pending

    def signal(self, request: Row) -> bool:
        """Store a signal and wake its jobs, unless it is a duplicate, which is reported."""
        app, name = request["app"], request["name"]
        if self._kept_signal(app, name) is not None:
            return True

        self._signals[app, name] = (self._model.now, request["value"])
        for job in [job for job in self._model.open.values() if _app_of(job) == app]:
            for step in [step for step in self._steps[job.id].values() if step.signal == name]:
                self._resolve(job, step, request["value"])
        return False

    def forget_signal(self, request: Row) -> bool:
        """Remove a signal, and report whether there was one."""
        was_kept = self._kept_signal(request["app"], request["name"]) is not None
        self._signals.pop((request["app"], request["name"]), None)
        return was_kept

    def send(self, job: ModelJob, request: Row) -> bool:
        """Store a message and wake its job, unless it is a duplicate, which is reported."""
        mailbox = self._mailboxes[job.id]
        if job.ending is not None or job.is_undoing:
            raise ConflictError("the job has ended, or is being undone", status=409, code="job_ended")
        if mailbox.knows(request["id"]):
            return True

        mailbox.add(request, self._model.now, self._free_bytes(job))
        if any(request["topic"] in wait.topics for wait in self._suspended_for.get(job.id, ())):
            self._model.wake(job)
        return False

    def _rows(self, job_id: str) -> list[Row]:
        return [self._row(step) for step in self._steps[job_id].values()]

    def _undo_steps(self, job: ModelJob) -> list[_Step]:
        if job.undoing is None:
            return []

        steps = []
        for undo in job.undoing.undos:
            value = {"type": "", "message": undo.error} if undo.state == "failed" else None
            began_at = job.undoing.began_at
            steps.append(_Step(undo.name, "undo", began_at, state=undo.state, value=value, ended_at=undo.ended_at))
        return steps

    def _held_job(self, request: Row) -> ModelJob:
        job = self._model.job(request["idempotencyKey"])
        if job.running is None:
            raise ConflictError("the lease does not hold the job", code="lease_lost")
        return job

    def _free_bytes(self, job: ModelJob) -> int:
        return _MAX_BYTES - self._mailboxes[job.id].size - sum(step.size for step in self._steps[job.id].values())

    def _add(self, job: ModelJob, request: Row) -> _Step:
        now = self._model.now
        step = _Step(request["name"], request["kind"], now, topics=request.get("topics", ()))
        if step.kind in _ENDED_AS:
            step.started_at -= request.get("durationMs", 0) / 1000
            self._end(step, _ENDED_AS[step.kind], request["value"])
        else:
            step.deadline = now + request.get("timeoutMs", _MAX_WAIT_MS) / 1000

        steps = self._steps[job.id]
        if len(steps) >= _MAX_STEPS or step.size > self._free_bytes(job):
            problem = f"a job has at most {_MAX_STEPS} steps and waits, and 32 MiB of values; continue in another job"
            raise ConflictError(problem, code="step_limit")
        steps[step.name] = step

        if request.get("undo"):
            job.undoable.append(step.name)
        if step.kind == "signal":
            step.signal = request.get("signal", step.name)
            if signal := self._kept_signal(_app_of(job), request.get("signal", step.name)):
                self._end(step, "completed", signal[1])
        if step.kind == "run":
            step.flow = hashlib.sha256(f"{job.id}\n{step.name}".encode()).hexdigest()
            self._model.on_flow_end[step.flow] = partial(self._resolve_run, job, step)
            if not request.get("detach"):
                job.children.append(step.flow)
        return step

    def _begin_pause(self, job: ModelJob, request: Row) -> _Step:
        now = self._model.now
        step = _Step(request["name"], "retry", now, now + request["timeoutMs"] / 1000, value=request["value"])
        self._steps[job.id][step.name] = step
        return step

    def _end_if_over(self, job: ModelJob, step: _Step) -> None:
        message = self._message_for(job, step)
        if message is not None:
            self._end(step, "completed", self._mailboxes[job.id].take(message))
        elif not self._is_pending(step):
            self._end(step, "completed" if step.kind in ("sleep", "retry") else "timed_out", step.value)

    def _order_before(self, job: ModelJob, outcome: _Step, is_wait: bool, pending: Sequence[str]) -> None:
        """List an outcome where the handler gets it, ahead of the waits that have ended unseen."""
        unseen = [step for step in self._steps[job.id].values() if step.name in pending and step.state != "waiting"]
        for step in [outcome, *unseen] if is_wait else unseen:
            self._move_to_end(job, step)

    def _message_for(self, job: ModelJob, step: _Step) -> ModelMessage | None:
        message = self._mailboxes[job.id].oldest(step.topics)
        return message if message is not None and message.stored_at <= _deadline(step) else None

    def _over_since(self, job: ModelJob, step: _Step) -> tuple[float, int] | None:
        """Return when a wait became over, and the number of its message. It is None while the wait lasts."""
        if step.ended_at is not None:
            return step.ended_at, -1

        message = self._message_for(job, step)
        if message is not None:
            return message.stored_at, message.number
        return None if self._is_pending(step) else (_deadline(step), -1)

    def _kept_signal(self, app: str, name: str) -> tuple[float, Any] | None:
        signal = self._signals.get((app, name))
        return signal if signal is not None and self._model.now < signal[0] + _SIGNAL_KEPT else None

    def _is_pending(self, step: _Step) -> bool:
        return step.state == "waiting" and self._model.now < _deadline(step)

    def _resolve_run(self, job: ModelJob, step: _Step, flow: ModelFlow) -> None:
        self._resolve(job, step, _outcome_of(flow))

    def _resolve(self, job: ModelJob, step: _Step, value: object) -> None:
        if not self._is_pending(step):
            return

        self._end(step, "completed", value)
        self._move_to_end(job, step)
        if step in self._suspended_for.get(job.id, ()):
            self._model.wake(job)

    def _move_to_end(self, job: ModelJob, step: _Step) -> None:
        """List a wait where it has ended."""
        steps = self._steps[job.id]
        steps[step.name] = steps.pop(step.name)

    def _end(self, step: _Step, state: str, value: object) -> None:
        step.state = state
        step.value = value
        step.size = len(dumps(value).encode())
        step.ended_at = self._model.now

    def _row(self, step: _Step) -> Row:
        clocks = {"startedAt": step.started_at, "endedAt": step.ended_at, "dueAt": step.deadline}
        times = {name: format_time(self._model.time_at(clock)) for name, clock in clocks.items() if clock is not None}
        return {
            "name": step.name,
            "kind": step.kind,
            "state": step.state,
            "value": step.value,
            "flow": step.flow,
            "signal": None if step.signal == step.name else step.signal,
            "topics": step.topics,
        } | times


def _deadline(step: _Step) -> float:
    return math.inf if step.deadline is None else step.deadline


def _refuse_undoing(job: ModelJob) -> None:
    if job.is_undoing:
        raise ConflictError("the job is being undone", code="job_undoing")


def _refuse_cancelled(job: ModelJob) -> None:
    if job.is_cancelling:
        raise ConflictError("the job has been cancelled", code="job_cancelled")


def _app_of(job: ModelJob) -> str:
    return job.message.queue.rpartition(".")[0]


def _outcome_of(flow: ModelFlow) -> Row:
    jobs = flow.stages[flow.stage]
    if flow.state != "completed":
        jobs = [job for job in jobs if job.has_failed][:1]

    rows = [
        {"task": job.message.headers[TASK_HEADER], "state": job.ending, "result": job.result, "error": job.error}
        for job in jobs
    ]
    is_too_large = len(dumps(rows).encode()) > _MAX_OUTCOME_BYTES
    single = flow.request["stages"][-1]["single"]
    return {"state": flow.state, "single": single, "jobs": [] if is_too_large else rows, "tooLarge": is_too_large}

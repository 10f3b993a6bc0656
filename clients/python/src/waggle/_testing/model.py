"""A model of the broker's jobs and flows, with a clock that jumps to the next job that is due."""

import math
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

from .._handle.ref import JobRef
from .._tasks.api import Row
from .._tasks.options import FLOW_HEADER, GROUP, TASK_HEADER, WEIGHTS
from .._tasks.task import Definition
from .._worker.job import Job, JobCancelledError
from .._worker.outcome import Rejection
from ..errors import NotFoundError
from .model_kv import ModelKV
from .model_limits import ModelLimits
from .model_undo import ModelUndo, Undoing
from .sent import SentMessage, read_item

# The defaults of an app's queues.
_RETRY_LIMIT = 19
_MAX_BACKOFF = 4 * 3600
_MAX_ERROR_BYTES = 1024
# A snooze takes at least this many seconds, so that the clock reaches a timeout.
_MIN_SNOOZE = 0.01
_RANKS: dict[str, int] = {priority: rank for rank, priority in enumerate(WEIGHTS)}


@dataclass(eq=False)
class ModelJob:
    """A job. Its transaction ID is also its ID."""

    id: str
    message: SentMessage
    due: float = 0
    # When it is appended to its queue, which gives it its place in its key's order.
    arrival: float = 0
    # The kind of wait for which it is suspended until `due`, or has been since its last delivery.
    waits_for: str | None = None
    # Its final state.
    ending: str | None = None
    ended_at: float = 0
    running: Job[Any] | None = None
    # The outcome and error of each attempt.
    attempts: list[tuple[str, str]] = field(default_factory=list)
    failures: int = 0
    result: Any = None
    progress: Any = None
    flow: ModelFlow | None = None
    position: int = 0
    # The IDs of the flows that are cancelled with it.
    children: list[str] = field(default_factory=list)
    # The names of its finished steps that have an undo, in order.
    undoable: list[str] = field(default_factory=list)
    undoing: Undoing | None = None

    @property
    def ref(self) -> JobRef:
        """What its handle holds."""
        return JobRef(self.message.queue, GROUP, id=self.id)

    @property
    def order_key(self) -> tuple[str, str] | str:
        """What it shares with the jobs that run one at a time with it."""
        return (self.message.queue, self.message.key) if self.message.key else self.id

    @property
    def error(self) -> str:
        """The error of its last attempt, or that with which its undos have ended it."""
        if self.undoing is not None and self.ending is not None:
            return self.undoing.outcome()[1]
        return self.attempts[-1][1] if self.attempts else ""

    @property
    def is_cancelling(self) -> bool:
        """Whether it was cancelled while its handler runs."""
        return self.running is not None and self.running.cancelled.is_set()

    @property
    def is_undoing(self) -> bool:
        """Whether it ends when its steps are undone."""
        return self.undoing is not None and self.ending is None

    @property
    def has_failed(self) -> bool:
        """Whether it has ended without completing."""
        return self.ending not in (None, "completed")


@dataclass(eq=False)
class ModelFlow:
    """A flow. `stage` is the latest that has started."""

    request: Row
    stages: list[list[ModelJob]] = field(default_factory=list)
    stage: int = -1
    state: str = "running"


class Model:
    """The state of a test harness. Its user provides the locking."""

    def __init__(self, definitions: Callable[[], list[Definition]]) -> None:
        self.now = 0.0
        self._began_at = datetime.now(UTC)
        self.kv = ModelKV(lambda: self.time_at(self.now))
        self.limits = ModelLimits(definitions)
        # The jobs that have been sent, and those of them that have not ended.
        self.jobs: dict[str, ModelJob] = {}
        self.open: dict[str, ModelJob] = {}
        # Each is called once, when the flow with this ID has ended and none of its jobs runs.
        self.on_flow_end: dict[str, Callable[[ModelFlow], None]] = {}
        self._flows: dict[str, ModelFlow] = {}
        # The IDs of the flows whose parents are cancelled. One may still be on its way.
        self._cancelled_children: set[str] = set()
        self._unique: dict[tuple[str, str, str], ModelJob] = {}

    def time_at(self, clock: float) -> datetime:
        """Return the date and time for a value of the clock."""
        return self._began_at + timedelta(seconds=clock)

    def state_of(self, job: ModelJob) -> str:
        """Return where a job stands."""
        if job.ending is not None:
            return job.ending
        if job.running is not None:
            return "leased"
        if job.due <= self.now:
            return "ready"
        if job.waits_for is not None:
            return "suspended"
        return "retry_wait" if job.attempts else "delayed"

    def job(self, job_id: str | None) -> ModelJob:
        """Return a job, or raise NotFoundError."""
        if job_id not in self.jobs:
            raise NotFoundError("the job does not exist; submit it inside this TaskHarness")
        return self.jobs[job_id]

    def flow(self, flow_id: str) -> ModelFlow:
        """Return a flow, or raise NotFoundError."""
        if flow_id not in self._flows:
            raise NotFoundError("the flow does not exist; submit it inside this TaskHarness", code="flow_not_found")
        return self._flows[flow_id]

    def has_flow(self, flow_id: str) -> bool:
        """Report whether a flow has been submitted."""
        return flow_id in self._flows

    def push(self, item: Row) -> ModelJob:
        """Add the item of a push."""
        job = ModelJob(item["transactionId"], read_item(item))
        self._schedule(job)
        return job

    def submit(self, request: Row) -> tuple[ModelJob, bool]:
        """Return the job for a unique submit, and whether it is a duplicate."""
        app = request["queue"].rpartition(".")[0]
        value = (app, request["headers"][TASK_HEADER], request["unique"])
        is_debounced = "debounceMs" in request
        item = {**request, "delayMs": request["debounceMs"]} if is_debounced else request

        holder = self._unique.get(value)
        if holder is not None and holder.ending is None:
            if not is_debounced:
                return holder, True
            if holder.arrival > self.now:
                message = read_item(item)
                if (message.queue, message.key) == (holder.message.queue, holder.message.key):
                    holder.message = message
                    self._schedule(holder)
                    return holder, True
                self.cancel(holder)

        self._unique[value] = self.push(item)
        return self._unique[value], False

    def find(self, request: Row) -> ModelJob | None:
        """Return the unfinished job with a unique value."""
        holder = self._unique.get((request["app"], request["task"], request["unique"]))
        return holder if holder is not None and holder.ending is None else None

    def start_flow(self, request: Row) -> bool:
        """Start a flow, unless it exists. Report whether it is a duplicate."""
        if request["id"] in self._flows:
            return True

        flow = ModelFlow(request)
        position = 0
        for number, stage in enumerate(request["stages"]):
            flow.stages.append([])
            for item in stage["jobs"]:
                message = read_item({**item, "transactionId": str(uuid.uuid4())})
                message.headers[FLOW_HEADER] = f"{request['id']}/{number}/{position}"
                flow.stages[-1].append(ModelJob(message.transaction_id, message, flow=flow, position=position))
                position += 1

        self._flows[request["id"]] = flow
        self._advance(flow)
        if request["id"] in self._cancelled_children:
            self.cancel_flow(flow)
        self._announce_end(flow)
        return False

    def cancel(self, job: ModelJob) -> str:
        """Cancel a job with its children, and return the state of the cancellation."""
        if job.ending is not None:
            return "cancelled" if job.ending == "cancelled" else "settled"
        if job.is_undoing:
            return "cancelling"

        if job.running is None:
            self._give_up(job, "cancelled")
        else:
            job.running.cancel_reason = JobCancelledError("the job was cancelled")
            job.running.cancelled.set()

        self._cancelled_children.update(job.children)
        for flow_id in job.children:
            if flow_id in self._flows and flow_id in self.on_flow_end:
                self.cancel_flow(self._flows[flow_id])
        return job.ending or "cancelling"

    def cancel_flow(self, flow: ModelFlow) -> str:
        """Cancel a flow, and return its state."""
        if flow.state != "completed":
            flow.state = "cancelled"
            for job in flow.stages[flow.stage]:
                self.cancel(job)
        return flow.state

    def next_job(self, until: float, has_handler: Callable[[SentMessage], object]) -> ModelJob | None:
        """Return the job that runs next, if it can start by that time, and move the clock to it."""
        waiting = [job for job in self._not_behind_keys() if job.due <= until]
        if math.isinf(until) and not all(has_handler(job.message) for job in waiting):
            # A child without a handler is the test's mistake, which its parent's timeout would hide.
            waiting = [job for job in waiting if job.waits_for != "run" or job.due <= self.now]

        running = [job for job in self.open.values() if job.running is not None]
        starts = self.limits.earliest_starts(waiting, running, self.now)
        for job in sorted(waiting, key=lambda job: (starts[job.id], _rank_of(job), self.limits.turn_of(job))):
            if starts[job.id] > until or math.isinf(starts[job.id]):
                break
            if has_handler(job.message):
                self.now = starts[job.id]
                self.limits.start(job, self.now)
                job.waits_for = None
                return job
        return None

    def settle(self, job: ModelJob, rejection: Rejection | None) -> None:
        """Apply the ack of a running job."""
        is_cancelled = job.is_cancelling
        job.running = None
        if rejection is None and job.is_undoing:
            rejection = Rejection("failed", error="the handler has returned without its undos", is_default_delay=True)
        if rejection is None:
            job.attempts.append(("completed", ""))
            self._end(job, "completed")
            return
        if is_cancelled:
            job.attempts.append(("cancelled", ""))
            self._give_up(job, "cancelled")
            return

        error = rejection.error.encode()[:_MAX_ERROR_BYTES].decode(errors="ignore")
        job.attempts.append((rejection.status, error))
        has_failed = rejection.status == "failed"
        job.failures += has_failed

        limit = _RETRY_LIMIT if rejection.retry_limit is None else rejection.retry_limit
        if rejection.status == "dlq" or (has_failed and job.failures > limit):
            self._give_up(job, "dead_lettered")
        elif rejection.is_default_delay:
            job.due = self.now + min(2 ** (job.failures - 1), _MAX_BACKOFF)
        elif has_failed:
            job.due = self.now + rejection.delay
        else:
            job.due = self.now + max(rejection.delay, _MIN_SNOOZE)

    def end_undo(self, job: ModelJob, state: str) -> None:
        """End the first pending undo as "completed" or "failed", and with the last one the job."""
        assert job.undoing is not None
        undo, *others = job.undoing.pending()
        undo.state = state
        undo.error = job.error if state == "failed" else ""
        undo.ended_at = self.now
        job.failures = 0

        if not others:
            job.running = None
            self._end(job, job.undoing.outcome()[0])

    def suspend(self, job: ModelJob, kind: str, deadline: float) -> None:
        """End the delivery of a running job without an attempt. It leaves its key to others until it is due."""
        job.running = None
        job.waits_for = kind
        job.due = deadline

    def wake(self, job: ModelJob) -> None:
        """Make a job due if it is suspended."""
        if self.state_of(job) == "suspended":
            job.due = self.now

    def _not_behind_keys(self) -> list[ModelJob]:
        """Return the jobs that can start when they are due. A woken job passes later ones, unless they run."""
        taken = {job.order_key for job in self.open.values() if job.running is not None}
        free: list[ModelJob] = []
        for job in sorted(self.open.values(), key=lambda job: job.arrival):
            if job.order_key in taken:
                continue
            free.append(job)
            if self.state_of(job) != "suspended":
                taken.add(job.order_key)
        return free

    def _schedule(self, job: ModelJob) -> None:
        job.arrival = self.now + (job.message.delay or 0)
        job.due = job.arrival
        self.jobs[job.id] = job
        self.open[job.id] = job

    def _give_up(self, job: ModelJob, ending: str) -> None:
        """End a job that has not completed, unless it has steps to undo. For one that is undoing, the undo fails."""
        job.due = self.now
        if job.undoing is not None:
            self.end_undo(job, "failed")
        elif job.undoable:
            undos = [ModelUndo(name) for name in reversed(job.undoable)]
            job.undoing = Undoing(ending, "" if ending == "cancelled" else job.error, self.now, undos)
            job.failures = 0
        else:
            self._end(job, ending)

    def _end(self, job: ModelJob, ending: str) -> None:
        job.ending = ending
        job.ended_at = self.now
        del self.open[job.id]

        flow = job.flow
        if flow is None:
            return
        if flow.state == "running" and job.has_failed and flow.request["onFailure"] == "stop":
            flow.state = "failed"
        elif flow.state == "running" and all(other.ending for other in flow.stages[flow.stage]):
            self._advance(flow)
        self._announce_end(flow)

    def _announce_end(self, flow: ModelFlow) -> None:
        flow_id = flow.request["id"]
        if flow_id in self.on_flow_end and all(job.ending for job in flow.stages[flow.stage]):
            self.on_flow_end.pop(flow_id)(flow)

    def _advance(self, flow: ModelFlow) -> None:
        """Start the next stage that has jobs, or complete the flow."""
        for stage in flow.stages[flow.stage + 1 :]:
            flow.stage += 1
            for job in stage:
                self._schedule(job)
            if stage:
                return
        flow.state = "completed"


def _rank_of(job: ModelJob) -> int:
    priority = job.message.queue.rpartition(".")[2]
    return _RANKS.get(priority, 0)

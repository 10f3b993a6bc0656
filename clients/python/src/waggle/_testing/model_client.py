"""A client whose requests go to a Model. Only the producer and the transport are replaced."""

import asyncio
import threading
import time
from typing import Any

from .._client import AsyncClient, Client
from .._deadline import Deadline
from .._duration import format_time
from .._exchange import Response
from .._handle.ref import parse_ref
from .._handle.status import JobStatus, read_status
from .._json import dumps, loads
from .._loop import Loop
from .._message import Item, SendResult
from .._producer import Producer
from .._reports import is_large
from .._steps.routes import LONGEST_WATCH
from .._tasks.api import Row
from .._tasks.options import TASK_HEADER
from .._token import TokenSource
from .._transport import Transport
from ..errors import InvalidRequestError, UnsupportedError
from .model import Model, ModelFlow, ModelJob
from .model_list import list_jobs
from .model_steps import ModelSteps

# The seconds between the checks of a poll of waits.
_WATCH_INTERVAL = 0.005


class ModelClient(Client):
    """A Client without brokers. `lock` guards the model."""

    def __init__(self, model: Model, lock: threading.Lock) -> None:
        self._loop = Loop(lambda: _AsyncClient(_Transport(model, lock)))


def status_of(model: Model, job: ModelJob) -> JobStatus:
    """Return what a job's handle reports."""
    return read_status(_job_status(model, job))


def _job_status(model: Model, job: ModelJob) -> Row:
    start = format_time(model.time_at(0))
    attempts = [
        {"attempt": number, "startedAt": start, "endedAt": start, "outcome": outcome, "error": error}
        for number, (outcome, error) in enumerate(job.attempts, 1)
    ]
    state = model.state_of(job)
    return {
        "state": state,
        "dueAt": format_time(model.time_at(job.due)) if state == "suspended" else None,
        "undoing": job.is_undoing,
        "lastError": job.error if state == "dead_lettered" else None,
        "result": job.result,
        "progress": job.progress,
        "attempts": attempts,
    }


class _AsyncClient(AsyncClient):
    def __init__(self, transport: _Transport) -> None:
        self._transport = transport
        self._producer = _Producer(transport)


class _Producer(Producer):
    _transport: _Transport

    async def send(self, queue: str, items: list[Item], deadline: Deadline | None = None) -> list[SendResult]:
        return [self._transport.push(item) for item in items]


class _Transport(Transport):
    def __init__(self, model: Model, lock: threading.Lock) -> None:
        super().__init__([], TokenSource(None, 0), None, 0, None)
        self._model = model
        self._steps = ModelSteps(model)
        self._lock = lock
        self._time = format_time(model.time_at(0))

    def push(self, item: Item) -> SendResult:
        with self._lock:
            job = self._model.push(loads(item.json))
        return SendResult("scheduled" if item.delayed else "queued", job.id, job.id)

    async def request(self, method: str, path: str, **options: Any) -> Response:
        fields = loads(options["body"]) if options.get("body") else options.get("query") or {}
        if path.endswith("/tasks/waits"):
            body = dumps(await self._watch(fields))
        else:
            with self._lock:
                body = dumps(self._respond(method, path, fields))
        return Response(200, {}, body.encode(), "the test harness")

    async def _watch(self, request: Row) -> Row:
        """Let real time count while a handler is busy, so that a sleep can win against a slow step."""
        began, clock = time.monotonic(), self._model.now
        length = request["waitMs"] / 1000
        while True:
            with self._lock:
                waits, deadline = self._steps.watch(request)
                elapsed = time.monotonic() - began
                if waits["over"]:
                    return waits

                if clock + elapsed >= deadline:
                    self._model.now = max(self._model.now, deadline)
                elif elapsed >= length:
                    if length == LONGEST_WATCH:  # The next poll goes on from there.
                        self._model.now = max(self._model.now, clock + length)
                    return waits
            await asyncio.sleep(_WATCH_INTERVAL)

    def _job_of(self, handle: str) -> ModelJob:
        ref = parse_ref(handle)
        return self._model.job(ref.id or ref.transaction_id)

    def _status(self, query: Row) -> Row:
        job = self._model.job(query.get("id") or query["transactionId"])
        status = _job_status(self._model, job)
        if query.get("details"):
            status["steps"] = self._steps.status_rows(job)
        if not query.get("wait") and is_large(dumps(job.result)):
            status |= {"result": None, "resultOmitted": True}
        return status

    def _respond(self, method: str, path: str, fields: Any) -> Row:
        model = self._model
        match path.removeprefix("/api/v1/").split("/"):
            case ["tasks", "declare"]:
                return {}
            case ["tasks", "submit"]:
                job, duplicate = model.submit(fields)
                return {"job": job.ref.encode(), "duplicate": duplicate}
            case ["tasks", "cancel"]:
                return {"state": model.cancel(self._job_of(fields["job"]))}
            case ["tasks", "send"]:
                return {"duplicate": self._steps.send(self._job_of(fields["job"]), fields)}
            case ["tasks", "find"]:
                found = model.find(fields)
                return {"job": None if found is None else found.ref.encode()}
            case ["tasks", "limits", "set"]:
                model.limits.set(fields)
                return {}
            case ["tasks", "limits", "reset"]:
                return {"removed": model.limits.reset(fields)}
            case ["tasks", "limits", "hold"]:
                return {"heldUntil": format_time(model.time_at(model.limits.hold(fields, model.now)))}
            case ["tasks", "jobs"]:
                return list_jobs(model, fields)
            case ["tasks", "steps"] if method == "GET":
                return self._steps.read(fields["idempotencyKey"])
            case ["tasks", "steps"]:
                return self._steps.store(fields)
            case ["tasks", "undo"] if method == "GET":
                return self._steps.read_undos(fields["idempotencyKey"])
            case ["tasks", "undo"]:
                return {"pending": self._steps.undo(fields)}
            case ["tasks", "signal", "forget"]:
                return {"forgotten": self._steps.forget_signal(fields)}
            case ["tasks", "suspend"]:
                return {"suspended": self._steps.suspend(fields)}
            case ["tasks", "signal"]:
                return {"duplicate": self._steps.signal(fields)}
            case ["kv"]:
                return {"results": [model.kv.apply(operation) for operation in fields]}
            case ["resources", "kv", "list"]:
                return model.kv.page(fields)
            case [*_, "messages", "status"]:
                return self._status(fields)
            case ["flows"]:
                return {"id": fields["id"], "duplicate": model.start_flow(fields)}
            case ["flows", flow_id]:
                return self._flow_status(model.flow(flow_id))
            case ["flows", flow_id, "cancel"]:
                return {"state": model.cancel_flow(model.flow(flow_id))}
            case ["flows", flow_id, "jobs"]:
                return self._page(model.flow(flow_id), fields["stage"])
            case ["flows", flow_id, "inputs"]:
                flow = model.flow(flow_id)
                return self._page(flow, flow.stage - 1)
        raise UnsupportedError(
            f"{path} needs a broker, and a TaskHarness has only tasks, flows and the key-value store; use `waggle dev`"
        )

    def _flow_status(self, flow: ModelFlow) -> Row:
        stages = [
            {
                "jobs": len(jobs),
                "running": sum(job.id in self._model.open for job in jobs),
                "completed": sum(job.ending == "completed" for job in jobs),
                "failed": sum(job.has_failed for job in jobs),
                "single": requested["single"],
            }
            for jobs, requested in zip(flow.stages, flow.request["stages"], strict=True)
        ]
        return {
            "state": flow.state,
            "name": flow.request["name"],
            "stage": flow.stage,
            "stages": stages,
            "failure": next((self._row(job) for job in flow.stages[flow.stage] if job.has_failed), None),
            "createdAt": self._time,
            "endedAt": None if stages[flow.stage]["running"] else self._time,
        }

    def _page(self, flow: ModelFlow, stage: int) -> Row:
        if stage not in range(len(flow.stages)):
            raise InvalidRequestError(f"stage must be from 0 to {len(flow.stages) - 1}")
        return {"rows": [self._row(job) for job in flow.stages[stage]], "truncated": False}

    def _row(self, job: ModelJob) -> Row:
        return {
            "position": job.position,
            "queue": job.message.queue,
            "task": job.message.headers[TASK_HEADER],
            "state": job.ending or ("running" if job.id in self._model.open else "waiting"),
            "result": job.result,
            "error": job.error,
        }

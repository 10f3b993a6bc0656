"""A client whose requests go to a Model. Only the producer and the transport are replaced."""

import threading
from datetime import datetime, timezone
from typing import Any

import httpx

from .._broker import Response
from .._client import AsyncClient, Client
from .._deadline import Deadline
from .._duration import format_time
from .._handle.ref import parse_ref
from .._json import dumps, loads
from .._loop import Loop
from .._message import Item, SendResult
from .._producer import Producer
from .._tasks.api import Row
from .._tasks.options import TASK_HEADER
from .._token import TokenSource
from .._transport import Transport
from ..errors import InvalidRequestError, UnsupportedError
from .model import Model, ModelFlow, ModelJob


class ModelClient(Client):
    """A Client without brokers. `lock` guards the model."""

    def __init__(self, model: Model, lock: threading.Lock) -> None:
        self._loop = Loop(lambda: _AsyncClient(_Transport(model, lock)))


class _AsyncClient(AsyncClient):
    def __init__(self, transport: "_Transport") -> None:
        self._transport = transport
        self._producer = _Producer(transport)


class _Producer(Producer):
    _transport: "_Transport"

    async def send(self, queue: str, items: list[Item], deadline: Deadline | None = None) -> list[SendResult]:
        return [self._transport.push(item) for item in items]


class _Transport(Transport):
    def __init__(self, model: Model, lock: threading.Lock) -> None:
        super().__init__([], TokenSource(None, 0), None, 0, None)
        self._model = model
        self._lock = lock
        self._time = format_time(datetime.now(timezone.utc))

    def push(self, item: Item) -> SendResult:
        with self._lock:
            job = self._model.push(loads(item.json))
        return SendResult("scheduled" if item.delayed else "queued", job.id, job.id)

    async def request(self, method: str, path: str, **options: Any) -> Response:
        fields = loads(options["body"]) if options.get("body") else options.get("query") or {}
        with self._lock:
            body = dumps(self._respond(path, fields))
        return Response(200, httpx.Headers(), body.encode(), "the test harness")

    def _respond(self, path: str, fields: Row) -> Row:
        model = self._model
        match path.removeprefix("/api/v1/").split("/"):
            case ["tasks", "declare"]:
                return {}
            case ["tasks", "submit"]:
                job, duplicate = model.submit(fields)
                return {"job": job.ref.encode(), "duplicate": duplicate}
            case ["tasks", "cancel"]:
                ref = parse_ref(fields["job"])
                return {"state": model.cancel(model.job(ref.id or ref.transaction_id))}
            case [*_, "messages", "status"]:
                return self._job_status(model.job(fields.get("id") or fields["transactionId"]))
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
        raise UnsupportedError(f"{path} needs a broker, and a TaskHarness only runs tasks and flows; use `waggle dev`")

    def _job_status(self, job: ModelJob) -> Row:
        attempts = [
            {"attempt": number, "startedAt": self._time, "endedAt": self._time, "outcome": outcome, "error": error}
            for number, (outcome, error) in enumerate(job.attempts, 1)
        ]
        return {"state": self._state(job), "result": job.result, "progress": job.progress, "attempts": attempts}

    def _state(self, job: ModelJob) -> str:
        if job.ending is not None:
            return job.ending
        if job.running is not None:
            return "leased"
        if job.due <= self._model.now:
            return "ready"
        return "retry_wait" if job.attempts else "delayed"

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
            "error": job.attempts[-1][1] if job.attempts else "",
        }

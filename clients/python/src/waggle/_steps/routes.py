"""The requests for steps, waits and undos. They run on the client's thread, and are safe to repeat."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _settlement
from .._client import AsyncClient
from .._duration import milliseconds
from .._handle.status import JobStep, read_step
from .._json import dumps, dumps_fields, with_member
from .._reports import is_large
from .._tasks import api
from .._transport import Response
from .._worker.job import DeadLetter, Job, JobCancelledError
from .._worker.options import retry_delay
from .._worker.outcome import HandBack
from ..errors import LeaseLostError, UnsupportedError, WaggleError
from .history import History
from .rules import Rules
from .shared import has_workflows, share
from .values import NEEDS_STEPS

LONGEST_WATCH = 10.0
"""The seconds for which a broker lets one poll of waits last."""

# Paces the polls if a broker responds without waiting.
_MIN_EMPTY_WATCH = 0.05
_NEEDS_UPGRADE = "a caught error of a step, and detach, need brokers of release 0.8.0 or later; upgrade all of them"


@dataclass(frozen=True)
class Watched:
    """The response to a poll of waits."""

    over: list[str]
    """The waits whose request would return an outcome, oldest first."""
    started: set[str]
    """The waits whose child has been submitted."""


class Routes:
    """The requests of one run. They outlast outages until the job is cancelled, as by its timeout or a lost lease."""

    def __init__(self, job: Job[Any], rules: Rules, history: History, on_load: Callable[[list[JobStep]], None]) -> None:
        # Is held around `store`, so that the broker has a run's outcomes in the order of their responses.
        self.storing = asyncio.Lock()

        self._job = job
        self._rules = rules
        self._history = history
        self._on_load = on_load
        self._loading = asyncio.Lock()

    async def load(self, client: AsyncClient) -> None:
        """Read the steps of earlier runs, and whether the job is undoing, once."""
        async with self._loading:
            if self._history.is_loaded:
                return

            steps, supports_workflows = await self._read(client)
            self._on_load(steps)
            self._history.load(steps, supports_workflows)

    async def _read(self, client: AsyncClient) -> tuple[list[JobStep], bool]:
        query = {"queue": self._job.queue, "idempotencyKey": self._job.idempotency_key}
        rows = await share(client._transport, self._job.queue, "reads", dumps_fields(query))
        if rows is not None:
            return list(map(read_step, rows)), has_workflows(client._transport, self._job.queue)

        try:
            response = await self._request(client, "GET", "tasks/steps", query=query)
            return response.read(lambda body: (_read_steps(body), body.get("workflows") is True))
        except WaggleError as error:
            if error.code != "job_undoing":
                raise

        try:
            response = await self._request(client, "GET", "tasks/undo", query=query)
        except WaggleError as error:
            self._rules.decide(self._verdict_for(error))
        steps, self._rules.undos = response.read(lambda body: (_read_steps(body), list(body["undos"] or ())))
        return steps, True

    async def store(self, client: AsyncClient, name: str, fields: api.Row, value: str | None = None) -> JobStep:
        """Store an outcome or begin a wait, and return what the name then holds. `value` is JSON text.

        Any failure decides how the run ends.
        """
        pending = [] if fields["kind"] in ("patch", "retry") else self._history.pending_beside(name)
        body = self._body({"name": name, **fields, "pending": pending} if pending else {"name": name, **fields})
        body = with_member(body, "value", value)

        row = None if is_large(body) else await share(client._transport, self._job.queue, "steps", body)
        step = await self._store_alone(client, body, fields) if row is None else read_step(row)
        self._history.note(step)
        return step

    async def _store_alone(self, client: AsyncClient, body: str, fields: api.Row) -> JobStep:
        try:
            response = await self._request(client, "POST", "tasks/steps", body=body)
        except WaggleError as error:
            if error.status == 400 and (fields["kind"] == "error" or "detach" in fields):
                self._rules.decide(UnsupportedError(f"{_NEEDS_UPGRADE}: {error}", status=error.status, code=error.code))
            self._rules.decide(self._verdict_for(error))
        return response.read(read_step)

    def _verdict_for(self, error: WaggleError) -> Exception:
        if error.code in ("job_undoing", "not_undoing"):  # The next run reads how the job stands.
            return HandBack(0)
        if error.code == "lease_lost":
            return LeaseLostError("the job's lease is lost, and another worker may have the job")
        if error.code == "step_limit":
            return DeadLetter(str(error))
        if error.code == "job_cancelled":
            self._job._reports.report_cancellation()
            return JobCancelledError("the job was cancelled")
        return error

    async def watch(self, names: list[str], seconds: float, client: AsyncClient) -> Watched:
        """Return which of some waits are over, as soon as one is or after at most `seconds`. This changes nothing."""
        job = self._job
        fields = {"queue": job.queue, "idempotencyKey": job.idempotency_key, "names": names}
        body = dumps(fields | {"waitMs": milliseconds(seconds)})
        timeout = client._transport.timeout + seconds
        began = time.monotonic()

        response = await self._request(client, "POST", "tasks/waits", body=body, timeout=timeout, limited=False)
        watched = response.read(lambda body: Watched(list(body["over"] or ()), set(body["started"] or ())))
        if not watched.over:
            await asyncio.sleep(began + min(seconds, _MIN_EMPTY_WATCH) - time.monotonic())
        return watched

    async def undo(self, name: str, seconds: float, client: AsyncClient) -> None:
        """Store that a step is undone. The last undo ends the job, of which the worker learns as of a suspension."""
        body = self._body({"name": name, "durationMs": round(seconds * 1000)})
        _settlement.begin(self._job)
        try:
            response = await self._request(client, "POST", "tasks/undo", body=body, limited=False)
            pending = response.read(lambda fields: int(fields["pending"]))
        except WaggleError as error:
            is_last = [name] == (self._rules.undos or [])[-1:]
            if is_last and error.code == "lease_lost":  # A lost response also causes this.
                _settlement.settle(self._job, ends_run=True)
                return

            _settlement.abort(self._job)
            self._rules.decide(self._verdict_for(error))
        except BaseException:
            _settlement.abort(self._job)
            raise

        if pending:
            _settlement.abort(self._job)
        else:
            _settlement.settle(self._job)

    async def suspend(self, names: list[str], client: AsyncClient) -> None:
        """End the delivery for waits. The worker learns of it as of a transaction's ack, and sends none itself."""
        _settlement.begin(self._job)
        try:
            is_held = await self._suspend(client, names)
        except BaseException:
            _settlement.abort(self._job)
            raise
        _settlement.settle(self._job, ends_run=not is_held)

    async def _suspend(self, client: AsyncClient, names: list[str]) -> bool:
        """Report whether the lease certainly holds the key's later jobs. A lost response also causes `lease_lost`."""
        body = self._body({"name": names[0]} if len(names) == 1 else {"names": names})
        try:
            await self._request(client, "POST", "tasks/suspend", body=body, limited=False)
        except WaggleError as error:
            if error.code != "lease_lost":
                raise self._verdict_for(error) from None
            return False
        return True

    def _body(self, fields: api.Row) -> str:
        job = self._job
        delivery = {"leaseId": job.lease_id, "partitionId": job.partition_id, "offset": job.offset}
        return dumps_fields({**delivery, "idempotencyKey": job.idempotency_key, **fields})

    async def _request(self, client: AsyncClient, method: str, route: str, **options: Any) -> Response:
        request = partial(api.request, client._transport, method, route, affinity=self._job.queue, rounds=1, **options)
        try:
            return await self.outlast_outages(request)
        except UnsupportedError as error:
            raise UnsupportedError(NEEDS_STEPS, status=error.status, code=error.code) from None

    async def outlast_outages[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Repeat a request while it fails temporarily."""
        failures = 0
        while True:
            try:
                return await request()
            except WaggleError as error:
                if not error.retryable or error.code == "encryption_key_missing" or self._rules.is_over:
                    raise
                failures += 1
                pause = max(retry_delay(failures, longest=1), error.retry_after or 0)

            await asyncio.sleep(pause)
            self._job.raise_if_cancelled()


def _read_steps(body: api.Row) -> list[JobStep]:
    return list(map(read_step, body["steps"] or ()))

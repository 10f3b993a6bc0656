"""The requests for steps, waits and signals. They run on the client's thread, and are safe to repeat."""

import asyncio
import uuid
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .. import _settlement
from .._client import AsyncClient
from .._handle.status import JobStep, read_step
from .._json import dumps, dumps_fields, with_member
from .._tasks import api
from .._transport import Response
from .._worker.job import DeadLetter, Job, JobCancelledError
from .._worker.options import retry_delay
from ..errors import LeaseLostError, UnsupportedError, WaggleError
from .call import Call
from .rules import Rules
from .shared import share

_UNSUPPORTED = (
    "the broker does not support steps, waits and signals; "
    "upgrade all brokers to 0.7.0 or later, then run `waggle migrate finalize`"
)
_NEEDS_UPGRADE = "a caught error of a step, and detach, need brokers of release 0.8.0 or later; upgrade all of them"


class Routes:
    """The requests of one run. They outlast outages until the job is cancelled, as by its timeout or a lost lease."""

    def __init__(self, job: Job[Any], rules: Rules, on_load: Callable[[list[JobStep]], None]) -> None:
        # Is held around `store`, so that the broker has a run's outcomes in the order of their responses.
        self.storing = asyncio.Lock()

        self._job = job
        self._rules = rules
        self._on_load = on_load
        self._loading = asyncio.Lock()
        self._stored: dict[str, JobStep] | None = None

    @property
    def is_loaded(self) -> bool:
        """Whether `load` has succeeded."""
        return self._stored is not None

    async def load(self, client: AsyncClient) -> None:
        """Read the steps of earlier runs, once."""
        async with self._loading:
            if self._stored is not None:
                return

            query = {"queue": self._job.queue, "idempotencyKey": self._job.idempotency_key}
            rows = await share(client._transport, self._job.queue, "reads", dumps_fields(query))
            if rows is None:
                response = await self._request(client, "GET", "tasks/steps", query=query)
                rows = response.read(lambda body: body["steps"] or ())

            steps = [read_step(row) for row in rows]
            self._on_load(steps)
            self._stored = {step.name: step for step in steps}

    def loaded(self, call: Call) -> JobStep | None:
        """Return what an earlier run has stored for a call."""
        stored = self._stored or {}
        return stored.get(call.marker) or stored.get(call.key)

    def names_after(self, name: str) -> list[str]:
        """Return the names that earlier runs have stored after this one."""
        names = list(self._stored or {})
        return names[names.index(name) + 1 :]

    async def store(self, client: AsyncClient, name: str, fields: api.Row, value: str | None = None) -> JobStep:
        """Store an outcome or begin a wait, and return what the name then holds. `value` is JSON text.

        Any failure decides how the run ends.
        """
        body = with_member(self._body(name, fields), "value", value)
        row = await share(client._transport, self._job.queue, "steps", body)
        if row is not None:
            return read_step(row)

        try:
            response = await self._request(client, "POST", "tasks/steps", body=body)
        except WaggleError as error:
            self._rules.decide(self._verdict_for(error, fields))
        return response.read(read_step)

    def _verdict_for(self, error: WaggleError, fields: api.Row) -> Exception:
        if error.code == "lease_lost":
            return LeaseLostError("the job's lease is lost, and another worker may have the job")
        if error.code == "step_limit":
            return DeadLetter(str(error))
        if error.code == "job_cancelled":
            self._job._reports.report_cancellation()
            return JobCancelledError("the job was cancelled")

        if error.status == 400 and (fields["kind"] == "error" or "detach" in fields):
            return UnsupportedError(f"{_NEEDS_UPGRADE}: {error}", status=error.status, code=error.code)
        return error

    async def suspend(self, client: AsyncClient, name: str) -> None:
        """End the delivery for a wait. The worker learns of it as of a transaction's ack, and sends none itself."""
        _settlement.begin(self._job)
        try:
            is_held = await self._suspend(client, name)
        except BaseException:
            _settlement.abort(self._job)
            raise
        _settlement.settle(self._job, ends_run=not is_held)

    async def _suspend(self, client: AsyncClient, name: str) -> bool:
        """Report whether the lease certainly holds the key's later jobs. A lost response also causes `lease_lost`."""
        try:
            await self._request(client, "POST", "tasks/suspend", body=self._body(name, {}), limited=False)
        except WaggleError as error:
            if error.code != "lease_lost":
                raise
            return False
        return True

    def _body(self, name: str, fields: api.Row) -> str:
        job = self._job
        delivery = {"leaseId": job.lease_id, "partitionId": job.partition_id, "offset": job.offset}
        return dumps_fields({**delivery, "idempotencyKey": job.idempotency_key, "name": name, **fields})

    async def _request(self, client: AsyncClient, method: str, route: str, **options: Any) -> Response:
        request = partial(api.request, client._transport, method, route, affinity=self._job.queue, rounds=1, **options)
        try:
            return await self.outlast_outages(request)
        except UnsupportedError as error:
            raise _unsupported(error) from None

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


async def signal(client: AsyncClient, app: str, name: str, value: str, send_timeout: float | None) -> bool:
    """Send a signal whose value is JSON text, and report whether it is the first."""
    body = with_member(dumps({"app": app, "name": name, "requestId": str(uuid.uuid4())}), "value", value)
    try:
        response = await api.submit(client._transport, "tasks/signal", body, client._producer.deadline(send_timeout))
    except UnsupportedError as error:
        raise _unsupported(error) from None
    return not response.read(lambda fields: bool(fields["duplicate"]))


def _unsupported(error: UnsupportedError) -> UnsupportedError:
    return UnsupportedError(_UNSUPPORTED, status=error.status, code=error.code)

"""Builds and submits a flow."""

import contextlib
import copy
import itertools
import uuid
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, overload

from .._client import AsyncClient
from .._deadline import check_send_timeout
from .._duration import Duration
from .._eager import eager
from .._json import dumps, utf8
from ..errors import InvalidRequestError
from . import api
from .context import current_attempt
from .flow_handle import FlowHandle, check_flow_id
from .flow_id import DerivedId, FlowIds, header_names
from .task import FlowJob, Submission
lazy from .app import App

OnFailure = Literal["stop", "continue"]

_MAX_JOBS = 10_000
_MAX_STAGES = 100
_MAX_NAME_BYTES = 256


@dataclass(frozen=True)
class _Stage:
    jobs: list[Submission]
    single: bool


class Flow[R]:
    """Stages of jobs, of which each starts when the one before has ended. Get one from `App.flow`."""

    def __init__(self, app: App, name: str, id: str | None, on_failure: OnFailure) -> None:
        if len(utf8(name, "the flow's name")) > _MAX_NAME_BYTES:
            raise InvalidRequestError(f"the flow's name must have at most {_MAX_NAME_BYTES} bytes")
        if on_failure not in ("stop", "continue"):
            raise InvalidRequestError('on_failure must be "stop" or "continue"')

        self._app = app
        self._name = name
        self._id = None if id is None else check_flow_id(id)
        self._on_failure = on_failure
        self._stages: list[_Stage] = []

    @overload
    def then[T](self, jobs: FlowJob[T]) -> Flow[T]: ...
    @overload
    def then[T](self, jobs: Iterable[FlowJob[T]]) -> Flow[list[T]]: ...
    def then(self, jobs: FlowJob[Any] | Iterable[FlowJob[Any]]) -> Flow[Any]:
        """Return a flow with one more stage. Its result is that of one job, or a list for a collection of jobs."""
        stages = [*self._stages, _stage_of(jobs)]
        if len(stages) > _MAX_STAGES or sum(len(stage.jobs) for stage in stages) > _MAX_JOBS:
            raise InvalidRequestError(f"a flow has at most {_MAX_STAGES} stages and {_MAX_JOBS} jobs; split it")

        longer = copy.copy(self)
        longer._stages = stages
        return longer

    def submit(self, *, send_timeout: Duration | None = None) -> FlowHandle[R]:
        """Start the flow, and return when it is durable.

        In a handler, a later attempt of the job that submits an equal flow gets the first one, and any other flow
        starts. If the flow can differ between attempts and must start only once, give it an `id`.

        `send_timeout` replaces the app's limit for the submit.
        """
        return self._app._connection.call(self._encode(send_timeout))

    @eager
    def submit_async(self, *, send_timeout: Duration | None = None) -> Coroutine[Any, Any, FlowHandle[R]]:
        """Do the same as `submit` in asyncio."""
        return self._app._connection.call_async(self._encode(send_timeout))

    def _encode(self, send_timeout: Duration | None) -> Callable[[AsyncClient], Awaitable[FlowHandle[R]]]:
        """Run the middleware in the caller's context, and return what sends the request."""
        limit = check_send_timeout(send_timeout) or self._app._send_timeout
        attempt = current_attempt.get()
        if self._id is not None or attempt is None:
            return self._encode_with(self._id, {}, limit)

        derived = attempt.flow_ids.next(self._name, self._work())
        headers = header_names(job.headers for stage in self._stages for job in stage.jobs)
        query = {**derived.origin, "headers": headers} if derived.origin else {}
        with _keeping_id_on_error(attempt.flow_ids, derived):
            send = self._encode_with(derived.id, query, limit)

        async def send_in_attempt(client: AsyncClient) -> FlowHandle[R]:
            with _keeping_id_on_error(attempt.flow_ids, derived):
                return await send(client)

        return send_in_attempt

    def _work(self) -> object:
        """Describe what the caller has asked for, without what middleware adds."""
        stages = [[stage.single, [job.work() for job in stage.jobs]] for stage in self._stages]
        return [self._name, self._on_failure == "continue", stages]

    def _encode_with(
        self, stable_id: str | None, query: api.Row, limit: float | None
    ) -> Callable[[AsyncClient], Awaitable[FlowHandle[R]]]:
        flow_id = stable_id or str(uuid.uuid4())
        stages = [{"jobs": [job.flow_fields() for job in stage.jobs], "single": stage.single} for stage in self._stages]
        body = dumps({"id": flow_id, "name": self._name, "onFailure": self._on_failure, "stages": stages})
        return partial(
            self._send, flow_id=flow_id, body=body, query=query, may_exist=stable_id is not None, limit=limit
        )

    async def _send(
        self, client: AsyncClient, *, flow_id: str, body: str, query: api.Row, may_exist: bool, limit: float | None
    ) -> FlowHandle[R]:
        deadline = client._producer.deadline(limit)
        connection = self._app._connection
        jobs = [job for stage in self._stages for job in stage.jobs]
        for app in sorted({job.task.app.name for job in jobs}):
            await connection.declaration(client, app).require(deadline)

        with_submit = {**query, "submit": str(uuid.uuid4())}
        request = partial(api.submit, client._transport, "flows", body, deadline, query=with_submit)
        response = await client._producer.in_order({job.queue for job in jobs}, request, deadline)
        if query:  # The broker may have found an equal flow under another ID.
            flow_id = response.read(lambda fields: str(fields["id"]))
        # A random ID is taken only if this request was repeated.
        duplicate = response.read(lambda fields: bool(fields["duplicate"])) and may_exist
        result_types = {(job.queue, job.task.name): job.task.signature.result_type for job in jobs}
        keys = frozenset((job.queue, job.key) for job in jobs if job.key)
        return FlowHandle(connection, flow_id, result_types, duplicate, keys)


@contextlib.contextmanager
def _keeping_id_on_error(flow_ids: FlowIds, derived: DerivedId) -> Iterator[None]:
    try:
        yield
    except BaseException:
        flow_ids.keep(derived)
        raise


def _stage_of(jobs: object) -> _Stage:
    if isinstance(jobs, FlowJob):
        return _Stage([jobs._submission], single=True)

    given = itertools.islice(jobs, _MAX_JOBS + 1) if isinstance(jobs, Iterable) else [jobs]
    submissions = []
    for job in given:
        if not isinstance(job, FlowJob):
            raise InvalidRequestError(f"a stage consists of jobs, not of {type(job).__name__}; write task.job(...)")
        submissions.append(job._submission)
    return _Stage(submissions, single=False)

"""The handle of a task's job."""

import inspect
from collections.abc import Callable, Coroutine
from typing import Any, cast

from .._client import AsyncClient
from .._duration import Duration
from .._eager import eager
from .._handle import api as job_api
from .._handle.handles import JobHandle
from .._handle.ref import JobRef
from .._handle.status import CancelState, JobStatus
from .._handle.wait import Wait
from .._json import dumps
from . import api, codec
from .connection import Connection
from .outcomes import failure
lazy from .._steps import sending

_NO_HISTORY = "its outcome is not stored; read results sooner, or raise history_seconds of the group 'tasks'"


class TaskHandle[R](JobHandle):
    """A job whose task returns `R`. Store it as `str(handle)`, and restore it with `Task.handle`."""

    duplicate: bool
    """Whether `submit` found an unfinished job with the same `unique` value, which this handle names."""

    def __init__(self, connection: Connection, ref: JobRef, result_type: Any, duplicate: bool = False) -> None:
        super().__init__(connection.client, ref)
        self.duplicate = duplicate
        self._connection = connection
        self._result_type = result_type

    def result(self, timeout: Duration | None = None) -> R:
        """Wait for the handler's return value. Raises JobFailedError for any other ending, or WaitTimeoutError."""
        self._connection.before_wait(self._ref, timeout)
        return self._result_of(self._wait(timeout, None, with_steps=False))

    def wait(self, timeout: Duration | None = None, *, on_progress: Callable[[Any], object] | None = None) -> JobStatus:
        """Return the status with its steps once it is final, whatever the ending. See AsyncJobHandle.wait."""
        self._connection.before_wait(self._ref, timeout)
        return self._wait(timeout, on_progress, with_steps=True)

    def status(self) -> JobStatus:
        """Return the job's status now, with its steps. See AsyncJobHandle.status."""
        return self._connection.call(self._status)

    def cancel(self) -> CancelState:
        """Cancel the job. The grant `produce` is enough for a job that the same subject submitted."""
        return self._connection.call(self._cancel)

    def send(self, topic: str, value: object = None, *, id: str | None = None) -> bool:
        """Queue a message for this job's `receive`. Raises ConflictError if the job has ended, or its mailbox is full.

        A value has the limits of a result. A further send with the same `id` has no effect, and returns False.
        """
        return self._connection.call(sending.message(self._ref, topic, value, id))

    @eager
    def send_async(self, topic: str, value: object = None, *, id: str | None = None) -> Coroutine[Any, Any, bool]:
        """Do the same as `send` in asyncio."""
        return self._connection.call_async(sending.message(self._ref, topic, value, id))

    async def result_async(self, timeout: Duration | None = None) -> R:
        """Do the same as `result` in asyncio."""
        return self._result_of(await self._wait_async(timeout, None, with_steps=False))

    async def wait_async(
        self, timeout: Duration | None = None, *, on_progress: Callable[[Any], object] | None = None
    ) -> JobStatus:
        """Do the same as `wait` in asyncio. `on_progress` may be async."""
        return await self._wait_async(timeout, on_progress, with_steps=True)

    async def status_async(self) -> JobStatus:
        """Do the same as `status` in asyncio."""
        return await self._connection.call_async(self._status)

    async def cancel_async(self) -> CancelState:
        """Do the same as `cancel` in asyncio."""
        return await self._connection.call_async(self._cancel)

    async def _wait_async(
        self, timeout: Duration | None, on_progress: Callable[[Any], object] | None, *, with_steps: bool
    ) -> JobStatus:
        await self._connection.before_wait_async(self._ref, timeout)
        with Wait(self._ref, timeout, follows_progress=on_progress is not None, with_steps=with_steps) as wait:
            while True:
                status = await self._connection.call_async(lambda client: wait.next_status(client._transport))
                if on_progress is not None and wait.has_new_progress(status):
                    returned = on_progress(status.progress)
                    if inspect.isawaitable(returned):
                        await returned

                if status.final:
                    return status

    async def _status(self, client: AsyncClient) -> JobStatus:
        return await job_api.status(client._transport, self._ref, with_steps=True)

    async def _cancel(self, client: AsyncClient) -> CancelState:
        body = dumps({"job": str(self)})
        response = await job_api.after_replay(
            self._ref, lambda: api.request(client._transport, "POST", "tasks/cancel", body=body)
        )
        return cast(CancelState, response.read(lambda fields: fields["state"]))

    def _result_of(self, status: JobStatus) -> R:
        if status.state == "completed":
            return cast(R, codec.decode(self._result_type, status.result, "result"))
        if status.state == "settled":
            raise failure("the job", status.state, _NO_HISTORY)

        # The last attempt of an undone job may be that of an undo, which has succeeded since.
        last_error = status.last_error or (status.attempts[-1].error if status.attempts else "")
        raise failure("the job", status.state, status.reason or last_error)

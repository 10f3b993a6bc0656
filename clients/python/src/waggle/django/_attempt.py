"""One attempt of a Django task, with its signals."""

import asyncio
import inspect
import logging
import traceback
from collections.abc import Mapping
from typing import Any

from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from .._client import AsyncClient
from .._handle import api as job_api
from .._handle.ref import JobRef
from .._handle.status import JobStatus
from .._steps.rules import Suspended, rules_of
from .._tasks import codec
from .._tasks.connection import Connection
from .._tasks.ending import failure_of, is_abandoned
from .._tasks.execution import complete_handler
from .._tasks.stack import describe, type_name
from .._worker.job import DeadLetter, Job, JobCancelledError, original_id
from ..errors import InvalidRequestError, TooLargeError, WaggleError
from ._results import UNSTORABLE, WORKER_ID, apply_history, begin_attempt, error_of, new_result, update
from ._stored import ResultId
from ._values import pack

# The seconds for which an attempt waits for the job's history.
_HISTORY_TIMEOUT = 5.0


class Attempt:
    """A job that a worker holds. The status in `task_finished` is that of the attempt, as the brokers record it."""

    def __init__(
        self, backend: BaseTaskBackend, connection: Connection, task: Task, queue_name: str, job: Job[Any]
    ) -> None:
        self._sender = type(backend)
        self._connection = connection
        self._job = job

        result_id = ResultId(original_id(job), job.queue.rpartition(".")[2], queue_name)
        payload: Mapping[str, Any] = job.data
        try:
            self._result = new_result(task, backend.alias, result_id, payload)
        except InvalidRequestError as problem:
            raise DeadLetter(str(problem)) from None

    def run(self) -> None:
        """Call the task, and set the job's result."""
        self._begin(has_history=self._job.attempt > 1)
        try:
            task_started.send(self._sender, task_result=self._result)
            returned = _call(self._job, self._result)
            self._raise_if_decided()
            value = self._store(returned)
        except BaseException as error:
            if not is_abandoned(self._job):
                self._fail(error)
            raise

        if not is_abandoned(self._job):  # Otherwise `report_loss` has sent the signal.
            self._finish(status=TaskResultStatus.SUCCESSFUL, _return_value=value)

    def report_loss(self, error: BaseException) -> None:
        """Send `task_finished` for a call that was killed, has crashed, or ignores its timeout."""
        self._begin(has_history=True)
        self._fail(error)

    def _begin(self, has_history: bool) -> None:
        status = self._connection.call(self._read_status) if has_history else None
        began = None if status is None else apply_history(self._result, status, self._job.attempt)
        begin_attempt(self._result, began or timezone.now())
        self._result.worker_ids.extend([WORKER_ID] * self._job.attempt)

    async def _read_status(self, client: AsyncClient) -> JobStatus | None:
        job = self._job
        ref = JobRef(job.queue, job.group, partition=job.partition, transaction_id=job.transaction_id)
        try:
            return await asyncio.wait_for(job_api.poll(client._transport, ref, 0), _HISTORY_TIMEOUT)
        except (TimeoutError, WaggleError) as error:
            message = "job %r: its TaskResult lacks the earlier attempts, because reading them failed: %r"
            logging.getLogger("waggle").warning(message, job.transaction_id, error)
            return None

    def _raise_if_decided(self) -> None:
        """Keep a task that has caught Suspended, or is being undone, from being reported as finished."""
        rules = rules_of(self._job)
        if rules is not None and rules.is_decided:
            rules.raise_if_decided()
            raise Suspended

    def _store(self, returned: object) -> Any:
        """Return the value as Django reports it. Raises DeadLetter, because a retry would return the same."""
        try:
            value = normalize_json(returned)
            self._job.set_result(codec.encode(pack(value), "result"))
        except (TypeError, ValueError, RecursionError, TooLargeError) as problem:
            raise DeadLetter(f"{UNSTORABLE}{type_name(problem)}: {problem}") from None
        return value

    def _fail(self, raised: BaseException) -> None:
        reason = self._job.cancel_reason
        failure = reason if isinstance(reason, JobCancelledError) else failure_of(self._job, raised)
        if failure is None:  # The job is snoozed, suspended or handed back.
            return

        path = error_of(describe(failure)).exception_class_path
        text = "".join(traceback.format_exception(failure))
        self._result.errors.append(TaskError(exception_class_path=path, traceback=text))
        self._finish(status=TaskResultStatus.FAILED)

    def _finish(self, **fields: object) -> None:
        # The start may be by the database's clock.
        update(self._result, finished_at=max(timezone.now(), self._result.last_attempted_at), **fields)
        task_finished.send_robust(self._sender, task_result=self._result)  # A receiver's error must not repeat the job.


def _call(job: Job[Any], result: TaskResult) -> Any:
    context = [TaskContext(task_result=result)] if result.task.takes_context else []
    # For an async function, `call` would create an event loop for each job.
    call = result.task.acall if inspect.iscoroutinefunction(result.task.func) else result.task.call
    value = call(*context, *result.args, **result.kwargs)
    return complete_handler(job, value) if inspect.iscoroutine(value) else value

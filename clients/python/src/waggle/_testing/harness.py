"""Runs tasks and flows without a broker."""

import asyncio
import contextlib
import copy
import inspect
import math
import threading
import time
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

from .._duration import Duration, seconds
from .._handle.ref import JobRef
from .._handle.wait import WaitTimeoutError
from .._json import loads
from .._message import Message, encode_item
from .._steps.job import TaskJob
from .._tasks import execution
from .._tasks.app import App
from .._tasks.connection import Connection
from .._tasks.context import current_attempt
from .._tasks.options import GROUP, TASK_HEADER
from .._tasks.task import Definition, Task
from .._waits import deadlock_error
from .._worker.job import Job
from .._worker.options import Options
from .._worker.outcome import Rejection, make_job, rejection_for
from ..errors import InvalidRequestError
from ..outbox import OutboxMessage
from .handler import as_popped
from .model import Model, ModelJob
from .model_client import ModelClient, status_of
from .sent import SentMessage

_MAX_DELIVERIES = 20_000
# The seconds between checks whether another thread or asyncio task has finished a job.
_PAUSE = 0.001


class TaskHarness:
    """Within its `with` block, the apps send to memory, and their jobs run when the test asks for that.

    Waiting on a handle runs jobs until it has ended. Delays, back-offs, sleeps and the timeouts of waits pass on a
    simulated clock, on which signals and the keys of `app.client.kv` also expire. To send a signal or message while a
    job waits, first call `run` with a duration. A cancelled job is undone when jobs next run.

    Limits follow that clock too, with their overrides and holds. Jobs run one at a time, so a limit's concurrency
    matters only while a handler waits for another job.

    A task's timeout and schedule do not apply, and a job with a `transaction` is sent without it. For an external
    task, call `stub`, or also pass an app of the same name that has its handler.
    """

    def __init__(self, app: App, *others: App) -> None:
        self._connection = _ModelConnection([app, *others])
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> TaskHarness:
        self._cleanup.enter_context(self._connection.client)
        for app in self._connection.apps:
            self._cleanup.callback(setattr, app, "_connection", app._connection)
            app._connection = self._connection
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def stub(self, task: Task[..., Any], handler: Callable[..., object]) -> None:
        """Run a plain or async function for the jobs of a task, usually an external one, instead of its handler.

        It gets the arguments by name, with the task's types and options. Its result and exceptions count as usual.
        """
        if not isinstance(task, Task) or task._definition.app not in self._connection.apps:
            raise InvalidRequestError("stub needs a task of one of this TaskHarness's apps; pass its app too")
        if not callable(handler):
            raise InvalidRequestError("the stub must be a function; for a fixed result, write lambda **_: RESULT")

        definition = copy.copy(task._definition)
        definition._signature = task._definition.signature
        definition.function = handler
        definition.is_async = inspect.iscoroutinefunction(handler)
        definition.is_external = False
        with self._connection.lock:
            for queue in definition.app._queues:
                self._connection.stubs[queue, definition.name] = definition

    def sent(self, task: Task[..., Any] | None = None) -> list[SentMessage]:
        """Return the jobs of one task or of all, in order. Their `data` holds the arguments as JSON values."""
        with self._connection.lock:
            messages = [job.message for job in self._connection.model.jobs.values()]
        if task is None:
            return messages

        queues = task._definition.app._queues
        return [each for each in messages if each.queue in queues and each.headers.get(TASK_HEADER) == task.name]

    def run(self, duration: Duration | None = None) -> None:
        """Run jobs in this thread until none is left, or for a simulated duration. A job's failure is not raised."""
        _run(self._connection.deliveries(None, duration))

    async def run_async(self, duration: Duration | None = None) -> None:
        """Do the same as `run`, with async handlers on this event loop and plain ones in a thread."""
        await _run_async(self._connection.deliveries(None, duration))


class _ModelConnection(Connection):
    sequential_grace = 0.02
    is_simulated = True

    def __init__(self, apps: list[App]) -> None:
        self.apps = apps
        self.model = Model(lambda: [task for app in apps for task in app._definitions()])
        # The tasks whose handlers are replaced, by queue and name.
        self.stubs: dict[tuple[str, str], Definition] = {}
        # Guards the model and the stubs. It is never held while a handler runs.
        self.lock = threading.Lock()
        super().__init__(ModelClient(self.model, self.lock), "waggle")

    def insert(self, transaction: object, queue: str, message: OutboxMessage[Any], delay: Duration | None) -> None:
        pushed = Message(message.data, key=message.key, headers=message.headers, delay=delay)
        item = encode_item(queue, pushed, str(message.transaction_id))
        with self.lock:
            self.model.push(loads(item.json))

    async def insert_async(
        self, transaction: object, queue: str, message: OutboxMessage[Any], delay: Duration | None
    ) -> None:
        self.insert(transaction, queue, message, delay)

    def now(self) -> datetime:
        return self.model.time_at(self.model.now)

    def before_wait(self, subject: JobRef | str, timeout: Duration | None) -> None:
        _run(self.deliveries(subject, timeout))

    async def before_wait_async(self, subject: JobRef | str, timeout: Duration | None) -> None:
        await _run_async(self.deliveries(subject, timeout))

    def deliveries(self, subject: JobRef | str | None, duration: Duration | None) -> Iterator[_Delivery | None]:
        """Yield what to run until the subject has ended or nothing is left, and None while another caller runs jobs."""
        span = math.inf if duration is None else seconds(duration, "the duration" if subject is None else "timeout")
        until = self.model.now + span
        count = 0
        while True:
            with self.lock:
                if self._has_ended(subject):
                    return
                if span > 0:
                    self._refuse_deadlock(subject)
                if count == _MAX_DELIVERIES:
                    raise WaitTimeoutError(f"jobs keep running after {count} deliveries; pass run() a duration")

                # Callers take turns, except for a handler that itself waits for a job.
                is_busy = self._is_busy_elsewhere()
                delivery = None if is_busy else self._next_delivery(until)
                if delivery is None and not is_busy:
                    break

            count += delivery is not None
            yield delivery

        with self.lock:
            if duration is not None:
                self.model.now = max(self.model.now, until)
            if subject is not None:
                raise self._timeout_error(subject, span)

    def _refuse_deadlock(self, subject: JobRef | str | None) -> None:
        attempt = current_attempt.get()
        own = None if attempt is None else self.model.open.get(attempt.job.id)
        if own is None or own.running is None or subject is None:
            return

        if isinstance(subject, JobRef):
            jobs = [self.model.job(subject.id or subject.transaction_id)]
        else:
            jobs = [job for stage in self.model.flow(subject).stages for job in stage]
        if any(job.ending is None and job.order_key == own.order_key for job in jobs):
            raise deadlock_error("a job or flow", "it needs the handler's own job, or the key that this holds")

    def _timeout_error(self, subject: JobRef | str, span: float) -> WaitTimeoutError:
        jobs = self.model.open.values()
        unhandled = [job.message.headers.get(TASK_HEADER) for job in jobs if not self._tasks_for(job.message)]
        ending = (
            "cannot end, since no job can run" if math.isinf(span) else f"timed out after {span:g} simulated seconds"
        )
        if unhandled:
            remedy = f"the task {unhandled[0]!r} has no handler; stub it, or give TaskHarness an app with its handler"
        elif math.isinf(span):
            remedy = "a handler waits for its own job, key or place in a limit; continue in a flow's next stage instead"
        else:
            remedy = "raise the timeout, or omit it to pass all delays"

        error = WaitTimeoutError(f"the wait {ending}: {remedy}")
        if isinstance(subject, JobRef):
            error.last_status = status_of(self.model, self.model.job(subject.id or subject.transaction_id))
        return error

    def _has_ended(self, subject: JobRef | str | None) -> bool:
        if isinstance(subject, JobRef):
            return self.model.job(subject.id or subject.transaction_id).ending is not None
        return subject is not None and self.model.flow(subject).state != "running"

    def _is_busy_elsewhere(self) -> bool:
        return current_attempt.get() is None and any(job.running for job in self.model.open.values())

    def _next_delivery(self, until: float) -> _Delivery | None:
        job = self.model.next_job(until, self._tasks_for)
        return None if job is None else _Delivery(self, job, self._tasks_for(job.message)[0])

    def _tasks_for(self, message: SentMessage) -> list[Definition]:
        stub = self.stubs.get((message.queue, message.headers.get(TASK_HEADER, "")))
        if stub is not None:
            return [stub]

        tasks = (app._task_for(message.headers) for app in self.apps if message.queue in app._queues)
        return [task for task in tasks if task is not None]


class _TaskRules(Options):
    """A worker's options for the jobs of one task, which may be a stub."""

    job_class = TaskJob

    def __init__(self, task: Definition, queue: str) -> None:
        super().__init__(queue, task.function, group=GROUP)
        self._rules = task.rules


class _Delivery:
    """One attempt. Leaving its `with` block acknowledges it, by the worker's rules."""

    def __init__(self, connection: _ModelConnection, stored: ModelJob, task: Definition) -> None:
        sent = stored.message
        message = Message(sent.data, key=sent.key, headers=sent.headers, transaction_id=stored.id)
        self._connection = connection
        self._stored = stored
        self._options = _TaskRules(task, sent.queue)
        self._message = as_popped(sent.queue, message, len(stored.attempts) + 1)
        self._message.id = stored.id
        self._message.uncounted_attempts = len(stored.attempts) - stored.failures

        job = make_job(self._options, stored.id, GROUP, self._message)
        assert isinstance(job, Job)  # The payload has been decoded before.
        self.task = task
        self.job = job
        stored.running = job

    def __enter__(self) -> None:
        pass

    def __exit__(self, _: object, error: BaseException | None, __: object) -> bool:
        rejection = None if error is None else rejection_for(self._options, self.job, self._message, error)
        with self._connection.lock:
            self._stored.progress = loads(self.job._reports.take_progress())
            if not self.job._settlement.settled:  # Otherwise it is suspended or undone.
                self._acknowledge(rejection)
        return isinstance(error, Exception)

    def _acknowledge(self, rejection: Rejection | None) -> None:
        if rejection is None or rejection.status == "dlq":
            self._stored.result = loads(self.job._reports.result or "null")
        self._connection.model.settle(self._stored, rejection)


def _run(deliveries: Iterator[_Delivery | None]) -> None:
    if _is_in_event_loop():
        raise InvalidRequestError("this call would block the event loop; await the method whose name ends in _async")

    for delivery in deliveries:
        if delivery is None:
            time.sleep(_PAUSE)
            continue

        with delivery:
            if delivery.task.is_async:
                _run_on_new_loop(delivery)
            else:
                execution.run(delivery.task, delivery.job)


async def _run_async(deliveries: Iterator[_Delivery | None]) -> None:
    for delivery in deliveries:
        if delivery is None:
            await asyncio.sleep(_PAUSE)
            continue

        with delivery:
            if delivery.task.is_async:
                await execution.run_async(delivery.task, delivery.job)
            else:
                await asyncio.to_thread(execution.run, delivery.task, delivery.job)


def _run_on_new_loop(delivery: _Delivery) -> None:
    """Do as asyncio.run does, which would also remove the thread's event loop. Other tests may share that one."""
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        try:
            loop.run_until_complete(execution.run_async(delivery.task, delivery.job))
        finally:
            remaining = asyncio.all_tasks(loop)
            for task in remaining:
                task.cancel()
            if remaining:
                loop.run_until_complete(asyncio.wait(remaining))
            loop.run_until_complete(loop.shutdown_asyncgens())


def _is_in_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True

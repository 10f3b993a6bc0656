"""The worker for tasks: a pool over the queues of an app."""

from __future__ import annotations

import asyncio
import itertools
import logging
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from .._client import Client
from .._duration import Duration
from .._threads import Action
from .._transport import Transport
from .._worker.api import is_permanent
from .._worker.consumer import Consumer
from .._worker.handlers import Invocation, Runner, TaskRunner, ThreadRunner
from .._worker.job import Job
from .._worker.options import JobRules, Options, retry_delay
from ..errors import ConflictError, InvalidRequestError, WaggleError
from . import api, execution
from .options import GROUP
from .unknown import UnknownJobs

if TYPE_CHECKING:
    from .app import App

# The seconds between checks for a stop during a declaration.
_STOP_CHECK_INTERVAL = 0.1


class TaskWorker(Consumer[Client]):
    """Runs an app's jobs: plain functions in threads, and async ones on an event loop. Get one from `App.worker`."""

    _is_async = False

    def __init__(
        self, apps: Sequence[App], concurrency: int, lease: Duration, stop_timeout: Duration, handle_signals: bool
    ) -> None:
        super().__init__(apps[0].client, concurrency, handle_signals)
        self._apps = apps
        for queue, app in apps_by_queue(apps).items():
            self._add(TaskQueue(app, queue, concurrency=concurrency, lease=lease, stop_timeout=stop_timeout))

    def run(self) -> None:
        """Declare the app with its schedules, and work until `stop` or a signal.

        Outages are logged and outlasted. It raises only for a refusal that cannot pass, such as a missing grant.
        """
        asyncio.run(self.run_async())

    async def run_async(self) -> None:
        """Do the same as `run`, with async handlers on the caller's event loop. A cancellation begins a stop."""
        router = _Router(self._apps, ThreadRunner(), TaskRunner())
        with self._signals():
            task = self._client._submit(lambda client: self._declare_and_work(client._transport, router))
            await task.supervise(self.stop)

    def _run_in(self, runner: Runner) -> None:
        """Run all handlers with one runner. The caller handles the signals."""
        router = _Router(self._apps, runner, runner)
        task = self._client._submit(lambda client: self._declare_and_work(client._transport, router))
        task.supervise_blocking(self.stop)

    async def _declare_and_work(self, transport: Transport, runner: Runner) -> None:
        for app in self._apps:
            declaring = asyncio.create_task(_declare(transport, app))
            try:
                while not declaring.done():
                    if self._stop_requested:
                        return
                    await asyncio.wait([declaring], timeout=_STOP_CHECK_INTERVAL)
                declaring.result()
            finally:
                declaring.cancel()

        await self._work(transport, runner)


class TaskQueue(Options):
    """The worker's options for one queue of an app, where each job follows the rules of its task."""

    def __init__(self, app: App, queue: str, **options: Any) -> None:
        super().__init__(queue, self._handle, group=GROUP, weight=app._queues[queue], **options)
        self._app = app

    def rules_for(self, headers: Mapping[str, str]) -> JobRules:
        """See Options."""
        task = self._app._task_for(headers)
        return JobRules() if task is None else task.rules

    def _handle(self, job: Job[Any]) -> object:
        task = self._app._task_for(job.headers)
        assert task is not None  # The router has checked.
        if task.is_async:
            return execution.run_async(task, job)

        execution.run(task, job)
        return None


def apps_by_queue(apps: Sequence[App]) -> dict[str, App]:
    """Return the app for each of their queues."""
    return {queue: app for app in apps for queue in app._queues}


class _Router:
    """A Runner that passes each job to the runner for its kind of function, and keeps unknown tasks from both."""

    is_async = False

    def __init__(self, apps: Sequence[App], for_plain: Runner, for_async: Runner) -> None:
        self._apps = apps_by_queue(apps)
        self._for_plain = for_plain
        self._for_async = for_async
        self._unknown = UnknownJobs()

    def start(self, invocation: Invocation) -> Action:
        job = invocation.job
        task = self._apps[job.queue]._task_for(job.headers)
        if task is None:
            invocation.finish(self._unknown.verdict(job))
            return job.cancelled.set

        runner = self._for_async if task.is_async else self._for_plain
        return runner.start(invocation)

    def close(self) -> None:
        self._for_plain.close()
        self._for_async.close()


async def _declare(transport: Transport, app: App) -> None:
    logger = logging.getLogger("waggle")
    schedules = _schedules(app)
    for failures in itertools.count(1):
        try:
            await api.declare(transport, app.name, schedules)
            break
        except WaggleError as error:
            if is_permanent(error) or isinstance(error, ConflictError):
                raise
            logger.warning("app %r is not declared yet; retrying: %s", app.name, error)
            await asyncio.sleep(max(retry_delay(failures, longest=5), error.retry_after or 0))

    names = sorted(task.name for task in app._definitions() if not task.is_external)
    logger.info("app %r: the worker runs the tasks %s", app.name, names)


def _schedules(app: App) -> list[dict[str, str]]:
    schedules = []
    for task in app._definitions():
        if task.cron is None:
            continue
        if task.signature.required:
            raise InvalidRequestError(
                f"the schedule of the task {task.name!r} sends no arguments; give {task.signature.required} defaults"
            )

        schedule = {"task": task.name, "cron": task.cron, "priority": task.priority}
        if task.timezone is not None:
            schedule["timezone"] = task.timezone
        schedules.append(schedule)
    return schedules

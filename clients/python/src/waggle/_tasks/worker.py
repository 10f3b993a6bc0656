"""The worker for tasks: a pool over the queues of an app."""

import asyncio
import contextlib
import itertools
import logging
import uuid
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from typing import Any

from .._client import Client
from .._duration import Duration
from .._loop import LoopThread
from .._routing.route import Knowledge
from .._steps.job import TaskJob
from .._threads import Action, Application, has_greenlets
from .._transport import Transport
from .._worker.api import is_permanent
from .._worker.consumer import Consumer
from .._worker.handlers import Invocation, Runner, TaskRunner, ThreadRunner
from .._worker.job import Job
from .._worker.options import JobRules, Options, retry_delay
from ..errors import ConflictError, InvalidRequestError, WaggleError
from . import api, hosted, loss
from .handler_loop import HandlerLoop
from .options import GROUP
from .registration import Registration, renewed
from .routing import digests_of
from .unknown import UnknownJobs
lazy from .app import App, apps_by_queue
lazy from .task import Definition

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
        self._apps_by_queue = apps_by_queue(apps)
        self._handler_loop: HandlerLoop
        for queue, app in self._apps_by_queue.items():
            self._add(
                TaskQueue(app, queue, self._handle, concurrency=concurrency, lease=lease, stop_timeout=stop_timeout)
            )

    def run(self) -> None:
        """Declare the app with its schedules and limits, and work until `stop` or a signal.

        Outages are logged and outlasted. It raises only for a refusal that cannot pass, such as a missing grant.
        """
        if not has_greenlets():
            asyncio.run(self.run_async())
            return

        # In this thread, the loop would count as running in the greenlets of plain handlers.
        with contextlib.closing(LoopThread()) as thread, self._signals():
            self._run_with(thread.call(partial(self._new_router, ThreadRunner())))

    async def run_async(self) -> None:
        """Do the same as `run`, with async handlers on the caller's event loop. A cancellation begins a stop."""
        router = await self._new_router(ThreadRunner())
        with self._signals():
            task = self._client._submit(lambda client: self._declare_and_work(client._transport, router))
            await task.supervise(self.stop)

    def _run_in(self, runner: Runner) -> None:
        """Run all handlers with one runner. The caller handles the signals."""
        self._run_with(_Router(self._apps, runner, runner))

    def _run_with(self, router: Runner) -> None:
        task = self._client._submit(lambda client: self._declare_and_work(client._transport, router))
        task.supervise_blocking(self.stop)

    async def _new_router(self, threads: ThreadRunner) -> Runner:
        """Return a Runner that has all async handlers on the running loop."""
        self._handler_loop = HandlerLoop(asyncio.get_running_loop(), is_driven=True)
        return _Router(self._apps, _PlainRunner(threads, self._handler_loop), TaskRunner())

    def _handle(self, job: Job[Any]) -> object:
        task = self._apps_by_queue[job.queue]._task_for(job.headers)
        assert task is not None  # The router has checked.
        if task.is_async:
            return hosted.run_async(task, job)

        hosted.run(task, job, self._handler_loop)
        return None

    def _report_loss(self, job: Job[Any], error: BaseException, began_ns: int) -> None:
        task = self._apps_by_queue[job.queue]._task_for(job.headers)
        assert task is not None  # The router has checked.
        loss.report_ended_child(task, job, error, began_ns)

    def _known(self) -> Knowledge | None:
        """Return the brokers that the worker's client has learned."""
        return self._apps[0].client._async._transport.known

    async def _declare_and_work(self, transport: Transport, runner: Runner) -> None:
        worker_id = str(uuid.uuid4())
        registrations = [Registration(transport, app, worker_id, partial(self._ask_for, app)) for app in self._apps]
        async with renewed(registrations):
            for app, registration in zip(self._apps, registrations, strict=True):
                if not await self._unless_stopped(_declare(transport, app, registration)):
                    return

            await self._work(transport, runner)

    def _ask_for(self, app: App, tasks: list[Definition]) -> None:
        """Have the pops of an app's queues name these tasks."""
        digests = digests_of([task.name for task in tasks])
        for options in self._queues:
            if options.queue in app._queues:
                options.task_digests = digests
                # A limited job that waits for a slot would use up its limit, and could start in a burst.
                options.may_prefetch = not any(task.limits for task in tasks)

        if self._scheduler is not None:
            self._scheduler.apply_options()

    async def _unless_stopped(self, step: Coroutine[Any, Any, None]) -> bool:
        """Run a step of the start. Report whether it has ended before a stop."""
        task = asyncio.create_task(step)
        try:
            while not task.done():
                if self._stop_requested:
                    return False
                await asyncio.wait([task], timeout=_STOP_CHECK_INTERVAL)
            task.result()
            return True
        finally:
            task.cancel()


class TaskQueue(Options):
    """The worker's options for one queue of an app, where each job follows the rules of its task."""

    job_class = TaskJob

    def __init__(self, app: App, queue: str, handler: Callable[[Job[Any]], object], **options: Any) -> None:
        super().__init__(queue, handler, group=GROUP, weight=app._queues[queue], **options)
        self._app = app
        self._application = Application()

    def rules_for(self, headers: Mapping[str, str]) -> JobRules:
        """See Options."""
        task = self._app._task_for(headers)
        return JobRules() if task is None else task.rules

    def abandoned(self, job: Job[Any]) -> None:
        """See Options. The application's code gets a thread of its own, because this is the client's event loop."""
        task = self._app._task_for(job.headers)
        if task is None or task.on_loss is None or job.cancel_reason is None:
            return

        with contextlib.suppress(RuntimeError):  # Python refuses the thread.
            self._application.start_thread(partial(loss.notify, task, job, job.cancel_reason), "waggle-loss")


class _PlainRunner:
    """A Runner of plain handlers, whose interruption also cancels a coroutine that the handler has returned."""

    is_async = False

    def __init__(self, threads: ThreadRunner, loop: HandlerLoop) -> None:
        self.lending = threads.lending
        self._threads = threads
        self._loop = loop

    def start(self, invocation: Invocation) -> Action:
        return partial(self._interrupt, invocation.job, self._threads.start(invocation))

    def close(self) -> None:
        self._threads.close()

    def _interrupt(self, job: Job[Any], interrupt_thread: Action) -> None:
        interrupt_thread()
        self._loop.cancel(job)


class _Router:
    """A Runner that passes each job to the runner for its kind of function, and keeps unknown tasks from both."""

    is_async = False

    def __init__(self, apps: Sequence[App], for_plain: Runner, for_async: Runner) -> None:
        self.lending = for_plain.lending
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


async def _declare(transport: Transport, app: App, registration: Registration) -> None:
    logger = logging.getLogger("waggle")
    schedules = _schedules(app)
    for failures in itertools.count(1):
        try:
            await api.declare(transport, app.name, schedules)
            await registration.state_tasks()
            break
        except WaggleError as error:
            if is_permanent(error) or isinstance(error, ConflictError):
                raise
            logger.warning("app %r is not declared yet; retrying: %s", app.name, error)
            await asyncio.sleep(max(retry_delay(failures, longest=5), error.retry_after or 0))

    names = sorted(task.name for task in app._runnable())
    logger.info("app %r: the worker runs the tasks %s", app.name, names)


def _schedules(app: App) -> list[api.Row]:
    schedules = []
    for task in app._definitions():
        if task.cron is None:
            continue
        if task.signature.required:
            raise InvalidRequestError(
                f"the schedule of the task {task.name!r} sends no arguments; give {task.signature.required} defaults"
            )

        schedules.append({"task": task.name, "cron": task.cron, "priority": task.priority, **task.schedule_fields})
    return schedules

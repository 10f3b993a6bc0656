"""An app: a set of tasks that share three queues."""

from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Concatenate, Protocol, Unpack, cast, overload

from .._client import Client
from .._deadline import check_send_timeout
from .._duration import Duration
from .._eager import eager
from ..errors import InvalidRequestError
from . import tracing
from .connection import Connection, check_discovery
from .limit import Limit
from .middleware import HandlerMiddleware, SendMiddleware
from .named_limit import NamedLimit
from .options import TASK_HEADER, WEIGHTS, TaskOptions, check_name
from .outcomes import Outcomes
from .task import Definition, FlowJob, Task
from .task_limits import LimitNames
lazy from .._steps import sending
lazy from .flow import Flow, OnFailure
lazy from .flow_handle import FlowHandle
lazy from .job_list import JobFilter, JobList, ListedJob
lazy from .worker import TaskWorker


class _Decorator(Protocol):
    """Makes a task of a function. A sender passes no Outcomes, and gets the awaited result of an async function."""

    @overload
    def __call__[**P, R](
        self, function: Callable[Concatenate[Outcomes[Any], P], Coroutine[Any, Any, R]], /
    ) -> Task[P, R]: ...
    @overload
    def __call__[**P, R](self, function: Callable[Concatenate[Outcomes[Any], P], R], /) -> Task[P, R]: ...
    @overload
    def __call__[**P, R](self, function: Callable[P, Coroutine[Any, Any, R]], /) -> Task[P, R]: ...
    @overload
    def __call__[**P, R](self, function: Callable[P, R], /) -> Task[P, R]: ...
    @overload
    def __call__(self, **options: Unpack[TaskOptions]) -> _Decorator: ...


class App:
    """A set of tasks. It connects at its first use, and works in any thread, event loop and forked process.

    Args:
        name: Names the queues `NAME.high`, `NAME.normal` and `NAME.low`.
        client: The connection to the brokers, also for asyncio. By default it comes from the variables WAGGLE_URL,
            WAGGLE_TOKEN or WAGGLE_TOKEN_FILE, and WAGGLE_TENANT.
        schema: The brokers' --schema, for jobs that are sent in a database transaction. Default "waggle".
        outbox: The application's own table for such jobs, as in "public.outbox", if its database is not the brokers'.
            Create it with `waggle outbox ddl`, and list it in the connectors file. The default is the built-in outbox.
        send_timeout: The limit for each submit of a job or flow. The default is the client's.
        discovery: Whether the default client learns the cluster's other brokers. Default True, unless the variable
            WAGGLE_NO_DISCOVERY is "true" or "1".
    """

    def __init__(
        self,
        name: str,
        client: Client | None = None,
        *,
        schema: str = "waggle",
        outbox: str | None = None,
        send_timeout: Duration | None = None,
        discovery: bool = True,
    ) -> None:
        if client is not None and not isinstance(client, Client):
            raise InvalidRequestError("an App needs a waggle.Client, which also serves its methods for asyncio")

        self.name = check_name(name, "app")
        self._connection = Connection(client, schema, outbox, check_discovery(discovery, client is not None))
        self._send_timeout = check_send_timeout(send_timeout)
        self._queues = {f"{name}.{priority}": weight for priority, weight in WEIGHTS.items()}
        self._tasks: dict[str, Definition] = {}
        self._limit_names = LimitNames()
        # Running workers learn of a new task through these, in the thread that defines it.
        self._on_define: list[Callable[[], None]] = []
        self._send_middleware: list[SendMiddleware] = []
        self._handler_middleware: list[HandlerMiddleware] = []
        if tracing.IS_INSTALLED:
            self.send_middleware(lambda send: tracing.trace_send(self._connection, send))
            self.handler_middleware(lambda job: tracing.trace_handler(self._connection, job))

    @property
    def client(self) -> Client:
        """The app's client, for features such as the key-value store."""
        return self._connection.client

    @property
    def task(self) -> _Decorator:
        """The decorator that makes a task of a plain or async function: `@app.task`, or with TaskOptions."""
        return cast(_Decorator, partial(self._define, False))

    @property
    def external_task(self) -> _Decorator:
        """The same for a task that another program runs. The function gives only its name and types."""
        return cast(_Decorator, partial(self._define, True))

    def limit(
        self,
        name: str,
        *,
        rate: float | None = None,
        per: Duration | None = None,
        burst: int | None = None,
        concurrency: int | None = None,
        by: str | None = None,
    ) -> NamedLimit:
        """Return one budget for all tasks that have it as their `limit`, without a request. The options are Limit's.

        Workers store the numbers at their start, and the last one wins. Without options, the result serves only `set`,
        `reset` and `hold`, also for a task's own limits, which are called TASK, TASK#2 and so on.
        """
        check_name(name, "limit")
        if all(option is None for option in (rate, per, burst, concurrency, by)):
            return NamedLimit(self, name, None)

        numbers = Limit(rate=rate, per=per, burst=burst, concurrency=concurrency, by=by)
        self._limit_names.declare(name, numbers)
        return NamedLimit(self, name, numbers)

    @overload
    def flow[R](
        self, jobs: FlowJob[R], *, name: str = "", id: str | None = None, on_failure: OnFailure = "stop"
    ) -> Flow[R]: ...
    @overload
    def flow[R](
        self, jobs: Iterable[FlowJob[R]], *, name: str = "", id: str | None = None, on_failure: OnFailure = "stop"
    ) -> Flow[list[R]]: ...
    def flow(self, jobs: Any, *, name: str = "", id: str | None = None, on_failure: OnFailure = "stop") -> Flow[Any]:
        """Begin a flow. Nothing is sent before its `submit`, which uses this app's client.

        Args:
            jobs: The first stage: one job or a collection of jobs, of any app.
            name: Describes the flow to operators.
            id: While a flow with this ID exists, `submit` starts no other. The default is a generated one.
            on_failure: Whether a failed job stops the flow, which is the default, or is passed to the next stage.
        """
        return Flow[Any](self, name, id, on_failure).then(jobs)

    def flow_handle(self, id: str) -> FlowHandle[Any]:
        """Restore a flow's handle, without a request. The results of other apps' tasks stay JSON values."""
        result_types = {
            (queue, task.name): task.signature.result_type for queue in self._queues for task in self._definitions()
        }
        return FlowHandle(self._connection, id, result_types)

    def jobs(self, **filters: Unpack[JobFilter]) -> Iterator[ListedJob]:
        """Iterate over the app's jobs: delayed ones by due time, then the others newest first.

        It requests pages as it goes, and needs the grant `inspect`. A job is listed while its message or dead letter
        is kept, but not while it is in an outbox, a spool or a stage that has not started.
        """
        return iter(JobList(self, filters))

    def jobs_async(self, **filters: Unpack[JobFilter]) -> AsyncIterator[ListedJob]:
        """Do the same as `jobs`, for `async for`."""
        return aiter(JobList(self, filters))

    def signal(self, name: str, value: object = None) -> bool:
        """Give a value to the app's jobs that wait for this name, or begin to within seven days.

        The first value wins: the result is False if the name already has one. A value has the limits of a result.
        """
        return self._connection.call(sending.signal(self.name, name, value, self._send_timeout))

    @eager
    def signal_async(self, name: str, value: object = None) -> Coroutine[Any, Any, bool]:
        """Do the same as `signal` in asyncio."""
        return self._connection.call_async(sending.signal(self.name, name, value, self._send_timeout))

    def forget_signal(self, name: str) -> bool:
        """Remove a signal's value, and report whether it had one. Waits that have ended keep their outcome."""
        return self._connection.call(sending.forget_signal(self.name, name, self._send_timeout))

    @eager
    def forget_signal_async(self, name: str) -> Coroutine[Any, Any, bool]:
        """Do the same as `forget_signal` in asyncio."""
        return self._connection.call_async(sending.forget_signal(self.name, name, self._send_timeout))

    def send_middleware(self, middleware: SendMiddleware) -> SendMiddleware:
        """Wrap each send in the context manager that this function returns for a Send. The first is the outermost.

        For a job of a flow, it wraps the encoding, and ends before the flow's one request.
        """
        self._send_middleware.append(middleware)
        return middleware

    def handler_middleware(self, middleware: HandlerMiddleware) -> HandlerMiddleware:
        """Wrap each handler in the context manager that this function returns for a Job. The first is the outermost.

        If it suppresses the handler's exception, the job is completed. A run that ends in a wait, or undoes steps,
        raises none; see `TaskJob.suspending` and `TaskJob.undoing`.
        """
        self._handler_middleware.append(middleware)
        return middleware

    def worker(
        self, *, concurrency: int = 16, lease: Duration = 30, stop_timeout: Duration = 30, handle_signals: bool = True
    ) -> TaskWorker:
        """Return a worker that runs handlers in this process. The options are those of `waggle.Worker`.

        It cannot end a handler that blocks, as the child processes of `python -m waggle.tasks` can.
        """
        return TaskWorker([self], concurrency, lease, stop_timeout, handle_signals)

    def _result_type(self, row: Mapping[str, Any]) -> Any:
        """Return the declared result of the task of a flow's job, or Any if this app does not know the task."""
        task = self._tasks.get(row.get("task", "")) if row.get("queue") in self._queues else None
        return Any if task is None else task.signature.result_type

    def _define(
        self, is_external: bool, function: Callable[..., Any] | None = None, /, **options: Unpack[TaskOptions]
    ) -> object:
        if function is None:
            return partial(self._define, is_external, **options)

        task = Definition(self, function, options, is_external)
        self._limit_names.add_task(task.name, task.limits)
        if self._tasks.setdefault(task.name, task) is not task:
            raise InvalidRequestError(f"the app {self.name!r} already has a task {task.name!r}; set another name=")

        for listener in list(self._on_define):
            listener()
        return Task(task)

    def _task_for(self, headers: Mapping[str, str]) -> Definition | None:
        """Return a job's task, if it has a handler here."""
        task = self._tasks.get(headers.get(TASK_HEADER, ""))
        return None if task is None or task.is_external else task

    def _definitions(self) -> list[Definition]:
        """Return a copy, because another thread may be importing more tasks."""
        return list(self._tasks.values())

    def _runnable(self) -> list[Definition]:
        """Return the tasks that have a handler here."""
        return [task for task in self._definitions() if not task.is_external]


def apps_by_queue(apps: Sequence[App]) -> dict[str, App]:
    """Return the app for each of their queues."""
    return {queue: app for app in apps for queue in app._queues}

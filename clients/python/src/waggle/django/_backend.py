"""The backend. Each Django queue is an App, in which a task's name is its module path."""

import functools
import importlib
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from django.apps import apps as registry
from django.core.exceptions import ImproperlyConfigured
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import Task, TaskResult
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import import_string, module_has_submodule

from .._deadline import check_send_timeout
from .._duration import format_time
from .._known import check_names
from .._tasks.app import App
from .._tasks.connection import Connection, check_discovery
from .._tasks.context import current_job
from .._tasks.options import DEFAULT_TIMEOUT, Priority, SubmitOptions, TaskOptions, check_name, rules_of
from .._tasks.task import Definition, Submission
from .._tasks.task_limits import TaskLimit
from .._worker.job import Job
from ..errors import ForbiddenError, InvalidRequestError
from ._attempt import Attempt
from ._commit import after_commits
from ._limits import by_fields, check_limits, task_limits
from ._results import apply_status, new_result
from ._stored import QUEUE_NAME, ResultId, limited_transaction_id, read_job
from ._values import argument_fields

_OPTIONS = (
    "APP",
    "CLIENT",
    "DISCOVERY",
    "IMPORTS",
    "RETRIES",
    "BACKOFF",
    "TIMEOUT",
    "SEND_TIMEOUT",
    "LIMITS",
    "ENQUEUE_ON_COMMIT",
)
_SETTINGS = ("BACKEND", "QUEUES", "OPTIONS")
_MAX_DELAY = timedelta(days=90)

# The tasks that this process has defined, by module path. A job can select only these, and never causes an import.
_tasks: dict[str, Task] = {}


class WaggleBackend(BaseTaskBackend):
    """Runs Django's tasks as waggle jobs. It takes these OPTIONS:

    APP: The app's name for the queue "default". Another queue is the app `APP.QUEUE`. Default "django".
    CLIENT: The import path of a `waggle.Client`. The default comes from the same variables as an App's.
    DISCOVERY: False keeps the default client from learning the cluster's other brokers. Default True.
    IMPORTS: The modules with tasks, besides the module `tasks` of each installed application.
    RETRIES, BACKOFF, TIMEOUT: As in `waggle.tasks.TaskOptions`, for all tasks of this backend.
    SEND_TIMEOUT: The limit for `enqueue`, as the `send_timeout` of an App.
    LIMITS: The `limit` of `waggle.tasks.TaskOptions`, by a task's module path. `using` cannot change its queue.
    ENQUEUE_ON_COMMIT: False sends a job at once, even if its database transaction then rolls back. Default True.
    """

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        try:
            _check_settings(params)
        except InvalidRequestError as problem:
            raise ImproperlyConfigured(f"TASKS[{alias!r}] is invalid: {problem}") from None

        self._task_options = TaskOptions(
            retries=self.options.get("RETRIES"),
            backoff=self.options.get("BACKOFF"),
            timeout=self.options.get("TIMEOUT", DEFAULT_TIMEOUT),
        )
        try:
            rules_of(self._task_options)
            self._send_timeout = check_send_timeout(self.options.get("SEND_TIMEOUT"))
            self._discovery = check_discovery(self.options.get("DISCOVERY", True), bool(self.options.get("CLIENT")))
            self._name = check_name(self.options.get("APP", "django"), "app")
            self._limits = check_limits(self.options.get("LIMITS", {}))
        except InvalidRequestError as problem:
            raise ImproperlyConfigured(f"TASKS[{alias!r}] has invalid OPTIONS: {problem}") from None

    def validate_task(self, task: Task) -> None:
        """Check a task, and register it. Django calls this for each task that it defines."""
        super().validate_task(task)
        if not QUEUE_NAME.fullmatch(task.queue_name):
            raise InvalidTask("queue_name must have up to 29 letters, digits and . _ -")
        if task.run_after is not None:
            _check_run_after(task.run_after)
        try:
            check_name(task.module_path, "task")
            self._limits_of(task)
        except InvalidRequestError as problem:
            raise InvalidTask(str(problem)) from None
        _tasks.setdefault(task.module_path, task)

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Send a job, and return when it is durable. In an atomic block, send it after the commit instead."""
        self.validate_task(task)
        now = _aware(timezone.now())
        priority = _priority_of(task)
        options = SubmitOptions(priority=priority)
        plain_args, plain_kwargs = normalize_json(args), normalize_json(kwargs)
        payload = {
            **argument_fields(plain_args, plain_kwargs),
            "priority": task.priority,
            "enqueued_at": format_time(now),
        }
        if task.run_after is not None:
            run_after = _aware(task.run_after)
            options["delay"] = max(run_after.timestamp() - now.timestamp(), 0)
            payload["run_after"] = format_time(run_after)

        app = self._app(task.queue_name)
        definition = self._define(app, task, task.queue_name)
        if definition.limits:
            _check_same_queue(task)
            payload |= by_fields(task, definition.limits, plain_args, plain_kwargs)

        submission = Submission(definition, options, (), payload)
        if definition.limits:
            place = app._connection.spread(app.name).place(definition.name, definition.limits, payload)
            submission.transaction_id = limited_transaction_id(definition.name, place)
        result_id = ResultId(submission.transaction_id, priority, task.queue_name)
        submission.partition = result_id.partition([definition.name])
        result = new_result(task, self.alias, result_id, payload)

        if self.options.get("ENQUEUE_ON_COMMIT", True):
            after_commits(lambda: self._send(submission, result))
        else:
            self._send(submission, result)
        return result

    def _send(self, submission: Submission, result: TaskResult) -> None:
        try:
            submission.submit()
        except ForbiddenError as refusal:
            if refusal.code != "timer_horizon_exceeded":
                raise
            raise InvalidTask(f"run_after is too far ahead: {refusal}") from refusal

        task_enqueued.send(type(self), task_result=result)

    def get_result(self, result_id: str) -> TaskResult:
        """Return a result from any process, while the brokers keep its message and history: by default for a day."""
        parsed = ResultId.parse(str(result_id))
        if parsed is None or not self._has_queue(parsed.queue_name):
            raise TaskResultDoesNotExist(result_id)

        partition = parsed.partition(list(_tasks))
        if partition is None:
            self._import_tasks()
            partition = parsed.partition(list(_tasks))
        if partition is None:
            raise InvalidTask("the result's task is unknown here; add its module to the option IMPORTS")

        app = self._app(parsed.queue_name)
        job = app._connection.call(lambda client: read_job(client, app.name, parsed, partition))
        if job is None:
            raise TaskResultDoesNotExist(result_id)

        if job.task not in _tasks:
            self._import_tasks()
        if job.task not in _tasks:
            raise InvalidTask(f"the task {job.task!r} is unknown here; add its module to the option IMPORTS")

        result = new_result(_tasks[job.task], self.alias, parsed, job.payload)
        apply_status(result, job.status)
        return result

    def _worker_apps(self, queue_names: Iterable[str]) -> list[App]:
        """Give each queue's app all tasks, because `Task.using` can change the queue."""
        self._import_tasks()
        for path in self._limits:
            if path not in _tasks:
                raise InvalidRequestError(f"LIMITS names the unknown task {path!r}; correct it, or extend IMPORTS")

        apps = []
        for queue_name in queue_names:
            if not self._has_queue(queue_name):
                raise InvalidRequestError(f"the backend has no queue {queue_name!r}; add it to QUEUES")

            app = self._app(queue_name)
            for path, task in _tasks.items():
                definition = self._define(app, task, queue_name)
                app._limit_names.add_task(path, definition.limits)
                app._tasks[path] = definition
            apps.append(app)
        return apps

    def _has_queue(self, queue_name: str) -> bool:
        return not self.queues or queue_name in self.queues

    def _import_tasks(self) -> None:
        installed = [config for config in registry.get_app_configs() if module_has_submodule(config.module, "tasks")]
        names = [f"{config.name}.tasks" for config in installed]
        for name in [*names, *self.options.get("IMPORTS", ())]:
            # This also finds the tasks of other backends, which `Task.using` can send here.
            for value in vars(importlib.import_module(name)).values():
                if issubclass(type(value), Task):  # isinstance would evaluate lazy objects
                    _tasks.setdefault(value.module_path, value)

    def _limits_of(self, task: Task) -> list[TaskLimit]:
        """A named limit must belong to the app of the queue that the task was declared with."""
        declared = _tasks.get(task.module_path, task)
        return task_limits(self._app_name(declared.queue_name), task, self._limits.get(task.module_path))

    def _app_name(self, queue_name: str) -> str:
        return self._name if queue_name == "default" else f"{self._name}.{queue_name}"

    def _app(self, queue_name: str) -> App:
        app = App(self._app_name(queue_name), send_timeout=self._send_timeout)
        app._connection = _shared_connection(self.options.get("CLIENT"), self._discovery)
        return app

    def _define(self, app: App, task: Task, queue_name: str) -> Definition:
        attempt_of = functools.partial(Attempt, self, app._connection, task, queue_name)

        def handle(**payload: Any) -> None:
            attempt_of(current_job()).run()

        def report_loss(job: Job[Any], error: BaseException) -> None:
            attempt_of(job).report_loss(error)

        definition = Definition(app, handle, {**self._task_options, "name": task.module_path}, is_external=False)
        definition.on_loss = report_loss
        definition.limits = self._limits_of(task)
        return definition


def _check_settings(params: Mapping[str, Any]) -> None:
    """Refuse the keys that Django and the backend would ignore."""
    for name in _OPTIONS:
        if name in params:
            raise InvalidRequestError(f"{name} belongs in OPTIONS")
    check_names(params, _SETTINGS)

    options = params.get("OPTIONS", {})
    check_names(options, _OPTIONS)
    if not isinstance(options.get("ENQUEUE_ON_COMMIT", True), bool):
        raise InvalidRequestError("ENQUEUE_ON_COMMIT must be True or False")


def _check_same_queue(task: Task) -> None:
    """Refuse to send a limited task elsewhere, because each queue is an app with budgets of its own."""
    if task.queue_name != _tasks[task.module_path].queue_name:
        raise InvalidTask(
            f"the task {task.module_path!r} has a limit, which holds only within its queue; "
            "remove queue_name from using()"
        )


def _check_run_after(run_after: datetime) -> None:
    try:
        delay = _aware(run_after) - _aware(timezone.now())
    except OverflowError, ValueError:
        raise InvalidTask("run_after is out of range") from None
    if delay > _MAX_DELAY:
        raise InvalidTask(f"run_after must be at most {_MAX_DELAY.days} days ahead")


@functools.cache
def _shared_connection(client_path: str | None, discovery: bool) -> Connection:
    """Return one connection for the process, whereas Django creates a backend for each thread."""
    return Connection(None if client_path is None else import_string(client_path), "waggle", discovery=discovery)


def _priority_of(task: Task) -> Priority:
    if task.priority == 0:
        return "normal"
    return "high" if task.priority > 0 else "low"


def _aware(time: datetime) -> datetime:
    return time.astimezone()  # Without USE_TZ, Django's times are in the zone of the process.

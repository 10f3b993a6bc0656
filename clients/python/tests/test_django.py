import contextlib
import hashlib
import importlib
import json
import os
import re
import uuid
from datetime import UTC, datetime, timedelta
from pathlib import Path

import django
import pytest
from django.core.exceptions import ImproperlyConfigured
from django.db import transaction
from django.tasks import default_task_backend, task_backends
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist, TaskResultMismatch
from scripted import refusing_url
from tasks_support import APPS, WAIT, python, until, working

from waggle import Client, ForbiddenError, InvalidRequestError, UnavailableError
from waggle._tasks import api, routing
from waggle._tasks.connection import Connection
from waggle.django import WaggleBackend
from waggle.tasks import App, Limit


@pytest.fixture(scope="module")
def tasks(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(APPS)
        patch.setenv("STORE_APP", f"t{uuid.uuid4().hex}")
        patch.setenv("STORE_SIGNALS", str(tmp_path_factory.mktemp("signals")))
        patch.setenv("WAGGLE_URL", os.environ["WAGGLE_TEST_BROKERS"])
        patch.setenv("DJANGO_SETTINGS_MODULE", "store.settings")
        with python("-m", "waggle.django", "--settings", "store.settings", "--processes", "1") as worker:
            django.setup()
            with default_task_backend._app("default").client:
                yield importlib.import_module("store.tasks")
            worker.terminate()
            worker.wait(WAIT)


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def signals_of(result):
    """Return the status and errors of each task_finished, and whether its times were in order."""
    path = Path(os.environ["STORE_SIGNALS"]) / result.id
    text = until(lambda: path.exists() and path.read_text())
    return [json.loads(line) for line in text.splitlines()]


def classes_of(result):
    return [error.exception_class.__name__ for error in result.errors]


def test_a_result_is_restored_from_its_id(tasks):
    sent = tasks.add.using(priority=-5, queue_name="mail").enqueue(1, b=2)
    assert (sent.id, "READY") in tasks.events
    assert len(sent.id) < 64

    result = finished(tasks.add.get_result(sent.id))
    assert (result.task, result.args, result.kwargs) == (sent.task, [1], {"b": 2})
    assert (result.return_value, result.attempts, result.enqueued_at) == (3, 1, sent.enqueued_at)
    assert result.started_at and result.finished_at
    with pytest.raises(TaskResultMismatch):
        tasks.order.get_result(sent.id)


def is_stored(result):
    try:
        result.refresh()
    except TaskResultDoesNotExist:
        return False
    return True


def test_a_job_is_sent_when_its_transaction_commits(tasks):
    with transaction.atomic():
        committed = tasks.add.enqueue(1, 2)
        with transaction.atomic():
            rolled_back = tasks.add.enqueue(3, 4)
            transaction.set_rollback(True)
        assert not is_stored(committed)
        assert (committed.id, "READY") not in tasks.events

    assert finished(committed).return_value == 3
    assert (committed.id, "READY") in tasks.events
    assert not is_stored(rolled_back)


@pytest.mark.parametrize("rolls_back", ["default", "archive", None])
def test_a_job_needs_the_commit_of_every_database(tasks, rolls_back):
    with transaction.atomic(), transaction.atomic("archive"):
        result = tasks.add.enqueue(1, 2)
        if rolls_back:
            transaction.set_rollback(True, rolls_back)
    assert is_stored(result) == (rolls_back is None)


def test_a_backend_can_send_inside_a_transaction(tasks):
    backend = WaggleBackend("default", {"OPTIONS": {"APP": os.environ["STORE_APP"], "ENQUEUE_ON_COMMIT": False}})
    with transaction.atomic():
        assert is_stored(backend.enqueue(tasks.add, (1, 2), {}))


def test_misplaced_settings_are_named(tasks):
    mistakes = {
        "did you mean 'RETRIES'": {"OPTIONS": {"RETRY": 0}},
        "did you mean 'OPTIONS'": {"OPTION": {"RETRIES": 0}},
        "RETRIES belongs in OPTIONS": {"RETRIES": 0},
        "must be True or False": {"OPTIONS": {"ENQUEUE_ON_COMMIT": "no"}},
        "discovery must be True or False": {"OPTIONS": {"DISCOVERY": "no"}},
        "pass discovery=False to that Client": {"OPTIONS": {"DISCOVERY": False, "CLIENT": "store.client"}},
    }
    for message, params in mistakes.items():
        with pytest.raises(ImproperlyConfigured, match=message):
            WaggleBackend("default", params)


def test_discovery_can_be_turned_off(tasks):
    with WaggleBackend("default", {"OPTIONS": {"DISCOVERY": False}})._app("default").client as client:
        assert not client._async._transport._monitor._discovery


async def test_async_tasks(tasks):
    sent = finished(await tasks.greet.aenqueue("ana"))
    assert (await tasks.greet.aget_result(sent.id)).return_value == "hello ana"


def test_retries_have_a_context_signals_and_errors(tasks):
    result = finished(tasks.retried.enqueue())
    assert result.return_value == [result.id, "RUNNING", ["RUNNING", "FAILED", "RUNNING"]]
    assert [error.exception_class for error in result.errors] == [ValueError]

    result = finished(tasks.order.enqueue())
    assert (result.status, result.attempts) == ("FAILED", 2)
    assert result.errors[1].exception_class is tasks.OutOfStock
    assert "in order" in result.errors[1].traceback


def test_deferred_tasks(tasks):
    now = datetime.now(UTC)
    soon = tasks.add.using(run_after=now + timedelta(milliseconds=50)).enqueue(1, 1)
    later = tasks.add.using(run_after=now + timedelta(hours=1)).enqueue(2, 2)
    assert finished(soon).return_value == 2
    assert tasks.add.get_result(later.id) == later


def test_mistakes_raise_djangos_errors(tasks):
    for id in ("nonsense", "0" * 32 + "n-default", "0" * 32 + "n-absent"):
        with pytest.raises(TaskResultDoesNotExist):
            tasks.add.get_result(id)
    for options in ({"RETRY": 1}, {"TIMEOUT": -1}, {"SEND_TIMEOUT": 0}):
        with pytest.raises(ImproperlyConfigured):
            WaggleBackend("default", {"OPTIONS": options})
    with pytest.raises(TypeError):
        tasks.add.enqueue(object(), 1)


@pytest.mark.parametrize(
    ("kind", "error"), [("large", "TooLargeError"), ("object", "TypeError"), ("nan", "ValueError")]
)
def test_a_result_that_cannot_be_stored_is_signalled_as_failed(tasks, kind, error):
    result = finished(tasks.unstorable.enqueue(kind))
    assert signals_of(result) == [["FAILED", classes_of(result), True]]
    assert result.status == "FAILED"
    assert error in [each.__name__ for each in result.errors[0].exception_class.__mro__]


def test_an_attempt_that_is_killed_or_crashes_is_signalled_once(tasks):
    expected = {
        tasks.stuck: "HandlerTimeoutError",
        tasks.stuck_async: "HandlerTimeoutError",
        tasks.crash: "ChildProcessError",
    }
    with python("-m", "waggle.django", "--backend", "hasty", "--processes", "2") as worker:
        results = [task.enqueue() for task in expected]
        for result in results:
            signals_of(finished(result))
        worker.terminate()
        worker.wait(WAIT)

    for result, error in zip(results, expected.values(), strict=True):
        assert (result.status, classes_of(result)) == ("FAILED", [error])
        assert signals_of(result) == [["FAILED", [error], True]]


def test_an_abandoned_thread_is_signalled_once(tasks, monkeypatch):
    monkeypatch.setattr("waggle._worker.slots.ABANDON_AFTER", 0.01)
    (app,) = task_backends["hasty"]._worker_apps(["default"])
    ended = []

    @app.handler_middleware
    @contextlib.contextmanager
    def note_end(job):
        yield
        ended.append(job)

    with working(app):
        result = finished(tasks.late.enqueue())
        try:
            signals_of(result)
        finally:
            tasks.release.set()
        until(lambda: ended)
    assert signals_of(result) == [["FAILED", ["HandlerTimeoutError"], True]]


def test_keys_keep_their_types(tasks):
    value = {1: {None: [{True: 1}], 1.5: 2}, "1": {"waggle:pairs": []}}
    result = finished(tasks.echo.enqueue(value, named=value))
    assert (result.args, result.kwargs) == ([value], {"named": value})
    assert repr(result.return_value) == repr([[value], {"named": value}])


def test_a_second_attempt_knows_of_the_first(tasks):
    result = finished(tasks.second_attempt.enqueue())
    times = [result.started_at.isoformat(), result.last_attempted_at.isoformat()]
    in_context, while_running = result.return_value

    assert result.started_at < result.last_attempted_at
    assert in_context == while_running == [*times, None, 2, ["store.tasks.OutOfStock"]]
    assert signals_of(result) == [["FAILED", ["OutOfStock"], True], ["SUCCESSFUL", ["OutOfStock"], True]]


def test_a_stored_traceback_has_pythons_form(tasks):
    lines = finished(tasks.order.enqueue()).errors[0].traceback.splitlines()
    assert lines[0] == "Traceback (most recent call last):"
    assert (lines[-2].split()[-1], lines[-1]) == ("order", "store.tasks.OutOfStock: no tea")


def test_a_run_after_that_is_too_far_ahead_is_invalid(tasks, monkeypatch):
    now = datetime.now(UTC)
    assert tasks.add.using(run_after=now + timedelta(days=90)).enqueue(1, 1).status == "READY"
    for run_after in (now + timedelta(days=91), datetime.max.replace(tzinfo=UTC)):
        with pytest.raises(InvalidTask, match="run_after"):
            tasks.add.using(run_after=run_after)

    async def refuse(*_):
        raise ForbiddenError("the delay exceeds the tenant's limit", code="timer_horizon_exceeded")

    monkeypatch.setattr("waggle._producer.Producer.send", refuse)
    with pytest.raises(InvalidTask, match="tenant's limit"):
        tasks.add.using(run_after=now + timedelta(days=1)).enqueue(1, 1)


@pytest.mark.parametrize("payload", [{"run_after": "hunter2"}, {"priority": "hunter2"}, {"kwargs": ["hunter2"]}])
def test_a_malformed_payload_is_dead_lettered_without_being_quoted(tasks, payload):
    app = default_task_backend._app("default")
    queue = app.client.queue(f"{app.name}.normal")
    handle = queue.submit(payload, group="tasks", headers={"waggle-task": "store.tasks.echo"})
    (attempt,) = handle.wait(WAIT).attempts
    assert "hunter2" not in attempt.error
    assert f"invalid {next(iter(payload))}" in attempt.error


def test_enqueue_has_a_time_limit(tasks, monkeypatch):
    backend = WaggleBackend("default", {"OPTIONS": {"SEND_TIMEOUT": 0.05}})
    with refusing_url() as url, Client(url) as client:
        monkeypatch.setattr("waggle.django._backend._shared_connection", lambda *_: Connection(client, "waggle"))
        with pytest.raises(UnavailableError, match="send_timeout"):
            backend.enqueue(tasks.add, (1, 1), {})


def test_a_limited_task_has_its_own_partitions_and_keeps_its_results(tasks, monkeypatch):
    registered = []
    request = api.request

    async def record(transport, method, route, **options):
        if route == "tasks/register":
            registered.extend(json.loads(options["body"])["tasks"])
        return await request(transport, method, route, **options)

    monkeypatch.setattr(api, "request", record)
    backend = task_backends["limited"]
    sync = tasks.sync.using(backend="limited")
    app = backend._app("default")
    sync.enqueue(0)  # The declaration brings the salt.
    later = sync.using(run_after=datetime.now(UTC) + timedelta(hours=1)).enqueue(1, "ana")
    results = [sync.enqueue(1, "ana"), sync.using(priority=-1).enqueue(2, customer="ana"), sync.enqueue(3)]
    salt = app._connection.spread(app.name).salt
    (app,) = backend._worker_apps(["default"])
    with working(app):
        partitions = [finished(result).return_value for result in results]

    numbers = [hashlib.sha256((salt + text).encode()).digest()[0] % 64 for text in ("ana", "ana", "null")]
    assert partitions == [f"task.{number}:store.tasks.sync" for number in numbers]
    assert (results[0].args, backend.get_result(later.id)) == ([1, "ana"], later)
    assert {"name": "store.tasks.sync", "limit": {"concurrency": 1, "by": "customer"}} in registered
    (job,) = app.jobs(state="delayed")
    assert job.arguments["customer"] == "ana"


def test_a_large_backlog_of_one_value_gets_its_own_partition_and_keeps_its_results(tasks, monkeypatch):
    monkeypatch.setattr(routing, "_BULK_JOBS", 0)
    sync = tasks.sync.using(backend="limited")
    sync.enqueue(0)  # The declaration brings the salt.
    results = [sync.enqueue(1, customer) for customer in ("big", "big", "huge")]
    (app,) = task_backends["limited"]._worker_apps(["default"])
    with working(app):
        first, second, other = [finished(result).return_value for result in results]

    assert first == second != other
    assert re.fullmatch(r"task=[0-9a-f]{16}:store\.tasks\.sync", first)


def test_a_task_can_have_several_limits_and_a_named_one(tasks, name):
    limits = [App(name).limit("crm", rate=5, by="customer"), Limit(concurrency=1, by="order")]
    backend = WaggleBackend("default", {"OPTIONS": {"APP": name, "LIMITS": {"store.tasks.sync": limits}}})
    backend.enqueue(tasks.sync, (7, "ana"), {})

    (app,) = backend._worker_apps(["default"])
    (job,) = app.jobs()
    assert (job.arguments["order"], job.arguments["customer"]) == (7, "ana")
    assert [limit.name for limit in app._tasks["store.tasks.sync"].limits] == ["crm", "store.tasks.sync"]

    foreign = WaggleBackend("default", {"OPTIONS": {"LIMITS": {"store.tasks.sync": limits}}})
    with pytest.raises(InvalidTask, match="belongs to the app"):
        foreign.enqueue(tasks.sync, (7,), {})


def test_mistakes_with_limits_are_refused(tasks):
    with pytest.raises(InvalidTask, match="has a limit"):
        tasks.sync.using(backend="limited", queue_name="mail").enqueue(1)

    with pytest.raises(ImproperlyConfigured, match="LIMITS must map"):
        WaggleBackend("default", {"OPTIONS": {"LIMITS": {"store.tasks.sync": 5}}})
    for by in ("client", "context"):
        backend = WaggleBackend("default", {"OPTIONS": {"LIMITS": {"store.tasks.sync": Limit(rate=1, by=by)}}})
        with pytest.raises(InvalidTask, match=repr(by)):
            backend.enqueue(tasks.sync, (1,), {})
    with pytest.raises(InvalidRequestError, match=r"unknown task 'store\.tasks\.absent'"):
        WaggleBackend("default", {"OPTIONS": {"LIMITS": {"store.tasks.absent": Limit(rate=1)}}})._worker_apps([])


@pytest.mark.parametrize("kind", ["waiter", "async_waiter"])
def test_a_suspended_task_is_not_finished(tasks, kind):
    app = default_task_backend._app("default")
    result = getattr(tasks, kind).enqueue(kind)
    until(lambda: list(app.jobs(state="suspended")))
    result.refresh()
    assert not result.is_finished

    app.signal(kind, "woken")
    assert finished(result).return_value == "woken"
    assert signals_of(result) == [["SUCCESSFUL", [], True]]


def test_an_undo_run_is_not_reported_as_successful(tasks):
    result = tasks.undone.enqueue()
    until(lambda: result.refresh() or len(result.errors) > 1)
    assert [status for status, *_ in signals_of(result)] == ["FAILED"]


def test_a_large_result_is_restored(tasks):
    assert finished(tasks.echo.enqueue("x" * 100_000)).return_value == [["x" * 100_000], {}]

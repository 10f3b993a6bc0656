import importlib
import os
import sys
import uuid
from datetime import datetime, timedelta, timezone

import pytest
from tasks_support import APPS, WAIT, python, until

if sys.version_info < (3, 12):
    pytest.skip("Django 6 needs Python 3.12", allow_module_level=True)

import django
from django.core.exceptions import ImproperlyConfigured
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist, TaskResultMismatch

from waggle.django import WaggleBackend


@pytest.fixture(scope="module")
def tasks():
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(APPS)
        patch.setenv("STORE_APP", f"t{uuid.uuid4().hex}")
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
    now = datetime.now(timezone.utc)
    soon = tasks.add.using(run_after=now + timedelta(milliseconds=50)).enqueue(1, 1)
    later = tasks.add.using(run_after=now + timedelta(hours=1)).enqueue(2, 2)
    assert finished(soon).return_value == 2
    assert tasks.add.get_result(later.id) == later


def test_mistakes_raise_djangos_errors(tasks):
    for id in ("nonsense", "0" * 32 + "n-default", "0" * 32 + "n-absent"):
        with pytest.raises(TaskResultDoesNotExist):
            tasks.add.get_result(id)
    for options in ({"RETRY": 1}, {"TIMEOUT": -1}):
        with pytest.raises(ImproperlyConfigured):
            WaggleBackend("default", {"OPTIONS": options})
    with pytest.raises(TypeError):
        tasks.add.enqueue(object(), 1)

"""An app in the harness, and tasks of a given type."""

import uuid

import pytest

from waggle.tasks import App
from waggle.testing import TaskHarness

PRIVATE = "hunter2"


@pytest.fixture
def shop(shop_harness):
    return shop_harness._connection.apps[0]


@pytest.fixture
def shop_harness():
    with TaskHarness(App("shop")) as harness:
        yield harness


def echo(app, hint, retries=0):
    """Return a task that returns its argument of this type."""

    def handler(value):
        return value

    handler.__annotations__ = {"value": hint, "return": hint}
    return app.task(name=uuid.uuid4().hex, retries=retries)(handler)


def produce(app, hint, value):
    """Return a task that returns this value as this type."""

    def handler():
        return value

    handler.__annotations__ = {"return": hint}
    return app.task(name=uuid.uuid4().hex, retries=0)(handler)


def stored_result(task):
    """Run a task without arguments, and return its result as JSON values."""
    status = task.submit().wait()
    assert status.state == "completed"
    return status.result


def push(task, payload):
    """Send a job without the checks of `submit`, as another language or release does."""
    queue = task._definition.app.client.queue("shop.normal")
    return task.handle(str(queue.submit(payload, group="tasks", headers={"waggle-task": task.name})))

"""The brokers and the database that deploy/test/with-brokers.sh provides to the tests."""

import os
import uuid

import pytest
from steps_support import steps_rig, without_workflows  # noqa: F401
from values_support import shop, shop_harness  # noqa: F401
from worker_support import prefetching, rig  # noqa: F401


def _required(variable):
    value = os.environ.get(variable)
    if not value:
        pytest.fail(f"{variable} is not set; run the tests with deploy/test/with-brokers.sh")
    return value


@pytest.fixture(autouse=True)
def patient_declarations(monkeypatch):
    """Keep a first submit from taking a slow broker for an outage, and going on without the app's groups."""
    monkeypatch.setattr("waggle._tasks.connection.DECLARE_WAIT", 60)


@pytest.fixture
def urls():
    return _required("WAGGLE_TEST_BROKERS").split(",")


@pytest.fixture
def database_url():
    return _required("WAGGLE_TEST_BROKER_DATABASE")


@pytest.fixture
def name():
    """A name that no other test uses, for a queue, namespace, schedule or table."""
    return f"t{uuid.uuid4().hex}"

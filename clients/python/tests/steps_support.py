"""An app whose jobs run with brokers, and again in the harness."""

import contextlib

import pytest
from tasks_support import WAIT, until, working

from waggle import Client
from waggle._steps.history import History
from waggle.tasks import App
from waggle.testing import TaskHarness


class Rig:
    """An app whose jobs run in a harness, or on a worker with one slot."""

    def __init__(self, app, harness, stack):
        self.app = app
        self._harness = harness
        self._stack = stack
        self._needs_worker = harness is None

    def start(self, function, **options):
        handle = self.app.task(function, **{"backoff": 0, "retries": 2, **options}).submit()
        if self._needs_worker:
            self._needs_worker = False
            self._stack.enter_context(working(self.app, concurrency=1))
        return handle

    def result(self, function, **options):
        return self.start(function, **options).result(WAIT)

    def failure(self, function, **options):
        """Return the outcomes of a job that is dead-lettered, and its last error."""
        status = self.start(function, **options).wait(WAIT)
        assert status.state == "dead_lettered"
        return [attempt.outcome for attempt in status.attempts], status.attempts[-1].error

    def waiting_for(self, handle, *names):
        """Return the status once the job is suspended with these waits, and perhaps others."""

        def status():
            found = self.suspended(handle)
            return {step.name for step in found.steps if step.state == "waiting"} >= set(names) and found

        return until(status)

    def suspended(self, handle):
        if self._harness is not None:
            self._harness.run(0)
        return until(lambda: (status := handle.status()).state == "suspended" and status)


@pytest.fixture
def without_workflows(monkeypatch):
    """Make runs take their brokers for those of release 0.7.0."""
    load = History.load
    monkeypatch.setattr(History, "load", lambda history, steps, _: load(history, steps, False))


@pytest.fixture(params=["brokers", "harness"])
def steps_rig(request, name):
    with contextlib.ExitStack() as stack:
        if request.param == "harness":
            app = App(name)
            yield Rig(app, stack.enter_context(TaskHarness(app)), stack)
        else:
            yield Rig(App(name, stack.enter_context(Client(request.getfixturevalue("urls")))), None, stack)

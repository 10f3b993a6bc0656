"""What the brokers do with a worker's tasks and limits, and with a replay."""

import collections
import os
import subprocess
import threading
import time

import pytest
from tasks_support import WAIT, until, working

from waggle import Client, DeadLetter
from waggle._worker.engine import Engine
from waggle.tasks import App, JobFailedError, Limit, current_job


@pytest.fixture
def app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


@pytest.fixture
def deliveries(monkeypatch):
    """List every job that a pop has leased, including those that were handed back."""
    leased = []
    hold = Engine._hold

    def count(self, request, sent, pop):
        leased.extend(message.id for message in pop.messages)
        hold(self, request, sent, pop)

    monkeypatch.setattr(Engine, "_hold", count)
    return leased


class Gauge:
    """Counts the handlers that run at once for each value."""

    def __init__(self):
        self.peaks = collections.Counter()
        self._running = collections.Counter()
        self._lock = threading.Lock()

    def work(self, customer: str = "") -> None:
        with self._lock:
            self._running[customer] += 1
            self.peaks[customer] = max(self.peaks[customer], self._running[customer])
        time.sleep(0.02)
        with self._lock:
            self._running[customer] -= 1


def test_a_worker_receives_only_its_own_tasks(app, deliveries):
    other = App(app.name, app.client)
    foreign = other.task(name="foreign")(lambda: "foreign")
    own = app.task(name="own")(lambda: "own")
    waiting = [foreign.submit(), foreign.options(key="k").submit()]

    with working(app):
        assert own.submit().result(WAIT) == "own"
        assert len(deliveries) == 1
        with working(other):
            assert [handle.result(WAIT) for handle in waiting] == ["foreign"] * 2
    assert len(deliveries) == 3


@pytest.mark.parametrize(
    ("limit", "customers"), [(Limit(concurrency=3), [""]), (Limit(concurrency=2, rate=50, by="customer"), "abcd")]
)
def test_forty_jobs_under_a_limit_take_forty_deliveries(app, deliveries, limit, customers):
    gauge = Gauge()
    task = app.task(gauge.work, limit=limit)
    handles = [task.submit(customers[number % len(customers)]) for number in range(40)]

    with working(app, concurrency=4), working(app, concurrency=16):
        for handle in handles:
            handle.result(WAIT)

    assert len(deliveries) == 40
    assert max(gauge.peaks.values()) <= limit.concurrency


@pytest.mark.parametrize("scope", ["group", "queue"])
def test_a_replay_keeps_the_key_and_the_handle(app, urls, scope):
    keys = []

    @app.task
    def charge() -> int:
        keys.append(current_job().idempotency_key)
        if len(keys) <= 2:
            raise DeadLetter("declined")
        return len(keys)

    handle = charge.submit()
    flags = [f"--url={urls[0]}", f"--queue={handle.queue}", f"--scope={scope}"]
    command = [os.environ["WAGGLE_TEST_PROGRAM"], "dlq", "replay", "--all", *flags]
    with working(app):
        for runs in (2, 3):
            with pytest.raises(JobFailedError, match="declined"):
                handle.result(WAIT)
            subprocess.run(command, check=True, capture_output=True)
            until(lambda runs=runs: len(keys) == runs)

        assert [handle.result(WAIT), charge.handle(str(handle)).result(WAIT)] == [3, 3]
    assert keys == [keys[0]] * 3

"""The flows that handlers submit, and the options of schedules."""

import hashlib
from types import SimpleNamespace

import pytest
from tasks_support import WAIT, working

from waggle import Client, InvalidRequestError, Snooze
from waggle._tasks.context import Attempt, current_attempt
from waggle.tasks import App, current_job
from waggle.testing import TaskHarness


def ship(order: int) -> int:
    return order


@pytest.fixture
def app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


@pytest.mark.parametrize("older_sdk", [False, True])
def test_a_retry_starts_each_flow_of_the_pending_orders_once(app, older_sdk):
    task = app.task(ship)
    pending = [1, 2, 3, 4, 5]
    handles = []

    @app.task(backoff=0)
    def ship_all():
        job = current_job()
        for earlier, order in enumerate(list(pending)):
            counted = hashlib.sha256(f"{job.queue}\n{job.transaction_id}\n\n{earlier}".encode()).hexdigest()
            flow_id = counted if older_sdk and job.attempt == 1 else None
            handles.append(app.flow(task.job(order), id=flow_id).submit())
            assert order != 3 or job.attempt > 1
            pending.remove(order)

    with working(app):
        ship_all.submit().result(WAIT)
        assert [handle.result(WAIT) for handle in handles] == [1, 2, 3, 3, 4, 5]
    assert [handle.duplicate for handle in handles] == [False, False, False, True, False, False]
    assert handles[2].id == handles[3].id


def test_a_header_tells_a_flow_from_one_of_an_older_sdk(app):
    task = app.task(ship)
    handles = []

    @app.task(backoff=0)
    def report():
        job = current_job()
        counted = hashlib.sha256(f"{job.queue}\n{job.transaction_id}\n\n0".encode()).hexdigest()
        for customer in "a" if job.attempt == 1 else "ba":
            flow_job = task.options(headers={"customer": customer}).job(1)
            handles.append(app.flow(flow_job, id=counted if job.attempt == 1 else None).submit())
        assert job.attempt > 1

    with working(app):
        report.submit().result(WAIT)
    assert [handle.duplicate for handle in handles] == [False, False, True]


def test_a_poller_that_snoozes_starts_each_new_flow(app):
    task = app.task(ship)
    handles = []

    @app.task
    def poll():
        handles.append(app.flow(task.job(len(handles))).submit())
        if len(handles) < 4:
            raise Snooze(0)

    with working(app):
        poll.submit().result(WAIT)
        assert [handle.result(WAIT) for handle in handles] == [0, 1, 2, 3]


def id_in_attempt(app, job, transaction_id="schedule:a", message_id="message"):
    parent = SimpleNamespace(queue="shop.low", id=message_id, transaction_id=transaction_id, tags={"order": "7"})
    attempt = Attempt(parent)
    token = current_attempt.set(attempt)
    try:
        return app.flow(job, name="album").submit().id
    finally:
        current_attempt.reset(token)


def test_the_id_of_a_handlers_flow_is_that_of_the_other_sdks_and_of_earlier_releases():
    app = App("shop")
    resize = app.task(name="resize")(lambda n, m: None)
    task = resize.options(key="k", headers={"a": "1", "waggle-replay-of": "x", "tracestate": "y=1"})

    with TaskHarness(app):
        derived = id_in_attempt(app, task.job(n=[2, 1], m={"y": "<é>", "x": 1}))
    assert derived == "6267e8051fe1ba63c3457a3e514c060a51da61f448002c4e22ccc1e3094b5d9d"


def test_jobs_with_the_nil_transaction_id_submit_different_flows():
    app = App("shop")
    resize = app.task(name="resize")(lambda: None)
    nil = "00000000-0000-0000-0000-000000000000"

    with TaskHarness(app):
        assert id_in_attempt(app, resize.job(), nil, "a") != id_in_attempt(app, resize.job(), nil, "b")


def test_the_order_of_a_set_does_not_change_the_id():
    app = App("shop")

    @app.task
    def count(numbers: set[int]) -> None: ...

    one, other = set(range(0, 9, 8)), set(range(8, -1, -8))
    assert list(one) != list(other)
    with TaskHarness(app):
        assert id_in_attempt(app, count.job(one)) == id_in_attempt(app, count.job(other))


def test_a_worker_stores_the_options_of_a_schedule(app):
    digest = app.task(name="digest", cron="0 6 1 1 *", catch_up="all", overlap=False)(lambda: None)
    with working(app):
        digest.submit().result(WAIT)

    schedule = app.client.schedules.get(f"{app.name}.digest")
    assert (schedule.catch_up, schedule.key) == ("all", f"schedule:{app.name}.digest")


@pytest.mark.parametrize("options", [{"overlap": False}, {"catch_up": "all"}, {"cron": "@daily", "catch_up": "each"}])
def test_invalid_options_of_a_schedule_are_refused(options):
    with pytest.raises(InvalidRequestError, match=r"also set cron|must be"):
        App("shop").task(**options)(ship)

"""What the brokers do with shared limits. A rate of one job a day lets its burst start, and no more."""

import hashlib
import queue
import threading
from datetime import UTC, datetime, timedelta

import pytest
from tasks_support import WAIT, python, until, working

from waggle import Client, InvalidRequestError, NotFoundError
from waggle._tasks import routing
from waggle.tasks import App, Limit
from waggle.testing import TaskHarness

DAY = timedelta(days=1)

SENDER = """
import sys
from waggle.tasks import App
task = App(sys.argv[1]).external_task(lambda label: None, name="render")
for priority in sys.argv[2:]:
    task.options(priority=priority).submit(priority)
"""


def read(customer: str | None = "free") -> str | None:
    return customer


def completed(handles):
    return sum(handle.status().state == "completed" for handle in handles)


def pass_marker(task, customer):
    """Run a job that was sent after the others, so that the brokers have had the chance to start those."""
    assert task.submit(customer).result(WAIT) == customer


@pytest.fixture
def app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


def test_two_tasks_share_a_rate_by_customer_until_it_is_set(app):
    ocr = app.limit("ocr", rate=1, per=DAY, burst=3, by="customer")
    page = app.task(read, name="page", limit=ocr)
    table = app.task(read, name="table", limit=[Limit(concurrency=20), ocr])
    jobs = {customer: [task.submit(customer) for task in (page, table) * 3] for customer in ("ana", "bob")}

    with working(app):
        until(lambda: all(completed(handles) >= 3 for handles in jobs.values()))
        pass_marker(page, "eve")
        pass_marker(table, "eve")
        assert [completed(handles) for handles in jobs.values()] == [3, 3]

        App(app.name, app.client).limit("ocr").set("ana", rate=1_000_000)
        assert [handle.result(WAIT) for handle in jobs["ana"]] == ["ana"] * 6
        assert completed(jobs["bob"]) == 3
        assert [ocr.reset(), ocr.reset("ana"), ocr.reset("ana")] == [False, True, False]


def test_a_concurrency_of_one_covers_the_priorities_of_another_program(app):
    starts = queue.Queue()
    may_end = threading.Semaphore(0)

    @app.task(limit=Limit(concurrency=1))
    def render(label: str) -> None:
        starts.put(label)
        may_end.acquire(timeout=WAIT)

    free = app.task(read)
    with working(app):
        render.submit("first")
        assert starts.get(timeout=WAIT) == "first"
        with python("-c", SENDER, app.name, "low", "normal", "high") as sender:
            assert sender.wait(WAIT) == 0
        for priority in ("low", "normal", "high"):
            pass_marker(free.options(priority=priority), priority)
        assert starts.empty()

        may_end.release(4)
        assert {starts.get(timeout=WAIT) for _ in range(3)} == {"low", "normal", "high"}


def test_an_omitted_argument_and_its_default_are_one_value(app):
    task = app.task(read, limit=Limit(rate=1, per=DAY, by="customer"))
    with working(app):
        assert task.submit().result(WAIT) == "free"
        held = task.submit("free")
        pass_marker(task, None)
        assert completed([held]) == 0

        app.limit("read").set("free", rate=1_000_000)
        assert held.result(WAIT) == "free"


def test_a_handler_holds_one_value(app):
    ocr = app.limit("ocr", concurrency=5, by="customer")
    page = app.task(read, limit=ocr)

    @app.task(limit=ocr)
    async def throttled(customer: str | None) -> datetime:
        return await ocr.hold_async(DAY, customer)

    with pytest.raises(NotFoundError):
        ocr.hold(1)

    with working(app):
        held_until = throttled.submit(None).result(WAIT)
        assert abs(held_until - datetime.now(UTC) - DAY) < timedelta(seconds=WAIT)
        assert ocr.hold(1, None) == held_until

        held = page.submit(None)
        pass_marker(page, "ana")
        assert completed([held]) == 0

        assert ocr.reset(None)
        assert held.result(WAIT) is None


def test_the_brokers_and_the_harness_refuse_the_same_changes(app):
    task = app.task(read, limit=Limit(rate=100))

    def make_mistakes():
        with pytest.raises(NotFoundError) as refusal:
            app.limit("raed").reset()
        assert refusal.value.code == "limit_not_found"
        with pytest.raises(InvalidRequestError):
            app.limit("read").hold(1, None)

    with working(app):
        pass_marker(task, "ana")
    make_mistakes()
    with TaskHarness(app):
        make_mistakes()


def test_a_backlog_in_its_own_partition_runs_after_its_hold(app, rig, monkeypatch):
    monkeypatch.setattr(routing, "_BULK_JOBS", 2)
    ocr = app.limit("ocr", concurrency=5, by="customer")
    task = app.task(read, limit=ocr)

    with working(app):
        pass_marker(task, "bob")
        ocr.hold(DAY, "ana")
        backlog = [task.submit("ana") for _ in range(20)]
        pass_marker(task, "eve")
        assert completed(backlog) == 0

        ocr.reset("ana")
        assert [handle.result(WAIT) for handle in backlog] == ["ana"] * 20

    salt = rig.call("POST", "/api/v1/tasks/declare", {"app": app.name}).get("partitionSalt", "")
    digest = hashlib.sha256(f"{salt}ana".encode()).digest()
    expected = [f"task.{digest[0] % 64}:read"] * 2 + [f"task={digest[:8].hex()}:read"] * 18
    assert [handle.status().partition for handle in backlog] == expected

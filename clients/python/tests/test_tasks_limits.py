"""Limits without a broker: their definitions, their requests, and the partitions of their values."""

import hashlib
import json
import uuid
from datetime import UTC, datetime, timedelta

import pytest
from worker_support import reply

from waggle import Client, InvalidRequestError, UnsupportedError
from waggle._tasks import routing
from waggle.tasks import App, Limit
from waggle.testing import TaskHarness

DECLARE = "/api/v1/tasks/declare"
LIMITS = "/api/v1/tasks/limits/"


def read(customer: object = "free", page: int = 0) -> None: ...


def shared_partition(text):
    return f"task.{hashlib.sha256(text.encode()).digest()[0] % 64}:read"


def bulk_partition(text):
    return f"task={hashlib.sha256(text.encode()).hexdigest()[:16]}:read"


def pushed_partitions(rig):
    pushes = [json.loads(request.body) for request in rig.requests if request.path == "/api/v1/push"]
    return [item["partition"] for push in pushes for item in push["items"]]


@pytest.fixture
def app(rig, name):
    with Client(rig.url) as client:
        yield App(name, client)


@pytest.mark.parametrize(
    ("problem", "numbers"),
    [
        ("needs concurrency, rate or both", {"by": "customer"}),
        ("rate must be from", {"rate": 0}),
        ("concurrency must", {"concurrency": 0}),
        ("also set rate", {"concurrency": 1, "per": 60}),
        ("also set rate", {"concurrency": 1, "burst": 2}),
        ("per must be from", {"rate": 1, "per": 0}),
        ("per must be from", {"rate": 1, "per": timedelta(days=32)}),
        ("per must be a number of seconds", {"rate": 1, "per": "minute"}),
        ("burst must", {"rate": 1, "burst": 0}),
        ("burst must", {"rate": 1, "burst": 1.5}),
        ("at most 1000000 jobs per second", {"rate": 1_000_000, "per": 0.5}),
    ],
)
def test_bad_numbers_are_refused(problem, numbers):
    with pytest.raises(InvalidRequestError, match=problem):
        Limit(**numbers)
    with pytest.raises(InvalidRequestError, match=problem):
        App("shop").limit("ocr", **numbers)


def test_mistakes_with_named_limits_are_refused():
    def wordy(customer: str = "x" * 1023): ...

    app = App("shop")
    ocr = app.limit("ocr", rate=2, per=60, by="customer")
    app.limit("ocr", rate=2.0, per=timedelta(minutes=1), by="customer")
    app.task(read, name="own", limit=[Limit(rate=1), ocr, Limit(rate=2), Limit(rate=3)])
    mistakes = [
        ("the limit name 'a b'", lambda: app.limit("a b", rate=1)),
        ("already declared with .*'rate': 2", lambda: app.limit("ocr", rate=3, per=60, by="customer")),
        ("already declared", lambda: app.task(read, limit=App("shop").limit("ocr", rate=3))),
        ("belongs to the app 'other'", lambda: app.task(read, limit=App("other").limit("api", rate=1))),
        ("has no numbers", lambda: app.task(read, limit=app.limit("ocr"))),
        ("not an argument of the task 'other'", lambda: app.external_task(lambda page: None, name="other", limit=ocr)),
        ("'ocr' twice", lambda: app.task(read, limit=[ocr, ocr])),
        ("at most 4 limits", lambda: app.task(read, limit=[Limit(rate=1)] * 5)),
        ("limit must be a", lambda: app.task(read, limit=[ocr, "api"])),
        ("limit must be a", lambda: app.task(read, limit="")),
        ("'own' has a Limit of its own", lambda: app.limit("own", rate=1)),
        ("called 'own#3'", lambda: app.limit("own#3", rate=1)),
        ("'ocr' has a Limit of its own", lambda: app.task(read, name="ocr", limit=Limit(rate=1))),
        ("default of 'customer' .* 1024 bytes", lambda: app.task(wordy, limit=ocr)),
        ("set needs concurrency, rate or both", lambda: ocr.set("acme")),
        ("rate must", lambda: ocr.set(rate=0)),
        ("1024 bytes", lambda: ocr.reset("x" * 1023)),
        ("the value has the type object", lambda: ocr.hold(1, object())),
        ("at most 7 days", lambda: ocr.hold(timedelta(days=7, milliseconds=1))),
        ("must be a number of seconds", lambda: ocr.hold("acme", 30)),
    ]
    with TaskHarness(app):
        for problem, mistake in mistakes:
            with pytest.raises(InvalidRequestError, match=problem):
                mistake()

    assert list(app._tasks) == ["own"]
    app.task(read, name="ocr", limit=ocr)
    app.limit("own#4", rate=1)


async def test_requests_tell_all_values_from_none_and_encode_values_as_arguments(app, rig):
    rig.intercept = lambda _: reply(200, {"removed": True, "heldUntil": "2030-01-02T03:04:05Z"})
    ocr = app.limit("ocr")
    customer = uuid.uuid4()

    ocr.set(rate=8)
    await ocr.set_async(None, concurrency=2)
    assert [ocr.reset(customer), await ocr.reset_async()] == [True, True]
    held_until = [ocr.hold(0.5, (7, "a")), await ocr.hold_async(timedelta(days=7))]
    assert held_until == [datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)] * 2

    limit = {"app": app.name, "name": "ocr"}
    assert [(each.path.removeprefix(LIMITS), json.loads(each.body)) for each in rig.requests] == [
        ("set", limit | {"rate": 8}),
        ("set", limit | {"value": None, "concurrency": 2}),
        ("reset", limit | {"value": str(customer)}),
        ("reset", limit),
        ("hold", limit | {"value": [7, "a"], "durationMs": 500}),
        ("hold", limit | {"durationMs": 7 * 86400 * 1000}),
    ]


@pytest.mark.parametrize(("status", "code"), [(404, "no_such_route"), (409, "migration_required")])
def test_older_brokers_are_named_as_the_cause(app, rig, status, code):
    rig.intercept = lambda _: reply(status, {"code": code})
    with pytest.raises(UnsupportedError, match=r"upgrade every broker to 0\.8\.0.*migrate finalize"):
        app.limit("ocr").hold(1)


def test_a_partition_follows_the_values_of_all_limits_and_their_defaults():
    app = App("shop")
    limits = [Limit(rate=1, by="page"), Limit(rate=1), app.limit("ocr", rate=1, by="customer")]
    task = app.external_task(read, limit=limits)
    with TaskHarness(app) as harness:
        task.submit("ana", 7)
        task.submit()
        task.options(priority="high").submit(None)

    expected = [shared_partition(text) for text in ("7\nana", "0\nfree", "0\nnull")]
    assert [message.partition for message in harness.sent()] == expected
    assert harness.sent()[2].queue == "shop.high"


def test_a_default_that_no_job_can_give_stands_for_no_value():
    unset = object()
    app = App("shop")
    task = app.task(lambda customer=unset: None, name="read", limit=Limit(rate=1, by="customer"))
    with TaskHarness(app) as harness:
        task.submit()
    assert harness.sent()[0].partition == shared_partition("null")


def test_a_value_gets_its_own_partition_after_500_jobs_of_a_task():
    app = App("shop")
    ocr = app.limit("ocr", rate=1, by="customer")
    task, other = app.task(read, limit=ocr), app.task(read, name="other", limit=ocr)
    with TaskHarness(app) as harness:
        other.submit("ana")
        task.options(key="k").submit("ana")
        for customer in ["ana"] * 502 + ["bob"]:
            task.submit(customer)

    expected = [None, *[shared_partition("ana")] * 500, *[bulk_partition("ana")] * 2, shared_partition("bob")]
    assert [message.partition for message in harness.sent(task)] == expected


def test_the_counts_are_cleared_when_they_are_full(monkeypatch):
    monkeypatch.setattr(routing, "_BULK_JOBS", 1)
    limits = App("shop").task(read, limit=Limit(rate=1, by="customer"))._definition.limits
    spread = routing.Spread()

    def is_bulk(customer):
        return isinstance(spread.place("read", limits, {"customer": customer}), bytes)

    assert not any(is_bulk(customer) for customer in range(10_000))
    assert [is_bulk(0), is_bulk("new"), is_bulk(0)] == [True, False, False]


def test_the_salt_applies_from_the_first_job_and_a_retry_keeps_its_partition(app, rig, monkeypatch):
    monkeypatch.setattr(routing, "_BULK_JOBS", 1)
    failures = iter([reply(503, {})])

    def respond(request):
        if request.path == DECLARE:
            rig.forward(request)
            return reply(200, {"partitionSalt": "0a1b"})
        return next(failures, None) if request.path == "/api/v1/push" else None

    rig.intercept = respond
    task = app.task(read, limit=Limit(rate=1, by="customer"))
    handles = [task.submit("ana"), task.submit("ana")]

    expected = [shared_partition("0a1bana"), bulk_partition("0a1bana")]
    assert pushed_partitions(rig) == [expected[0], *expected]
    assert [task.handle(str(handle)).status().partition for handle in handles] == expected


def test_without_a_declaration_the_salt_is_random(app, rig, monkeypatch):
    monkeypatch.setattr(routing, "_BULK_JOBS", 0)
    rig.intercept = lambda request: reply(503, {}) if request.path == DECLARE else None
    for sender in (app, App(app.name, app.client)):
        task = sender.task(read, limit=Limit(rate=1, by="customer"))
        task.submit("ana")
        task.submit("ana")

    first, second, other, _ = pushed_partitions(rig)
    assert first == second
    assert len({first, other, bulk_partition("ana")}) == 3

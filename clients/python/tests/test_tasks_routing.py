"""What senders and workers tell the brokers about tasks: digests, partitions, limits and presence."""

import asyncio
import json
import threading
from datetime import timedelta

import pytest
import tasks_support
from tasks_support import WAIT, python, working
from worker_support import reply, until

from waggle import Client, ForbiddenError, InvalidRequestError, UnsupportedError
from waggle._tasks import registration, routing
from waggle._tasks.worker import TaskWorker
from waggle.tasks import App, Limit, Outcomes
from waggle.testing import TaskHarness

REGISTER = "/api/v1/tasks/register"
RESIZE = "rNUy2J"


def resize(photo: str = "") -> str:
    return photo.upper()


def sync(customer: object = None, order: int = 0) -> None: ...


def registrations(rig):
    return [json.loads(request.body) for request in list(rig.requests) if request.path.startswith(REGISTER)]


def respond_to_registrations(rig, respond):
    rig.intercept = lambda request: respond(json.loads(request.body)) if request.path.startswith(REGISTER) else None


def run_until_first_pop(app, rig):
    worker = app.worker()
    respond = rig.intercept
    rig.intercept = lambda request: worker.stop() if request.pop else respond(request)
    worker.run()


@pytest.fixture
def app(rig, name, monkeypatch):
    monkeypatch.setattr(registration, "_MIN_INTERVAL", 0.01)
    monkeypatch.setattr(registration, "_DEFAULT_INTERVAL", 0.01)
    monkeypatch.setattr(registration, "_STOP_TIMEOUT", WAIT)
    with Client(rig.url) as client:
        yield App(name, client)


@pytest.fixture
def direct_app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


def test_digests_are_sorted_and_bounded():
    assert routing.digests_of(["resize"]) == RESIZE
    assert routing.digests_of([]) == "------"
    assert routing.digests_of([str(number) for number in range(1001)]) is None

    digests = routing.digests_of([str(number) for number in range(1000)])
    parts = [digests[start : start + 6] for start in range(0, 6000, 6)]
    assert parts == sorted(set(parts))


def test_every_pop_names_the_tasks_that_its_app_can_run(app, rig):
    other = App(f"{app.name}-other", app.client)
    other.external_task(resize)
    app.external_task(sync)
    task = app.task(resize)
    handles = [task.submit("a") for _ in range(5)]

    worker = TaskWorker([app, other], 1, 30, 30, handle_signals=False)
    running = threading.Thread(target=worker.run)
    running.start()
    try:
        assert [handle.result(WAIT) for handle in handles] == ["A"] * 5
    finally:
        worker.stop()
        running.join(WAIT)

    pops = [request for request in rig.requests if request.pop]
    assert any(request.acks for request in pops)
    named = {("-other." in request.pop.get("queue", request.path), request.pop["taskDigests"]) for request in pops}
    assert named == {(False, RESIZE), (True, "------")}
    tasks = {body["app"]: body["tasks"] for body in registrations(rig)}
    assert tasks == {app.name: [{"name": "resize"}], other.name: []}


def test_a_task_that_is_defined_later_is_registered_and_ends_the_long_polls(app, rig):
    respond_to_registrations(rig, lambda _: reply(200, {"routed": True, "renewMs": 300_000}))
    with working(app):
        tasks_support.until(lambda: sum(pop["wait"] == "true" for pop in rig.pops()) >= 3)
        task = app.task(resize, limit=Limit(rate=5))
        tasks_support.until(lambda: any(request.is_end for request in rig.requests))
        assert task.submit("a").result(WAIT) == "A"

    stated = [body["tasks"] for body in registrations(rig) if "renew" not in body]
    assert (stated, app._on_define) == ([[], [{"name": "resize", "limit": {"rate": 5}}]], [])


def test_a_later_task_is_not_received_until_its_limit_is_stored(app, rig, caplog):
    respond_to_registrations(rig, lambda _: reply(404, {"code": "no_such_route"}))
    with working(app):
        tasks_support.until(rig.pops)
        task = app.task(resize, limit=Limit(rate=5))
        tasks_support.until(lambda: "defined after its start: the task 'resize' has a limit" in caplog.text)
        assert {pop["taskDigests"] for pop in rig.pops()} == {"------"}

        respond_to_registrations(rig, lambda _: reply(200, {"routed": True}))
        assert task.submit("a").result(WAIT) == "A"


def test_a_worker_with_child_processes_names_its_tasks(app, rig):
    command = ["-m", "waggle.tasks", "chores:app", "--processes", "1"]
    with python(*command, CHORES_APP=app.name, WAGGLE_URL=rig.url) as worker:
        tasks_support.until(rig.pops)
        worker.terminate()
        assert worker.wait(WAIT) == 0

    names = [task["name"] for task in registrations(rig)[0]["tasks"]]
    assert "pid" in names
    assert {pop["taskDigests"] for pop in rig.pops()} == {routing.digests_of(names)}


def test_only_pushes_without_a_key_name_their_tasks_partition():
    app = App("shop")
    plain = app.task(resize, limit=Limit(rate=1))
    by_customer = app.external_task(sync, limit=Limit(concurrency=1, by="customer"))
    with TaskHarness(app) as harness:
        plain.submit()
        plain.options(delay=5).submit()
        for customer in ("ana", 7, {"id": "é"}, None):
            by_customer.submit(customer)
        by_customer.submit(order=1)
        plain.options(key="k").submit()
        plain.options(unique="u").submit()
        plain.options(transaction=object()).submit()
        app.flow(plain.job()).submit()

        spread = [f"task.{number}:sync" for number in (36, 57, 54, 52, 52)]
        assert [message.partition for message in harness.sent()] == [*["task:resize"] * 2, *spread, *[None] * 4]


def test_handles_find_their_jobs_in_a_tasks_partition(direct_app):
    task = direct_app.task(resize)
    cancelled = task.options(delay=3600).submit("a")
    handles = [task.submit("b"), task.options(delay=0.01).submit("c")]
    assert cancelled.cancel() == "cancelled"

    with working(direct_app):
        assert [task.handle(str(handle)).result(WAIT) for handle in handles] == ["B", "C"]
    assert {handle.status().partition for handle in handles} == {"task:resize"}


def test_bad_limits_are_refused():
    def gather(results: Outcomes[int], **rest: int): ...

    app = App("shop")
    mistakes = [
        ("needs concurrency, rate or both", lambda: Limit(by="customer")),
        ("concurrency must", lambda: Limit(concurrency=0)),
        ("concurrency must", lambda: Limit(concurrency=True)),
        ("concurrency must", lambda: Limit(concurrency=1_000_001)),
        ("rate must", lambda: Limit(rate=0)),
        ("rate must", lambda: Limit(rate=float("nan"))),
        ("rate must", lambda: Limit(rate="5/s")),
        ("by must", lambda: Limit(rate=1, by="order.customer")),
        ("by must", lambda: Limit(rate=1, by=["customer"])),
        ("limit must be a waggle.tasks.Limit", lambda: app.task(gather, limit=5)),
        (r"choose from \['customer', 'order'\]", lambda: app.task(sync, limit=Limit(rate=1, by="client"))),
        ("not an argument", lambda: app.task(gather, limit=Limit(rate=1, by="results"))),
        ("not an argument", lambda: app.task(gather, limit=Limit(rate=1, by="rest"))),
    ]
    for problem, mistake in mistakes:
        with pytest.raises(InvalidRequestError, match=problem):
            mistake()


def test_a_worker_registers_renews_and_stops(app, rig, caplog):
    app.task(resize)
    app.task(sync, limit=Limit(rate=0.5, concurrency=3, by="customer"))
    app.external_task(resize, name="foreign", limit=Limit(rate=1))
    accepted = reply(200, {"routed": True, "warnings": ["a limit was kept"], "renewMs": 10})
    forbidden = reply(403, {"error": "no grant", "code": "missing_grant"})
    responses = iter([reply(503, {}), accepted, reply(503, {}), forbidden, forbidden, reply(200, [])])
    respond_to_registrations(rig, lambda _: next(responses, accepted))

    with working(app):
        tasks_support.until(lambda: len(registrations(rig)) >= 8)

    first, retried, *renewals = registrations(rig)
    limit = {"concurrency": 3, "rate": 0.5, "by": "customer"}
    tasks = [{"name": "resize"}, {"name": "sync", "limit": limit}]
    assert first == retried == {"app": app.name, "worker": first["worker"], "tasks": tasks}
    assert [body for body in renewals if body != first | {"renew": True}] == [first | {"renew": True, "stopped": True}]
    assert (caplog.text.count("a limit was kept"), caplog.text.count("was not renewed")) == (1, 1)


@pytest.mark.parametrize(("cron", "digests"), [("@yearly", RESIZE), (None, "------")])
def test_every_registration_names_the_workers_schedules(app, rig, cron, digests):
    app.external_task(name="resize", cron=cron)(lambda: None)
    app.task(sync)
    with working(app):
        tasks_support.until(rig.pops)

    assert registrations(rig)[-1]["stopped"]
    paths = {request.path for request in rig.requests if request.path.startswith(REGISTER)}
    assert paths == {f"{REGISTER}?scheduleDigests={digests}"}


def test_a_worker_with_too_many_tasks_registers_only_its_limits(app, rig):
    respond_to_registrations(rig, lambda _: reply(200, {"routed": True}))
    app.task(sync, limit=Limit(rate=1))
    for number in range(routing.MAX_TASKS):
        app.task(resize, name=f"resize{number}")

    with working(app):
        tasks_support.until(rig.pops)
    assert registrations(rig)[0]["tasks"] == [{"name": "sync", "limit": {"rate": 1}}]
    assert "taskDigests" not in rig.pops()[0]


@pytest.mark.parametrize(("status", "code"), [(404, "no_such_route"), (404, None), (409, "migration_required")])
def test_only_a_limit_needs_brokers_that_route(app, rig, caplog, status, code):
    respond_to_registrations(rig, lambda _: reply(status, {"code": code}))
    task = app.task(resize)
    with working(app):
        assert task.submit("a").result(WAIT) == "A"
        tasks_support.until(lambda: len(registrations(rig)) >= 3)
    assert caplog.text == ""

    app.task(sync, limit=Limit(rate=1))
    with pytest.raises(UnsupportedError, match=r"'sync' has a limit.*upgrade every broker.*migrate finalize"):
        run_until_first_pop(app, rig)


def respond_as_release_0_7(body):
    if any("limits" in task for task in body["tasks"]):
        return reply(400, {"error": 'tasks[0]: "limits" is not a field of a task; the fields are name, limit'})
    return reply(200, {"routed": True, "renewMs": 10})


def test_a_worker_registers_all_that_its_limits_say(app, rig):
    respond_to_registrations(rig, lambda _: reply(200, {"routed": True}))
    shared = app.limit("api", rate=10, per=timedelta(minutes=1), burst=3, by="photo")
    app.task(resize, limit=[shared, Limit(concurrency=2)])
    app.task(sync, limit=(Limit(rate=5, per=1, by="customer"),))
    app.task(resize, name="free", limit=[])
    run_until_first_pop(app, rig)

    named = {"name": "api", "rate": 10, "per": 60, "burst": 3, "by": "photo", "default": ""}
    assert registrations(rig)[0]["tasks"] == [
        {"name": "resize", "limits": [named, {"concurrency": 2}]},
        {"name": "sync", "limit": {"rate": 5, "by": "customer"}},
        {"name": "free"},
    ]


def test_an_older_broker_gets_no_defaults_and_each_renewal_offers_them(app, rig):
    respond_to_registrations(rig, respond_as_release_0_7)
    app.task(sync, limit=Limit(rate=1, by="order"))
    with working(app):
        tasks_support.until(lambda: rig.pops() and len(registrations(rig)) >= 4)

    limit = {"rate": 1, "by": "order"}
    offered, accepted = {"name": "sync", "limits": [limit | {"default": 0}]}, {"name": "sync", "limit": limit}
    assert [body["tasks"] for body in registrations(rig)[:4]] == [[offered], [accepted]] * 2


@pytest.mark.parametrize("respond", [respond_as_release_0_7, lambda _: reply(409, {"code": "migration_required"})])
@pytest.mark.parametrize(
    "limit_of",
    [
        lambda app: app.limit("api", rate=1),
        lambda _: Limit(rate=1, per=60),
        lambda _: Limit(rate=1, burst=2),
        lambda _: [Limit(rate=1), Limit(concurrency=1)],
    ],
)
def test_a_worker_does_not_start_with_a_limit_that_the_brokers_lack(app, rig, respond, limit_of):
    respond_to_registrations(rig, respond)
    app.task(resize, limit=Limit(rate=1))
    app.task(sync, limit=limit_of(app))
    with pytest.raises(UnsupportedError, match=r"'sync' has a named limit.*to 0\.8\.0.*migrate finalize"):
        run_until_first_pop(app, rig)
    assert len(registrations(rig)) == 1


def test_another_refusal_of_limits_is_not_taken_for_an_older_broker(app, rig):
    respond_to_registrations(rig, lambda _: reply(400, {"error": "tasks[0]: limits: the default is wrong"}))
    app.task(sync, limit=Limit(rate=1, by="order"))
    with pytest.raises(InvalidRequestError, match="the default is wrong"):
        run_until_first_pop(app, rig)
    assert len(registrations(rig)) == 1


def test_a_worker_that_may_not_store_its_limit_does_not_start(app, rig):
    respond_to_registrations(rig, lambda _: reply(403, {"error": "needs manage", "code": "missing_grant"}))
    app.task(sync, limit=Limit(rate=1))
    with pytest.raises(ForbiddenError, match="needs manage"):
        run_until_first_pop(app, rig)


async def test_a_silent_broker_does_not_hold_up_a_stop(app, rig, monkeypatch):
    monkeypatch.setattr(registration, "_STOP_TIMEOUT", 0.01)
    released = threading.Event()

    def respond(body):
        if body.get("stopped"):
            released.wait(WAIT)
        return reply(200, {"routed": True})

    respond_to_registrations(rig, respond)
    worker = app.worker(handle_signals=False)
    running = asyncio.create_task(worker.run_async())
    await until(rig.pops)
    worker.stop()
    await asyncio.wait_for(running, 10)
    released.set()


@pytest.mark.usefixtures("prefetching")
@pytest.mark.parametrize(("limit", "most"), [(None, 12), (Limit(concurrency=100), 2)])
def test_a_worker_with_a_limit_leases_only_what_it_can_start(app, rig, limit, most):
    respond_to_registrations(rig, lambda _: reply(200, {"routed": True}))
    task = app.task(resize, limit=limit)

    def largest_batch():
        return max((int(pop["batch"]) for pop in rig.pops()), default=0)

    handles = [task.options(key="k").submit() for _ in range(5)]
    with working(app, concurrency=2):
        handles[-1].result(WAIT)
        tasks_support.until(lambda: largest_batch() >= most)  # Only an idle worker asks for all that it may hold.

    assert largest_batch() == most
    assert (max(int(pop["perKey"]) for pop in rig.pops()) == 1) == (limit is not None)

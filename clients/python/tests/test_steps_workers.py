"""Steps and waits in each kind of worker, and when their requests fail."""

import asyncio
import contextlib
import json
import logging
from functools import partial

import pytest
from apps import journeys
from tasks_support import WAIT, python, until, working

from waggle import Client, UnsupportedError
from waggle._refusal import error_of_response
from waggle._transport import Transport
from waggle.tasks import App, JobFailedError, current_job


@pytest.fixture
def app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


@pytest.fixture
def command(name):
    return partial(python, "-m", "waggle.tasks", "journeys:app", JOURNEYS_APP=name)


@pytest.fixture
def requests(monkeypatch):
    """Lists the requests of the step routes, with a batch as its elements. `refuse` has the next ones fail."""

    class Requests(list):
        def refuse(self, request, status, code, times=1):
            refusals.setdefault(request, []).extend([(status, json.dumps({"error": code, "code": code}))] * times)

    async def request(self, method, path, **options):
        name = f"{method} {path.removeprefix('/api/v1/tasks/')}"
        if name.endswith((" steps", " suspend", " signal", " waits", " undo")):
            seen.append(name)
        if name == "POST steps/batch":
            batch = json.loads(options["body"])
            elements = ["GET steps"] * len(batch["reads"]) + ["POST steps"] * len(batch["steps"])
            if any(map(refusals.get, elements)):  # Each element is then sent alone.
                raise error_of_response(503, "")
            seen.extend(elements)
        if refusals.get(name):
            raise error_of_response(*refusals[name].pop())
        return await original(self, method, path, **options)

    seen, refusals, original = Requests(), {}, Transport.request
    monkeypatch.setattr(Transport, "request", request)
    return seen


def outcomes(handle):
    return [attempt.outcome for attempt in handle.wait(WAIT).attempts]


@pytest.mark.parametrize("flags", [("--processes", "1"), ("--processes", "0", "--concurrency", "1")])
def test_one_slot_serves_every_kind_of_handler(app, command, flags, capfd):
    tasks = journeys.define(app)
    with command(*flags):
        patient = tasks.patient.submit()
        assert tasks.greedy.submit().result(WAIT) is True  # A child process outlives the suspensions.
        assert tasks.gathered.submit().result(WAIT) == tasks.hidden.submit().result(WAIT) == ["a", "b", None]
        assert patient.result(WAIT) == 1
        assert "WARNING" not in capfd.readouterr().err

        with pytest.raises(JobFailedError, match="HandlerTimeoutError"):
            tasks.stubborn.submit().result(WAIT)


def test_a_deploy_adds_removes_and_reorders_steps(app, command):
    handle = journeys.define(app).order.submit()
    with command("--processes", "0", JOURNEYS_RELEASE="1") as worker:
        until(lambda: handle.status().state == "suspended")
        worker.terminate()
        assert worker.wait(WAIT) == 0

    with command("--processes", "0", JOURNEYS_RELEASE="2"):
        app.signal("go", "woken")
        assert handle.result(WAIT) == {"n": "2", "c": "1", "a": "1", "go": "woken", "z": "2"}
    assert outcomes(handle) == ["completed"]


@pytest.fixture
def effects(tmp_path):
    return tmp_path / "effects"


@pytest.mark.parametrize("ending", ["crash", "timeout"])
def test_a_last_attempt_that_is_killed_is_undone(app, command, effects, ending):
    with command("--processes", "1", JOURNEYS_EFFECTS=str(effects)):
        assert journeys.define(app).doomed.submit(ending).wait(WAIT).state == "dead_lettered"
    assert effects.read_text().splitlines() == [f"{ending}: undo b", f"{ending}: undo a"]


@pytest.mark.parametrize("killed", ["child", "worker"])
def test_each_message_and_undo_takes_effect_once_although_processes_are_killed(app, command, effects, killed):
    handle = journeys.define(app).fragile.submit()
    for number in range(3):
        handle.send("event", number)

    flags = ("--processes", "1") if killed == "child" else ("--processes", "0", "--lease", "1")
    while not handle.status().final:
        with command(*flags, JOURNEYS_EFFECTS=str(effects)) as worker:
            until(lambda worker=worker: worker.poll() is not None or handle.status().final)

    assert handle.status().state == "dead_lettered"
    assert effects.read_text().splitlines() == ["book 0", "book 1", "book 2", "undo 2", "undo 1", "undo 0"]


def test_large_values_pass_through_a_child_process(app, command):
    with command("--processes", "1"):
        handle = journeys.define(app).large.submit(2_000_000)
        handle.send("t", "m" * 2_000_000)
        assert handle.result(WAIT) == "s" * 2_000_000 + "m" * 2_000_000


@pytest.mark.parametrize("processes", ["0", "1"])
def test_a_stop_ends_the_lingering(app, command, processes):
    handle = journeys.define(app).listener.submit()
    with command("--processes", processes, "--stop-timeout", "3600") as worker:
        until(lambda: handle.status().steps)
        worker.terminate()
        assert worker.wait(WAIT) == 0
    assert (handle.status().state, handle.status().attempts) == ("suspended", ())


@pytest.fixture
def lingering(monkeypatch):
    monkeypatch.setattr("waggle._steps.patience._LINGER_FACTOR", 1e9)
    monkeypatch.setattr("waggle._steps.patience._MAX_LINGER", 1e9)


def test_a_lingering_run_receives_messages_without_a_replay(app, requests, lingering):
    task = app.task(name="listener")(lambda: [current_job().receive(name, "t").value for name in "abc"])
    with working(app):
        handle = task.submit()
        for number in range(3):
            until(lambda number=number: len(handle.status().steps) > number)
            handle.send("t", number)
        assert handle.result(WAIT) == [0, 1, 2]
    assert (requests.count("GET steps"), "POST suspend" in requests) == (1, False)


def test_a_lingering_run_is_suspended_before_its_timeout(app, lingering):
    task = app.task(name="listener", timeout=3, retries=0)(lambda: current_job().receive("a", "t"))
    with working(app):
        handle = task.submit()
        until(lambda: handle.status().state in ("suspended", "dead_lettered"))
    assert handle.status().attempts == ()


def test_a_woken_run_checks_all_its_waits_with_one_request(app, requests):
    @app.task
    async def waiter():
        await asyncio.gather(*(current_job().wait_for_async(name) for name in "abcdef"))

    with working(app):
        handle = waiter.submit()
        until(lambda: handle.status().state == "suspended")
        requests.clear()
        app.signal("c")
        until(lambda: "POST suspend" in requests)
    assert sorted(requests) == ["GET steps", "POST signal", "POST suspend", "POST waits"]


def test_a_woken_run_submits_the_children_that_a_failure_has_left_out(app, requests):
    child = app.task(name="child")(lambda number: number)

    @app.task(backoff=0)
    async def parent():
        job = current_job()
        return await asyncio.gather(job.wait_for_async("go"), job.run_async("child", child.job(7)))

    requests.refuse("POST /api/v1/flows", 403, "forbidden")
    with working(app):
        handle = parent.submit()
        until(lambda: list(app.jobs(task="child")))
        app.signal("go")
        assert handle.result(WAIT) == [None, 7]


def test_a_short_pause_of_a_step_suspends_no_job(app, requests):
    errors = [OSError(), OSError()]

    def flaky():
        if errors:
            raise errors.pop()

    task = app.task(name="stepper", backoff=0.2)(lambda: current_job().step("flaky", flaky, retries=2))
    with working(app):
        assert outcomes(task.submit()) == ["completed"]
    assert "POST suspend" not in requests


def test_a_run_that_has_used_half_its_timeout_leaves_the_other_undos_to_the_next(app, requests):
    @app.task(retries=0, timeout=3)
    def slow():
        for name in "ab":
            current_job().step(name, list, undo=lambda _: current_job().cancelled.wait(1.6))
        raise OSError

    with working(app):
        status = slow.submit().wait(WAIT)
    assert [step.state for step in status.steps if step.kind == "undo"] == ["completed"] * 2
    assert requests.count("GET undo") == 2


def test_a_large_result_is_acknowledged_alone_and_dead_letters_its_job_if_it_is_refused(app, monkeypatch):
    async def older_broker(self, method, path, **options):
        if path.endswith("/ack/batch") and len(options["body"].encode()) > 64 << 10:
            refused.append(json.loads(options["body"]))
            raise error_of_response(400, '{"error": "a result has at most 64 KiB"}')
        return await original(self, method, path, **options)

    refused, original = [], Transport.request
    monkeypatch.setattr(Transport, "request", older_broker)
    task = app.task(name="sized")(lambda size: "é" * size)
    handles = [task.submit(size) for size in (1, 40_000) * 4]
    with working(app):
        statuses = [handle.wait(WAIT) for handle in handles]

    assert [status.state for status in statuses] == ["completed", "dead_lettered"] * 4
    assert "at most 64 KiB" in statuses[1].attempts[-1].error
    assert [(len(body["acknowledgments"]), "pop" in body) for body in refused] == [(1, False)] * 4


def test_a_large_step_is_sent_alone(app, requests, monkeypatch):
    shared = []
    monkeypatch.setattr("waggle._steps.routes.share", lambda *call: asyncio.sleep(0, shared.append(call[2])))
    task = app.task(name="stepper")(lambda: len(current_job().step("large", lambda: "x" * 70_000)))
    with working(app):
        assert task.submit().result(WAIT) == 70_000
    assert shared == ["reads"]


def test_a_run_reads_its_steps_once_and_sends_only_what_is_new(app, requests):
    @app.task
    def stepper(names: str, waits: bool = False):
        for name in names:
            current_job().step(name, list)
        return waits and current_job().wait_for("go")

    with working(app):
        stepper.submit("").result(WAIT)
        assert requests == []

        handle = stepper.submit("ab", waits=True)
        until(lambda: handle.status().state == "suspended")
        app.signal("go")
        handle.result(WAIT)
    assert requests == ["GET steps", *["POST steps"] * 3, "POST suspend", "POST signal", "GET steps"]


def test_an_outage_repeats_no_step_and_uses_no_attempt(app, requests):
    calls = []

    @app.task
    def stepper():
        current_job().step("once", lambda: calls.append(1))
        current_job().wait_for("go")

    for request in ("GET steps", "POST steps", "POST suspend", "POST signal"):
        requests.refuse(request, 503, "unavailable", times=2)
    with working(app):
        handle = stepper.submit()
        until(lambda: handle.status().state == "suspended")
        assert app.signal("go")
        assert (outcomes(handle), calls) == (["completed"], [1])


def test_the_submit_of_a_child_outlasts_an_outage(app, requests, monkeypatch):
    monkeypatch.setattr("waggle._tasks.api.RETRY_FOR", 0)
    requests.refuse("POST /api/v1/flows", 503, "unavailable", times=2)
    child = app.task(name="child")(lambda: 7)
    parent = app.task(name="parent", retries=0)(lambda: current_job().run("child", child.job()))
    with working(app):
        assert parent.submit().result(WAIT) == 7


def test_the_timeout_ends_the_wait_for_an_outage(app, requests):
    requests.refuse("POST steps", 503, "unavailable", times=10_000)
    task = app.task(name="stepper", timeout=0.2, retries=0)(lambda: current_job().step("a", list))
    with working(app, concurrency=1):
        assert outcomes(task.submit()) == ["failed"]
        assert app.task(name="next")(lambda: "has a slot").submit().result(WAIT) == "has a slot"


@pytest.mark.parametrize(
    ("refusal", "problem"),
    [
        (("GET steps", 404, "no_such_route"), "upgrade all brokers to 0.7.0"),
        (("POST steps", 409, "migration_required"), "waggle migrate finalize"),
        (("POST steps", 503, "encryption_key_missing"), "encryption_key_missing"),
        (("POST suspend", 403, "suspended_quota_exceeded"), "suspended_quota_exceeded"),
    ],
)
def test_a_refusal_fails_the_attempt(app, requests, refusal, problem):
    requests.refuse(*refusal)
    task = app.task(name="sleeper", retries=0)(lambda: current_job().sleep("long", 3600))
    with working(app):
        (attempt,) = task.submit().wait(WAIT).attempts
    assert (attempt.outcome, problem in attempt.error) == ("failed", True)


@pytest.mark.parametrize(
    ("refusal", "problem"),
    [
        (("GET steps", 403, "forbidden"), "forbidden"),
        (("POST steps", 403, "forbidden"), "forbidden"),
        (("POST steps", 409, "step_kind_mismatch"), "step_kind_mismatch"),
        (("POST /api/v1/flows", 403, "forbidden"), "forbidden"),
    ],
)
def test_a_handler_cannot_act_on_a_request_that_has_failed(app, requests, refusal, problem):
    calls = []
    child = app.task(name="child")(lambda: None)

    @app.task(retries=0)
    def careless():
        with contextlib.suppress(Exception):
            current_job().step("card", list)
            current_job().run("ship", child.job())
        with contextlib.suppress(Exception):
            current_job().step("invoice", lambda: calls.append("invoice"))

    requests.refuse(*refusal)
    with working(app):
        (attempt,) = careless.submit().wait(WAIT).attempts
    assert (attempt.outcome, problem in attempt.error, calls) == ("failed", True, [])


def test_nothing_begins_after_an_error_that_an_older_broker_cannot_store(app, requests):
    calls = []

    @app.task(retries=0)
    def fallback():
        with contextlib.suppress(ZeroDivisionError):
            current_job().step("card", lambda: 1 / 0)
        current_job().step("invoice", lambda: calls.append("invoice"))

    requests.refuse("POST steps", 400, "invalid_request")
    with working(app):
        (attempt,) = fallback.submit().wait(WAIT).attempts
    assert (attempt.outcome, "release 0.8.0 or later" in attempt.error, calls) == ("failed", True, [])


def test_a_signal_to_an_older_broker_names_the_remedy(app, requests):
    requests.refuse("POST signal", 404, "no_such_route")
    with pytest.raises(UnsupportedError, match=r"upgrade all brokers to 0\.7\.0"):
        app.signal("go")


def test_a_lost_lease_ends_the_run_without_a_failure(app, requests):
    calls = []

    @app.task(retries=0)
    def careless():
        for name in "ab":
            with contextlib.suppress(Exception):
                current_job().step(name, partial(calls.append, name))

    requests.refuse("POST steps", 409, "lease_lost")
    with working(app):
        assert outcomes(careless.submit())[-1] == "completed"
    assert calls == ["a", "a", "b"]


def test_a_suspension_that_finds_its_lease_lost_is_quiet(app, requests, caplog):
    task = app.task(name="sleeper")(lambda: current_job().sleep("long", 3600))
    requests.refuse("POST suspend", 409, "lease_lost")
    with working(app):
        handle = task.submit()
        until(lambda: "POST suspend" in requests)

    assert handle.status().attempts == ()
    assert [record for record in caplog.records if record.levelno >= logging.WARNING] == []


def test_later_jobs_of_a_key_continue_under_the_same_lease(app, prefetching):
    @app.task
    def ordered(waits: bool) -> str:
        if waits:
            current_job().sleep("long", 3600)
        return current_job().lease_id

    first, _, last = [ordered.options(key="k").submit(waits) for waits in (False, True, False)]
    with working(app):
        assert first.result(WAIT) == last.result(WAIT)


def test_later_jobs_of_a_key_are_handed_back_if_the_response_to_a_suspension_is_lost(
    app, prefetching, monkeypatch, caplog
):
    async def repeating(self, method, path, **options):
        if path.endswith("/suspend"):
            await original(self, method, path, **options)
        return await original(self, method, path, **options)

    @app.task
    def ordered(waits: bool) -> int:
        if waits:
            current_job().sleep("long", 3600)
        return current_job().attempt

    original = Transport.request
    monkeypatch.setattr(Transport, "request", repeating)
    _, *later = [ordered.options(key="k").submit(waits) for waits in (True, False, False)]
    with working(app, lease=10 * WAIT):
        assert [handle.result(WAIT / 4) for handle in later] == [1, 1]
    assert [record for record in caplog.records if record.levelno >= logging.WARNING] == []

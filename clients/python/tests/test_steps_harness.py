"""Steps, waits and signals in simulated time."""

import asyncio
import contextlib
import hashlib
from datetime import timedelta

import pytest
from tasks_support import ROOT, WAIT, python

from waggle import ConflictError, WaitTimeoutError
from waggle.tasks import App, JobFailedError, current_job
from waggle.testing import TaskHarness

DAY = 86400


@pytest.fixture
def app():
    return App("shop")


@pytest.fixture
def harness(app):
    with TaskHarness(app) as harness:
        yield harness


@pytest.fixture
def waiter(app):
    return app.task(name="waiter")(lambda timeout=None: current_job().wait_for("go", timeout))


def test_the_first_call_fixes_the_end_of_a_sleep(app, harness):
    durations = iter([timedelta(days=14), 90 * DAY])
    handle = app.task(name="sleeper")(lambda: current_job().sleep("long", next(durations))).submit()
    with pytest.raises(WaitTimeoutError) as timeout:
        handle.result(14 * DAY - 1)
    assert timeout.value.last_status.state == "suspended"
    assert handle.result(1) is None


def test_a_signal_reaches_all_waits_of_its_app_for_seven_days(app, waiter):
    other = App("other")
    with TaskHarness(app, other) as harness:
        pending = [waiter.submit(), waiter.submit()]
        harness.run(DAY)
        other.signal("go", "foreign")
        app.signal("go", "first")
        harness.run(7 * DAY - 1)
        assert [handle.result() for handle in [*pending, waiter.submit()]] == ["first"] * 3

        harness.run(1)
        late = waiter.submit()
        harness.run(DAY)
        assert app.signal("go", "second")
        assert late.result() == "second"


def test_a_signal_after_the_deadline_loses_even_if_the_job_has_not_run_yet(app, harness, waiter):
    blocker = app.task(name="blocker", backoff=3600, retries=1)(lambda: current_job().sleep("nap", 1) or 1 / 0)
    blocker.options(key="k").submit()
    handle = waiter.options(key="k").submit(60)
    harness.run(120)
    assert handle.status().state == "ready"

    app.signal("go")
    with pytest.raises(JobFailedError, match="SignalTimeout"):
        handle.result()


def test_a_woken_job_passes_the_later_jobs_of_its_key(app, harness):
    woken = app.task(name="sleeper")(lambda: current_job().sleep("nap", 60)).options(key="k").submit()
    later = app.task(name="retrier", backoff=3600)(lambda: 1 / 0).options(key="k").submit()
    harness.run(60)
    assert [woken.status().state, later.status().state] == ["completed", "retry_wait"]


def test_a_woken_job_waits_for_the_running_job_of_its_key(app, harness, waiter):
    woken = waiter.options(key="k").submit()

    @app.task
    def holder() -> str:
        app.signal("go", "value")
        harness.run(1)
        return woken.status().state

    assert holder.options(key="k").submit().result() == "ready"
    assert woken.result() == "value"


def test_suspended_jobs_are_listed_first_by_deadline(app, harness, waiter):
    waiter.submit(60)
    waiter.submit(3600)
    app.task(name="done")(lambda: None).submit()
    harness.run(0)
    soon, late, done = app.jobs()
    assert soon.due_at < late.due_at
    assert done.task == "done"


def test_a_child_needs_a_handler_or_a_stub_and_inherits_tags(app, harness):
    @app.external_task
    def label(order: int) -> set[str]:
        raise NotImplementedError

    @app.task
    def parent() -> bool:
        return current_job().run("label", label.job(7)) == {"7", "acme"}

    handle = parent.options(tags={"customer": "acme"}).submit()
    with pytest.raises(WaitTimeoutError, match="'label' has no handler; stub it"):
        handle.result()
    harness.stub(label, lambda order: {str(order), current_job().tags["customer"]})
    assert handle.result() is True


def test_a_child_that_is_too_slow_or_too_large_fails_its_parent_at_once(app, harness):
    slow = app.task(name="slow")(lambda: [current_job().sleep(name, 60 * DAY) for name in "ab"])
    large = app.task(name="large")(lambda: "x" * 4_000_000)
    children = {"after 90 days": slow.job(), "too large together": app.flow([large.job()] * 5)}
    parent = app.task(name="parent")(lambda problem: current_job().run("child", children[problem]))
    for problem in children:
        (attempt,) = parent.submit(problem).wait().attempts
        assert (attempt.outcome, problem in attempt.error) == ("dlq", True)


def test_now_and_the_pauses_of_a_step_follow_the_clock(app, harness):
    @app.task
    def timed() -> float:
        job = current_job()
        began = job.now("began")
        with contextlib.suppress(ZeroDivisionError):
            job.step("flaky", lambda: 1 / 0, retries=16)
        return (job.now("ended") - began).total_seconds()

    assert timed.submit().result() == pytest.approx(sum(2**count for count in range(14)) + 2 * 4 * 3600)


def test_a_message_before_the_deadline_counts_even_if_the_job_runs_later(app, harness):
    blocker = app.task(name="blocker", backoff=3600, retries=1)(lambda: current_job().sleep("nap", 1) or 1 / 0)
    receiver = app.task(name="receiver")(lambda: current_job().receive("a", "t", timeout=60).value)
    blocker.options(key="k").submit()
    early, late = [receiver.options(key="k").submit() for _ in range(2)]
    harness.run(30)
    early.send("t", "in time")
    harness.run(60)
    late.send("t", "too late")

    assert early.result() == "in time"
    with pytest.raises(JobFailedError, match="SignalTimeout"):
        late.result()


def test_a_job_has_up_to_1000_unread_messages(app, harness, waiter):
    handle = waiter.submit()
    for number in range(1000):
        handle.send("t", number)
    with pytest.raises(ConflictError) as refusal:
        handle.send("t")
    assert refusal.value.code == "mailbox_full"


def test_a_job_has_up_to_1000_steps(app, harness):
    @app.task
    def count(steps: int) -> None:
        for number in range(steps):
            current_job().step(str(number), list)

    assert count.submit(1000).result() is None
    with pytest.raises(JobFailedError, match="at most 1000 steps"):
        count.submit(1001).result()


def test_a_cancelled_job_begins_no_step(app, harness):
    calls = []

    @app.task
    def cancelled():
        handle.cancel()
        current_job().step("late", lambda: calls.append(1))

    handle = cancelled.submit()
    assert (handle.wait().state, calls) == ("cancelled", [])


async def test_a_timeout_in_a_task_group_is_not_retried(app, harness):
    @app.task
    async def grouped():
        async with asyncio.TaskGroup() as group:
            group.create_task(current_job().wait_for_async("never", DAY))

    handle = await grouped.submit_async()
    assert [attempt.outcome for attempt in (await handle.wait_async()).attempts] == ["dlq"]


def test_the_id_of_a_flow_in_a_step_follows_the_documented_rule(app, harness):
    flow = app.flow([])

    @app.task
    def submitter():
        job = current_job()
        return [job.id, job.step("send", lambda: [flow.submit().id, flow.submit().id])]

    job_id, flow_ids = submitter.submit().result()
    content = hashlib.sha256(b'["",false,[[false,[]]]]').hexdigest()
    texts = [f"shop.normal\n{job_id}\nstep:send\n{content}\n{count}" for count in (0, 1)]
    assert flow_ids == [hashlib.sha256(text.encode()).hexdigest() for text in texts]


def test_the_review_example_passes_its_tests(monkeypatch):
    folder = ROOT.parent.parent / "examples" / "review"
    monkeypatch.setenv("WAGGLE_TEST_BROKERS", "")
    with python("-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_review.py", cwd=folder) as tests:
        assert tests.wait(WAIT) == 0

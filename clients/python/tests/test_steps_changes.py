"""The retries of steps, patches, and brokers that support neither, with brokers and in the harness."""

import asyncio
import contextlib

import pytest
from tasks_support import WAIT, until

from waggle import DeadLetter, RetryAfter
from waggle.tasks import current_job


@pytest.fixture
def rig(steps_rig):
    return steps_rig


@pytest.mark.parametrize("is_async", [False, True])
def test_each_attempt_has_the_retries_of_a_step_across_suspensions(rig, is_async, monkeypatch):
    monkeypatch.setattr("waggle._steps.retries._SHORT_PAUSE", 0)
    attempts, counts = [], []

    def flaky():
        attempts.append(current_job().attempt)
        assert len(attempts) == 5

    def plain():
        current_job().step("flaky", flaky, retries=2)

    async def in_loop():
        await current_job().step_async("flaky", flaky, retries=2)

    handle = rig.start(in_loop if is_async else plain, backoff=lambda count: counts.append(count) or 0.1)
    assert [attempt.outcome for attempt in handle.wait(WAIT).attempts] == ["failed", "completed"]
    assert (attempts, counts) == ([1, 1, 1, 2, 2], [1, 2, 1, 1])


def test_a_long_pause_suspends_the_job_and_shows_the_error(rig):
    handle = rig.start(lambda: current_job().step("pay", lambda: 1 / 0, retries=1), name="payer", backoff=3600)
    (pause,) = rig.suspended(handle).steps
    assert (pause.name, pause.kind, pause.value["type"]) == ("pay#retry", "retry", "ZeroDivisionError")


@pytest.mark.parametrize("error", [DeadLetter(), RetryAfter(0)], ids=repr)
def test_a_verdict_is_not_repeated(rig, error):
    calls = []

    def refuse():
        calls.append(1)
        raise error

    rig.failure(lambda: current_job().step("a", refuse, retries=3), name="refuser", retries=0)
    assert calls == [1]


def test_only_jobs_that_had_passed_a_patch_skip_it(rig):
    is_deployed = False

    @rig.app.task(retries=0)
    async def order(waits_early: bool):
        job = current_job()
        await job.step_async("open", list)
        if waits_early:
            await job.wait_for_async("early")
        answers = [is_deployed and await job.patched_async("new") for _ in range(2)]
        if answers[0]:
            await job.step_async("added", list)
        await job.wait_for_async("late")
        await job.sleep_async("pause", 0.05)
        return [*answers, job.patched("new")]

    handles = [order.submit(False), order.submit(True)]
    rig.result(lambda: None, name="other")
    for handle in handles:
        rig.suspended(handle)

    is_deployed = True
    handles.append(order.submit(False))
    rig.app.signal("early")
    rig.app.signal("late")
    assert [handle.result(WAIT) for handle in handles] == [[False] * 3, [True] * 3, [True] * 3]


@pytest.mark.parametrize("cancels", [False, True])
def test_the_loser_of_an_earlier_race_does_not_hide_that_a_job_has_passed_a_patch(rig, cancels):
    async def order():
        job = current_job()
        loser = asyncio.create_task(job.wait_for_async("loser"))
        await asyncio.wait([loser, asyncio.create_task(job.sleep_async("winner", 0))], return_when="FIRST_COMPLETED")
        if cancels:
            loser.cancel()
        if job.attempt > 1:
            return await job.patched_async("new")

        await job.step_async("later", list)
        await rig.app.signal_async("loser")
        handle = next(rig.app.jobs()).handle
        await asyncio.to_thread(until, lambda: handle.status().steps[-1].name == "loser")
        raise OSError

    assert rig.result(order) is False


def test_a_job_that_pauses_in_a_later_step_has_passed_a_patch(rig, monkeypatch):
    monkeypatch.setattr("waggle._steps.retries._SHORT_PAUSE", 0)
    calls = []

    def order():
        job = current_job()
        before = bool(calls) and job.patched("before")
        job.step("flaky", lambda: calls.append(1) or 1 / (len(calls) - 1), retries=1)
        return [before, job.patched("after")]

    assert rig.result(order, backoff=0.5) == [False, True]


async def overlap(job):
    await asyncio.gather(job.sleep_async("a", 60), job.wait_for_async("b"))


NEW_CALLS = {
    "undo": lambda job: job.step_async("a", pytest.fail, undo=print),
    "retries": lambda job: job.step_async("a", pytest.fail, retries=1),
    "receive": lambda job: job.receive_async("a", "t"),
    "patched": lambda job: job.patched_async("a"),
    "name": lambda job: job.wait_for_async("a", name="b"),
    "overlap": overlap,
}


@pytest.mark.parametrize("call", NEW_CALLS)
def test_an_older_broker_fails_the_attempt_before_anything_new_begins(rig, call, without_workflows):
    async def careless():
        with contextlib.suppress(Exception):
            await NEW_CALLS[call](current_job())

    outcomes, error = rig.failure(careless, retries=0)
    assert (outcomes, "waggle migrate finalize" in error) == (["failed"], True)


def test_a_large_step_dead_letters_the_job_of_an_older_broker(rig, without_workflows):
    outcomes, error = rig.failure(lambda: current_job().step("a", lambda: "x" * 70_000), name="large")
    assert (outcomes, "the limit is 65536" in error) == (["dlq"], True)

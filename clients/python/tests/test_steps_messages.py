"""A job gets each of its messages once and in order, with brokers and in the harness."""

import asyncio
import contextlib
import json
import threading
from datetime import date, timedelta
from functools import partial

import pytest
from tasks_support import WAIT

from waggle import ConflictError, InvalidRequestError, TooLargeError
from waggle._steps.routes import Routes
from waggle.tasks import JobMessage, SignalTimeout, current_job


@pytest.fixture
def rig(steps_rig):
    return steps_rig


def fail_once():
    if current_job().attempt == 1:
        raise OSError


def test_messages_arrive_before_and_while_the_job_waits(rig):
    runs = []

    @rig.app.task(backoff=0)
    def review():
        job = current_job()
        deadline = job.now("opened") + timedelta(hours=24)
        messages = [job.receive(f"event-{n}", "comment", "verdict", until=deadline) for n in range(3)]
        runs.append([*messages, job.receive("day", "day", type=date), deadline])
        fail_once()

    handle = review.options(unique="doc").submit()
    other = review.submit()
    handle.send("day", date(2030, 1, 2))
    assert [handle.send("comment", text, id="first") for text in ("a", "again")] == [True, False]
    rig.result(lambda: None, name="other")

    status = rig.waiting_for(handle, "event-1")
    assert status.steps[-1].topics == ("comment", "verdict")
    assert handle.send("comment", "after its receive", id="first") is False
    review.find("doc").send("verdict")
    assert asyncio.run(asyncio.run(review.find_async("doc")).send_async("comment", {"b": 1})) is True

    handle.result(WAIT)
    expected = [("comment", "a"), ("verdict", None), ("comment", {"b": 1}), ("day", date(2030, 1, 2))]
    assert runs == [[*(JobMessage(*each) for each in expected), runs[0][-1]]] * 2
    assert abs(status.due_at - runs[0][-1]) < timedelta(seconds=WAIT)
    assert review.find("doc") is None
    rig.waiting_for(other, "event-0")


def test_bad_messages_are_refused(rig):
    handle = rig.start(lambda: current_job().receive("a", "t").value, name="receiver")
    with pytest.raises(InvalidRequestError, match="topic must have"):
        handle.send("")
    with pytest.raises(InvalidRequestError, match="id must have"):
        handle.send("t", id="i" * 257)
    with pytest.raises(TooLargeError):
        handle.send("t", "x" * (4 << 20))

    handle.send("t", "good")
    assert handle.result(WAIT) == "good"
    with pytest.raises(ConflictError) as refusal:
        handle.send("t")
    assert refusal.value.code == "job_ended"


def test_a_timeout_and_a_value_of_another_type_can_be_caught(rig):
    def tolerant():
        job = current_job()
        with pytest.raises(SignalTimeout):
            job.receive("never", "other", timeout=0.05)
        with pytest.raises(InvalidRequestError):
            job.receive("wrong", "t", type=int)
        return job.receive("right", "t", type=int).value

    handle = rig.start(tolerant, retries=0)
    handle.send("t", "text")
    handle.send("t", 7)
    assert handle.result(WAIT) == 7


def test_the_loser_of_a_race_takes_no_message_in_a_later_run(rig):
    async def racer():
        job = current_job()
        message = asyncio.create_task(job.receive_async("lost", "t"))
        await asyncio.wait([message, asyncio.create_task(job.wait_for_async("go"))], return_when="FIRST_COMPLETED")
        assert message.cancel()
        if job.attempt == 1:  # The run ends before the cancellation is stored.
            await next(rig.app.jobs()).handle.send_async("t", "kept")
            raise OSError
        return (await job.receive_async("next", "t")).value

    handle = rig.start(racer)
    rig.waiting_for(handle, "lost", "go")
    rig.app.signal("go")
    assert handle.result(WAIT) == "kept"
    assert {step.name: step.state for step in handle.status().steps}["lost"] == "waiting"


@pytest.fixture
def intercept(monkeypatch):
    """Return a function that replaces the request for a name with a coroutine function, which gets the original."""
    store = Routes._store_alone

    def replace(name, replacement):
        def request(routes, client, body, fields):
            original = partial(store, routes, client, body, fields)
            return replacement(original) if json.loads(body)["name"] == name else original()

        monkeypatch.setattr(Routes, "_store_alone", request)

    monkeypatch.setattr("waggle._steps.routes.share", lambda *_: asyncio.sleep(0))
    return replace


def test_a_receive_follows_a_step_that_is_stored_ahead_of_it(rig, intercept):
    is_storing, runs = threading.Event(), []

    async def slow_request(store):
        is_storing.set()
        await asyncio.sleep(0.2)
        return await store()

    async def racer():
        job = current_job()
        await job.step_async("send", lambda: next(rig.app.jobs()).handle.send_async("t"))
        step = asyncio.create_task(job.step_async("step", list))
        await asyncio.to_thread(is_storing.wait, WAIT)
        message = asyncio.create_task(job.receive_async("message", "t"))
        runs.append([await ending for ending in asyncio.as_completed([step, message])])
        fail_once()

    intercept("step", slow_request)
    rig.result(racer)
    assert runs == [[[], JobMessage("t", None)]] * 2


@pytest.mark.parametrize("next_receive", ["new", "same name", "after a suspension", "waiting"])
def test_a_message_that_is_taken_as_its_receive_is_cancelled_goes_to_the_next(rig, intercept, next_receive):
    is_taken, is_cancelled, runs = threading.Event(), threading.Event(), []

    async def slow_response(store):
        async with asyncio.timeout(WAIT):
            for number in (1, 2):
                await handles[0].send_async("t", number)
            step = await store()
            is_taken.set()
            await asyncio.to_thread(is_cancelled.wait)
        return step

    async def impatient():
        job = current_job()
        handles.append(next(rig.app.jobs()).handle)
        if next_receive == "waiting":
            waiting = asyncio.create_task(job.receive_async("first", "t"))
            await job.step_async("begun", list)

        lost = asyncio.create_task(job.receive_async("lost", "t"))
        await asyncio.to_thread(is_taken.wait, WAIT)
        await asyncio.sleep(0.01)
        lost.cancel()
        await asyncio.wait([lost])
        is_cancelled.set()

        if next_receive == "after a suspension":
            await job.sleep_async("pause", 0.05)
        name = "lost" if next_receive == "same name" else "first"
        first = await (waiting if next_receive == "waiting" else job.receive_async(name, "t"))
        runs.append([first.value, (await job.receive_async("second", "t")).value])
        fail_once()

    handles = []
    intercept("lost", slow_response)
    rig.result(impatient, retries=1)
    assert runs == [[1, 2]] * 2


def test_a_timeout_of_asyncio_abandons_a_receive(rig):
    async def impatient():
        job = current_job()
        await job.step_async("open", list)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(0.3):
                await job.receive_async("lost", "t")
            return "too early"
        return (await job.receive_async("next", "t")).value

    handle = rig.start(impatient, retries=0)
    rig.waiting_for(handle, "next")
    handle.send("t", "kept")
    assert handle.result(WAIT) == "kept"


def test_large_values_arrive_and_a_status_leaves_the_result_out(rig):
    def large():
        job = current_job()
        parts = [job.step("step", lambda: "s" * 500_000), job.wait_for("go"), job.receive("message", "t").value]
        return "".join([*parts, job.run("child", child.job())])

    child = rig.app.task(name="child")(lambda: "c" * 1_500_000)
    rig.app.signal("go", "g" * 500_000)
    handle = rig.start(large, retries=0)
    handle.send("t", "m" * 500_000)

    expected = "s" * 500_000 + "g" * 500_000 + "m" * 500_000 + "c" * 1_500_000
    results = [handle.result(WAIT), handle.result(0), handle.wait(WAIT, on_progress=id).result]
    assert [result == expected for result in results] == [True] * 3
    assert (handle.status().result, handle.status().result_omitted) == (None, True)

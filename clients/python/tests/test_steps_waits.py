"""Waits overlap with each other and with steps, with brokers and in the harness."""

import asyncio
import contextlib
import gc
import threading
import time
from concurrent import futures

import pytest
from tasks_support import WAIT, working

from waggle.tasks import SignalTimeout, current_job


@pytest.fixture
def rig(steps_rig):
    return steps_rig


def fail_once():
    if current_job().attempt == 1:
        raise OSError


async def first_of(*, cancels=True, **calls):
    """Return the name of the call that ends first."""
    tasks = {asyncio.create_task(call): name for name, call in calls.items()}
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    done.copy().pop().result()
    for task in pending if cancels else ():
        task.cancel()
    (winner,) = done
    return tasks[winner]


async def in_task_group(*calls):
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(call) for call in calls]
    return [task.result() for task in tasks]


@pytest.mark.parametrize("together", [asyncio.gather, in_task_group])
def test_a_job_wakes_for_each_outcome(rig, together):
    child = rig.app.task(name="child")(lambda number: number)

    async def branch(job):
        value = await job.wait_for_async("a")
        return [value, (await job.receive_async("message", "t")).value]

    async def parent():
        job = current_job()
        children = [job.run_async(f"child {number}", child.job(number)) for number in range(3)]
        return await together(branch(job), job.wait_for_async("b"), *children)

    handle = rig.start(parent, retries=0)
    rig.waiting_for(handle, "a", "b")
    rig.app.signal("a", "A")
    rig.waiting_for(handle, "message", "b")
    handle.send("t", "M")
    rig.app.signal("b", "B")
    assert handle.result(WAIT) == [["A", "M"], "B", 0, 1, 2]
    assert len(list(rig.app.jobs(task="child"))) == 3


def test_the_job_is_suspended_only_when_its_other_branches_have_stopped(rig):
    async def branch(job):
        for name in "abc":
            await job.step_async(name, lambda: asyncio.sleep(0.02))
            await asyncio.to_thread(time.sleep, 0.02)

    async def concurrent():
        await asyncio.gather(current_job().wait_for_async("go"), branch(current_job()))

    assert [step.name for step in rig.suspended(rig.start(concurrent)).steps] == ["go", "a", "b", "c"]


def test_tasks_that_wait_for_each_other_do_not_delay_the_suspension(rig, monkeypatch):
    monkeypatch.setattr("waggle._steps.patience._FOR_ASYNCIO", 3600)

    async def limited():
        slot = asyncio.Semaphore()

        async def wait(name):
            async with slot:
                return await current_job().wait_for_async(name)

        return [await ending for ending in asyncio.as_completed([asyncio.create_task(wait(name)) for name in "ab"])]

    handle = rig.start(limited)
    for name in "ab":
        rig.waiting_for(handle, name)
        rig.app.signal(name, name)
    assert handle.result(WAIT) == ["a", "b"]


@pytest.mark.parametrize("cancels", [True, False])
def test_a_race_keeps_its_winner_and_the_loser_does_not_hold_the_job(rig, cancels, caplog):
    winners = []
    gc.collect()  # The tasks of earlier tests may still log.
    caplog.clear()

    async def racer():
        job = current_job()
        calls = {"a": job.wait_for_async("a"), "b": job.wait_for_async("b"), "sleep": job.sleep_async("sleep", 3600)}
        winners.append(await first_of(cancels=cancels, **calls))
        await rig.app.signal_async("a")  # It comes before the next step, and the handler does not see it.
        await job.step_async("book", list)
        fail_once()

    handle = rig.start(racer)
    rig.waiting_for(handle, "a", "b", "sleep")
    rig.app.signal("b")
    handle.result(WAIT)
    gc.collect()
    assert (winners, "never retrieved" in caplog.text) == (["b", "b"], False)


@pytest.mark.parametrize("winner", ["sleep", "message", "signal"])
def test_a_wait_wins_against_a_running_step(rig, winner):
    async def endless():
        if winner == "message":
            await next(rig.app.jobs()).handle.send_async("t")
        if winner == "signal":
            await rig.app.signal_async("go")
        await asyncio.Event().wait()

    async def racer():
        job = current_job()
        first = await first_of(
            step=job.step_async("step", endless),
            sleep=job.sleep_async("sleep", 0.05 if winner == "sleep" else 3600),
            message=job.receive_async("message", "t"),
            signal=job.wait_for_async("go"),
        )
        await job.step_async("book", list)
        fail_once()
        return first

    assert rig.result(racer, retries=1) == winner


def test_a_wait_that_has_ended_unseen_stays_behind_a_later_step(rig, monkeypatch):
    async def never(*_):
        await asyncio.Event().wait()

    monkeypatch.setattr("waggle._steps.routes.Routes.watch", never)
    winners = []

    async def quick():
        while not (await next(rig.app.jobs()).handle.status_async()).steps:  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        await rig.app.signal_async("go")
        while (await next(rig.app.jobs()).handle.status_async()).steps[0].state == "waiting":  # noqa: ASYNC110
            await asyncio.sleep(0.01)

    async def racer():
        job = current_job()
        winners.append(await first_of(signal=job.wait_for_async("go"), step=job.step_async("step", quick)))
        fail_once()

    rig.result(racer)
    assert winners == ["step", "step"]


def test_an_abandoned_wait_can_be_asked_for_again(rig):
    runs = []

    async def collector():
        job, winners = current_job(), []
        while "end" not in winners:
            message = job.receive_async(f"message {len(winners)}", "t")
            winners.append(await first_of(message=message, end=job.wait_for_async("end")))
        await job.step_async("book", list)
        runs.append(winners)
        fail_once()

    handle = rig.start(collector, retries=1)
    for number in range(2):
        rig.waiting_for(handle, f"message {number}")
        handle.send("t")
    rig.waiting_for(handle, "message 2")
    rig.app.signal("end")
    handle.result(WAIT)
    assert runs == [["message", "message", "end"]] * 2


def test_an_error_that_is_caught_beside_a_wait_is_stored_before_the_suspension(rig):
    calls = []

    async def tolerant(job):
        with contextlib.suppress(ZeroDivisionError):
            await job.step_async("card", lambda: calls.append("card") or 1 / 0)

    async def concurrent():
        await asyncio.gather(current_job().wait_for_async("go"), tolerant(current_job()))

    handle = rig.start(concurrent)
    rig.suspended(handle)
    rig.app.signal("go")
    assert (handle.result(WAIT), calls) == (None, ["card"])


def test_threads_wait_together_and_race(rig):
    def threaded():
        job, threads = current_job(), futures.ThreadPoolExecutor(4)
        try:
            both = [threads.submit(job.wait_for, name) for name in "ab"]
            values = [future.result() for future in both]
            racers = [threads.submit(job.receive, "message", "t"), threads.submit(job.sleep, "sleep", 3600)]
            return [*values, next(futures.as_completed(racers)).result().value]
        finally:
            threads.shutdown(wait=False)

    handle = rig.start(threaded, retries=0)
    rig.waiting_for(handle, "a", "b")
    rig.app.signal("b", "B")
    rig.app.signal("a", "A")
    rig.waiting_for(handle, "message", "sleep")
    handle.send("t", "M")
    assert handle.result(WAIT) == ["A", "B", "M"]


def test_the_handlers_thread_has_time_for_its_next_step(rig, monkeypatch):
    monkeypatch.setattr("waggle._steps.patience._FOR_THREADS", 3600)

    def threaded():
        job = current_job()
        with futures.ThreadPoolExecutor(1) as thread:
            waiting = thread.submit(job.wait_for, "go")
            futures.wait([waiting], timeout=0.2)
            job.step("signal", lambda: rig.app.signal("go", "value"))
            return waiting.result()

    assert rig.result(threaded) == "value"


def test_a_blocking_wait_does_not_wait_for_the_loop_that_it_blocks(rig):
    async def mixed():
        job, began = current_job(), asyncio.Event()
        first = asyncio.ensure_future(job.step_async("first", lambda: began.set() or asyncio.sleep(0.01)))
        await began.wait()
        return [job.wait_for("go"), await first]

    assert {step.name for step in rig.suspended(rig.start(mixed)).steps} == {"first", "go"}


def test_a_signal_can_be_awaited_again_and_a_wrong_value_forgotten(rig):
    def reminder():
        job = current_job()
        with pytest.raises(SignalTimeout, match="'paid'"):
            job.wait_for("paid", 0)
        wrong = job.wait_for("paid", name="again")
        return [wrong, job.wait_for(name="corrected"), job.wait_for("paid", name="last")]

    handle = rig.start(reminder, retries=0)
    assert rig.waiting_for(handle, "again").steps[-1].signal == "paid"
    rig.app.signal("paid", "wrong")
    rig.waiting_for(handle, "corrected")
    assert [rig.app.forget_signal("paid"), asyncio.run(rig.app.forget_signal_async("paid"))] == [True, False]
    assert rig.app.signal("paid", "right")
    rig.app.signal("corrected")
    assert handle.result(WAIT) == ["wrong", None, "right"]


async def await_event():
    """Wait as a socket of AnyIO does."""
    event = asyncio.Event()
    asyncio.get_running_loop().call_later(2.5, event.set)
    await event.wait()


@pytest.mark.parametrize("work", [lambda: asyncio.create_task(asyncio.sleep(2.5)), await_event])
def test_a_loser_that_is_not_cancelled_holds_no_job_that_then_works_long_outside_steps(rig, work):
    runs = []

    async def racer():
        job = current_job()
        runs.append(await first_of(cancels=False, loser=job.wait_for_async("go"), step=job.step_async("step", list)))
        await work()

    rig.result(racer, retries=0)
    assert runs == ["step"]


def test_a_wait_in_another_thread_holds_no_job_that_works_long_outside_steps(rig):
    def racer():
        pool = futures.ThreadPoolExecutor()
        pool.submit(current_job().wait_for, "go")
        time.sleep(0.8)
        pool.shutdown(wait=False)

    rig.result(racer, retries=0)


@pytest.mark.parametrize("steps_rig", ["brokers"], indirect=True)
def test_a_worker_that_stops_hands_back_a_job_whose_handler_may_have_left_its_wait(rig):
    is_working = threading.Event()

    @rig.app.task(retries=0)
    async def racer():
        job = current_job()
        await first_of(cancels=False, loser=job.wait_for_async("go"), step=job.step_async("step", list))
        is_working.set()
        await asyncio.sleep(1)

    handle = racer.submit()
    with working(rig.app):
        assert is_working.wait(WAIT)
    with working(rig.app):
        handle.result(WAIT)

"""Steps, waits and signals behave the same with brokers and in the harness."""

import asyncio
import contextlib
import functools
import logging
import threading
from collections import Counter
from collections.abc import Awaitable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta

import pytest
from tasks_support import WAIT, until

from waggle import ConflictError, InvalidRequestError, TooLargeError
from waggle.tasks import JobFailedError, Outcomes, SignalTimeout, Suspended, current_job


@dataclass
class Charge:
    on: date


CHARGE = Charge(date(2030, 1, 2))


def pay(order: int = 0) -> Charge:
    return CHARGE


async def pay_async() -> Charge:
    return CHARGE


def pay_later() -> Awaitable[Charge]:
    return pay_async()


def decline() -> None:
    raise OSError("declined")


@pytest.fixture
def rig(steps_rig):
    return steps_rig


def test_a_job_continues_where_it_stopped(rig, caplog):
    calls = Counter()
    child = rig.app.task(pay)

    def checkout():
        job = current_job()
        job.step("count", lambda: calls.update(["step"]))
        paid = job.wait_for("paid", timeout=timedelta(hours=1), type=Charge)
        job.sleep("pause", 0.05)
        if job.attempt == 1:
            raise Retry
        return [paid == CHARGE, job.run("child", child.job()) == CHARGE, job.attempt]

    class Retry(Exception):
        pass

    handle = rig.start(checkout)
    status = rig.suspended(handle)
    count, paid = status.steps
    assert (count.name, count.kind, count.state, count.value) == ("count", "step", "completed", None)
    assert (paid.kind, paid.state, paid.ended_at, status.final) == ("signal", "waiting", None, False)
    assert status.due_at == paid.due_at == paid.started_at + timedelta(hours=1)
    assert [(job.task, job.due_at) for job in rig.app.jobs(state="suspended")] == [("checkout", paid.due_at)]

    assert rig.app.signal("paid", CHARGE) is True
    assert rig.app.signal("paid", "late") is False
    assert handle.result(WAIT) == [True, True, 2]
    assert calls == {"step": 1}

    status = asyncio.run(handle.status_async())
    assert [attempt.outcome for attempt in status.attempts] == ["failed", "completed"]
    assert [step.kind for step in status.steps] == ["step", "signal", "sleep", "run"]
    assert rig.app.flow_handle(status.steps[-1].flow).result(WAIT) == CHARGE
    assert len([record for record in caplog.records if record.levelno >= logging.WARNING]) == 1


def test_every_run_gets_the_stored_value_with_its_type(rig, caplog):
    seen = []

    async def typed():
        job = current_job()
        seen.append(
            [
                job.step("annotated", pay),
                job.step("partial", functools.partial(pay, 1)),
                job.step("class", functools.partial(Charge, CHARGE.on)),
                job.step("explicit", lambda: pay(), type=Charge),
                await job.step_async("async", pay_async),
                await job.step_async("awaitable", pay_later),
            ]
        )
        await job.wait_for_async("go")

    handle = rig.start(typed)
    rig.suspended(handle)
    assert asyncio.run(rig.app.signal_async("go"))
    handle.result(WAIT)
    assert seen == [[CHARGE] * 6] * 2
    assert caplog.messages == []


def test_a_wait_has_one_outcome_for_good(rig):
    def waiter():
        job = current_job()
        outcomes = [job.wait_for("early", timeout=0)]
        try:
            outcomes.append(job.wait_for("late", timeout=0.05))
        except SignalTimeout:
            outcomes.append("timeout")
        job.wait_for("go")
        return outcomes

    rig.app.signal("early", 1)
    handle = rig.start(waiter)
    if rig._harness is not None:
        rig._harness.run(1)
    until(lambda: len(rig.suspended(handle).steps) == 3)
    rig.app.signal("late", 2)
    rig.app.signal("go")
    assert handle.result(WAIT) == [1, "timeout"]


def test_the_time_until_a_date_may_be_negative_in_a_later_run(rig):
    remaining = [0.05, timedelta(seconds=-1)]

    def reminder():
        current_job().sleep("until", remaining.pop(0))
        with pytest.raises(SignalTimeout):
            current_job().wait_for("never", -1)

    rig.result(reminder, retries=0)


def test_a_stored_value_that_does_not_fit_its_type_is_not_retried(rig):
    child = rig.app.task(name="child")(lambda: "text")
    child._definition.signature.result_type = Charge
    rig.app.signal("paid", "text")
    handlers = {
        "step": lambda: current_job().step("paid", lambda: "text", type=Charge),
        "signal": lambda: current_job().wait_for("paid", type=Charge),
        "run": lambda: current_job().run("paid", child.job()),
    }

    failures = [rig.failure(handler, name=name) for name, handler in handlers.items()]
    assert [(outcomes, "'paid'" in error) for outcomes, error in failures] == [(["dlq"], True)] * 3


def test_a_step_that_raises_can_be_tried_again(rig):
    def persistent():
        with contextlib.suppress(OSError):
            current_job().step("pay", decline)
        return current_job().step("pay", lambda: "paid")

    assert rig.result(persistent) == "paid"


MISUSE = {
    "twice": (lambda job: [job.step("a", list), job.sleep("a", 0)], "'a' is used twice"),
    "step in step": (lambda job: job.step("a", lambda: job.step("b", list)), "'b' begins inside the step 'a'"),
    "wait in step": (lambda job: job.step("a", lambda: job.sleep("b", 1)), "'b' begins inside the step 'a'"),
}


@pytest.mark.parametrize("kind", MISUSE)
def test_misuse_dead_letters_the_job_even_if_it_is_caught(rig, kind):
    misuse, problem = MISUSE[kind]
    rig.app.handler_middleware(lambda job: contextlib.suppress(Exception))
    later = []

    def careless():
        for action in (misuse, lambda job: job.step("later", lambda: later.append(1))):
            with contextlib.suppress(BaseException):
                action(current_job())

    outcomes, error = rig.failure(careless)
    assert (outcomes, later) == (["dlq"], [])
    assert problem in error


def test_an_uncaught_timeout_or_failure_of_a_child_is_not_retried(rig):
    child = rig.app.task(decline, retries=0)

    outcomes, error = rig.failure(lambda: current_job().wait_for("never", 0), name="timeout")
    assert (outcomes, "SignalTimeout" in error) == (["dlq"], True)

    outcomes, error = rig.failure(lambda: current_job().run("child", child.job()), name="parent")
    assert (outcomes, "OSError: declined" in error) == (["dlq"], True)


def test_children_return_and_raise_what_their_handles_do(rig):
    app = rig.app
    good, bad = app.task(pay), app.task(decline, retries=0)

    @app.task
    def count(previous: Outcomes[Charge]) -> int:
        return len(previous)

    async def parent():
        job = current_job()
        assert await job.run_async("list", app.flow([good.job(1), good.job(2)])) == [CHARGE, CHARGE]
        assert await job.run_async("stages", app.flow([good.job()]).then(count.job())) == 1
        assert await job.run_async("empty", app.flow([])) == []

        states = []
        for work in (bad.job(), app.flow(bad.job()).then(good.job()), app.flow([bad.job()], on_failure="continue")):
            try:
                await job.run_async(f"bad {len(states)}", work)
            except JobFailedError as failure:
                assert "declined" in failure.error
                states.append(failure.state)
        return states

    assert rig.result(parent, retries=0) == ["dead_lettered", "failed", "dead_lettered"]
    assert len(list(app.jobs(task=good))) == 3


@pytest.mark.parametrize("ending", ["return", "raise", "step"])
def test_catching_the_unwinding_changes_nothing(rig, ending):
    calls = []

    def greedy():
        job = current_job()
        try:
            return job.wait_for("go")
        except BaseException as error:
            calls.append(type(error))
            if ending == "raise":
                raise ValueError from error
            return job.step("cleanup", lambda: calls.append("cleanup")) if ending == "step" else "caught"

    handle = rig.start(greedy, retries=0)
    assert rig.suspended(handle).result is None
    rig.app.signal("go", "woken")
    assert (handle.result(WAIT), calls) == ("woken", [Suspended])


async def in_task_group(*coroutines):
    async with asyncio.TaskGroup() as group:
        for coroutine in coroutines:
            group.create_task(coroutine)


@pytest.mark.parametrize("together", [asyncio.gather, in_task_group])
def test_async_steps_finish_before_an_older_broker_suspends_the_job(rig, together, without_workflows):
    calls = []

    async def slow(job, turns):
        calls.append(turns)
        while not job.suspending:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        await asyncio.sleep(turns * 0.02)

    async def branch(job, turns):
        await job.step_async(f"slow {turns}", lambda: slow(job, turns))
        await job.step_async(f"next {turns}", pay_async)

    async def concurrent():
        job = current_job()
        await together(job.wait_for_async("go"), branch(job, 1), branch(job, 2))

    handle = rig.start(concurrent, retries=0)
    assert {step.name for step in rig.suspended(handle).steps} == {"go", "slow 1", "slow 2"}
    rig.app.signal("go")
    handle.result(WAIT)
    assert sorted(calls) == [1, 2]


def test_a_failure_waits_for_the_async_steps_beside_it(rig):
    calls = []

    async def concurrent():
        job, began = current_job(), asyncio.Event()

        async def slow():
            calls.append("slow")
            began.set()
            await asyncio.sleep(0.2)

        async def flaky():
            if job.attempt == 1:
                await began.wait()
                raise OSError

        await asyncio.gather(job.step_async("slow", slow), job.step_async("flaky", flaky))
        return job.attempt

    assert (rig.result(concurrent), calls) == (2, ["slow"])


def test_an_error_that_comes_before_the_suspension_fails_the_attempt(rig, without_workflows):
    seen = []

    @rig.app.handler_middleware
    @contextlib.contextmanager
    def observe(job):
        try:
            yield
        finally:
            seen.append(job.suspending)

    child = rig.app.external_task(pay)
    submitting = asyncio.Event()

    async def hasty():
        job, began = current_job(), asyncio.Event()
        rig.app.send_middleware(lambda send: contextlib.nullcontext(submitting.set()))
        assert not seen, "the first run was suspended"

        async def slow():
            began.set()
            while not job.suspending:  # noqa: ASYNC110
                await asyncio.sleep(0.001)

        stepping = asyncio.ensure_future(job.step_async("slow", slow))
        await began.wait()
        asyncio.gather(stepping, job.run_async("child", child.job()), return_exceptions=True)
        await submitting.wait()
        raise OSError("first")

    outcomes, error = rig.failure(hasty, retries=0)
    assert (outcomes, "OSError: first" in error, seen) == (["failed"], True, [False])


def test_a_step_that_is_cancelled_after_its_function_has_returned_is_stored(rig, monkeypatch):
    monkeypatch.setattr("waggle._steps.run._STORE_GRACE", WAIT)
    calls = []

    async def charge():
        calls.append("charge")
        asyncio.current_task().cancel()  # A TaskGroup does this if another of its tasks fails now.

    async def interrupted():
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.create_task(current_job().step_async("charge", charge))
        if current_job().attempt == 1:
            raise OSError

    rig.result(interrupted)
    assert calls == ["charge"]


@pytest.mark.parametrize("is_async", [False, True])
def test_an_error_of_middleware_does_not_replace_the_suspension(rig, is_async):
    @rig.app.handler_middleware
    @contextlib.contextmanager
    def audit(job):
        yield
        results.pop()

    def plain():
        results.append(current_job().sleep("short", 0.05))

    async def in_loop():
        results.append(await current_job().sleep_async("short", 0.05))

    results = []
    rig.result(in_loop if is_async else plain, retries=0)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_step_in_another_thread_finishes_before_an_older_broker_suspends_the_job(rig, is_async, without_workflows):
    def slow(job, began):
        began.set()
        until(lambda: job.suspending)
        threading.Event().wait(0.05)
        return current_job() is job

    def plain():
        job, began = current_job(), threading.Event()
        threads.submit(job.step, "slow", lambda: slow(job, began))
        began.wait(WAIT)
        job.sleep("long", 3600)

    async def in_loop():
        plain()

    with ThreadPoolExecutor(1) as threads:
        steps = rig.suspended(rig.start(in_loop if is_async else plain)).steps
    assert {step.name: step.value for step in steps} == {"slow": True, "long": None}


def test_middleware_sees_no_failure_and_ends_before_the_suspension(rig):
    seen = []

    @rig.app.handler_middleware
    @contextlib.contextmanager
    def observe(job):
        try:
            yield
        except BaseException as error:
            seen.append(error)
            raise
        seen.append((job.suspending, job._settlement.settled))

    handle = rig.start(lambda: current_job().wait_for("go"), name="waiter")
    rig.suspended(handle)
    rig.app.signal("go")
    handle.result(WAIT)
    assert seen == [(True, False), (False, False)]


def test_a_suspended_job_releases_its_key_and_keeps_its_unique_value(rig):
    @rig.app.task
    def ordered(waits: bool):
        return waits and current_job().wait_for("go")

    first = ordered.options(key="k", unique="u").submit(True)
    later = [ordered.options(key="k").submit(False) for _ in range(3)]
    rig.result(pay)
    assert [handle.result(10) for handle in later] == [False] * 3
    assert [len(handle.status().attempts) for handle in later] == [1] * 3
    assert ordered.options(key="k", unique="u").submit(True).duplicate

    rig.app.signal("go", "woken")
    assert first.result(WAIT) == "woken"


def test_cancelling_a_child_fails_its_parent_and_a_detached_child_outlives_its_parent(rig):
    child = rig.app.task(name="child")(lambda: current_job().wait_for("go"))

    def start(name):
        handle = rig.start(lambda: current_job().run("child", child.job(), detach=True), name=name)
        return handle, rig.app.flow_handle(rig.suspended(handle).steps[0].flow)

    parent, flow = start("bereft")
    flow.cancel()
    with pytest.raises(JobFailedError, match="has the state 'cancelled'") as failure:
        parent.result(WAIT)
    assert failure.value.state == "dead_lettered"

    parent, flow = start("cancelled")
    assert parent.cancel() == "cancelled"
    rig.app.signal("go", 7)
    assert (flow.result(WAIT), parent.status().state) == (7, "cancelled")


def test_flows_in_steps_do_not_shift_the_ids_of_others(rig):
    flow = rig.app.flow(rig.app.task(pay).job())
    runs = []

    def submitter():
        job = current_job()
        runs.append([job.step(name, lambda: flow.submit().id) for name in "ab"] + [flow.submit().id])
        if job.attempt == 1:
            raise OSError

    rig.result(submitter)
    assert runs[0] == runs[1]
    assert len(set(runs[0])) == 3


def test_a_name_keeps_its_kind(rig):
    calls = []

    def changed():
        job = current_job()
        if job.attempt == 1:
            job.sleep("was a sleep", 0)
            job.step("was a step", list)
            raise OSError

        for call in (lambda: job.step("was a sleep", lambda: calls.append("ran")), lambda: job.sleep("was a step", 0)):
            with pytest.raises(ConflictError) as refusal:
                call()
            calls.append(refusal.value.code)

    rig.result(changed)
    assert calls == ["step_kind_mismatch"] * 2


def test_a_job_over_the_size_limit_is_dead_lettered_even_if_it_catches_the_error(rig):
    def hoarder():
        with contextlib.suppress(Exception):
            for number in range(9):
                current_job().step(str(number), lambda: "x" * 4_000_000)

    outcomes, error = rig.failure(hoarder)
    assert (outcomes, "32 MiB" in error) == (["dlq"], True)
    steps = next(rig.app.jobs()).handle.status().steps
    assert [(step.value, step.value_omitted) for step in steps] == [(None, True)] * 8


def test_bad_input_is_refused_and_stores_nothing(rig):
    child = rig.app.task(pay)
    mistakes = [
        ("name must have 1 to 256 bytes", lambda job: job.step("", list)),
        ("name must have 1 to 256 bytes", lambda job: job.sleep("é" * 129, 0)),
        ("without control characters", lambda job: job.wait_for("a\x85")),
        ("name must be a str", lambda job: job.step(list, list)),
        ("needs a function, not its result", lambda job: job.step("a", 7)),
        ("await step_async", lambda job: job.step("a", pay_async)),
        ("duration must be at most 90 days", lambda job: job.sleep("a", timedelta(days=90, seconds=1))),
        ("timeout must be between 0", lambda job: job.wait_for("a", float("nan"))),
        ("run takes task.job", lambda job: job.run("a", [child.job()])),
        ("remove id", lambda job: job.run("a", rig.app.flow(child.job(), id="own"))),
        ("delay", lambda job: job.run("a", child.options(delay=1).job())),
        ("name must have", lambda job: rig.app.signal("\n")),
        ("the limit is 4194304", lambda job: rig.app.signal("a", "x" * (4 << 20))),
        ("needs the name of a signal", lambda job: job.wait_for()),
        ("name must have", lambda job: job.wait_for("", name="a")),
        ("name must have", lambda job: job.patched("")),
        ("retries must be an integer from 0 to 100", lambda job: job.step("a", list, retries=101)),
        ("undo of the step 'a' must be a function", lambda job: job.step("a", list, undo=7)),
        ("1 to 16 topics", lambda job: job.receive("a")),
        ("1 to 16 topics", lambda job: job.receive("a", *"abcdefghijklmnopq")),
        ("topic must have 1 to 128 bytes", lambda job: job.receive("a", "t" * 129)),
        ("with a time zone", lambda job: job.receive("a", "t", until=datetime(2030, 1, 1))),
        ("timeout or until", lambda job: job.receive("a", "t", timeout=1, until=datetime.now(UTC))),
        ("unique must not be empty", lambda job: child.find("")),
    ]
    jobs = []

    def clumsy():
        jobs.append(current_job())
        for problem, mistake in mistakes:
            with pytest.raises((InvalidRequestError, TooLargeError), match=problem):
                mistake(current_job())

    handle = rig.start(clumsy, retries=0)
    handle.result(WAIT)
    assert handle.status().steps == ()
    with pytest.raises(InvalidRequestError, match="handler is not running"):
        jobs[0].step("late", list)

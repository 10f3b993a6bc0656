"""A job that fails for good or is cancelled undoes its steps, with brokers and in the harness."""

import asyncio
import contextlib
import logging
from concurrent.futures import ThreadPoolExecutor
from datetime import date

import pytest
from tasks_support import WAIT, until

from waggle import ConflictError, DeadLetter
from waggle.tasks import JobFailedError, current_job


@pytest.fixture
def rig(steps_rig):
    return steps_rig


@pytest.fixture
def undone():
    return []


def book(name, undo):
    return current_job().step(name, lambda: name, undo=undo)


def undos_of(status):
    return [(step.name, step.state) for step in status.steps if step.kind == "undo"]


@pytest.mark.parametrize("error", [OSError("broken"), DeadLetter("broken"), SystemExit("broken")], ids=repr)
def test_the_finished_steps_are_undone_latest_first_after_the_last_attempt(rig, undone, error):
    crashes = []

    def trip():
        job = current_job()
        job.step("day", lambda: date(2030, 1, 2), type=date, undo=undone.append)
        job.step("plain", list)
        with contextlib.suppress(ZeroDivisionError):
            job.step("failed", lambda: 1 / 0, undo=undone.append)
        job.sleep("pause", 0)
        book("hotel", undone.append)
        crashes.append(list(undone))
        raise error

    handle = rig.start(trip, retries=1)
    with pytest.raises(JobFailedError, match="broken"):
        handle.result(WAIT)

    status = handle.status()
    assert (status.state, status.undoing, undone) == ("dead_lettered", False, ["hotel", date(2030, 1, 2)])
    assert undos_of(status) == [("hotel", "completed"), ("day", "completed")]
    assert crashes == [[]] * (1 if isinstance(error, DeadLetter) else 2)


def test_an_undo_gets_the_stored_result_although_the_handler_has_changed_its_own(rig, undone):
    def trip():
        seats = current_job().step("seats", lambda: ["a", "b"], undo=undone.append)
        book(seats.pop(), undone.append)
        raise DeadLetter("broken")

    rig.failure(trip)
    assert undone == ["b", ["a", "b"]]


def test_a_completed_job_undoes_nothing(rig, undone):
    assert (rig.result(lambda: book("a", undone.append), name="trip"), undone) == ("a", [])


def test_a_cancelled_job_keeps_its_unique_value_and_takes_no_message_until_it_is_undone(rig):
    seen = []

    def undo(_):
        with pytest.raises(ConflictError) as refusal:
            handle.send("t")
        seen.extend([refusal.value.code, handle.status().undoing, handle.cancel(), trip.find("u") is not None])

    @rig.app.task
    def trip():
        book("a", undo)
        current_job().receive("never", "t")

    handle = trip.options(unique="u").submit()
    rig.result(lambda: None, name="other")
    rig.suspended(handle)
    assert handle.cancel() == "cancelling"
    assert (handle.wait(WAIT).state, trip.find("u")) == ("cancelled", None)
    assert seen == ["job_ended", True, "cancelling", True]


def test_the_step_that_meets_the_cancellation_is_undone(rig, undone):
    def trip():
        current_job().step("a", lambda: next(rig.app.jobs()).handle.cancel(), undo=undone.append)
        book("b", undone.append)

    assert (rig.start(trip).wait(WAIT).state, undone) == ("cancelled", ["cancelling"])


def test_each_undo_has_the_retries_of_the_task_and_is_stored(rig, undone):
    def flaky(name):
        undone.append(name)
        if undone.count(name) < 3:
            raise OSError("not now")

    def trip():
        book("a", flaky)
        book("b", flaky)
        raise DeadLetter("broken")

    handle = rig.start(trip, retries=2)
    with pytest.raises(JobFailedError, match="broken"):
        handle.result(WAIT)
    assert (undone, undos_of(handle.status())) == (list("bbbaaa"), [("b", "completed"), ("a", "completed")])


def nested(_):
    with contextlib.suppress(BaseException):
        book("inner", None)


@pytest.mark.parametrize(
    ("undo", "problem"),
    [(lambda _: 1 / 0, "ZeroDivisionError"), (nested, "begins inside"), (None, "no longer reaches")],
)
def test_an_undo_that_fails_for_good_makes_a_dead_letter_and_the_others_run(rig, undone, undo, problem):
    def trip():
        book("a", undone.append)
        book("b", undo if current_job().undoing else list)
        book("c", undone.append)
        current_job().wait_for("never")

    handle = rig.start(trip, retries=0)
    rig.suspended(handle)
    handle.cancel()
    with pytest.raises(JobFailedError, match=problem):
        handle.result(WAIT)

    status = handle.status()
    assert (status.state, undone) == ("dead_lettered", ["c", "a"])
    assert undos_of(status) == [("c", "completed"), ("b", "failed"), ("a", "completed")]


def test_nothing_new_begins_while_a_job_is_undone(rig, undone):
    child = rig.app.task(name="child")(lambda: undone.append("child"))

    async def trip():
        job = current_job()
        await job.step_async("first", list)
        if job.undoing:  # A deploy has added these.
            assert not await job.patched_async("patch")
            new = [job.step_async("new", lambda: undone.append("new")), job.run_async("child", child.job())]
            asyncio.gather(*new, job.receive_async("message", "t"), return_exceptions=True)
        await job.step_async("a", lambda: "a", undo=undone.append)
        raise OSError

    status = rig.start(trip, retries=0).wait(WAIT)
    assert (undone, [step.name for step in status.steps]) == (["a"], ["first", "a"])


@pytest.mark.parametrize("form", ["async", "thread", "hidden"])
def test_an_undo_may_be_async_and_belong_to_a_branch_beside_the_failure(rig, undone, form):
    async def undo(result):
        await asyncio.sleep(0)
        undone.append((result, current_job().undoing))

    async def in_loop():
        job, is_booked = current_job(), asyncio.Event()

        async def fail():
            await is_booked.wait()
            raise OSError

        async def branch():
            for name in "ab":
                await job.step_async(name, lambda name=name: name, undo=undo)
            is_booked.set()

        await asyncio.gather(job.step_async("fail", fail), branch())

    def in_threads():
        job, booked = current_job(), []

        def branch():
            booked.extend([job.step(name, lambda name=name: name, undo=undo) for name in "ab"])

        with ThreadPoolExecutor(2) as threads:
            failing = threads.submit(job.step, "fail", lambda: until(lambda: booked) and 1 / 0)
            threads.submit(branch)
            failing.result()

    rig.failure({"async": in_loop, "thread": in_threads, "hidden": lambda: in_loop()}[form], name="trip", retries=0)
    assert undone == [("b", True), ("a", True)]


@pytest.mark.parametrize("place", ["handler", "middleware"])
def test_middleware_and_logs_can_tell_an_undo_from_a_completed_job(rig, undone, place, caplog):
    seen = []

    @rig.app.handler_middleware
    @contextlib.contextmanager
    def observe(job):
        try:
            if place == "middleware":
                book("a", undone.append)
            yield
        finally:
            seen.append((job.suspending, job.undoing))

    def trip():
        if place == "handler":
            with contextlib.suppress(BaseException):
                book("a", undone.append)
        if not current_job().undoing:
            raise OSError
        return "ignored"

    status = rig.start(trip, retries=0).wait(WAIT)
    until(lambda: len(seen) == 2)
    assert (status.state, status.result, undone) == ("dead_lettered", None, ["a"])
    assert seen == [(False, False), (True, True)]
    assert len([record for record in caplog.records if record.levelno >= logging.WARNING]) == 1


def test_a_child_is_undone_when_its_parent_is_cancelled(rig, undone):
    child = rig.app.task(name="child")(lambda: [book("child", undone.append), current_job().wait_for("never")])
    parent = rig.start(lambda: [book("parent", undone.append), current_job().run("c", child.job())], name="parent")
    rig.suspended(parent)
    (listed,) = until(lambda: list(rig.app.jobs(task="child", state="suspended")))

    parent.cancel()
    assert [handle.wait(WAIT).state for handle in (parent, listed.handle)] == ["cancelled"] * 2
    assert sorted(undone) == ["child", "parent"]

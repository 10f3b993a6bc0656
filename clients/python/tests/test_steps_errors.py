"""A later run sees the errors that the first one has acted on, with brokers and in the harness."""

import asyncio
import contextlib
import threading
from collections import Counter
from decimal import Decimal

import pytest
from tasks_support import WAIT

from waggle import tasks
from waggle.tasks import current_job


class Declined(Exception):
    constructed = 0

    def __init__(self, card, *, amount):
        super().__init__(f"{card} was declined")
        self.amount = amount
        Declined.constructed += 1


class Opaque(Exception):
    """Its text needs data that JSON cannot hold."""

    def __init__(self):
        self.lock = threading.Lock()

    def __str__(self):
        return f"locked: {self.lock.locked()}"


@pytest.fixture
def rig(steps_rig):
    return steps_rig


class Effects(Counter):
    def failing(self, name, times=1, error=None):
        """Return a step's function that fails at first."""

        def function():
            self[name] += 1
            if self[name] <= times:
                raise error or OSError("declined")

        return function

    def working(self, name):
        return self.failing(name, times=0)


@pytest.fixture
def effects():
    return Effects()


def test_a_caught_error_is_stored_before_the_handler_goes_on(rig, effects):
    def bill():
        job = current_job()
        try:
            job.step("card", effects.failing("card"))
        except OSError:
            job.step("invoice", effects.working("invoice"))
        job.sleep("pause", 0.05)

    handle = rig.start(bill)
    status = handle.wait(WAIT)
    assert (status.state, effects) == ("completed", {"card": 1, "invoice": 1})
    assert [(step.kind, step.state) for step in status.steps][:2] == [("error", "failed"), ("step", "completed")]
    assert status.steps == handle.status().steps == asyncio.run(handle.wait_async(WAIT)).steps


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_a_stored_error_that_ends_the_handler_is_not_retried(rig, effects, is_wrapped):
    def serve():
        try:
            current_job().step("serve", effects.failing("serve"))
        except OSError as error:
            current_job().step("refund", effects.working("refund"))
            if is_wrapped:
                raise RuntimeError from error
            raise

    outcomes, error = rig.failure(serve)
    assert (outcomes, "declined" in error, effects) == (["dlq"], True, {"serve": 1, "refund": 1})


def test_an_uncaught_error_is_retried_also_while_a_stored_one_is_handled(rig, effects):
    def bill():
        try:
            current_job().step("card", effects.failing("card"))
        except OSError:
            current_job().step("invoice", effects.failing("invoice"))

    rig.result(bill)
    assert effects == {"card": 1, "invoice": 2}


@pytest.mark.parametrize("concurrency", [1, 3])
@pytest.mark.parametrize("return_exceptions", [False, True])
def test_an_uncaught_error_of_a_concurrent_step_is_retried(rig, effects, concurrency, return_exceptions):
    async def pages():
        slots = asyncio.Semaphore(3 if return_exceptions else concurrency)

        async def page(name, function):
            async with slots:
                await current_job().step_async(name, function)

        steps = [page("a", effects.failing("a")), page("b", effects.working("b")), page("c", effects.working("c"))]
        for outcome in await asyncio.gather(*steps, return_exceptions=return_exceptions):
            if outcome is not None:
                raise outcome

    rig.result(pages)
    assert effects == {"a": 2, "b": 1, "c": 1}


@pytest.mark.parametrize("step", ["pay", "é" * 128])
def test_each_try_of_a_name_has_its_own_outcome(rig, effects, step):
    tries = []

    def persistent():
        for number in range(5):
            with contextlib.suppress(OSError):
                current_job().step(step, effects.failing("pay", times=2))
                tries.append(number)
                break
        current_job().sleep("pause", 0.05)

    steps = rig.start(persistent).wait(WAIT).steps
    assert (set(tries), effects) == ({2}, {"pay": 3})
    assert [each.name[-2:] for each in steps[1:3]] == ["#2", "#3"]


ERRORS = [
    Declined("visa", amount=Decimal("1.50")),
    FileNotFoundError(2, "No such file", "a.txt"),
    KeyError(("a", 1)),
    StopIteration(7),
    UnicodeDecodeError("utf-8", b"\xff", 0, 1, "invalid start byte"),
    ValueError("x" * 20_000 + "\0"),
]


def test_a_stored_error_keeps_its_class_and_data(rig, effects):
    runs = []
    errors = [*ERRORS, ExceptionGroup("several", ERRORS[:2])]
    constructed = Declined.constructed

    def collect():
        runs.append([])
        for number, error in enumerate(errors):
            try:
                current_job().step(str(number), effects.failing(number, error=error))
            except Exception as caught:
                runs[-1].append((type(caught), str(caught), repr(caught.args), vars(caught)))
        current_job().step("last", effects.failing("last"))

    rig.result(collect)
    assert runs[0] == runs[1]
    assert (len(runs[0]), Declined.constructed) == (len(errors), constructed)


def test_a_huge_error_is_cut(rig, effects):
    lengths = []

    def verbose():
        try:
            current_job().step("a", effects.failing("a", error=ValueError("\x01\ud800" * 100_000)))
        except ValueError as error:
            lengths.append(len(str(error)))
        current_job().step("b", effects.failing("b"))

    rig.result(verbose)
    assert lengths == [200_000, 8192]


def test_an_error_that_cannot_be_restored_has_a_substitute(rig, effects):
    seen = []

    def tolerant():
        try:
            current_job().step("card", effects.failing("card", error=Opaque()))
        except Exception as error:
            seen.append(error)
        current_job().step("invoice", effects.failing("invoice"))

    rig.result(tolerant)
    assert isinstance(seen[1], tasks.StepFailed)
    assert (seen[1].type, seen[1].message) == (f"{__name__}.Opaque", "locked: False")


def test_a_substitute_must_not_lead_into_another_branch(rig, effects):
    def choosy():
        try:
            current_job().step("card", effects.failing("card", error=Opaque()))
        except Opaque:
            current_job().step("invoice", effects.failing("invoice"))
        except Exception:
            current_job().step("gift", effects.working("gift"))

    outcomes, error = rig.failure(choosy)
    assert (outcomes, effects) == (["failed", "dlq"], {"card": 1, "invoice": 1})
    assert "went on to 'invoice', but now to 'gift'" in error


@pytest.mark.parametrize("reaction", ["return", "read", "raise"])
def test_an_error_that_has_lost_data_must_not_end_the_handler_in_another_way(rig, effects, reaction):
    def choosy():
        error = Opaque() if reaction == "raise" else Declined("visa", amount=object())
        try:
            current_job().step("card", effects.failing("card", error=error))
        except (Opaque, Declined) as caught:
            if reaction == "return" and not hasattr(caught, "amount"):
                return "gave up"
            if reaction == "read":
                assert caught.amount
            current_job().step("invoice", effects.failing("invoice"))

    outcomes, error = rig.failure(choosy)
    assert (outcomes, effects) == (["failed", "dlq"], {"card": 1, "invoice": 1})
    assert "went on to 'invoice', but now to its end" in error


@pytest.mark.parametrize("has_other_step", [True, False])
def test_a_substitute_must_not_lead_into_another_branch_after_a_common_step(rig, effects, has_other_step):
    def choosy():
        job = current_job()
        try:
            job.step("card", effects.failing("card", error=Opaque()))
        except Exception as error:
            job.step("notify", effects.working("notify"))
            if isinstance(error, Opaque):
                job.step("invoice", effects.working("invoice"))
                job.step("ship", effects.failing("ship"))
            elif has_other_step:
                job.step("gift", effects.working("gift"))

    _, error = rig.failure(choosy)
    assert "gift" not in effects
    assert "went on to 'invoice'" in error


@pytest.mark.parametrize("ending", ["timeout", "cancel", "cancel after the function"])
def test_an_abandoned_step_stays_abandoned(rig, effects, ending, monkeypatch):
    async def bill():
        job, began = current_job(), asyncio.Event()

        async def card():
            effects["card"] += 1
            began.set()
            if ending == "cancel after the function":
                asyncio.current_task().cancel()
            elif effects["card"] == 1:
                await asyncio.Event().wait()

        await job.step_async("open", list)
        paying = asyncio.ensure_future(job.step_async("card", card))
        if job.attempt == 1:
            await began.wait()
        if ending == "timeout":
            with contextlib.suppress(asyncio.TimeoutError):
                return await asyncio.wait_for(paying, 0.05)
        else:
            await asyncio.wait([paying], timeout=0.05)
            if paying.done() and not paying.cancelled():
                return paying.result()
            paying.cancel()

        await job.step_async("invoice", effects.failing("invoice"))
        return "invoice"

    assert (rig.result(bill), effects) == ("invoice", {"card": 1, "invoice": 2})


def test_a_timeout_does_not_replace_an_outcome_that_an_earlier_run_has_got(rig, effects):
    async def bill():
        job = current_job()
        try:
            paying = asyncio.ensure_future(job.step_async("card", effects.working("card")))
            if job.attempt == 2:  # Reading the steps takes longer than the handler's timeout.
                await asyncio.sleep(0)
                paying.cancel()
            await paying
        except asyncio.CancelledError:
            return await job.step_async("invoice", effects.working("invoice"))
        await job.step_async("ship", effects.failing("ship"))

    rig.result(bill)
    assert effects == {"card": 1, "ship": 2}


@pytest.mark.parametrize(
    ("value", "problem"),
    [("x" * (4 << 20), "the limit is 4194304"), (object(), "the type object"), (b"x", "as str"), ({1: 2}, "a key")],
    ids=["large", "object", "bytes", "key"],
)
def test_a_result_that_cannot_be_stored_dead_letters_the_job_even_if_it_is_caught(rig, effects, value, problem):
    def mailer():
        with contextlib.suppress(Exception):
            current_job().step("mail", lambda: effects.update(["mail"]) or value)
        with contextlib.suppress(Exception):
            current_job().step("letter", effects.working("letter"))

    outcomes, error = rig.failure(mailer)
    assert (outcomes, problem in error, effects) == (["dlq"], True, {"mail": 1})


def test_a_result_that_does_not_fit_its_type_is_no_error_of_its_step(rig, effects):
    def bill():
        try:
            current_job().step("card", lambda: "text", type=int)
        except Exception:
            current_job().step("invoice", effects.working("invoice"))

    assert (rig.failure(bill)[0], effects) == (["dlq"], {})

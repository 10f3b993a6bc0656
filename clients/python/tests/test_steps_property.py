"""Generated handlers have one history, wherever they are interrupted.

Each step gives another outcome every time it runs. A handler notes what it has seen, and a step or child that begins
acts on the notes from the time of its call. No two actions of a job may rest on different notes about the same thing.

The job gets each message once and in order. If it fails in the end, each stored step is undone, latest first.
"""

import asyncio
import contextlib
import itertools
import random
from collections import Counter, defaultdict
from functools import partial, partialmethod

import pytest

from waggle import ConflictError, DeadLetter
from waggle._testing.model_steps import ModelSteps
from waggle.tasks import App, JobFailedError, SignalTimeout, current_job
from waggle.testing import TaskHarness

CONCURRENT = ["race", "as_completed", "gather", "timeout", "waits", "listen"]
SEQUENTIAL = ["step", "catch", "tries", "retries", "patch"]
WAITS = ["sleep", "signal", "child", "receive"]
MESSAGES = 3


class Flaky(Exception):
    pass


def generate(chance, kinds, length):
    """Return a program: a list of statements, each with two lists of statements as its branches."""
    program = []
    for _ in range(length):
        kind = chance.choice(kinds)
        inner = SEQUENTIAL + WAITS[:3] if kind == "gather" else kinds
        has_branches = length > 1 and kind in ("catch", "gather", "race")
        program.append((kind, *(generate(chance, inner, int(has_branches)) for _ in range(2))))
    return program


def finish(coroutine):
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("it has suspended")


class Trial:
    """One job, which is interrupted at the point with a given number."""

    def __init__(self, seed, is_async, interrupt_at):
        self.seed = seed
        self.is_async = is_async
        self.points = 0
        self.interrupt_at = interrupt_at
        self.crashed_run = None
        self.runs = 0
        self.executions = Counter()
        self.acted_on = defaultdict(set)
        # The steps with an undo in the order of their storage, and the calls of the undos.
        self.stored = {}
        self.undone = []
        self.received = []
        self.is_at_end = False
        self.app = App("shop")
        self.child = self.app.task(name="child", retries=0)(lambda name: self.outcome(name))

    def is_interrupted(self):
        self.points += 1
        return self.points == self.interrupt_at

    def store(self, model, original, request):
        """Crash before or after a store. The rest of that run stores nothing."""
        if self.crashed_run != self.runs and not self.is_interrupted():
            row = original(model, request)
            if request.get("undo"):
                self.stored[row["name"]] = tuple(row["value"])
            if not self.is_interrupted():
                return row
        self.crashed_run = self.runs

        # After the last undo, a worker takes a lost lease for the job's end. The model has no expiry to correct that.
        has_undos_left = "kind" not in request and model._model.job(request["idempotencyKey"]).ending is None
        raise ConflictError("crashed", code="crashed" if has_undos_left else "lease_lost")

    def chance(self, name):
        return random.Random(f"{self.seed} {name} {self.executions[name]}")

    def outcome(self, name):
        self.executions[name] += 1
        if self.executions[name] < 4 and self.chance(name).random() < 0.4:
            raise Flaky(self.executions[name])
        return self.executions[name]

    def act(self, notes):
        for subject, note in notes.items():
            self.acted_on[subject].add(note)

    def undo(self, result):
        self.undone.append(tuple(result))

    def run(self, program, pause_after, fails):
        async def handle():
            self.runs += 1
            run = Run(self)
            for index, statement in enumerate(program):
                await run.block([statement], str(index))
                if index == pause_after:
                    await run.call("sleep", "pause", 1)
            await run.drain()
            self.act(run.notes)
            self.received = run.received
            self.is_at_end = True
            if fails:
                raise DeadLetter("Flaky at the end")

        handler = handle if self.is_async else lambda: finish(handle())
        task = self.app.task(name="generated", retries=100, backoff=0)(handler)
        with pytest.MonkeyPatch.context() as patch, TaskHarness(self.app) as harness:
            for method in (ModelSteps.store, ModelSteps.undo):
                patch.setattr(ModelSteps, method.__name__, partialmethod(lambda *call: self.store(*call), method))

            sent = task.submit()
            for number in range(MESSAGES):
                with contextlib.suppress(ConflictError):  # A stored error has ended the job.
                    sent.send("event", number)
                harness.run(self.chance(f"message {number}").choice([0, 20, 70]))
            return sent.wait()


class Run:
    """Interprets a program once."""

    def __init__(self, trial):
        self.trial = trial
        self.job = current_job()
        self.notes = {}
        self.received = []

    async def call(self, method, *arguments, **options):
        if self.trial.is_async:
            return await getattr(self.job, f"{method}_async")(*arguments, **options)
        return getattr(self.job, method)(*arguments, **options)

    async def block(self, program, path):
        for index, (kind, first, second) in enumerate(program):
            name = f"{path}.{index}"
            await getattr(self, kind)(
                name, partial(self.block, first, f"{name}a"), partial(self.block, second, f"{name}b")
            )
            if self.trial.is_interrupted():
                raise OSError("a failed attempt")

    async def step(self, name, *_, subject=None, may_hang=False, retries=0):
        trial, notes = self.trial, dict(self.notes)

        def plain():
            trial.act(notes)
            return [name, trial.outcome(name)]

        async def in_loop():
            trial.act(notes)
            trial.executions[f"{name} begun"] += 1
            chance = trial.chance(f"{name} begun")
            if may_hang and chance.random() < 0.5:
                await asyncio.Event().wait()
            for _ in range(chance.choice([0, 3, 100])):
                await asyncio.sleep(0)
            return [name, trial.outcome(name)]

        try:
            function = in_loop if trial.is_async else plain
            result = await self.call("step", name, function, retries=retries, undo=trial.undo)
            self.notes[subject or name] = tuple(result)
        except Flaky as error:
            error.note = (subject or name, f"failed {error}")
            raise

    async def caught(self, name, **options):
        try:
            await self.step(name, **options)
        except Flaky as error:
            self.notes.update([error.note])
            return False
        return True

    async def catch(self, name, first, second):
        await (first if await self.caught(name) else second)()

    async def tries(self, name, *_):
        for number in range(3):
            if await self.caught(name, subject=f"{name} try {number}"):
                return

    async def retries(self, name, *_):
        await self.caught(name, retries=1)

    async def patch(self, name, *_):
        self.notes[name] = await self.call("patched", name)

    async def receive(self, name, *_, timeout=30):
        try:
            message = await self.call("receive", name, "event", timeout=timeout)
        except SignalTimeout:
            self.notes[name] = "timed out"
        else:
            self.notes[name] = message.value
            self.received.append(message.value)

    async def drain(self):
        for number in range(MESSAGES - len(self.received)):
            await self.receive(f"rest {number}", timeout=1000)

    async def first_of(self, name, *branches):
        runners = [asyncio.ensure_future(branch) for branch in branches]
        try:
            done, _ = await asyncio.wait(runners, return_when=asyncio.FIRST_COMPLETED)
            (winner,) = {runner.result() or runners.index(runner) for runner in done}
        finally:
            for runner in runners:
                runner.cancel()
                runner.add_done_callback(lambda task: task.cancelled() or task.exception())

        self.notes[name] = winner
        return winner

    async def waits(self, name, *_):
        await self.first_of(
            name, self.receive(f"{name} m", timeout=100), self.sleep(f"{name} s"), self.signal(f"{name} g")
        )
        await self.caught(f"{name} book")

    async def listen(self, name, *_):
        await self.first_of(name, self.named(f"{name} x"), self.receive(f"{name} m"))
        await self.caught(f"{name} book")

    async def sleep(self, name, *_):
        await self.call("sleep", name, 60)
        self.trial.act(self.notes)

    async def signal(self, name, *_):
        try:
            self.notes[name] = await self.call("wait_for", name, 60)
        except SignalTimeout:
            self.notes[name] = "timed out"
            self.trial.app.signal(name, "late")

    async def child(self, name, *_):
        try:
            self.notes[name] = await self.call("run", name, self.trial.child.job(name))
        except JobFailedError:
            self.notes[name] = "failed"
        assert self.trial.executions[name] == 1

    async def named(self, name):
        await self.caught(name)
        return name

    async def race(self, name, first, second):
        winner = await self.first_of(name, self.named(f"{name} x"), self.named(f"{name} y"))
        await (first if winner.endswith("x") else second)()

    async def as_completed(self, name, *_):
        runners = [asyncio.ensure_future(self.named(f"{name} {side}")) for side in "xyz"]
        asyncio.gather(*runners, return_exceptions=True)
        for place, ending in enumerate(asyncio.as_completed(runners)):
            self.notes[f"{name} place {place}"] = await ending
            await self.caught(f"{name} book {place}")

    async def gather(self, name, first, second):
        await asyncio.gather(first(), second(), self.caught(name))

    async def timeout(self, name, *_):
        try:
            await asyncio.wait_for(self.caught(name, may_hang=True), 0.01)
        except TimeoutError:
            self.notes[name] = "abandoned"


@pytest.mark.parametrize(
    ("is_async", "seed"), [*((False, seed) for seed in range(6)), *((True, seed) for seed in range(14))]
)
def test_no_handler_acts_on_two_outcomes(is_async, seed, caplog):
    caplog.set_level("ERROR", "waggle")
    kinds = SEQUENTIAL + WAITS + (CONCURRENT * 2 if is_async else ["catch"])
    program = generate(random.Random(seed), kinds, 3 if is_async else 5)

    for point in itertools.count(1):
        trial = Trial(seed, is_async, point)
        status = trial.run(program, pause_after=point % (len(program) + 1), fails=seed % 2 == 1)

        context = f"interrupted at point {point} of {program}"
        assert {subject: notes for subject, notes in trial.acted_on.items() if len(notes) > 1} == {}, context
        # A branch that runs beside a failed step may store its error before that ends the handler.
        is_final_error = "Flaky" in str(status.attempts) and "gather" in str(program)
        assert trial.is_at_end or is_final_error, f"{context}: {status.attempts[-1].error}"
        assert trial.received == list(range(MESSAGES)) or not trial.is_at_end, context

        # Only the undo at the interruption may run twice.
        undone = [result for result, _ in itertools.groupby(trial.undone)]
        assert undone == ([] if status.state == "completed" else list(reversed(trial.stored.values()))), context
        assert len(trial.undone) <= len(undone) + 1, context
        if trial.points < point:
            break

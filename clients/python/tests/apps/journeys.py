"""Tasks with steps and waits, in two releases, for the tests of the worker command."""

import asyncio
import contextlib
import functools
import os
import signal
import time
from types import SimpleNamespace

from waggle import DeadLetter
from waggle._steps import patience
from waggle.tasks import App, current_job

RELEASE = os.environ.get("JOURNEYS_RELEASE", "1")


def order():
    """Each step returns the release that has run it."""
    job = current_job()
    before, after = {"1": ("abc", ""), "2": ("nca", "z")}[RELEASE]
    results = {name: job.step(name, lambda: RELEASE) for name in before}
    results["go"] = job.wait_for("go")
    return results | {name: job.step(name, lambda: RELEASE) for name in after}


def pid():
    return os.getpid()


def greedy():
    job = current_job()
    try:
        first = job.step("pid", os.getpid)
        job.sleep("pause", 0.05)
        return first == job.run("child", tasks.pid.job()) == os.getpid()
    except BaseException:
        return "caught"


async def gathered():
    job = current_job()
    steps = [job.step_async(name, functools.partial(asyncio.sleep, 0.05, name)) for name in "ab"]
    return await asyncio.gather(*steps, job.sleep_async("pause", 0.1))


def hidden():
    """Stands for a plain decorator around an async function."""
    return gathered()


def patient():
    """Its sleep is longer than its timeout."""
    current_job().sleep("pause", 5.5)
    return current_job().attempt


def stubborn():
    try:
        current_job().sleep("pause", 3600)
    except BaseException:
        while not current_job().cancelled.is_set():
            time.sleep(0.01)


def note(effect):
    """Append a line to a file, which outlasts the process."""
    with open(os.environ["JOURNEYS_EFFECTS"], "a") as effects:
        print(effect, file=effects)


def die_once(place):
    """Kill the process that runs the handler, the first time that it comes here."""
    with contextlib.suppress(FileExistsError):
        os.mkdir(f"{os.environ['JOURNEYS_EFFECTS']}.{place}")
        os.kill(os.getpid(), signal.SIGKILL)


def doomed(ending: str):
    job = current_job()
    for name in "ab":
        job.step(name, lambda name=name: name, undo=lambda result: note(f"{ending}: undo {result}"))
    if ending == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(3600)


def fragile():
    """Its process is killed between messages, and in an undo."""

    def undo(message):
        if message == 1:
            die_once("undo")
        note(f"undo {message}")

    job = current_job()
    for number in range(3):
        message = job.receive(f"event {number}", "event").value
        die_once(number)
        job.step(f"book {number}", lambda message=message: note(f"book {message}") or message, undo=undo)
    raise DeadLetter("it has ended")


def large(size: int):
    job = current_job()
    return job.step("large", lambda: "s" * size) + job.receive("message", "t").value


def listener():
    """It would linger for as long as it may."""
    patience._LINGER_FACTOR = patience._MAX_LINGER = 1e9
    current_job().receive("never", "t")


def define(app):
    tasks = {each.__name__: app.task(retries=0)(each) for each in (order, pid, greedy, gathered, hidden, large)}
    return SimpleNamespace(
        **tasks,
        doomed=app.task(retries=0, timeout=3)(doomed),
        fragile=app.task(retries=9, backoff=0)(fragile),
        listener=app.task(timeout=None)(listener),
        patient=app.task(retries=0, timeout=5)(patient),
        stubborn=app.task(retries=0, timeout=2)(stubborn),
    )


app = App(os.environ.get("JOURNEYS_APP", "journeys"))
tasks = define(app)

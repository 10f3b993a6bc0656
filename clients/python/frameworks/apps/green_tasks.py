"""Tasks in a module that begins with gevent's patches."""

import json
import os

from gevent import monkey

monkey.patch_all(**json.loads(os.environ["PATCHES"]))

# ruff: noqa: E402
import asyncio
import contextlib
import time

import gevent

from waggle import DeadLetter
from waggle.tasks import App, Suspended, current_job

app = App(os.environ["QUEUE"])


@app.task(retries=0)
def plain(text: str) -> int:
    """Django refuses all queries where an event loop seems to run."""
    assert asyncio._get_running_loop() is None
    gevent.joinall([gevent.spawn(time.sleep, 0.01) for _ in range(3)], raise_error=True)
    current_job().progress("slept")
    return len(text)


@app.task(retries=0)
async def awaited() -> int:
    await asyncio.sleep(0.01)
    handle = await plain.submit_async("abc")
    return await handle.result_async()


@app.task(retries=0)
def hidden() -> int:
    return awaited()


@app.task(retries=0)
def nested() -> int:
    return plain.submit("ab").result()


@app.task(retries=0)
def overlapping() -> list[object]:
    job = current_job()
    calls = [(job.sleep, "pause", 0.5), (job.run, "child", plain.job("ab")), (job.step, "step", lambda: 3)]
    return [each.get() for each in [gevent.spawn(outcome_of, *call) for call in calls]]


def outcome_of(function, *arguments):
    """gevent would print the Suspended that ends a greenlet."""
    with contextlib.suppress(Suspended):
        return function(*arguments)


@app.task(retries=0)
def undone() -> None:
    def refuse(charge: int) -> None:
        raise DeadLetter(f"no refund of {charge}")

    current_job().step("charge", lambda: 7, undo=refuse)
    raise DeadLetter


@app.task(retries=0, timeout=0.1)
def patient() -> None:
    current_job().cancelled.wait()
    current_job().raise_if_cancelled()

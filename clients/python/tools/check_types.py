"""Assertions for mypy about the types that users see. Nothing runs this file."""

from datetime import date, datetime
from typing import Any, assert_type

from waggle.tasks import App, Limit, Task, current_job


def steps(app: App, count: Task[[str], int]) -> None:
    """Steps, signals and children have the types of their values."""
    job = current_job()
    assert_type(job.step("a", date.today), date)
    assert_type(job.step("a", lambda: "2030-01-02", type=date), date)
    assert_type(job.wait_for("a"), Any)
    assert_type(job.wait_for("a", 60, type=list[date]), list[date])
    assert_type(job.run("a", count.job("x")), int)
    assert_type(job.run("a", app.flow([count.job("x")])), list[int])


async def async_steps(app: App, count: Task[[str], int]) -> None:
    """The same holds in asyncio."""
    job = current_job()
    assert_type(await job.step_async("a", count.submit("x").result_async), int)
    assert_type(await job.step_async("a", count.submit("x").result_async, type=float), float)
    assert_type(await job.wait_for_async("a", type=date), date)
    assert_type(await job.run_async("a", count.job("x")), int)
    assert_type(await app.signal_async("a"), bool)


async def limits(app: App) -> None:
    """A list may mix both kinds of limit."""
    shared = app.limit("a", rate=1)
    assert_type(app.task(limit=[shared, Limit(concurrency=1)])(date.today), Task[[], date])
    assert_type(await shared.hold_async(1, None), datetime)

"""An empty task on waggle, with default settings. The worker is `python -m waggle.tasks`."""

import asyncio
import logging
import os

import starts

from waggle import Client
from waggle.tasks import App

logging.basicConfig(level=logging.WARNING)

app = App("bench", Client(os.environ["BENCH_URL"]))


@app.task(name="empty")
def empty(job: int) -> None:
    """Only note the start."""
    starts.record(job)


submit = empty.submit
submit_async = empty.submit_async


async def submit_many(jobs: range) -> None:
    """Submit the jobs concurrently, so that they share requests."""
    await asyncio.gather(*map(submit_async, jobs))

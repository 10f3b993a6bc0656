"""The warning about a handler that waits for a job while all slots are busy."""

import asyncio
import contextlib

import pytest
from worker_support import until

from waggle import AsyncClient, AsyncWorker, Client, WaitTimeoutError, Worker

WARNING = "a handler waits for the result of a job"


@contextlib.asynccontextmanager
async def working(client, name, handler, concurrency):
    worker = AsyncWorker(client, name, handler, concurrency=concurrency, handle_signals=False)
    running = asyncio.create_task(worker.run())
    try:
        yield
    finally:
        worker.stop()
        await running


@pytest.mark.parametrize(
    ("concurrency", "suffix", "timeout", "warnings"),
    [(1, "", 0.01, 1), (2, "", 0.01, 0), (1, "-other", 0.01, 0), (1, "", 0, 0)],
)
async def test_only_a_wait_that_needs_a_busy_slot_warns_once(
    urls, name, caplog, concurrency, suffix, timeout, warnings
):
    done = asyncio.Event()

    async def handle(job):
        awaited = await client.queue(name + suffix).submit("awaited", delay=3600)
        for _ in range(2):
            with contextlib.suppress(WaitTimeoutError):
                await awaited.wait(timeout)
        done.set()

    async with AsyncClient(urls) as client, working(client, name, handle, concurrency):
        await client.queue(name).send("waiter")
        await until(done.is_set)

    assert caplog.text.count(WARNING) == warnings


async def test_a_wait_for_a_job_that_has_a_slot_does_not_warn(urls, name, caplog):
    started, done = asyncio.Event(), asyncio.Event()

    async def handle(job):
        if job.data == "awaited":
            started.set()
            await done.wait()
            return

        awaited = await client.queue(name).submit("awaited")
        await started.wait()
        with contextlib.suppress(WaitTimeoutError):
            await awaited.wait(0.01)
        done.set()

    async with AsyncClient(urls) as client, working(client, name, handle, concurrency=2):
        await client.queue(name).send("waiter")
        await until(done.is_set)

    assert WARNING not in caplog.text


def test_a_blocking_worker_warns(urls, name, caplog):
    def handle(job):
        with contextlib.suppress(WaitTimeoutError):
            client.queue(name).submit("awaited").wait(0.01)
        worker.stop()

    with Client(urls) as client:
        client.queue(name).send("waiter")
        worker = Worker(client, name, handle, concurrency=1, handle_signals=False)
        worker.run()

    assert WARNING in caplog.text

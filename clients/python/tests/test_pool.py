"""Several queues on shared handlers."""

import asyncio
import contextlib
import threading
import time

import pytest
from worker_support import DEADLINE, succeed, until

from waggle import AsyncClient, AsyncWorkerPool, Client, DeliveryMismatchError, InvalidRequestError, WorkerPool
from waggle._worker.pace import Pace


@contextlib.asynccontextmanager
async def serving(rig, handler, concurrency, **queues):
    """Each keyword is a queue's suffix and the payload of its jobs, with their number and the queue's options."""
    async with AsyncClient(rig.url) as client:
        pool = AsyncWorkerPool(client, concurrency=concurrency)
        for suffix, (jobs, options) in queues.items():
            rig.push(*[suffix] * jobs, queue=rig.queue + suffix)
            pool.serve(rig.queue + suffix, handler, **options)

        running = asyncio.create_task(pool.run())
        try:
            yield pool
        finally:
            pool.stop()
            await asyncio.wait_for(running, DEADLINE)


class Recorder:
    """A handler that records its starts. Each call then takes a permit."""

    def __init__(self, permits):
        self.started = []
        self._permits = asyncio.Semaphore(permits)

    async def __call__(self, job):
        self.started.append(job.data)
        await self._permits.acquire()

    def release(self):
        for _ in range(1000):
            self._permits.release()


async def test_a_higher_priority_goes_first_even_if_it_is_ready_later(rig):
    rig.intercept = lambda request: time.sleep(0.1) if request.path.endswith("high") else None
    handler = Recorder(1000)

    async with serving(rig, handler, 1, low=(10, {}), high=(10, {"priority": 1})):
        await until(lambda: len(handler.started) == 20)

    assert handler.started == ["high"] * 10 + ["low"] * 10


async def test_a_higher_priority_overtakes_the_jobs_that_wait(rig, monkeypatch):
    monkeypatch.setattr(Pace, "prefetch", lambda self, slots: 2)
    handler = Recorder(0)

    async with serving(rig, handler, 1, low=(5, {}), high=(0, {"priority": 1})) as pool:
        await until(lambda: handler.started)
        rig.push(*["high"] * 10, queue=rig.queue + "high")
        high = pool._scheduler._engines[1]
        await until(lambda: high.slots.waiting and not high._idle)
        handler.release()
        await until(lambda: len(handler.started) == 15)

    assert handler.started[:11] == ["low"] + ["high"] * 10


async def test_weights_divide_the_starts(rig, monkeypatch):
    monkeypatch.setattr(Pace, "prefetch", lambda self, slots: 0)
    handler = Recorder(1000)

    async with serving(rig, handler, 1, light=(20, {}), heavy=(20, {"weight": 3})):
        await until(lambda: len(handler.started) >= 16)

    assert handler.started[:16].count("heavy") == 12


async def test_both_limits_hold_and_an_empty_queue_reserves_nothing(rig, monkeypatch):
    monkeypatch.setattr(Pace, "prefetch", lambda self, slots: slots)
    handler = Recorder(0)
    queues = {"empty": (0, {"priority": 2}), "capped": (9, {"priority": 1, "concurrency": 2}), "rest": (9, {})}

    async with serving(rig, handler, 5, **queues):
        await until(lambda: len(handler.started) >= 5)
        await asyncio.sleep(0.1)
        running = sorted(handler.started)
        handler.release()

    assert running == ["capped"] * 2 + ["rest"] * 3


async def test_a_queue_keeps_its_limit_while_slots_are_free(rig, prefetching):
    handler = Recorder(0)

    async with serving(rig, handler, 5, capped=(9, {"concurrency": 2})):
        await until(lambda: handler.started)
        await asyncio.sleep(0.1)
        running = len(handler.started)
        handler.release()

    assert running == 2


async def test_one_refusal_stops_all_queues(rig):
    rig.push(1)
    rig.remaining("partition")

    async with AsyncClient(rig.url) as client:
        pool = AsyncWorkerPool(client).serve(rig.queue + "other", succeed).serve(rig.queue, succeed, group="g")
        with pytest.raises(DeliveryMismatchError):
            await asyncio.wait_for(pool.run(), DEADLINE)


def test_the_queues_of_a_blocking_pool_share_its_threads(rig):
    rig.push(1)
    threads = []

    def handle(job):
        threads.append(threading.current_thread())
        if len(threads) == 2:
            pool.stop()

    with Client(rig.url) as client:
        pool = WorkerPool(client, concurrency=1).serve(rig.queue, handle, group="a").serve(rig.queue, handle, group="b")
        pool.run()

    assert threads[0] is threads[1]
    with pytest.raises(InvalidRequestError, match="has started"):
        pool.serve("late", handle)


@pytest.mark.parametrize(
    "options",
    [
        {"weight": 0},
        {"weight": 1_000_001},
        {"priority": 0.5},
        {"concurrency": 0},
        {"delivery": "partition"},
        {"group": "g"},
    ],
)
def test_an_invalid_queue_is_refused(urls, options):
    pool = AsyncWorkerPool(AsyncClient(urls)).serve("q", succeed, group="g", weight=1_000_000)

    with pytest.raises(InvalidRequestError, match=next(iter(options))):
        pool.serve("q", succeed, **options)


def test_an_invalid_pool_is_refused(urls):
    with pytest.raises(InvalidRequestError, match="no queue"):
        WorkerPool(Client(urls)).run()
    with pytest.raises(InvalidRequestError, match="concurrency"):
        WorkerPool(Client(urls), concurrency=0)
    with pytest.raises(InvalidRequestError, match="use AsyncWorkerPool"):
        WorkerPool(AsyncClient(urls))

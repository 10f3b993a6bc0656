"""Results, progress and cancellation in workers."""

import asyncio
import json
import threading
from unittest.mock import Mock

import pytest
from worker_support import DEADLINE, ignore_cancellation, reply, until

from waggle import AsyncClient, Client, DeadLetter, InvalidRequestError, JobCancelledError, TooLargeError, WorkerPool
from waggle._reports import Reports
from waggle._worker import lease, slots
from waggle._worker.progress import UnsentProgress
from waggle.testing import run_handler

# With this lease, only progress causes a renewal.
LONG_LEASE = 3600


@pytest.fixture
async def queue(urls, name, monkeypatch):
    monkeypatch.setattr(lease, "_PROGRESS_INTERVAL", 0.01)
    monkeypatch.setattr("waggle._handle.api.POLL_INTERVAL", 0.01)
    async with AsyncClient(urls[0]) as client:
        await client.queue(name).configure_group("g", delivery="key", history_seconds=60)
        yield client.queue(name)


def nested(levels):
    return json.loads("[" * levels + "]" * levels)


def renewals(rig):
    """Return the progress values of each renewal."""
    bodies = [json.loads(request.body) for request in list(rig.requests) if request.is_extension]
    return [[entry["value"] for entry in body.get("progress", ())] for body in bodies]


def outcomes(status):
    return [attempt.outcome for attempt in status.attempts]


async def renew(rig, job):
    """Return when the worker has read the response to a new renewal."""
    for _ in range(2):
        mark = len(rig.requests)
        job.progress(mark)
        await until(lambda mark=mark: [mark] in renewals(rig))


async def test_a_result_goes_with_the_ack_that_settles_the_job(rig, queue):
    async def handle(job):
        value = [job.attempt, 2**70, "é\0"]
        job.set_result(value)
        value.clear()
        if job.data == "commit":
            await rig.client.transaction().ack(job).commit()
        if job.data == "give up":
            raise DeadLetter("bad")
        if job.data == "retry" and job.attempt == 1:
            raise RuntimeError("once")
        return "ignored"

    handles = [await queue.submit(data, group="g") for data in ("return", "commit", "give up", "retry")]
    async with rig.working(handle, backoff=lambda attempt: 0):
        statuses = [await handle.wait(DEADLINE) for handle in handles]

    assert [status.result for status in statuses] == [[attempt, 2**70, "é\0"] for attempt in (1, 1, 1, 2)]
    assert list(map(outcomes, statuses)) == [["completed"], ["completed"], ["dlq"], ["failed", "completed"]]
    assert statuses[3].attempts[0].error == "RuntimeError: once"
    assert "result" not in rig.acks("failed")[0]


async def test_the_largest_results_are_stored_in_bounded_requests(rig, queue):
    values = ["x" * 65534] * 6 + [nested(500)]

    async def handle(job):
        job.set_result(values[job.data])

    handles = await asyncio.gather(*(queue.submit(n, group="g") for n in range(len(values))))
    async with rig.working(handle):
        assert [(await handle.wait(DEADLINE)).result for handle in handles] == values

    assert max(len(request.body) for request in rig.requests) < 200_000


def test_a_value_over_a_limit_raises_in_the_handler():
    def handle(job):
        job.set_result("kept")
        job.progress(1)
        job.progress("x" * 4094)
        with pytest.raises(TooLargeError, match="4194304"):
            job.set_result("é" * ((2 << 20) - 1) + "x")
        with pytest.raises(TooLargeError, match="4096"):
            job.progress("x" * 4095)
        with pytest.raises(InvalidRequestError, match="500 levels"):
            job.set_result(nested(501))

    outcome = run_handler(handle, None)

    assert (outcome.status, outcome.result, outcome.progress) == ("completed", "kept", (1, "x" * 4094))


def test_unsent_progress_is_announced_once():
    reports = Reports(listener=Mock())
    for value in range(3):
        reports.set_progress(value)

    assert reports.listener.announce_progress.call_count == 1
    assert reports.take_progress() == "2"


@pytest.mark.parametrize(("value", "fitting"), [(0, 1000), ("x" * 4094, 32)], ids=["entries", "size"])
def test_the_progress_of_a_renewal_is_bounded_and_takes_turns(value, fitting):
    listener = Mock()
    jobs = [Reports("p", offset, listener) for offset in range(fitting + 1)]
    for job in jobs:
        job.set_progress(value)
    unsent = UnsentProgress()

    unsent.add(jobs)
    assert list(unsent.take()) == jobs[:-1]
    unsent.add(jobs)
    assert next(iter(unsent.take())) is jobs[-1]


async def test_progress_brings_one_renewal_forward_in_each_interval(rig, queue, monkeypatch):
    async def handle(job):
        monkeypatch.setattr(lease, "_PROGRESS_INTERVAL", 3600)
        job.progress("first")
        await until(lambda: shown)
        for value in range(5):
            job.progress(value)
            await submitted.status()

    shown = []
    submitted = await queue.submit(1, group="g")
    async with rig.working(handle, lease=LONG_LEASE):
        await submitted.wait(DEADLINE, on_progress=shown.append)

    assert renewals(rig) == [["first"]]


async def test_a_failed_renewal_is_repeated_without_its_progress(rig, queue):
    async def handle(job):
        job.progress(1)
        await until(lambda: len(renewals(rig)) >= 3)
        rig.worker.stop()

    rig.intercept = lambda request: request.is_extension and len(renewals(rig)) == 1 and reply(503, {})
    rig.push(1)
    await rig.run(handle, lease=4)

    assert renewals(rig)[:3] == [[1], [], [1]]


@pytest.mark.parametrize(("delivery", "commits"), [("key", False), ("key", True), ("partition", False)])
async def test_dropped_reports_are_logged_once(rig, urls, caplog, monkeypatch, delivery, commits):
    monkeypatch.setattr(lease, "_PROGRESS_INTERVAL", 0)
    rig.url = urls[0]  # The proxy drops headers.
    rig.push(1, 2, 3, key="k")

    async def handle(job):
        job.progress(1)
        job.set_result(1)
        await until(lambda: "progress was not stored" in caplog.text)
        if commits:
            await rig.client.transaction().ack(job).commit()
        if job.data == 3:
            rig.worker.stop()

    await rig.run(handle, delivery=delivery)

    assert caplog.text.count("progress was not stored") == 1
    assert caplog.text.count("result was not stored") == 1


@pytest.mark.parametrize("state", ["cancelled", "completed"])
async def test_a_cancelled_handler_keeps_its_lease_until_it_ends(rig, queue, caplog, monkeypatch, state):
    monkeypatch.setattr(slots, "ABANDON_AFTER", 0)
    release = asyncio.Event()
    jobs = {}

    async def handle(job):
        jobs[job.data] = job
        await ignore_cancellation(release)
        if state == "cancelled":
            job.raise_if_cancelled()

    target, other = [await queue.submit(n, group="g", partition="p") for n in range(2)]
    async with rig.working(handle, lease=LONG_LEASE):
        try:
            await until(lambda: len(jobs) == 2)
            assert await target.cancel() == "cancelling"
            await renew(rig, jobs[0])
            assert (await target.status()).cancelling
        finally:
            release.set()

    status = await target.status()
    assert (status.state, outcomes(status)) == (state, [state])
    assert (await other.status()).state == "completed"
    assert isinstance(jobs[0].cancel_reason, JobCancelledError)
    assert caplog.text == ""


async def test_a_cancelled_job_that_was_fetched_ahead_never_starts(rig, queue, prefetching):
    seen = []

    async def handle(job):
        seen.append(job.data)
        if job.data == 0:
            seen.append(await handles[1].cancel())
            await renew(rig, job)

    handles = [await queue.submit(n, group="g", key="k") for n in range(3)]
    async with rig.working(handle):
        await handles[2].wait(DEADLINE)

    status = await handles[1].status()
    assert (status.state, outcomes(status)) == ("cancelled", [])
    assert seen == [0, "cancelling", 2]


async def test_a_cancellation_does_not_interrupt_a_commit(rig, queue):
    proceed = threading.Event()
    jobs = []

    def hold_commit(request):
        if request.path == "/api/v1/transaction":
            proceed.wait(DEADLINE)

    async def handle(job):
        jobs.append(job)
        await rig.client.transaction().ack(job).commit()

    rig.intercept = hold_commit
    submitted = await queue.submit(1, group="g")
    async with rig.working(handle):
        await until(lambda: jobs)
        await submitted.cancel()
        await renew(rig, jobs[0])
        proceed.set()

    assert jobs[0].cancel_reason is None
    assert (await submitted.status()).state == "completed"


async def test_a_stop_abandons_a_cancelled_handler(rig, queue, monkeypatch):
    monkeypatch.setattr(slots, "ABANDON_AFTER", 0)
    release = asyncio.Event()
    jobs = []

    async def handle(job):
        jobs.append(job)
        await ignore_cancellation(release)

    submitted = await queue.submit(1, group="g")
    try:
        async with rig.working(handle, handler_timeout=3600, stop_timeout=0):
            await until(lambda: jobs)
            await submitted.cancel()
            await renew(rig, jobs[0])
        assert (await submitted.status()).state == "cancelled"
    finally:
        release.set()


def test_a_blocking_callback_cancels_a_job_in_a_pool(rig, queue):
    def handle(job):
        while not job.cancelled.wait(0.01):
            job.progress("working")
        job.raise_if_cancelled()

    with Client(rig.url) as client:
        submitted = client.queue(rig.queue).submit(1, group="g")
        pool = WorkerPool(client)
        pool.serve(rig.queue, handle, group="g", stop_timeout=0)
        thread = threading.Thread(target=pool.run)
        thread.start()
        try:
            status = submitted.wait(DEADLINE, on_progress=lambda value: submitted.cancel())
        finally:
            pool.stop()
            thread.join()

    assert (status.state, status.progress, outcomes(status)) == ("cancelled", "working", ["cancelled"])

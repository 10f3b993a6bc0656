"""Batches: one follow-up when all their jobs are done."""

import json
from datetime import timedelta

import pytest
from scripted import pop
from worker_support import until

from waggle import (
    AsyncBatch,
    AsyncClient,
    Batch,
    Client,
    DuplicateError,
    InvalidRequestError,
    PreconditionError,
    Worker,
)


@pytest.fixture
def client(urls):
    with Client(urls[0]) as client:
        yield client


@pytest.fixture
def batch(client, name):
    return Batch(client, name, f"{name}.done")


def follow_ups(urls, batch):
    return [message["data"] for message in pop(urls[0], batch.follow_up_queue)["messages"]]


def timer_of(client, batch):
    return client.timers(batch.follow_up_queue).get(f"batch:{batch.name}")


async def finish_jobs(rig, batch, count):
    finished = []

    async def handle(job):
        await AsyncBatch(rig.client, batch.name, batch.follow_up_queue).finish(job)
        finished.append(job)

    async with rig.working(handle):
        await until(lambda: len(finished) == count)

    # A commit frees the key, so its next job can arrive while the handler still runs. That job is handed back.
    outcomes = [ack for ack in rig.acks() if ack["status"] != "retry" or ack["offset"] == 0]
    assert (rig.open_messages(), outcomes) == ([], [])


async def test_only_the_last_job_sends_the_follow_up(rig, urls, name, client, batch):
    async with AsyncClient(urls) as sender:
        sends = sender.transaction()
        for n in range(5):
            sends.send(name, n)
        assert await AsyncBatch(sender, name, batch.follow_up_queue).start(6, transaction=sends)

    await finish_jobs(rig, batch, 5)
    assert timer_of(client, batch).data == {"batch": name, "timedOut": True}

    rig.push("last", "surplus")
    await finish_jobs(rig, batch, 2)
    assert client.kv("batch").get(f"{name}/left").value == 0
    assert follow_ups(urls, batch) == [{"batch": name, "timedOut": False}]


async def test_a_job_counts_once_and_the_counter_ends_first(rig, name, client, batch):
    batch.start(3, timeout=timedelta(days=30))
    rig.push_items([{"payload": 1, "transactionId": "t", "partition": partition} for partition in "ab"])
    await finish_jobs(rig, batch, 2)

    counter = client.kv("batch").get(f"{name}/left")
    assert counter.value == 2
    assert client.kv("batch").get(f"{name}/job/t").expires_at > counter.expires_at


def test_the_timer_is_due_after_the_counter_has_expired(rig, name):
    with Client(rig.url) as client:
        Batch(client, name, name).start(1, timeout=59.5)

    request = json.loads(rig.requests[-1].body)
    assert (request["kv"][0]["ttlSeconds"], request["timers"][0]["delayMs"]) == (60, 75_000)


async def test_a_job_after_the_timeout_is_only_acknowledged(rig, name, client, batch):
    def expire(request):
        if request.path == "/api/v1/transaction":
            client.kv("batch").delete(f"{name}/left")

    batch.start(1)
    rig.intercept = expire
    rig.push(1, 2, key="k")
    await finish_jobs(rig, batch, 2)

    assert not client.kv("batch").list(name).items
    assert timer_of(client, batch).data["timedOut"]


@pytest.mark.parametrize("delivery", ["key", "partition"])
def test_the_jobs_behind_a_failed_one_run_once(rig, urls, name, client, batch, prefetching, caplog, delivery):
    seen = []

    def handle(job):
        seen.append(job.data)
        if job.data == 1:
            batch.fail(job, ValueError("bad\0"))
        else:
            batch.finish(job)
        if job.data == 3:
            worker.stop()

    batch.start(4)
    rig.push(*range(4), key="k")
    worker = Worker(client, name, handle, group="g", delivery=delivery)
    worker.run()

    assert (seen, caplog.text) == ([0, 1, 2, 3], "")
    assert [letter["errorMessage"] for letter in rig.dead_letters()] == ["ValueError: bad\ufffd"]
    assert client.kv("batch").get(f"{name}/failed").value == 1
    assert follow_ups(urls, batch) == [{"batch": name, "timedOut": False}]


def test_a_repeated_start_changes_nothing(rig, name, client, batch):
    def start(total, transaction_id):
        return batch.start(total, transaction=client.transaction().send(name, total, transaction_id=transaction_id))

    assert [start(1, "a"), start(2, "a"), start(0, "b")] == [True, False, False]
    assert rig.remaining() == [(1, 1)]
    assert timer_of(client, batch).data["timedOut"]


def test_other_failures_of_a_start_are_raised(name, client, batch):
    client.queue(name).send(1, transaction_id="a")
    with pytest.raises(DuplicateError):
        batch.start(1, transaction=client.transaction().send(name, 1, transaction_id="a"))
    with pytest.raises(PreconditionError) as caught:
        batch.start(1, transaction=client.transaction().kv_increment(name, "k", max=0, required=True))
    assert caught.value.index == 0

    for total, timeout in [(-1, 1), (1.5, 1), (1, 0)]:
        with pytest.raises(InvalidRequestError):
            batch.start(total, timeout=timeout)


def test_an_empty_batch_is_done_at_once(urls, name, client, batch):
    transaction = client.transaction()
    assert batch.start(0, transaction=transaction)

    assert follow_ups(urls, batch) == [{"batch": name, "timedOut": False}]
    with pytest.raises(InvalidRequestError, match="start a new one"):
        transaction.commit()

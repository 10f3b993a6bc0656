"""Transactions, the key-value store, timers, schedules and queue options, against real brokers."""

import asyncio
import dataclasses
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from scripted import Server, pop

import waggle
from waggle import AsyncClient, Client, _settlement


@pytest.fixture
def client(urls):
    with Client(urls) as client:
        yield client


def take_job(url, queue):
    popped = pop(url, queue, consumerGroup="g", subscriptionMode="all", delivery="key", batch=1)
    [message] = popped["messages"]
    return SimpleNamespace(
        transaction_id=message["transactionId"],
        partition_id=message["partitionId"],
        lease_id=popped["leaseId"],
        group="g",
        offset=message["offset"],
    )


@pytest.fixture
def settlements(monkeypatch):
    calls = []
    for step in ("begin", "settle", "abort"):
        monkeypatch.setattr(_settlement, step, lambda _, step=step, **options: calls.append(step))
    return calls


def test_kv_writes_and_reads(client, name):
    kv = client.kv(name)
    written = kv.put("a/b", {"n": 2**70}, ttl=timedelta(hours=1))
    entry = kv.get("a/b")
    assert (entry.value, entry.version) == ({"n": 2**70}, written.version)
    assert entry.expires_at > entry.updated_at

    assert kv.put("a/b", 1, if_version=written.version + 1).reason == "version"
    assert not kv.put_if_absent("a/b", 1)
    assert not kv.delete("a/b", if_version=written.version + 1)
    assert kv.delete("a/b", if_version=written.version)
    assert kv.get("a/b") is None

    assert kv.put_if_absent("null", None)
    assert (kv.get("null").value, kv.get("null").expires_at) == (None, None)
    assert kv.increment("n", 2**60 + 1).value == 2**60 + 1
    assert kv.increment("n", max=5).reason == "limit"
    assert kv.increment("m", -1, min=0).reason == "limit"


def test_kv_reads_many_keys_and_lists(client, name):
    kv = client.kv(name)
    for key in ("a1", "a2", "a3", "b"):
        kv.put(key, key)

    assert set(kv.get_many(["a1", *map(str, range(1500)), "b", "b"])) == {"a1", "b"}
    first = kv.list("a", limit=2)
    second = kv.list("a", after=first.next_after)
    assert [entry.value for entry in first.items + second.items] == ["a1", "a2", "a3"]
    assert second.next_after is None
    assert len(kv.list().items) == 4


def test_kv_refuses_bad_input(client, name):
    with pytest.raises(waggle.TooLargeError):
        client.kv(name).put("k", "x" * 70_000)
    with pytest.raises(waggle.InvalidRequestError):
        client.kv("No Such").get("k")
    with pytest.raises(waggle.InvalidRequestError, match="ttl"):
        client.kv(name).put("k", 1, ttl=0)
    with pytest.raises(waggle.InvalidRequestError, match="list of keys"):
        client.kv(name).get_many("key")


async def test_kv_lists_no_expired_keys():
    row = {"key": "k", "value": 1, "version": 1, "updatedAt": "2030-01-01T00:00:00Z", "expired": True}
    async with Server(lambda request: request.reply(200, {"rows": [row], "nextAfter": "k"})) as server:
        async with AsyncClient(server.url) as client:
            assert await client.kv("a").list() == waggle.Page((), "k")


@pytest.mark.parametrize("key", ["plain", ".", "..", "a/../b", "%2F ?#é"])
def test_timers_by_any_key(client, name, key):
    timers = client.timers(f"{name}/..")
    scheduled = timers.schedule(key, {"n": 2**64}, delay=3600, key="k", headers={"a": "b"}, schema_version=3)
    timer = timers.get(key)
    assert (timer.data, timer.key, timer.headers, timer.schema_version) == ({"n": 2**64}, "k", {"a": "b"}, 3)
    assert (timer.message_id, timer.deliver_at) == (scheduled.message_id, scheduled.deliver_at)

    tomorrow = datetime.now(UTC) + timedelta(days=1)
    assert timers.schedule(key, b"\xff", deliver_at=tomorrow).status == "rescheduled"
    assert timers.get(key).data == b"\xff"
    assert [timer.timer_key for timer in timers.list().items] == [key]

    assert (timers.cancel(key), timers.cancel(key), timers.get(key)) == (True, False, None)


def test_a_timer_fires(client, urls, name):
    with pytest.raises(waggle.InvalidRequestError, match="delay"):
        client.timers(name).schedule("t", 1)

    client.timers(name).schedule("t", "due", delay=0)
    assert [message["data"] for message in pop(urls[0], name)["messages"]] == ["due"]


def test_schedules(client, urls, name):
    schedules = client.schedules
    stored = schedules.put(name, cron="0 6 1 1 *", queue=name, timezone="Europe/Berlin", data={"n": 2**64}, key="k")
    assert (stored.data, stored.key, stored.next_at.hour) == ({"n": 2**64}, "k", 5)
    assert schedules.get(name) == stored
    assert name in [schedule.name for schedule in schedules.list(after=name[:-1]).items]

    run = schedules.run(name)
    assert [message["id"] for message in pop(urls[0], name)["messages"]] == [run.message_id]

    replaced = schedules.put(name, cron="@daily", queue=name, data=b"\xff", paused=True, catch_up="none")
    assert (replaced.data, replaced.paused, replaced.catch_up) == (b"\xff", True, "none")

    assert (schedules.delete(name), schedules.delete(name), schedules.get(name)) == (True, False, None)
    with pytest.raises(waggle.NotFoundError):
        schedules.run(name)
    with pytest.raises(waggle.InvalidRequestError, match="payload"):
        schedules.put(name, cron="@daily", queue=name, payload=1)


def test_configure_merges_options(client, name):
    queue = client.queue(name)
    queue.configure(retry_limit=10, dead_letter_retention_seconds=60)
    options = queue.configure(lease_time=5)
    assert (options["retry_limit"], options["lease_time"]) == (10, 5)
    assert queue.configure(**dict.fromkeys(waggle.QueueOptions.__annotations__))["retry_limit"] == 3

    with pytest.raises(waggle.InvalidRequestError, match="retry_limt"):
        queue.configure(retry_limt=1)


async def test_configure_reports_options_that_an_old_broker_ignores():
    async with Server(lambda request: request.reply(200, {"options": {}, "ignored": ["paused"]})) as server:
        async with AsyncClient(server.url) as client:
            with pytest.raises(waggle.UnsupportedError, match="paused"):
                await client.queue("q").configure(paused=True)


def test_a_transaction_commits_everything(client, urls, name, settlements):
    @dataclasses.dataclass
    class Receipt:
        total: int

    client.queue(name).send_many([waggle.Message(n, key="k") for n in range(2)])
    job = take_job(urls[0], name)

    transaction = client.transaction().ack(job).ack(job)
    transaction.send(f"{name}-out", Receipt(5), key="k").send(f"{name}-out", b"\xff", delay=3600)
    transaction.kv_increment(name, "n", 2).kv_get(name, "n").kv_get(name, "absent").kv_delete(name, "other")
    result = transaction.schedule_timer(name, "t", 1, delay=3600).cancel_timer(name, "u").commit()

    assert [sent.status for sent in result.sends] == ["queued", "scheduled"]
    assert [(bool(each), each.value) for each in result.kv] == [(True, 2), (True, 2), (False, None), (False, None)]
    assert [timer.status for timer in result.timers] == ["scheduled", "absent"]
    assert settlements == ["begin", "settle"]
    assert pop(urls[0], f"{name}-out")["messages"][0]["data"] == {"total": 5}
    assert take_job(urls[0], name).offset == job.offset + 1

    with pytest.raises(waggle.InvalidRequestError, match="new one"):
        transaction.commit()


def test_an_ack_is_checked_against_its_lease(client, urls, name, settlements):
    client.queue(name).send(1)
    job = take_job(urls[0], name)
    job.lease_id = "01a2b49e-b53b-7000-8000-000000000001"

    with pytest.raises(waggle.LeaseLostError):
        client.transaction().kv_put(name, "k", 1).ack(job).commit()
    assert client.kv(name).get("k") is None
    assert settlements == ["begin", "abort"]

    job.lease_id = ""
    with pytest.raises(waggle.InvalidRequestError):
        client.transaction().ack(job)


def test_a_job_is_acked_by_one_transaction_only(client, urls, name):
    client.queue(name).send(1)
    job = take_job(urls[0], name)
    client.transaction().kv_increment(name, "n").ack(job).commit()

    with pytest.raises(waggle.LeaseLostError):
        client.transaction().kv_increment(name, "n").ack(job).commit()
    assert client.kv(name).get("n").value == 1


@pytest.mark.parametrize(
    "write",
    [
        lambda tx, name, **options: tx.kv_put_if_absent(name, "k", 2, **options),
        lambda tx, name, **options: tx.kv_put(name, "k", 2, if_version=0, **options),
        lambda tx, name, **options: tx.kv_increment(name, "k", max=1, **options),
        lambda tx, name, **options: tx.kv_delete(name, "k", if_version=0, **options),
    ],
)
def test_a_failed_condition_rolls_a_transaction_back(client, name, write):
    client.kv(name).put("k", 1)
    with pytest.raises(waggle.PreconditionError):
        write(client.transaction().kv_put(name, "effect", 1), name).commit()
    assert client.kv(name).get("effect") is None

    result = write(client.transaction().kv_put(name, "effect", 1), name, required=False).commit()
    assert [each.applied for each in result.kv] == [True, False]


def test_rollbacks_are_typed(client, name):
    client.queue(name).send(1, transaction_id="a")
    with pytest.raises(waggle.DuplicateError):
        client.transaction().send(name, 1, transaction_id="a").commit()

    version = client.kv(name).put("k", "secret").version
    transaction = client.transaction().send(name, 2).kv_put(name, "j", 1).kv_put_if_absent(name, "k", 1, required=True)
    with pytest.raises(waggle.PreconditionError) as caught:
        transaction.commit()
    error = caught.value
    assert (error.index, error.kv_reason, error.version, error.value) == (1, "exists", version, "secret")
    assert "secret" not in str(error)

    client.kv(name).delete("k")
    assert all(transaction.commit().kv)


WRITES = {
    "transaction": lambda client, data: client.transaction().send("q", data).commit(),
    "timer": lambda client, data: client.timers("q").schedule("t", data, delay=1),
    "transaction_timer": lambda client, data: client.transaction().schedule_timer("q", "t", data, delay=1).commit(),
    "schedule": lambda client, data: client.schedules.put("s", cron="@daily", queue="q", data=data),
}


async def test_writes_are_not_repeated():
    async with Server(lambda request: request.drop()) as server, AsyncClient(server.url) as client:
        calls = [WRITES["transaction"](client, 1), WRITES["timer"](client, 1)]
        calls += [client.kv("a").increment("k"), client.schedules.run("s")]
        errors = await asyncio.gather(*calls, return_exceptions=True)
    assert all(error.outcome_unknown for error in errors)
    assert len([each for each in server.requests if each.target != "/api/v1/outcome"]) == len(calls)


async def test_an_old_cluster_gets_no_binary_payload():
    async with Server(lambda request: request.reply(200, [])) as server, AsyncClient(server.url) as client:
        for write in WRITES.values():
            with pytest.raises(waggle.UnsupportedError):
                await write(client, b"x")
    assert {request.target for request in server.requests} == {"/api/v1/push"}


async def test_a_transaction_reports_an_ignored_delay():
    committed = {"success": True, "results": [{"type": "push", "transactionId": "t", "messageId": "m"}]}
    async with Server(lambda request: request.reply(200, committed)) as server, AsyncClient(server.url) as client:
        with pytest.raises(waggle.UnsupportedError, match="ignored the delay"):
            await client.transaction().send("q", 1, delay=1).commit()


async def test_a_cancelled_commit_may_have_acked(settlements):
    job = SimpleNamespace(transaction_id="t", partition_id="p", lease_id="l", group="g", offset=None)
    async with Server() as server, AsyncClient(server.url) as client:
        transaction = client.transaction().ack(job)
        commit = asyncio.create_task(transaction.commit())
        await server.next()
        commit.cancel()
        await asyncio.wait([commit])

        assert settlements == ["begin", "abort"]
        with pytest.raises(waggle.InvalidRequestError, match="new one"):
            await transaction.commit()

import asyncio
import contextlib
import gc
from datetime import UTC, datetime, timedelta

import pytest
from scripted import WAIT, Server, pop, turns

import waggle
from waggle import AsyncClient, Message, _producer, _push
from waggle._message import partition_of

# From keyhash.Partition(id, 16) in Go.
PARTITIONS = {
    "a": 12,
    "ab": 10,
    "abc": 11,
    "abcd": 4,
    "order-7": 1,
    "order-12345": 9,
    "naïve-☃": 7,
    "0123456789abcdef0123456789abcdef": 9,
    "21": 12,
    "foobar": 14,
}
FINALIZED = {"Waggle-Delayed-Push": "true"}


@contextlib.asynccontextmanager
async def connect(*servers):
    """Yield a client that does not wait for its sends when a test fails."""
    client = AsyncClient([server.url for server in servers])
    try:
        yield client
    finally:
        await client._transport.aclose()
        await client._producer.stop()


@pytest.fixture
async def server():
    async with Server() as server:
        yield server


@pytest.fixture
async def client(server):
    async with connect(server) as client:
        yield client


def start(client, data, queue="q", **options):
    return asyncio.create_task(client.queue(queue).send(data, **options))


async def failure_of(call):
    with pytest.raises(waggle.WaggleError) as caught:
        await asyncio.wait_for(call, WAIT)
    return caught.value


async def spool(client, server, data, instance="one", queue="q"):
    send = start(client, data, queue, key="k")
    request = await server.next()
    request.accept("buffered", {"Waggle-Broker": instance} if instance else None)
    assert (await send).status == "buffered"
    return request


async def refuse_as_another_broker(server):
    for _ in range(12):
        request = await server.next()
        assert request.headers["waggle-if-broker"] == "one"
        request.reply(421)


async def test_messages_arrive_as_sent(urls, name):
    async with AsyncClient(urls) as client:
        queue = client.queue(name)
        sent = await queue.send({"n": 2**63 + 1}, key="ana", headers={"a": "é"}, schema_version=2)
        await queue.send(b"\xff\0", partition="scans")
        await queue.send_many([Message(None, partition="rest"), Message(b"", partition="rest", delay=0)])

    first, *rest = sorted(pop(urls[0], name)["messages"], key=lambda message: message["partition"])
    assert (first["data"], first["key"], first["headers"]) == ({"n": 2**63 + 1}, "ana", {"a": "é"})
    assert (first["schemaVersion"], first["id"], first["transactionId"]) == (2, sent.message_id, sent.transaction_id)
    assert [message["data"] for message in rest] == [None, {"base64": ""}, {"base64": "/wA="}]


async def test_concurrent_sends_keep_the_order_of_each_key(urls, name):
    async with AsyncClient(urls) as client:
        await asyncio.gather(*(client.queue(name).send(n, key=f"k{n % 7}") for n in range(1000)))

    messages = pop(urls[0], name)["messages"]
    for key in range(7):
        assert [message["data"] for message in messages if message["key"] == f"k{key}"] == list(range(key, 1000, 7))


async def test_a_transaction_id_selects_the_same_partition_as_in_go(urls, name):
    assert {text: partition_of(text) for text in PARTITIONS} == PARTITIONS

    async with AsyncClient(urls) as client:
        for status in ("queued", "duplicate"):
            results = await client.queue(name).send_many(Message(1, transaction_id=text) for text in PARTITIONS)
            assert {result.status for result in results} == {status}

    stored = {message["transactionId"]: int(message["partition"]) for message in pop(urls[0], name)["messages"]}
    assert stored == PARTITIONS


async def test_delayed_messages_become_timers(urls, name):
    at = datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)
    async with AsyncClient(urls) as client:
        results = await client.queue(name).send_many([Message(1, deliver_at=at), Message(2), Message(3, delay=60)])
        assert [result.status for result in results] == ["scheduled", "queued", "scheduled"]
        assert (await client.timers(name).get(results[0].timer_key)).deliver_at == at


async def test_a_refused_message_fails_only_its_own_send(urls, name):
    async with AsyncClient(urls) as client:
        sends = [client.queue(name).send(n, key="k" * (2000 if n == 11 else 1)) for n in range(30)]
        results = await asyncio.gather(*sends, client.queue(name).send(float("nan")), return_exceptions=True)

    assert [n for n, result in enumerate(results) if isinstance(result, waggle.InvalidRequestError)] == [11, 30]
    assert [message["data"] for message in pop(urls[0], name)["messages"]] == [n for n in range(30) if n != 11]


@pytest.mark.parametrize(
    "options",
    [
        {"deliver_at": datetime(2030, 1, 1)},
        {"delay": 1, "deliver_at": datetime.now(UTC)},
        {"delay": -1},
        {"key": 7},
        {"headers": {"a": 1}},
        {"schema_version": 0},
        {"transaction_id": ""},
    ],
)
async def test_bad_options_are_refused_at_once(client, options):
    assert isinstance(await failure_of(client.queue("q").send(1, **options)), waggle.InvalidRequestError)


async def test_one_request_is_in_flight_and_the_next_is_shared(server, client):
    sends = [start(client, 0)]
    first = await server.next()
    sends += [start(client, 1), start(client, 2)]
    await turns()
    sends += [start(client, 3), start(client, "other", queue="other")]

    other = await server.next()
    assert other.payloads == ["other"]
    other.accept()
    first.accept()

    second = await server.next()
    assert second.payloads == [1, 2, 3]
    assert len({item["partition"] for item in second.items}) == 1
    second.accept()
    assert len({result.transaction_id for result in await asyncio.gather(*sends)}) == 5

    await turns()
    assert not client._producer._lanes


async def test_a_payload_is_encoded_at_the_call(server, client):
    data = [1]
    send = start(client, data)
    data.append(2)

    request = await server.next()
    request.accept()
    await send
    assert request.payloads == [[1]]


async def test_a_retry_repeats_the_ids_and_partitions_of_what_failed(server, client):
    send = asyncio.create_task(client.queue("q").send_many(Message(n) for n in range(2)))
    first = await server.next()
    first.drop()

    second = await server.next()
    assert second.body == first.body
    second.reply(201, [{"status": "failed", "cause": "contention"}, {"status": "queued", "message_id": "m"}])

    third = await server.next()
    assert third.items == first.items[:1]
    third.accept("duplicate")
    assert [result.status for result in await send] == ["duplicate", "queued"]


async def test_a_proxys_refusal_is_retried(server, client):
    send = start(client, 1)
    (await server.next()).reply(404, b"no backend")
    (await server.next()).reply(200, b"[]")
    (await server.next()).accept()
    assert (await send).status == "queued"


async def test_retries_end(server, client, monkeypatch):
    monkeypatch.setattr(_producer, "RETRY_FOR", 0.05)
    server.respond = lambda request: request.accept("failed", cause="spool_full")
    error = await failure_of(start(client, 1))
    assert (error.reason, error.retryable, error.outcome_unknown) == ("spool_full", True, False)


async def test_a_send_to_a_full_queue_fails_at_once(server, client):
    send = start(client, 1)
    (await server.next()).accept("failed", cause="queue_full")
    error = await failure_of(send)
    assert (type(error), error.retryable, error.outcome_unknown) == (waggle.QueueFullError, False, False)


async def test_a_refusal_after_a_lost_response_leaves_the_outcome_unknown(server, client):
    send = start(client, 1)
    (await server.next()).drop()
    (await server.next()).accept("failed", cause="tenant_limit")
    error = await failure_of(send)
    assert isinstance(error, waggle.ForbiddenError) and error.outcome_unknown


async def test_requests_have_a_size_limit(server, client):
    server.respond = lambda request: request.accept()
    messages = [Message(f"{n}" * 400_000) for n in range(5)]
    await asyncio.gather(
        client.queue("q").send_many(messages), *(client.queue("q").send("x" * 600_000) for _ in range(2))
    )
    assert "".join(text[0] for request in server.requests for text in request.payloads) == "01234xx"
    assert max(len(request.body) for request in server.requests) <= 1 << 20


async def test_waiting_sends_have_a_size_limit(server, client, monkeypatch):
    monkeypatch.setattr(_producer, "MAX_WAITING_BYTES", 1000)
    first = start(client, "x" * 2000)
    request = await server.next()

    second = start(client, 1)
    await turns()
    assert second.done()
    error = await failure_of(second)
    assert error.retryable and not error.outcome_unknown

    request.accept()
    await first


async def test_cancelling_a_send_does_not_harm_the_others(server, client):
    sends = [start(client, n) for n in range(2)]
    first = await server.next()
    sends += [start(client, n) for n in (2, 3)]
    await turns()
    sends[0].cancel()
    sends[2].cancel()
    first.accept()

    second = await server.next()
    second.accept()
    assert second.payloads == [3]
    assert [(await sends[n]).status for n in (1, 3)] == ["queued", "queued"]


async def test_delayed_messages_do_not_hold_up_the_others(server, client):
    delayed = start(client, 1, delay=60)
    held = await server.next()

    immediate = start(client, 2)
    (await server.next()).accept()
    await immediate

    held.accept("scheduled", timerKey="t")
    assert (await delayed).timer_key == "t"


async def test_binary_support_is_checked_until_a_broker_confirms_it(server, client):
    checks = [{"Waggle-Compact-Push": "1"}, FINALIZED]
    server.respond = lambda request: request.accept(headers=checks.pop(0))

    with pytest.raises(waggle.UnavailableError):  # An outage is not taken for an old cluster.
        await client._transport.require_binary_support()
    await client._transport.require_binary_support()
    await client._transport.require_binary_support()
    assert len(server.requests) == 2


async def test_an_ignored_delay_is_reported(server, client):
    server.respond = lambda request: request.accept(headers=FINALIZED)
    assert (await failure_of(start(client, 1, delay=60))).code == "delay_ignored"


async def test_an_old_broker_refuses_binary_payloads(server, client):
    send = start(client, b"x")
    request = await server.next()
    assert "payload" not in request.items[0]
    request.reply(400, {"error": 'bad body: items[0]: missing field "payload"'})
    (await server.next()).accept()
    assert isinstance(await failure_of(send), waggle.UnsupportedError)


async def test_spooled_messages_are_resent_before_the_pushes_move(server, client):
    spooled = [await spool(client, server, n) for n in range(2)]
    send = start(client, 2, key="k")
    await refuse_as_another_broker(server)

    copies = await server.next()
    assert copies.items == spooled[0].items + spooled[1].items
    assert "waggle-if-broker" not in copies.headers
    copies.accept("buffered", {"Waggle-Broker": "two"})

    request = await server.next()
    assert (request.payloads, request.headers["waggle-if-broker"]) == ([2], "two")
    request.accept()
    await send

    assert "waggle-if-broker" not in (await spool(client, server, 3)).headers


async def test_a_failed_resend_starts_over(server, client):
    await spool(client, server, 0)
    send = start(client, 1, key="k")
    for status in ("failed", "queued"):
        await refuse_as_another_broker(server)
        copies = await server.next()
        assert copies.payloads == [0]
        copies.accept(status, cause="spool_full")

    (await server.next()).accept()
    assert (await send).status == "queued"


async def test_copies_also_go_first_after_a_broker_that_does_not_name_itself():
    async with Server() as old, Server(lambda request: request.accept()) as new, connect(old, new) as client:
        client._transport.take_down(new.url, "planned")
        await spool(client, old, 0, instance=None)
        await old.stop()
        await start(client, 1, key="k")
    assert [request.payloads for request in new.requests] == [[0], [1]]


@pytest.mark.parametrize(("limit", "value"), [("MAX_COPY_BYTES", 10), ("COPY_LIFETIME", -1)])
async def test_without_copies_the_loss_of_order_is_reported_once(server, client, monkeypatch, limit, value):
    monkeypatch.setattr(_push, limit, value)
    await spool(client, server, 0)
    send = start(client, 1, key="k")
    server.respond = lambda request: request.reply(421) if "waggle-if-broker" in request.headers else request.accept()

    error = await failure_of(send)
    assert isinstance(error, waggle.OrderLostError) and not error.outcome_unknown
    assert (await start(client, 1, key="k")).status == "queued"
    assert client._producer._pusher._copy_bytes == 0


async def test_the_number_of_spooled_queues_is_limited(server, client, monkeypatch):
    monkeypatch.setattr(_push, "MAX_SPOOLED_QUEUES", 2)
    for queue in "abc":
        await spool(client, server, 0, queue=queue)
    assert list(client._producer._pusher._spooled) == ["b", "c"]


async def test_closing_waits_for_sends_and_refuses_new_ones(server, client):
    send = start(client, 1)
    closing = asyncio.create_task(client.aclose())
    request = await server.next()
    late = start(client, 2)
    await turns()
    assert late.done()
    assert isinstance(await failure_of(late), waggle.ClosedError)

    request.accept()
    await closing
    assert (await send).status == "queued"
    assert isinstance(await failure_of(client.kv("a").get("k")), waggle.ClosedError)


async def test_a_cancelled_close_fails_the_sends(server, client):
    send = start(client, 1)
    closing = asyncio.create_task(client.aclose())
    await server.next()
    closing.cancel()

    error = await failure_of(send)
    assert isinstance(error, waggle.ClosedError) and error.outcome_unknown
    await asyncio.wait([closing])
    gc.collect()  # An unclosed connection would warn.


async def test_gathered_sends_may_exceed_the_size_limit(server, client, monkeypatch):
    monkeypatch.setattr(_producer, "MAX_WAITING_BYTES", 1000)
    server.respond = lambda request: request.accept()
    await asyncio.gather(*(client.queue("q").send(n) for n in range(50)))
    assert [request.payloads for request in server.requests] == [list(range(50))]


async def test_a_missing_role_fails_a_batch_with_one_request(server, client):
    server.respond = lambda request: request.reply(403, {"error": "Insufficient permissions"})
    errors = await asyncio.gather(*(client.queue("q").send(n) for n in range(20)), return_exceptions=True)
    assert {type(error) for error in errors} == {waggle.ForbiddenError}
    assert len(server.requests) == 1


async def test_a_delay_beyond_the_limit_fails_only_its_own_send(urls, name):
    async with AsyncClient(urls) as client:
        sends = [client.queue(name).send(1, delay=timedelta(days=days)) for days in (1, 91)]
        accepted, refused = await asyncio.gather(*sends, return_exceptions=True)
    assert accepted.status == "scheduled"
    assert (type(refused), refused.code) == (waggle.ForbiddenError, "timer_horizon_exceeded")

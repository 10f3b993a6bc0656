"""Key-value writes and transactions whose response is lost."""

import asyncio
import time
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
from routing_support import learn, mock_cluster
from scripted import WAIT, Server
from worker_support import until

from waggle import AsyncClient, ClosedError, WaggleError, _outcome, _transport

STORED = {"results": [{"op": "incr", "key": "k", "applied": True, "value": 7, "version": 1}]}
UNKNOWN_COMMIT = {"success": False, "reason": "db_error", "cause": "outcome_unknown", "error": "connection lost"}
NOT_APPLIED = (204, b"", {"Waggle-Outcome": "not-applied"})


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(_transport, "FIRST_PAUSE", 0)


@pytest.fixture
async def server():
    async with Server() as server:
        yield server


@pytest.fixture
async def client(server):
    async with AsyncClient(server.url, token="t0", tenant="acme") as client:
        yield client


def increment(client):
    return asyncio.create_task(client.kv("a").increment("k"))


def id_of(request):
    return request.headers["waggle-request-id"]


async def failure_of(call):
    with pytest.raises(WaggleError) as caught:
        await asyncio.wait_for(call, WAIT)
    return caught.value


@pytest.mark.parametrize("fail", [lambda request: request.drop(), lambda request: request.reply(502)])
async def test_a_stored_response_is_used(server, client, fail):
    call = increment(client)
    write = await server.next()
    fail(write)
    (await server.next()).drop()

    question = await server.next()
    question.reply(200, STORED, {"Waggle-Outcome": "applied"})
    assert (await call).value == 7
    assert (question.method, question.target, id_of(question)) == ("POST", "/api/v1/outcome", id_of(write))
    assert (question.headers["authorization"], question.headers["x-queen-tenant"]) == ("Bearer t0", "acme")


async def test_a_write_that_was_not_applied_is_repeated_with_new_ids_and_fails_with_a_known_outcome(server, client):
    server.respond = lambda request: request.reply(*NOT_APPLIED) if "outcome" in request.target else request.drop()
    error = await failure_of(increment(client))

    assert error.retryable and not error.outcome_unknown
    assert [request.target for request in server.requests] == ["/api/v1/kv", "/api/v1/outcome"] * 3
    assert len(set(map(id_of, server.requests))) == 3


@pytest.mark.parametrize(
    "response",
    [
        (404, {"code": "no_such_route"}),
        (409, {"code": "outcome_unknown"}),
        (503, {"reason": "database_unreachable"}),
        (204, b""),
        (200, STORED),
        (200, STORED, {"Waggle-Outcome": "not-applied"}),
    ],
)
async def test_any_other_response_leaves_the_outcome_unknown(server, client, response):
    server.respond = lambda request: request.reply(*response) if "outcome" in request.target else request.drop()
    error = await failure_of(increment(client))

    assert error.retryable and error.outcome_unknown
    assert [request.target for request in server.requests].count("/api/v1/kv") == 1


@pytest.mark.parametrize("clock", ["monotonic", "time"])
async def test_not_applied_is_not_believed_after_five_minutes(server, client, monkeypatch, clock):
    clocks = SimpleNamespace(monotonic=time.monotonic, time=time.time)
    monkeypatch.setattr(_outcome, "time", clocks)
    call = increment(client)
    (await server.next()).drop()

    question = await server.next()
    setattr(clocks, clock, lambda: getattr(time, clock)() + 301)
    server.respond = lambda request: request.reply(200, STORED)
    question.reply(*NOT_APPLIED)
    assert (await failure_of(call)).outcome_unknown


async def test_a_refusal_that_proves_its_outcome_needs_no_question(server, client):
    server.respond = lambda request: request.reply(503, {"error": "kv_unavailable"})
    assert not (await failure_of(increment(client))).outcome_unknown
    assert {request.target for request in server.requests} == {"/api/v1/kv"}


async def test_a_close_during_the_question_leaves_the_outcome_unknown(server, client):
    call = increment(client)
    (await server.next()).drop()
    (await server.next()).reply(429, b"", {"Retry-After": "1"})
    await client.aclose()

    error = await failure_of(call)
    assert isinstance(error, ClosedError) and error.outcome_unknown


@pytest.mark.parametrize("is_known", [True, False])
async def test_a_transaction_asks_when_its_broker_does_not_know(server, client, is_known):
    call = asyncio.create_task(client.transaction().kv_increment("a", "k").commit())
    (await server.next()).reply(200, UNKNOWN_COMMIT)

    question = await server.next()
    if is_known:
        question.reply(*NOT_APPLIED)
        (await server.next()).reply(200, {"success": True, "results": [{"type": "kv", **STORED["results"][0]}]})
        assert (await call).kv[0].value == 7
    else:
        question.reply(409, {"code": "outcome_unknown"})
        error = await failure_of(call)
        assert (error.reason, error.outcome_unknown) == ("outcome_unknown", True)


async def test_a_write_leaves_a_frozen_broker_at_the_verdict(monkeypatch):
    monkeypatch.setattr("waggle._attempt.PATIENCE", 600)
    async with mock_cluster(2) as (frozen, live), AsyncClient(frozen.url, timeout=600) as client:
        await learn(client, live)
        frozen.is_frozen = True
        live.serve = None
        call = asyncio.create_task(client._transport.request("POST", "/x", repeatable=False, has_receipt=True))

        live.succeed(await live.next(), *NOT_APPLIED)
        live.succeed(await live.next())
        assert not (await call).repeated
    assert [request.target for request in live.served] == ["/api/v1/outcome", "/x"]


@pytest.mark.parametrize("is_applied", [True, False])
@pytest.mark.parametrize("kind", ["write", "transaction"])
async def test_real_brokers_apply_a_write_once(urls, name, kind, is_applied):
    async def forward(request):
        reader, writer = await asyncio.open_connection("127.0.0.1", urlsplit(urls[0]).port)
        lines = "".join(f"{header}: {value}\r\n" for header, value in request.headers.items())
        writer.write(f"POST {request.target} HTTP/1.1\r\n{lines}connection: close\r\n\r\n".encode() + request.body)
        await reader.read()
        writer.close()

    async with Server() as lossy, AsyncClient([lossy.url, urls[1]], discovery=False) as client:
        client._transport.take_down(urls[1], "planned")
        store = client.kv(name)
        commit = client.transaction().kv_increment(name, "k").commit
        call = asyncio.create_task(store.increment("k") if kind == "write" else commit())

        request = await lossy.next()
        if is_applied:
            await forward(request)
        await lossy.stop()
        await until(call.done)

        # The first attempt is refused if it arrives late.
        await forward(request)
        result = await call
        assert (result if kind == "write" else result.kv[0]).value == 1
        assert (await store.get("k")).value == 1

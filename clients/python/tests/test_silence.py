"""Frozen brokers and slow ones, over sockets."""

import asyncio
import time

import pytest
from routing_support import get, is_up, learn, mock_cluster
from scripted import WAIT
from worker_support import hold_loop_until, succeed, until

from waggle import AsyncClient, AsyncWorker, Client, UnavailableError, _attempt, _broker, _transport
from waggle._routing import rules


@pytest.fixture
async def brokers(monkeypatch):
    monkeypatch.setattr(rules, "_QUIET", 0.02)
    async with mock_cluster(2) as brokers:
        yield brokers


@pytest.fixture
async def client(brokers):
    async with AsyncClient(brokers[0].url, timeout=600) as client:
        await learn(client, brokers[1])
        brokers[0].requests.clear()
        yield client


def probes_of(broker):
    return [request for request in broker.requests if request.is_probe]


async def test_all_requests_leave_a_frozen_broker_once(brokers, client, monkeypatch, caplog):
    frozen, live = brokers
    frozen.is_frozen = True
    count = _broker.MAX_LIMITED_REQUESTS
    sent = [asyncio.create_task(get(client, limited=True)) for _ in range(count)]
    await until(lambda: len(frozen.served) == count)

    # These wait for a slot, so they move on although they cannot be repeated.
    waiting = [get(client, limited=True, repeatable=False) for _ in range(10)]
    responses = await asyncio.wait_for(asyncio.gather(*sent, *waiting), WAIT)
    await get(client)

    assert {response.url for response in responses} == {live.url}
    assert [response.repeated for response in responses] == [True] * count + [False] * 10
    assert len(frozen.served) == count
    assert caplog.messages == [f"broker is unavailable: {frozen.url}: it is silent"]


async def test_a_slow_broker_is_waited_for(brokers, client, caplog):
    slow, other = brokers
    slow.serve = None
    call = asyncio.create_task(get(client))
    request = await slow.next()
    await until(lambda: len(probes_of(slow)) > 60)

    request.reply()
    assert (await call).url == slow.url
    assert (other.served, caplog.text) == ([], "")


async def test_a_cancelled_call_checks_its_broker(brokers, client, monkeypatch):
    monkeypatch.setattr(rules, "_QUIET", 600)
    frozen, _ = brokers
    frozen.is_frozen = True
    monkeypatch.setattr(rules, "_LIST_INTERVAL", 600)
    call = asyncio.create_task(get(client, limited=True))
    await until(lambda: frozen.served)
    call.cancel()
    await until(lambda: not is_up(client, frozen.url))
    assert probes_of(frozen)


@pytest.mark.parametrize("responds", [True, False])
async def test_a_request_that_cannot_be_repeated_outlasts_the_verdict(brokers, client, monkeypatch, responds):
    monkeypatch.setattr(_attempt, "PATIENCE", 600 if responds else 1.5)
    frozen, live = brokers
    frozen.is_frozen = True
    began = time.monotonic()
    call = asyncio.create_task(get(client, repeatable=False))
    await until(lambda: not is_up(client, frozen.url))

    if responds:
        await get(client)
        frozen.served[0].reply()
        assert (await call).url == frozen.url
    else:
        with pytest.raises(UnavailableError) as caught:
            await asyncio.wait_for(call, WAIT)
        assert caught.value.outcome_unknown and time.monotonic() - began >= 1.5
    assert len(live.served) == responds


async def test_a_write_outlasts_the_verdict_on_a_broker_that_may_not_tell_outcomes(brokers, client, monkeypatch):
    monkeypatch.setattr(_transport, "PATIENCE", 600)
    frozen, _ = brokers
    frozen.serve = lambda request: request.reply()  # without Waggle-Brokers
    await get(client)

    frozen.is_frozen = True
    call = asyncio.create_task(get(client, repeatable=False, has_receipt=True))
    await until(lambda: not is_up(client, frozen.url))
    await get(client)
    frozen.served[-1].reply()
    assert (await call).url == frozen.url


async def test_such_a_request_probes_a_quiet_route_first(brokers, client, monkeypatch):
    monkeypatch.setattr(rules, "PATIENCE", -1)
    frozen, live = brokers
    frozen.is_frozen = True
    assert (await asyncio.wait_for(get(client, repeatable=False), WAIT)).url == live.url
    assert frozen.served == []


async def test_a_long_poll_leaves_a_frozen_broker(brokers, client, monkeypatch):
    monkeypatch.setattr("waggle._liveness._MIN_AGE", 600)

    def polls_of(broker):
        return [request for request in broker.requests if "waggle-wait-id" in request.headers]

    def serve(request):
        if "/worker-filters" in request.target:
            request.reply(200, {"joined": True})
        elif "waggle-wait-id" not in request.headers:
            request.reply(204, b"")

    for broker in brokers:
        broker.serve = serve
    worker = AsyncWorker(client, "q", succeed, delivery="partition", handle_signals=False)
    running = asyncio.create_task(worker.run())
    await until(lambda: any(map(polls_of, brokers)))

    live, frozen = sorted(brokers, key=lambda broker: len(polls_of(broker)))
    frozen.is_frozen = True
    await until(lambda: polls_of(live))
    worker.stop()
    await running
    assert len(polls_of(frozen)) == 1


async def test_a_blocking_client_leaves_a_frozen_broker(brokers):
    frozen, live = brokers
    frozen.is_frozen = True
    with Client([frozen.url, live.url], timeout=600) as client:
        response = await asyncio.wait_for(asyncio.to_thread(client._call, get), WAIT)
    assert response.url == live.url


async def test_a_held_event_loop_is_no_silence(urls, name, caplog):
    async with AsyncClient(urls) as client:
        request = client._transport.request
        path = f"/api/v1/pop/queue/{name}?wait=true&timeout=2000"
        call = asyncio.create_task(request("GET", path, repeatable=True))
        await asyncio.sleep(0)

        end = time.monotonic() + 2.5
        hold_loop_until(lambda: time.monotonic() > end)
        assert (await call).url == urls[0]
    assert caplog.text == ""

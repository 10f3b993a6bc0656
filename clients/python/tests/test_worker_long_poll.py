"""Long polls: how they end, what proxies do to them, and frozen brokers."""

import asyncio
import contextlib
import itertools
import os
import time
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
from scripted import WAIT, Server
from worker_support import hold_loop_until, reply, succeed, until

from waggle import AsyncClient, AsyncWorker, Client, Worker, _liveness, _long_poll
from waggle._broker import Broker
from waggle._urls import addresses_of, default_tls
from waggle._worker import engine


@pytest.fixture
def no_grace(monkeypatch):
    """Have a stop last until the poll returns."""
    monkeypatch.setattr(engine, "_POP_GRACE", WAIT)


@pytest.fixture
def quick_probes(monkeypatch):
    monkeypatch.setattr(_liveness, "_targets", {})
    for name in ("_INTERVAL", "_MIN_AGE", "_DOUBT_DELAY", "_DOUBT_AGE", "_REPLACE_AFTER"):
        monkeypatch.setattr(_liveness, name, getattr(_liveness, name) / 100)


@pytest.fixture
def clock(monkeypatch):
    """The time by which polls age, which the test sets."""
    clock = SimpleNamespace(now=0, monotonic=lambda: clock.now)
    monkeypatch.setattr(_long_poll, "time", clock)
    return clock


@pytest.fixture
async def server(monkeypatch):
    """Records polls, probes and end requests, and leaves the responses to the test."""
    monkeypatch.setattr(engine, "_POP_GRACE", 0)
    monkeypatch.setattr(engine, "_MIN_EMPTY_POLL", 0)
    monkeypatch.setattr(engine, "retry_delay", lambda failures, longest: 0)

    def respond(request):
        if "waggle-wait-id" in request.headers:
            server.polls.append(request)
        elif request.target == "/health/live":
            server.probes.append(request)
        elif request.target.endswith("/end"):
            server.ends.append(request)
        elif "/worker-filters" in request.target:
            request.reply(200, {"joined": True})
        else:
            request.reply(204, b"")

    async with Server(respond, answers_probes=False) as server:
        server.polls, server.probes, server.ends = [], [], []
        yield server


@contextlib.asynccontextmanager
async def working(url, **options):
    async with AsyncClient(url, **options) as client:
        worker = AsyncWorker(client, "q", succeed, delivery="partition", handle_signals=False)
        running = asyncio.create_task(worker.run())
        try:
            yield worker
        finally:
            worker.stop()
            await running


def broker_at(url):
    addresses = addresses_of([url])
    return Broker(addresses[0], default_tls(addresses))


async def nth(requests, index):
    await until(lambda: len(requests) > index)
    return requests[index]


async def long_poll_waits(rig):
    """Wait until the worker has sent no pop for the length of several short polls."""
    await until(lambda: len(rig.pops()) >= 2)
    for _ in range(50):  # brokers that have just started keep polls short
        count = len(rig.pops())
        await asyncio.sleep(0.15)
        if len(rig.pops()) == count:
            return
    pytest.fail("the polls stay short")


@pytest.mark.parametrize("reports_wait", [True, False])
async def test_an_idle_worker_sends_nothing_and_may_wait_longer_than_its_lease(rig, caplog, monkeypatch, reports_wait):
    if not reports_wait:
        monkeypatch.setattr("worker_support._RETURNED", ["waggle-long-waits"])
    async with rig.working(succeed, lease=1):
        await long_poll_waits(rig)
        rig.requests.clear()
        await asyncio.sleep(0.8)
        assert [request.path for request in rig.requests] in ([], ["/health/live"])

        rig.push(1)
        await until(rig.acks)

    assert [ack["status"] for ack in rig.acks()] == ["completed"]
    before_ack = itertools.takewhile(lambda request: not request.acks, rig.requests)
    assert any(request.is_extension for request in before_ack) != reports_wait
    assert caplog.text == ""


@pytest.mark.parametrize(("waited", "start"), [("3000", 4), ("60000", 10), ("", 1), ("-5", 1), ("nan", 1), ("1, 2", 1)])
def test_a_lease_counts_from_the_reported_wait_but_not_from_the_future(clock, waited, start):
    clock.now = 10
    assert _long_poll._leased_at(1, waited) == start


async def test_another_broker_ends_the_poll_of_a_blocking_worker(rig, urls, no_grace):
    rig.intercept = lambda request: rig.forward(request, urlsplit(urls[1]).netloc) if request.is_end else None
    with Client(rig.url) as client:
        worker = Worker(client, rig.queue, print, group="g")
        running = asyncio.create_task(asyncio.to_thread(worker.run))
        await long_poll_waits(rig)
        worker.stop()
        await asyncio.wait_for(running, 5)

    rig.push(1)
    assert rig.remaining() == [(1, 1)]


async def test_cancelling_many_workers_ends_all_their_polls(rig, urls, no_grace):
    async with AsyncClient(urls) as client:
        workers = [AsyncWorker(client, rig.queue, succeed, group="g", handle_signals=False) for _ in range(150)]
        tasks = [asyncio.create_task(worker.run()) for worker in workers]
        await until(lambda: all(worker._scheduler and worker._scheduler._engines[0]._idle for worker in workers))
        for task in tasks:
            task.cancel()
        _, pending = await asyncio.wait(tasks, timeout=10)
        assert not pending

    rig.push(1)
    assert rig.remaining() == [(1, 1)]


async def test_an_older_broker_keeps_polls_short(rig, no_grace, caplog):
    def act_as_old_broker(request):
        if request.is_end:
            return reply(404, {"code": "no_such_route"})
        request.headers.pop("waggle-wait-id", None)
        if len(rig.pops()) == 3:
            rig.worker.stop()
            assert hold_loop_until(lambda: any(each.is_end for each in rig.requests))
            if request.pop:
                rig.push(1)

    rig.intercept = act_as_old_broker
    await rig.run(succeed)

    assert rig.remaining() == [(1, 1)]
    assert caplog.text == ""


async def test_each_poll_has_its_own_id_and_the_last_filter_version(server):
    async with working(server.url):
        first = await nth(server.polls, 0)
        first.reply(204, b"", {"Waggle-Filter-Version": "v1"})
        second = await nth(server.polls, 1)

    assert "timeout=500" in first.target
    assert first.headers["waggle-wait-timeout"] == "25000"
    assert first.headers["waggle-wait-id"] != second.headers["waggle-wait-id"]
    assert [poll.headers.get("waggle-filter-version") for poll in server.polls] == [None, "v1"]


async def test_the_end_request_is_repeated_with_the_token_of_the_pop(server, no_grace):
    numbers = itertools.count()
    async with working(f"{server.url}/prefix/", token=lambda: f"token{next(numbers)}") as worker:
        poll = await nth(server.polls, 0)
        worker.stop()
        (await nth(server.ends, 0)).reply(401)
        await nth(server.ends, 2)  # the second one gets no response
        poll.reply(204, b"")

    assert {end.target for end in server.ends} == {f"/prefix/api/v1/pop/waits/{poll.headers['waggle-wait-id']}/end"}
    assert server.ends[0].headers["host"] == poll.headers["host"]
    assert [end.headers["authorization"] for end in server.ends[:2]] == ["Bearer token0", "Bearer token0"]


async def test_the_limit_of_an_end_request_covers_connecting(server, monkeypatch):
    broker = broker_at(server.url)
    monkeypatch.setattr(broker._network, "connect", lambda limit: asyncio.Event().wait())
    await asyncio.wait_for(broker.notify("/end", {}, 0.01), WAIT)
    await broker.close()


@pytest.mark.parametrize(
    ("fail", "shortens"),
    [
        (lambda poll: poll.drop(), True),
        (lambda poll: poll.reply(504, b"<html>"), True),
        (lambda poll: poll.reply(408), True),
        (lambda poll: poll.reply(503, {"reason": "draining"}), False),
    ],
)
async def test_polls_are_shorter_for_a_while_after_a_proxy_cuts_two_off(server, clock, fail, shortens):
    async with working(server.url):
        for index in range(2):
            poll = await nth(server.polls, index)
            clock.now += 10
            fail(poll)

        poll = await nth(server.polls, 2)
        clock.now += 600
        poll.reply(204, b"")
        await nth(server.polls, 3)

    waits = [poll.headers["waggle-wait-timeout"] for poll in server.polls]
    assert waits == ["25000", "25000", "5000" if shortens else "25000", "25000"]


@pytest.mark.parametrize(("age", "wait"), [(4, 25), (9, 4.5), (13, 25)])
def test_only_a_later_failure_at_a_similar_age_shortens_polls(clock, age, wait):
    limit = _long_poll.PollLimit()
    clock.now = 10
    for began in (6, 0, 0, 6):
        limit.suspect_cut_off(began)
    assert limit.wait == 25

    clock.now += age
    limit.suspect_cut_off(10)
    assert limit.wait == wait


async def test_clients_share_their_probes(server, quick_probes):
    began = time.monotonic()
    async with working(server.url), working(server.url), working(server.url):
        for index in range(6):
            (await nth(server.probes, index)).reply(200, headers={"Waggle-Long-Waits": "true"})
        await nth(server.polls, 2)

    assert len(server.probes) <= 1 + (time.monotonic() - began) / _liveness._INTERVAL
    assert len(server.polls) == 3


async def test_all_polls_at_a_frozen_broker_are_given_up(server, quick_probes, monkeypatch, caplog):
    monkeypatch.setattr(_liveness, "_PROBE_TIMEOUT", 0.03)
    async with working(server.url, tenant="a"), working(server.url, tenant="b"):
        await until(lambda: {poll.headers["x-queen-tenant"] for poll in server.polls[2:]} == {"a", "b"})

    assert "liveness" in caplog.text
    assert server.polls[-1].headers["waggle-wait-timeout"] == "0"


@pytest.mark.parametrize("status", [200, 404, 502])
@pytest.mark.parametrize("responds", [True, False])
async def test_doubt_ends_a_poll_and_gives_up_a_silent_one(server, quick_probes, monkeypatch, caplog, status, responds):
    monkeypatch.setattr(_liveness, "_INTERVAL", 2 * WAIT)
    monkeypatch.setattr(_liveness, "_DOUBT_AGE", 0)
    monkeypatch.setattr(_liveness, "_DOUBT_DELAY", WAIT if responds else 0.01)
    async with working(server.url):
        poll = await nth(server.polls, 0)
        (await nth(server.probes, 0)).reply(status)
        if responds:
            await nth(server.ends, 0)
            poll.reply(204, b"")
        second = await nth(server.polls, 1)

    assert second.headers["waggle-wait-timeout"] == "25000"
    assert not responds or caplog.text == ""


async def test_doubt_spares_a_young_poll(server, quick_probes, monkeypatch):
    monkeypatch.setattr(_liveness, "_DOUBT_AGE", WAIT)
    async with working(server.url):
        for index in range(3):
            (await nth(server.probes, index)).reply(200)
        assert (len(server.polls), server.ends) == (1, [])


@pytest.mark.parametrize("event", ["close", "fork"])
async def test_a_probe_that_cannot_finish_is_replaced(server, quick_probes, monkeypatch, event):
    monkeypatch.setattr(_liveness, "_INTERVAL", 2 * WAIT)
    other = broker_at(server.url)
    watching = asyncio.create_task(_liveness.until_frozen(other, pytest.fail, pytest.fail))
    await nth(server.probes, 0)
    watching.cancel()

    if event == "fork":
        monkeypatch.setattr(_liveness, "os", SimpleNamespace(getpid=os.getppid))
    async with working(server.url):
        await nth(server.polls, 0)
        if event == "close":
            await other.close()
        await nth(server.probes, 1)
    await other.close()

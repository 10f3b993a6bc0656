"""Concurrent steps share requests, and fall back to their own."""

import asyncio
import json

import pytest
from scripted import turns

from waggle import UnavailableError
from waggle._steps import shared


class Broker:
    """Answers each element with itself, unless it is 0."""

    has_brokers = True

    def __init__(self, monkeypatch, failure=None):
        self.requests = []
        self._failure = failure
        monkeypatch.setattr(shared.api, "request", self._request)

    async def _request(self, transport, method, route, *, body, **options):
        self.requests.append(json.loads(body))
        if self._failure:
            raise self._failure
        return self

    def read(self, convert):
        return convert({part: [item or None for item in items] for part, items in self.requests[-1].items()})

    def share(self, *calls):
        async def all_calls():
            return await asyncio.gather(*(shared.share(self, "q", part, json.dumps(body)) for part, body in calls))

        return asyncio.run(all_calls())


def test_each_call_gets_its_own_element(monkeypatch):
    broker = Broker(monkeypatch)
    assert broker.share(("steps", 1), ("reads", 2), ("steps", 0), ("steps", 3)) == [1, 2, None, 3]
    assert broker.requests == [{"reads": [2], "steps": [1, 0, 3]}]


@pytest.mark.parametrize(
    ("body", "count", "sizes"), [(1, 130, [128, 2]), ("a" * 70_000, 3, [2, 1])], ids=["count", "size"]
)
def test_a_request_is_limited(monkeypatch, body, count, sizes):
    broker = Broker(monkeypatch)
    assert broker.share(*[("steps", body)] * count) == [body] * count
    assert [len(request["steps"]) for request in broker.requests] == sizes


def test_a_failure_sends_all_waiting_calls_on_alone(monkeypatch):
    broker = Broker(monkeypatch, UnavailableError("no broker"))
    assert broker.share(*[("steps", 1)] * 200) == [None] * 200
    assert len(broker.requests) == 1


async def test_jobs_that_began_apart_come_to_share_their_requests(monkeypatch):
    broker = Broker(monkeypatch)
    respond = broker._request

    is_in_flight = asyncio.Event()

    async def after_some_turns(*arguments, **options):
        is_in_flight.set()
        await turns()
        return await respond(*arguments, **options)

    async def job(number):
        for _ in range(3):
            await shared.share(broker, "q", "steps", str(number))

    monkeypatch.setattr(shared.api, "request", after_some_turns)
    first = asyncio.create_task(job(1))
    await is_in_flight.wait()
    await asyncio.gather(first, job(3))
    assert [sorted(request["steps"]) for request in broker.requests] == [[1], [1, 3], [1, 3], [3]]


async def test_a_trickle_of_calls_does_not_hold_a_request_back(monkeypatch):
    lane = shared._Lane()

    async def bring_one(_):
        lane.calls.append(None)

    monkeypatch.setattr(shared.asyncio, "sleep", bring_one)
    await shared._let_answered_join(lane, 100)
    assert len(lane.calls) == shared._MAX_PAUSES

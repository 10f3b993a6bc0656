"""The recording clients, and handlers without a worker."""

import socket
from dataclasses import dataclass, replace
from datetime import timedelta

import pytest
from worker_support import succeed

import waggle
from waggle.testing import AsyncRecordingClient, HandlerOutcome, RecordingClient, run_async_handler, run_handler


@dataclass
class Order:
    items: tuple


@pytest.fixture
def client(monkeypatch):
    monkeypatch.delattr(socket, "socket")
    with RecordingClient() as client:
        yield client


def test_sends_are_recorded_as_a_handler_would_receive_them(client):
    result = client.queue("a").send(Order((2**64, "é")), key="k", headers={"h": "v"}, delay=timedelta(minutes=1))
    client.queue("b").send_many([waggle.Message(b"\xff"), waggle.Message(None)])

    [order] = client.sent("a")
    assert (order.data, order.bytes) == ({"items": [2**64, "é"]}, '{"items":[18446744073709551616,"é"]}'.encode())
    assert (order.key, order.headers, order.delay) == ("k", {"h": "v"}, 60)
    assert (result.status, result.transaction_id) == ("scheduled", order.transaction_id)
    assert [message.data for message in client.sent()] == [order.data, b"\xff", None]

    client.clear()
    assert client.sent() == []


def test_a_failed_send_records_nothing(client):
    with pytest.raises(waggle.InvalidRequestError):
        client.queue("q").send(float("nan"))

    client.fail_sends(waggle.UnavailableError("down"))
    with pytest.raises(waggle.UnavailableError):
        client.queue("q").send(1)
    with pytest.raises(waggle.UnavailableError):
        client.transaction().send("q", 2).commit()

    client.fail_sends(None)
    client.queue("q").send(3)
    client.close()
    with pytest.raises(waggle.ClosedError):
        client.queue("q").send(4)

    assert [message.data for message in client.sent()] == [3]


def test_what_needs_a_broker_fails(client):
    calls = [
        lambda: client.kv("a").get("k"),
        lambda: client.timers("q").cancel("t"),
        client.schedules.list,
        client.queue("q").configure,
        client.transaction().send("q", 1).kv_increment("a", "k").commit,
        waggle.Worker(client, "q", print).run,
    ]
    for call in calls:
        with pytest.raises(waggle.UnsupportedError, match="needs a broker"):
            call()

    assert client.sent() == []


def test_a_transaction_is_recorded_and_completes_its_job(client):
    def handle(job):
        client.transaction().send("q", "never committed")
        client.transaction().send("q", [job.data, job.key, job.attempt], delay=1).ack(job).commit()
        raise ValueError

    assert run_handler(handle, Order((1,)), key="k", attempt=3).status == "completed"
    assert [message.data for message in client.sent()] == [[{"items": [1]}, "k", 3]]


async def test_the_async_client_records():
    async with AsyncRecordingClient() as client:
        outcome = await run_async_handler(lambda job: client.queue("q").send(job.data), b"\0")
        with pytest.raises(waggle.UnsupportedError, match="needs a broker"):
            await waggle.AsyncWorker(client, "q", succeed).run()

    assert outcome == HandlerOutcome("completed")
    assert [message.data for message in client.sent()] == [b"\0"]


@pytest.mark.parametrize(
    ("error", "status", "delay"),
    [
        (ValueError(), "failed", None),
        (waggle.RetryAfter(10**9), "failed", 86_400),
        (waggle.Snooze(0), "retry", 0),
        (waggle.DeadLetter(), "dlq", None),
    ],
)
async def test_an_exception_selects_the_outcome(error, status, delay):
    def handle(job):
        raise error

    async def handle_async(job):
        raise error

    assert run_handler(handle, 1) == HandlerOutcome(status, delay, error)
    assert await run_async_handler(handle_async, 1) == HandlerOutcome(status, delay, error)


async def test_a_mistake_in_the_test_is_raised():
    with pytest.raises(waggle.InvalidRequestError, match="use run_async_handler"):
        run_handler(succeed, 1)
    with pytest.raises(waggle.InvalidRequestError, match="use run_handler"):
        await run_async_handler(repr, 1)
    with pytest.raises(waggle.InvalidRequestError, match="cannot hold a set"):
        run_handler(repr, {1})
    with pytest.raises(waggle.InvalidRequestError, match="attempt"):
        run_handler(repr, 1, attempt=0)


def test_a_job_with_replaced_data_still_reports():
    def handle(job):
        typed = replace(job, data=Order(**job.data))
        typed.progress(1)
        typed.set_result(2)

    assert run_handler(handle, {"items": []}) == HandlerOutcome("completed", result=2, progress=(1,))

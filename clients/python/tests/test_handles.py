"""Job handles: their string form, their requests and their waits; and group settings."""

import asyncio
import base64
import json
import os
import random
import time

import pytest
from scripted import WAIT, Server
from worker_support import until

from waggle import (
    AsyncClient,
    Client,
    DeliveryMismatchError,
    InvalidRequestError,
    NotFoundError,
    UnsupportedError,
    WaitTimeoutError,
    _broker,
)
from waggle._handle import api, slots, wait
from waggle._handle.ref import JobRef, parse_ref
from waggle.testing import RecordingClient

STORED = JobRef("q", "g", id="m").encode()
SPOOLED = JobRef("q", "g", key="k", transaction_id="t", spooled=True).encode()
NO_MESSAGE = (404, {"code": "message_not_found"})
NO_GROUP = (404, {"code": "group_not_found"})
COMPLETED = (200, {"state": "completed", "result": 7})


@pytest.fixture(autouse=True)
def quick_polls(monkeypatch):
    monkeypatch.setattr(api, "POLL_INTERVAL", 0.001)


def text_of(content):
    return "wj1." + base64.urlsafe_b64encode(content).decode().rstrip("=")


def content_of(text):
    return base64.urlsafe_b64decode(text[4:] + "==")


def serving(*responses):
    """Give the responses in turn, and then repeat the last. None drops the connection."""
    rest = list(responses)

    def respond(request):
        response = rest.pop(0) if len(rest) > 1 else rest[0]
        if response is None:
            request.drop()
        else:
            request.reply(*response)

    return Server(respond)


def random_ref(rng):
    def word():
        return "".join(rng.choices('a/"\\<&é\n\0\u2028🐝?~', k=rng.randint(1, 9)))

    if rng.random() < 0.3:
        return JobRef(word(), word(), id=word())
    place = {rng.choice(["key", "partition"]): word()}
    return JobRef(word(), word(), transaction_id=word(), spooled=rng.random() < 0.5, **place)


def test_random_handles_are_restored():
    rng = random.Random(1)
    for _ in range(300):
        ref = random_ref(rng)
        assert parse_ref(ref.encode()) == ref


def test_fuzz_mutated_handles():
    seconds = os.environ.get("WAGGLE_FUZZ_SECONDS")
    rng = random.Random(None if seconds else 2)
    deadline = time.monotonic() + float(seconds or 0.05)
    while time.monotonic() < deadline:
        content = content_of(random_ref(rng).encode())
        at = rng.randrange(len(content))
        insertion = rng.choice([b"", b"\\ud800", b"[" * 2000, b',"id":1', rng.randbytes(1)])
        text = text_of(content[:at] + insertion + content[at + rng.randrange(4) :])

        try:
            ref = parse_ref(text[: rng.choice([None, None, at])])
        except InvalidRequestError:
            continue
        assert parse_ref(ref.encode()) == ref, text


def test_other_text_is_not_a_handle():
    fields = [{}, {"id": 1}, {"id": "m", "key": "k"}, {"id": "m", "spooled": 1}, {"id": "m" * 13_000}]
    texts = [text_of(json.dumps({"queue": "q", "group": "g", **each}).encode()) for each in fields]

    for text in [None, "", "wj1.A", "wj2" + STORED[3:], STORED + "\n", text_of(b"[]"), *texts]:
        with pytest.raises(InvalidRequestError, match="invalid job handle"):
            RecordingClient().job(text)


def test_a_job_whose_handle_is_too_long_is_not_sent():
    client = RecordingClient()
    with pytest.raises(InvalidRequestError, match="shorter transaction_id"):
        client.queue("q").submit(1, transaction_id="t" * 13_000)

    assert client.sent() == []


def test_a_recording_client_records_submit():
    client = RecordingClient()
    handle = client.queue("q").submit(1, group="g", key="k")

    assert [(message.data, message.key) for message in client.sent("q")] == [(1, "k")]
    assert (handle.queue, handle.group) == ("q", "g")
    for call in (handle.status, handle.cancel, handle.wait):
        with pytest.raises(UnsupportedError, match="needs a broker"):
            call()


@pytest.mark.parametrize(
    ("status", "options", "rest"),
    [
        ("queued", {}, '"id":"m"'),
        ("duplicate", {}, '"id":"m"'),
        ("buffered", {}, '"key":"é","transactionId":"t","messageId":"m","spooled":true'),
        ("buffered", {"partition": "p"}, '"partition":"p","transactionId":"t","messageId":"m","spooled":true'),
    ],
)
async def test_the_string_form(status, options, rest):
    async with Server(lambda request: request.accept(status)) as server, AsyncClient(server.url) as client:
        handle = await client.queue("q").submit(1, key="é", transaction_id="t", **options)

    assert str(handle) == text_of(f'{{"queue":"q","group":"__QUEUE_MODE__",{rest}}}'.encode())


def test_a_wait_ends_with_the_reason_of_a_dropped_job(urls, name):
    with Client(urls[0]) as client:
        handle = client.queue(name).submit(1, delay=3600, transaction_id="t")
        timer_key = client.queue(name).send(1, delay=3600, transaction_id="t").timer_key
        client.timers(name).schedule(timer_key, 2, delay=3600)

        status = handle.wait(20)
        assert (status.state, status.reason) == ("dropped", "replaced")


def test_waiting_and_delayed_jobs_are_found_and_cancelled(urls, name):
    with Client(urls[0]) as client, Client(urls[1]) as other:
        queue = client.queue(f"{name}/é")
        queue.configure_group(delivery="key", history_seconds=60)

        for place in [{}, {"key": "a +&"}, {"key": "k", "partition": "p"}]:
            for delay, state in [(None, "unread"), (3600, "delayed")]:
                handle = other.job(str(queue.submit(1, delay=delay, **place)))

                assert handle.status().state == state
                assert handle.cancel() == "cancelled"
                assert handle.wait(WAIT).state == "cancelled"


def test_a_group_that_tracks_no_jobs(urls, name):
    with Client(urls) as client:
        handle = client.queue(name).submit(1, group="g")
        with pytest.raises(NotFoundError, match="start its worker"):
            handle.status()

        client.queue(name).configure_group("g", delivery="partition")
        with pytest.raises(DeliveryMismatchError):
            handle.wait(WAIT)


async def test_a_wait_outlasts_what_can_pass():
    passing = [None, (503,), (429, {"code": "too_many_waits"}), NO_GROUP, NO_MESSAGE, (200, {"state": "leased"})]
    async with serving(*passing, COMPLETED) as server, AsyncClient(server.url) as client:
        status = await client.job(SPOOLED).wait()

    assert status.result == 7
    assert server.requests[-1].target.endswith("/status?key=k&transactionId=t&wait=true&timeout=20000")


@pytest.mark.parametrize(
    ("response", "text"),
    [(NO_GROUP, "no worker of the group 'g'"), ((200, {"state": "ready"}), "state is 'ready'"), ((503,), "HTTP 503")],
)
async def test_a_timeout_says_what_was_awaited(monkeypatch, response, text):
    monkeypatch.setattr(wait, "GRACE", WAIT)
    async with serving(response, COMPLETED) as server, AsyncClient(server.url) as client:
        with pytest.raises(WaitTimeoutError, match=text) as caught:
            await client.job(STORED).wait(0)

    assert (caught.value.last_status is not None) == (response[0] == 200)


async def test_a_silent_broker_does_not_extend_the_timeout(monkeypatch):
    monkeypatch.setattr(wait, "GRACE", 0.02)
    async with Server() as server, AsyncClient(server.url, timeout=5) as client:
        with pytest.raises(TimeoutError, match="no broker has responded"):
            await client.job(STORED).wait(0)


@pytest.mark.parametrize(("interval", "headers"), [(60, {}), (0, {"Retry-After": "60"})])
async def test_polls_are_paced(monkeypatch, interval, headers):
    monkeypatch.setattr(api, "POLL_INTERVAL", interval)
    async with serving((429, {}, headers)) as server, AsyncClient(server.url) as client:
        with pytest.raises(WaitTimeoutError):
            await client.job(STORED).wait(0.15)

    assert len(server.requests) <= 2


async def test_progress_is_shown_when_it_changes():
    shown = asyncio.Queue()
    responses = [(200, {"state": "leased", "progress": value}) for value in (None, 0, 0, 1)]
    async with serving(*responses, (200, {"state": "dropped", "progress": 2})) as server:
        async with AsyncClient(server.url) as client:
            await client.job(STORED).wait(WAIT, on_progress=shown.put)

    assert [shown.get_nowait() for _ in range(shown.qsize())] == [0, 1, 2]
    assert all("wait=false" in request.target for request in server.requests)


@pytest.mark.parametrize("method", ["status", "cancel", "wait"])
async def test_only_a_spooled_job_may_appear_later(method):
    async with serving(NO_MESSAGE, NO_MESSAGE, COMPLETED) as server, AsyncClient(server.url) as client:
        with pytest.raises(NotFoundError):
            await getattr(client.job(STORED), method)()
        await getattr(client.job(SPOOLED), method)()

    assert len(server.requests) == 3


async def test_the_wait_for_a_spool_is_bounded(monkeypatch):
    monkeypatch.setattr(api, "SPOOL_WAIT", 0)
    async with serving(NO_MESSAGE, COMPLETED) as server, AsyncClient(server.url) as client:
        with pytest.raises(NotFoundError):
            await client.job(SPOOLED).status()


@pytest.mark.parametrize(
    ("method", "response"),
    [
        ("cancel", (405,)),
        ("wait", (409, {"code": "migration_required"})),
        ("wait", (200, {})),
    ],
)
async def test_an_old_broker_is_reported(method, response):
    async with serving(response, COMPLETED) as server, AsyncClient(server.url) as client:
        with pytest.raises(UnsupportedError, match="upgrade all brokers"):
            await getattr(client.job(STORED), method)()


async def test_waits_are_limited_and_do_not_starve_sends(monkeypatch):
    monkeypatch.setattr(_broker, "MAX_LIMITED_REQUESTS", 1)
    monkeypatch.setattr(slots, "MAX_LONG_POLLS", 2)
    monkeypatch.setattr(slots, "MAX_SHORT_POLLS", 1)

    async with Server(lambda request: request.body and request.accept()) as server, AsyncClient(server.url) as client:
        waits = asyncio.gather(*(client.job(STORED).wait() for _ in range(6)))
        await until(lambda: len(server.requests) >= 3)
        await client.queue("q").send(1)

        polls = [request for request in server.requests if request.method == "GET"]
        server.respond = lambda request: request.reply(*COMPLETED)
        for poll in polls:
            poll.reply(*COMPLETED)
        assert [status.result for status in await waits] == [7] * 6

    assert sorted("wait=true" in poll.target for poll in polls) == [False, True, True]


async def test_group_settings_are_merged(urls, name):
    given = {"delivery": "key", "max_open": 500, "fair": True, "max_in_flight_per_partition": 2, "history_seconds": 9}
    async with AsyncClient(urls) as client:
        queue = client.queue(name)
        earlier = await queue.submit(1, group="g")
        first = await queue.configure_group("g", **given)
        second = await queue.configure_group("g", max_open=None)

        assert first == {**first, **given}
        assert second == {**first, "max_open": 150_000}
        assert (await earlier.status()).state == "unread"
        with pytest.raises(InvalidRequestError, match="maxOpen"):
            await queue.configure_group("g", max_open=5_000_001)
        with pytest.raises(InvalidRequestError, match="history"):
            await queue.configure_group("g", history=1)


@pytest.mark.parametrize("response", [(405,), (200, {"delivery": "key"})])
async def test_ignored_group_settings_are_reported(response):
    async with serving(response) as server, AsyncClient(server.url) as client:
        with pytest.raises(UnsupportedError, match="upgrade all brokers"):
            await client.queue("q").configure_group("g", fair=True)

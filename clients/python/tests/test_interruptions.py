"""Calls that an exception interrupts: it reaches the caller, and later sends do not overtake theirs."""

import asyncio
import json

import pytest
from scripted import WAIT, Server, turns
from test_producer import connect, start
from test_worker_blocking import run_python
from worker_support import until

from waggle import Client, Message, _connection, _producer, _shared_loop
from waggle._message import encode_item
from waggle.tasks import App

# Sends a signal at each place in turn where Python could run its handler, and prints those that lose the exception.
SIGNAL_EVERYWHERE = """
import builtins, dataclasses, itertools, os, signal, sys, waggle.tasks
waggle.tasks.App.send_middleware = lambda *_: None  # OpenTelemetry catches exceptions itself.
app = waggle.tasks.App(sys.argv[1])
number = signal.Signals[sys.argv[2]]
kind = getattr(builtins, sys.argv[3])

@dataclasses.dataclass
class Photo:
    size: int

@app.task
def resize(photo: Photo | None) -> None:
    pass

def handle(*_):
    global raised
    raised = kind("from the handler")
    raise raised

def interrupt(frame, event, argument):
    global where
    is_entry = getattr(argument, "__name__", "") == "__enter__"
    if event in ("call", "c_return") and not is_entry and next(places) == place:
        where = frame.f_code.co_qualname
        signal.raise_signal(number)

signal.signal(number, handle)
resize.submit(Photo(1))
for place in itertools.count():
    places = itertools.count()
    raised = caught = None
    try:
        sys.setprofile(interrupt)
        resize.submit(Photo(1))
        sys.setprofile(None)
    except Exception as error:
        caught = error
    if raised is None:
        break
    if caught is not raised:
        print(where, repr(caught))

assert place > 100
resize.submit(Photo(1))
"""


@pytest.fixture
async def server():
    async with Server() as server:
        yield server


@pytest.fixture
async def client(server):
    async with connect(server) as client:
        yield client


@pytest.mark.parametrize(
    ("signal", "kind"),
    [
        ("SIGALRM", "TimeoutError"),
        ("SIGTERM", "ConnectionError"),
        ("SIGUSR1", "OSError"),
        ("SIGINT", "RuntimeError"),
        ("SIGVTALRM", "ValueError"),
        ("SIGHUP", "TypeError"),
    ],
)
def test_the_exception_of_a_signal_handler_reaches_the_caller(urls, name, signal, kind):
    assert run_python(urls[0], "-W", "ignore", "-c", SIGNAL_EVERYWHERE, name, signal, kind) == ""


@pytest.mark.parametrize("is_lost_first", [False, True])
async def test_a_cancelled_send_whose_response_is_lost_is_repeated_before_later_ones(server, client, is_lost_first):
    cancelled = start(client, 0, key="k")
    lost = await server.next()
    if is_lost_first:
        lost.drop()
        lost = await server.next()
    cancelled.cancel()
    later = start(client, 1, key="k")
    await turns()
    lost.drop()

    request = await server.next()
    request.accept()
    await later
    assert request.payloads == [0, 1]
    assert request.items[0] == lost.items[0]


async def test_a_cancelled_send_that_was_refused_is_not_repeated(server, client):
    cancelled = start(client, 0)
    refused = await server.next()
    cancelled.cancel()
    later = start(client, 1)
    refused.reply(429)

    request = await server.next()
    request.accept()
    await later
    assert request.payloads == [1]


async def test_a_cancelled_send_is_repeated_only_for_a_while(server, client, monkeypatch):
    items = [encode_item("q", Message(0))]
    cancelled = asyncio.create_task(client._producer.send("q", items, client._producer.deadline(2 * WAIT)))
    lost = await server.next()
    monkeypatch.setattr(_producer, "RETRY_FOR", 0)
    cancelled.cancel()
    lost.drop()

    await until(lambda: not client._producer._lanes)
    assert len(server.requests) == 1


async def test_a_cancelled_send_begins_no_further_part(server, client, monkeypatch):
    monkeypatch.setattr(_producer, "BATCH_BYTES", 1)
    cancelled = asyncio.create_task(client.queue("q").send_many([Message(0), Message(1)]))
    (await server.next()).drop()
    repeated = await server.next()
    cancelled.cancel()
    server.respond = lambda request: request.accept()
    repeated.accept()

    await client.queue("q").send(2)
    assert [request.payloads for request in server.requests] == [[0], [0], [2]]


async def test_a_send_that_is_interrupted_after_its_write_is_repeated_before_later_ones(server, monkeypatch):
    def interrupt(connected):
        if _shared_loop.is_borrowing():
            monkeypatch.undo()
            raise KeyboardInterrupt

    def send():
        with Client(server.url, discovery=False) as client:
            client.queue("q").send("warm")
            monkeypatch.setattr(_connection, "wait_on_own_thread", interrupt)
            with pytest.raises(KeyboardInterrupt):
                while True:
                    client.queue("q").send("interrupted")
            client.queue("q").send("later")

    server.respond = lambda request: request.accept()
    await asyncio.to_thread(send)
    *_, before, last = [item for request in server.requests for item in request.items]
    copies = [item for request in server.requests for item in request.items if item == before]
    assert (before["payload"], last["payload"], len(copies)) == ("interrupted", "later", 2)


def transact(task, app):
    transaction = app.client._async.transaction()
    transaction.send("a.normal", 0, key="k")
    return app._connection.call_async(lambda _: transaction.commit())


SENDS = {
    "push": lambda task, app: task.options(key="k").submit_async(),
    "submit": lambda task, app: task.options(key="k", unique="u").submit_async(),
    "flows": lambda task, app: app.flow(task.options(key="k").job()).submit_async(),
    "transaction": transact,
}


@pytest.mark.parametrize(
    ("first", "second"),
    [("submit", "push"), ("flows", "push"), ("transaction", "push"), ("push", "submit"), ("submit", "transaction")],
)
async def test_any_kind_of_send_waits_for_a_cancelled_one(server, first, second):
    app = App("a", Client(server.url, discovery=False))
    task = app.task(name="t")(lambda: None)
    declaring = asyncio.create_task(task.submit_async())
    (await server.next()).reply()
    (await server.next()).accept()
    await declaring

    cancelled = asyncio.create_task(SENDS[first](task, app))
    held = await server.next()
    cancelled.cancel()
    later = asyncio.create_task(SENDS[second](task, app))
    await turns()

    # A call that needs a new connection arrives after one that began earlier and did not wait.
    marker = asyncio.create_task(asyncio.to_thread(app.client.queue("other").send, 0))
    request = await server.next()
    assert json.loads(request.body)["items"][0]["queue"] == "other"
    request.accept()
    await marker

    held.reply(400)
    request = await server.next()
    request.reply(400)
    await asyncio.gather(later, return_exceptions=True)
    await asyncio.to_thread(app.client.close)
    assert (first in held.target, second in request.target) == (True, True)

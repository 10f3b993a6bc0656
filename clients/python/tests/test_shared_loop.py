"""Blocking calls that run on their caller's thread, and what may happen to them there."""

import asyncio
import threading

import pytest
from scripted import WAIT, Server, pop
from test_worker_blocking import run_python
from worker_support import until

from waggle import Client, ClosedError, UnavailableError, _connection, _shared_loop
from waggle.tasks import App

# As a finalizer may, the action runs while the main thread waits for a response.
IN_A_CALL = """
import os, select, sys, waggle
waggle._shared_loop.OWN_WAIT = 60
client = waggle.Client(os.environ["WAGGLE_URL"])
queue = client.queue(sys.argv[1])
real_poll = select.poll

class Poll:
    def __init__(self):
        self.real = real_poll()
        self.register = self.real.register

    def poll(self, limit):
        select.poll = real_poll
        {action}
        return self.real.poll(limit)

queue.send("first")
select.poll = Poll
while select.poll is Poll:
    queue.send("interrupted", transaction_id="once")
client.close()
"""

# Prints whether the main thread borrows the loop, before and after a change.
MAIN_THREAD_BORROWS = """
import os, signal, sys, threading, waggle
client = waggle.Client(os.environ["WAGGLE_URL"])
client.queue(sys.argv[1]).send("first")
loop = client._loop._current()[1]._loop

def borrows():
    while loop._ready or loop._lock.locked():
        pass
    return loop.borrow(lambda: None)

while not borrows():
    pass
{change}
print(any(borrows() for _ in range(1000)))
client.close()
"""

# A profile function stands in for a signal handler. Python runs those when a function begins, and after any C function
# but `__enter__`.
INTERRUPTED_EVERYWHERE = """
import itertools, os, sys, waggle
waggle._shared_loop.OWN_WAIT = 60
client = waggle.Client(os.environ["WAGGLE_URL"])
queue = client.queue(sys.argv[1])

for place in itertools.count():
    places = itertools.count()

    def interrupt(frame, event, argument):
        is_entry = getattr(argument, "__name__", "") == "__enter__"
        if event in ("call", "c_return") and not is_entry and next(places) == place:
            raise KeyboardInterrupt

    queue.send(place, key="k")
    while not client._loop._current()[1]._loop.borrow(lambda: None):
        pass
    try:
        sys.setprofile(interrupt)
        queue.send("interrupted", key="other")
        sys.setprofile(None)
    except KeyboardInterrupt:
        continue
    if next(places) <= place:
        break

client.close()
print(place)
"""


@pytest.fixture(autouse=True)
def patient_borrowers(monkeypatch):
    monkeypatch.setattr(_shared_loop, "OWN_WAIT", WAIT)


@pytest.fixture
def threads(monkeypatch):
    """The threads on which the exchanges of callers have ended."""
    seen = []
    exchange = _connection.Connection.exchange

    async def record(connection, request, attempt, *arguments):
        response = await exchange(connection, request, attempt, *arguments)
        if not attempt.is_background:
            seen.append(threading.current_thread())
        return response

    monkeypatch.setattr(_connection.Connection, "exchange", record)
    return seen


def when_idle(client, call):
    """Make a call once the loop's thread has nothing to do."""
    loop = client._loop._current()[1]._loop
    while not loop.borrow(lambda: None):
        pass
    return call()


async def warm_up(server, client):
    call = asyncio.create_task(asyncio.to_thread(client.queue("q").send, "warm"))
    (await server.next()).accept()
    await call


def start(client, data):
    return asyncio.create_task(asyncio.to_thread(when_idle, client, lambda: client.queue("q").send(data)))


def waiting(client):
    return sum(len(lane._waiting) for lane in list(client._async._producer._lanes.values()))


def test_a_lone_caller_makes_its_requests_itself(urls, name, threads):
    with Client(urls[0], discovery=False, send_timeout=WAIT) as client:
        task = App(name, client).task(name="t")(lambda: None)
        task.submit()
        threads.clear()

        when_idle(client, task.submit)
        when_idle(client, lambda: client.kv(name).put("k", 1))
    assert threads == [threading.current_thread()] * 2


async def test_other_threads_wait_for_that_request_and_share_the_next():
    async with Server() as server:
        client = Client(server.url)
        await warm_up(server, client)
        sends = [start(client, 0)]
        first = await server.next()
        for n in (1, 2, 3):
            sends.append(start(client, n))
            await until(lambda: waiting(client) == len(sends))

        first.accept()
        second = await server.next()
        second.accept()
        await asyncio.wait_for(asyncio.gather(*sends), WAIT)
        await asyncio.to_thread(client.close)
    assert (first.payloads, second.payloads) == ([0], [1, 2, 3])


@pytest.mark.parametrize("option", ["timeout", "send_timeout"])
async def test_a_slow_request_passes_to_the_loop_and_times_out(monkeypatch, option):
    monkeypatch.setattr(_shared_loop, "OWN_WAIT", 0.01)
    monkeypatch.setattr("waggle._producer.RETRY_FOR", 0)
    async with Server() as server:
        client = Client(server.url, **{option: 0.5})
        await warm_up(server, client)
        with pytest.raises(UnavailableError, match=r"within 0\.5 s") as caught:
            await asyncio.wait_for(start(client, 0), WAIT / 2)
        await asyncio.to_thread(client.close)
    assert caught.value.outcome_unknown


async def test_closing_ends_a_call_that_waits_on_its_own_thread(monkeypatch):
    monkeypatch.setattr(_shared_loop, "OWN_WAIT", 0.5)
    async with Server() as server:
        client = Client(server.url)
        await warm_up(server, client)
        call = asyncio.create_task(asyncio.to_thread(when_idle, client, lambda: client.kv("a").increment("k")))
        await server.next()
        await asyncio.to_thread(client.close)

        with pytest.raises(ClosedError) as caught:
            await asyncio.wait_for(call, WAIT)
    assert caught.value.outcome_unknown


async def test_the_next_send_follows_the_request_of_an_interrupted_one(monkeypatch):
    class Interrupted:
        def register(self, *_):
            pass

        def poll(self, limit):
            monkeypatch.undo()
            raise TimeoutError("from a signal handler")

    async with Server() as server:
        client = Client(server.url)
        await warm_up(server, client)
        monkeypatch.setattr("select.poll", Interrupted)
        with pytest.raises(TimeoutError, match="signal handler"):
            await asyncio.wait_for(start(client, 0), WAIT)

        interrupted = await server.next()
        following = start(client, 1)
        await until(lambda: waiting(client) == 1)
        interrupted.accept()
        request = await server.next()
        request.accept()
        await following
        await asyncio.to_thread(client.close)
    assert (request.payloads, request.writer) == ([1], interrupted.writer)


@pytest.mark.parametrize(("action", "more"), [("queue.send('handler')", {"handler"}), ("client.close()", set())])
def test_a_finalizer_may_use_the_client_that_it_interrupts(urls, name, action, more):
    run_python(urls[0], "-c", IN_A_CALL.format(action=action), name)
    assert {message["data"] for message in pop(urls[0], name)["messages"]} == {"first", "interrupted", *more}


@pytest.mark.parametrize(
    ("change", "borrows"),
    [
        ("signal.signal(signal.SIGTERM, print)", False),
        ("threading.Thread(target=threading.Event().wait, daemon=True).start()", True),
        ("signal.signal(signal.SIGINT, print)", False),
        ("signal.signal(signal.SIGTERM, waggle._signals.ignore_signal)", True),
    ],
)
def test_the_main_thread_does_not_borrow_where_a_signal_handler_would_be_harmed(urls, name, change, borrows):
    assert run_python(urls[0], "-c", MAIN_THREAD_BORROWS.format(change=change), name).strip() == str(borrows)


def test_a_client_outlasts_an_interruption_at_any_place(urls, name):
    places = int(run_python(urls[0], "-W", "ignore", "-c", INTERRUPTED_EVERYWHERE, name))
    assert places > 100
    sent = [message["data"] for message in pop(urls[0], name)["messages"] if message["key"] == "k"]
    assert sent == list(range(places + 1))

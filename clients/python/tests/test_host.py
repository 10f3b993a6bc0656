"""The application's executor, threads, signal handlers and exit."""

import asyncio
import contextlib
import contextvars
import signal
import socket
import sys
import threading
from types import SimpleNamespace

import pytest
from scripted import WAIT, pop
from test_worker_blocking import run_python
from worker_support import succeed, until

from waggle import AsyncClient, AsyncWorker, InvalidRequestError, UnavailableError, _broker, _network
from waggle.inbox import AsyncInboxWorker

LATE_SEND = """
import asyncio, atexit, os, sys, threading, waggle
queue, when = sys.argv[1:]
options = {"urls": os.environ["WAGGLE_URL"], "token": lambda: "token"}

def refuse(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")

async def send_async():
    async with waggle.AsyncClient(**options) as client:
        await client.queue(queue).send("asyncio", key="k")

def send():
    if when == "after the main thread":
        threading.main_thread().join()
    if when == "without threads":
        threading.Thread.start = refuse
    with waggle.Client(**options) as client:
        client.queue(queue).send("first", key="k")
        client.queue(queue).send("second", key="k")
    asyncio.run(send_async())
    print("sent")

if when == "after the main thread":
    threading.Thread(target=send).start()
else:
    atexit.register(send)
"""


def by_name(url):
    return url.replace("127.0.0.1", "localhost")


@pytest.mark.parametrize("when", ["at exit", "after the main thread", "without threads"])
def test_the_first_send_may_happen_while_python_exits(urls, name, when):
    assert run_python(by_name(urls[0]), "-c", LATE_SEND, name, when) == "sent\n"
    assert [message["data"] for message in pop(urls[0], name)["messages"]] == ["first", "second", "asyncio"]


async def test_nothing_waits_for_an_executor(urls, database_url, name, monkeypatch):
    monkeypatch.setattr(asyncio.BaseEventLoop, "run_in_executor", lambda loop, *_: loop.create_future())

    async def handle(job):
        worker.stop()

    async with AsyncClient(by_name(urls[0]), token=lambda: "token") as client:
        await asyncio.wait_for(client.queue(name).send(1), 10)
        worker = AsyncWorker(client, name, handle, concurrency=1)
        await asyncio.wait_for(worker.run(), 10)

    with pytest.raises(InvalidRequestError, match="does not exist"):
        await asyncio.wait_for(AsyncInboxWorker(by_name(database_url), "s", succeed, table=name).run(), 10)


async def test_a_hung_name_server_costs_one_thread(urls, name, monkeypatch):
    release = threading.Event()
    lookups = []
    monkeypatch.setattr(_broker, "_CONNECT_TIMEOUT", 0.02)
    monkeypatch.setattr(socket, "getaddrinfo", lambda *arguments: lookups.append(arguments) or release.wait(WAIT))

    async with AsyncClient(by_name(urls[0])) as client:
        with pytest.raises(UnavailableError, match="not resolved in time"):
            await client.kv(name).get("k")
    release.set()

    assert len(lookups) == 1


async def test_each_address_of_a_name_is_tried(rig, monkeypatch):
    resolve = socket.getaddrinfo

    def with_two_addresses(host, *arguments):
        addresses = ["::1", "127.0.0.1"] if host == b"localhost" else [host]
        return [entry for address in addresses for entry in resolve(address, *arguments)]

    monkeypatch.setattr(socket, "getaddrinfo", with_two_addresses)
    async with AsyncClient(by_name(rig.url)) as client:
        assert await client.kv(rig.queue).get("k") is None


async def test_a_silent_address_does_not_hold_up_the_next(rig, monkeypatch):
    connect = _network._open_socket

    async def resolve(*_):
        return [(socket.AF_INET6, ("::1", 0)), (socket.AF_INET, ("127.0.0.1", 0))]

    async def drop_ipv6(address, port):
        if address == "::1":
            await asyncio.Event().wait()
        return await connect(address, port)

    monkeypatch.setattr(_broker, "_CONNECT_TIMEOUT", 60)
    monkeypatch.setattr(_network.Resolver, "getaddrinfo", resolve)
    monkeypatch.setattr(_network, "_open_socket", drop_ipv6)
    tasks = asyncio.all_tasks()

    async with AsyncClient(by_name(rig.url)) as client:
        assert await asyncio.wait_for(client.kv(rig.queue).get("k"), 10) is None

    assert asyncio.all_tasks() == tasks


async def test_a_closed_client_leaves_no_thread_and_no_task(rig):
    rig.push(1)
    threads = set(threading.enumerate())
    tasks = asyncio.all_tasks()

    async with rig.working(succeed):
        await until(rig.acks)

    assert [thread for thread in set(threading.enumerate()) - threads if thread.name.startswith("waggle")] == []
    assert asyncio.all_tasks() == tasks


@pytest.mark.parametrize("action", ["os._exit(1)", "client.close()", "1 / 0", "sys.exit(1)"])
def test_an_earlier_signal_handler_cannot_cut_the_stop_short(rig, action):
    rig.push(1)
    program = f"""
import os, signal, sys, time, waggle
signal.signal(signal.SIGTERM, lambda *_: {action})
def handle(job):
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0.2)
with waggle.Client({rig.url!r}) as client:
    waggle.Worker(client, {rig.queue!r}, handle, group="g", concurrency=1).run()
"""

    run_python(rig.url, "-c", program)

    assert rig.open_messages() == []


async def test_a_signal_also_reaches_uvicorn(rig, monkeypatch):
    rig.push(1)
    received = []

    class Server:
        def handle_exit(self, number, frame):
            received.append(number)

    async def handle(job):
        signal.raise_signal(signal.SIGTERM)

    monkeypatch.setitem(sys.modules, "uvicorn", SimpleNamespace(Server=Server))
    server = Server()
    before = signal.signal(signal.SIGTERM, server.handle_exit)
    try:
        await rig.run(handle)
    finally:
        after = signal.signal(signal.SIGTERM, before)

    assert (received, after) == ([signal.SIGTERM], server.handle_exit)
    assert rig.open_messages() == []


@pytest.mark.parametrize("failure", ["raises", "times out"])
async def test_backoff_runs_on_the_applications_loop_and_in_its_context(rig, failure):
    rig.push(1)
    delay = contextvars.ContextVar("delay")
    delay.set(60)
    calls = []

    def backoff(attempt):
        calls.append((asyncio.get_running_loop(), delay.get()))
        return delay.get()

    async def handle(job):
        rig.worker.stop()
        if failure == "times out":
            await asyncio.Event().wait()
        raise ValueError

    await rig.run(handle, backoff=backoff, handler_timeout=0.1)

    assert calls == [(asyncio.get_running_loop(), 60)]


def test_a_closed_event_loop_gives_its_jobs_back(rig):
    rig.push(1)
    program = f"""
import asyncio, time, waggle
async def handle(job):
    loop.stop()
    await asyncio.Event().wait()
worker = waggle.AsyncWorker(waggle.AsyncClient({rig.url!r}), {rig.queue!r}, handle, group="g")
loop = asyncio.new_event_loop()
task = loop.create_task(worker.run())
loop.run_forever()
loop.close()
deadline = time.monotonic() + 10
while worker._scheduler is not None and time.monotonic() < deadline:
    time.sleep(0.01)
"""

    run_python(rig.url, "-c", program)

    assert rig.remaining() == [(1, 1)]


def test_run_returns_after_a_sigint_under_asyncio_run(rig):
    rig.push(1)
    program = f"""
import asyncio, signal, waggle
signal.signal(signal.SIGINT, signal.default_int_handler)
async def handle(job):
    signal.raise_signal(signal.SIGINT)
async def main():
    async with waggle.AsyncClient({rig.url!r}) as client:
        await waggle.AsyncWorker(client, {rig.queue!r}, handle, concurrency=1).run()
    print("returned")
asyncio.run(main())
"""

    assert run_python(rig.url, "-c", program) == "returned\n"


async def test_an_abandoned_tls_handshake_closes_its_socket(monkeypatch):
    monkeypatch.setattr(_broker, "_CONNECT_TIMEOUT", 0.5)
    accepted = asyncio.Queue()
    server = await asyncio.start_server(lambda *streams: accepted.put_nowait(streams), "127.0.0.1", 0)

    async with server, AsyncClient(f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}") as client:
        request = asyncio.create_task(client.kv("a").get("k"))
        reader, writer = await accepted.get()
        with contextlib.closing(writer):
            await reader.read(1)
            request.cancel()
            await asyncio.wait_for(reader.read(), 5)

    assert reader.at_eof()

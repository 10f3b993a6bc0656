"""The application's executor, threads, signal handlers and exit."""

import asyncio
import contextlib
import signal
import socket
import threading

import pytest
from scripted import WAIT, pop
from test_worker_blocking import run_python
from worker_support import succeed, until

from waggle import AsyncClient, AsyncWorker, InvalidRequestError, UnavailableError, _broker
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


async def test_a_closed_client_leaves_no_thread_and_no_task(rig):
    rig.push(1)
    threads = set(threading.enumerate())
    tasks = asyncio.all_tasks()

    async with rig.working(succeed):
        await until(rig.acks)

    assert [thread for thread in set(threading.enumerate()) - threads if thread.name.startswith("waggle")] == []
    assert asyncio.all_tasks() == tasks


async def test_the_hosts_signal_handler_is_called_and_cannot_cut_the_stop_short(rig):
    rig.push(1)
    received = []

    def exit_host(number, frame):
        received.append(number)
        raise SystemExit

    async def handle(job):
        signal.raise_signal(signal.SIGTERM)

    before = signal.signal(signal.SIGTERM, exit_host)
    try:
        await rig.run(handle)
    finally:
        after = signal.signal(signal.SIGTERM, before)

    assert (received, after) == ([signal.SIGTERM], exit_host)
    assert rig.open_messages() == []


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

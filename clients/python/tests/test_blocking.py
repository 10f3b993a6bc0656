import asyncio
import gc
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from scripted import WAIT, Server, pop

import waggle
from waggle import Client

FORK = """
import gc, os, sys, waggle
client = waggle.Client(sys.argv[1].split(","))
queue = client.queue(sys.argv[2])
queue.send("before", key="k")

for _ in range(2):
    if os.fork() == 0:
        queue.send("child", key="k")
        client.close()
        del client, queue
        gc.collect()
        sys.exit(0)
    assert os.wait()[1] == 0

queue.send("after", key="k")
"""

INTERRUPT = """
import signal, sys, threading, waggle

def interrupt():
    sys.stdin.readline()
    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

signal.signal(signal.SIGINT, signal.default_int_handler)
threading.Thread(target=interrupt).start()
with waggle.Client(sys.argv[1]) as client:
    try:
        client.queue("q").send("interrupted")
    except KeyboardInterrupt:
        client.queue("other").send("next")
"""

ENVIRONMENT = {**os.environ, "PYTHONPATH": str(Path(waggle.__file__).parent.parent)}


def test_threads_share_a_client(urls, name):
    with Client(urls) as client, ThreadPoolExecutor(16) as threads:

        def produce(key):
            for n in range(10):
                client.queue(name).send(n, key=key)

        list(threads.map(produce, "abcdefghijklmnop"))

    messages = pop(urls[0], name)["messages"]
    for key in "abcdefghijklmnop":
        assert [message["data"] for message in messages if message["key"] == key] == list(range(10))


def test_a_client_works_on_both_sides_of_a_fork(urls, name):
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", FORK, ",".join(urls), name]
    finished = subprocess.run(command, env=ENVIRONMENT, timeout=WAIT, capture_output=True, text=True)
    assert (finished.returncode, finished.stderr) == (0, "")
    assert [message["data"] for message in pop(urls[0], name)["messages"]] == ["before", "child", "child", "after"]


async def test_keyboard_interrupt_cancels_a_send():
    async with Server() as server:
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", INTERRUPT, server.url, env=ENVIRONMENT, stdin=subprocess.PIPE
        )
        await server.next()
        process.stdin.close()

        request = await server.next()
        assert request.payloads == ["next"]
        request.accept()
        assert await asyncio.wait_for(process.wait(), WAIT) == 0


def test_the_thread_starts_late_and_ends_with_the_client(urls, name):
    for close in (True, False):
        before = set(threading.enumerate())
        client = Client(urls)
        assert set(threading.enumerate()) <= before

        client.kv(name).get("k")
        [thread] = [each for each in set(threading.enumerate()) - before if each.name == "waggle-loop"]
        if close:
            client.close()
            with pytest.raises(waggle.ClosedError):
                client.queue(name).send(1)
        else:
            del client
            gc.collect()
            thread.join(WAIT)
        assert not thread.is_alive()


async def test_closing_ends_the_calls_of_other_threads():
    async with Server() as server:
        client = Client(server.url)
        call = asyncio.create_task(asyncio.to_thread(client.kv("a").increment, "k"))
        await server.next()
        await asyncio.to_thread(client.close)

        with pytest.raises(waggle.ClosedError) as caught:
            await call
    assert caught.value.outcome_unknown


def test_a_call_from_the_clients_own_loop_fails_instead_of_hanging(urls, name):
    async def nested():
        client.kv(name).get("k")

    with Client(urls) as client, pytest.raises(waggle.InvalidRequestError, match="own event loop"):
        asyncio.run(client._submit(lambda _: nested()).supervise(client.close))

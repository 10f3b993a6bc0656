"""Handlers that misbehave, for the tests of the worker command."""

import asyncio
import ctypes
import os
import socket
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

from waggle import Snooze
from waggle.tasks import App, current_job


def pid():
    return os.getpid()


def fork():
    if os.fork() == 0:
        sys.exit()
    os.wait()
    return "original"


def is_cancelled():
    return current_job().cancelled.wait(0.2)


def hang():
    time.sleep(3600)


def hold(port):
    """Share a connection with a subprocess, and block. The test sees it close when both have ended."""
    connection = socket.create_connection(("127.0.0.1", port))
    subprocess.Popen(["sleep", "600"], pass_fds=[connection.fileno()])
    connection.sendall(b"holding\n")
    # PyDLL keeps the global interpreter lock.
    (ctypes.PyDLL if sys.platform == "linux" else ctypes.CDLL)(None).sleep(600)


def echo(port):
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(b"%d\n" % os.getpid())
        return connection.recv(1).decode()


async def tick():
    while True:
        current_job().progress("ticking")
        await asyncio.sleep(0.05)


def stumble():
    match current_job().attempt:
        case 1:
            os._exit(3)
        case 2:
            raise Snooze(0)
        case 3:
            raise KeyError(lambda: "cannot be pickled")
    app.client.transaction().ack(current_job()).commit()


def relay(remaining):
    child = str(tasks.relay.submit(remaining - 1)) if remaining else None
    return [current_job().tags, current_job().idempotency_key, child]


def define(app):
    functions = (pid, fork, is_cancelled, hold, echo, tick, stumble, relay)
    tasks = {each.__name__: app.task(backoff=0)(each) for each in functions}
    return SimpleNamespace(**tasks, hang=app.task(timeout=0.05, retries=0)(hang))


app = App(os.environ.get("CHORES_APP", "chores"))
tasks = define(app)

if "CHORES_BROKEN" in os.environ and Path(os.environ["CHORES_BROKEN"]).exists():
    os.remove(os.environ["CHORES_BROKEN"])
    raise SystemExit(9)

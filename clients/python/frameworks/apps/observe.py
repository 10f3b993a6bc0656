"""What the programs get from their test, and report to it."""

import asyncio
import json
import os
import signal
import threading

URL = os.environ["WAGGLE_URL"]
DATABASE = os.environ["WAGGLE_TEST_BROKER_DATABASE"]
QUEUE = os.environ["QUEUE"]


def report(kind, value=None):
    with open(os.environ["EVENTS"], "a") as events:
        events.write(json.dumps([kind, value]) + "\n")


def host_state():
    return {
        "loop": asyncio._get_running_loop(),
        "signals": [signal.getsignal(number) for number in signal.Signals],
    }


def changes_since(before):
    return [name for name, value in host_state().items() if value != before[name]]


def leftover_threads():
    threads = [thread for thread in threading.enumerate() if thread.name.startswith("waggle")]
    for thread in threads:
        thread.join(5)
    return [thread.name for thread in threads if thread.is_alive()]

"""Under gevent, a worker and an inbox worker whose handlers block the hub for longer than the lease."""

from gevent import get_hub, monkey

monkey.patch_all()

# ruff: noqa: E402
import os
import signal
import subprocess
import time

import psycopg
from observe import DATABASE, QUEUE, URL, report

from waggle import Client, Worker
from waggle.inbox import InboxWorker

main_hub = get_hub()


def handle(job):
    monkey.get_original("time", "sleep")(2.5)
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0.1)
    report("ended", {"attempt": job.attempt, "cancelled": job.cancelled.is_set(), "on_main_hub": get_hub() is main_hub})


with Client(URL) as producer, Client(URL) as consumer:
    producer.queue(QUEUE).send(1)
    Worker(consumer, QUEUE, handle, lease=2).run()

with psycopg.connect(DATABASE, autocommit=True) as admin:
    admin.execute(f"create schema {QUEUE}; set search_path = {QUEUE}")
    admin.execute(subprocess.check_output([os.environ["WAGGLE_TEST_PROGRAM"], "inbox", "ddl"]))
    admin.execute("insert into inbox (source, idempotency_key, payload) values ('s', 'k', '1')")

    InboxWorker(DATABASE, "s", lambda tx, message: handle(message), table=f"{QUEUE}.inbox", lease=2).run()
    assert admin.execute("select state from inbox").fetchall() == [("processed",)]

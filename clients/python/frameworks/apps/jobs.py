"""The client that a Django or Flask application shares, and a worker beside its views."""

import os
import threading
import time

from observe import QUEUE, URL, changes_since, host_state, leftover_threads, report

from waggle import Client, Worker

client = Client(URL, token=lambda: "token")
queue = client.queue(QUEUE)

if os.environ["LOADING"].endswith("preload_and_send"):
    queue.send("before the fork")
    report("preloaded", "before the fork")


def send(job):
    before = host_state()
    result = queue.send(job)
    assert changes_since(before) == []
    return {"status": result.status}


class Background:
    def __init__(self):
        before = host_state()
        self.stopping = threading.Event()
        self.worker = Worker(client, QUEUE, self.handle, concurrency=2)
        self.thread = threading.Thread(target=self.worker.run)
        self.thread.start()

        client.kv(QUEUE).get("connected")
        self.changes = changes_since(before)
        report("ready")

    def handle(self, job):
        report("started", job.data)
        if job.data.startswith("slow"):
            self.stopping.wait()
            time.sleep(0.1)
        client.queue(QUEUE + "-results").send(job.data)
        report("ended", job.data)

    def stop(self):
        before = host_state()
        self.worker.stop()
        self.stopping.set()
        self.thread.join()
        client.close()
        report("changed", self.changes + changes_since(before) + leftover_threads())

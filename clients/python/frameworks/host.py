"""Runs a program of the folder apps, and reads what became of its jobs."""

import contextlib
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

DEADLINE = 60
FOLDER = Path(__file__).parent


def get(port, target):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE)) as connection:
        connection.request("GET", target)
        response = connection.getresponse()
        body = response.read()

    assert response.status < 300, body
    return json.loads(body or "{}")


class Host:
    """A queue, and a listening socket that the program inherits."""

    def __init__(self, folder):
        self.queue = f"t{uuid.uuid4().hex}"
        self.listener = socket.create_server(("127.0.0.1", 0))
        self._broker_port = urlsplit(os.environ["WAGGLE_TEST_BROKERS"].split(",")[0]).port
        self._process = None
        self._log = folder / "log"
        self._events = folder / "events"
        self._events.touch()

    def start(self, *arguments, **variables):
        environment = {
            **os.environ,
            "PYTHONPATH": str(FOLDER.parent / "src"),
            "OTEL_SDK_DISABLED": "true",
            "WAGGLE_URL": f"http://localhost:{self._broker_port}",
            "QUEUE": self.queue,
            "EVENTS": str(self._events),
            **variables,
        }
        with self._log.open("w") as log:
            self._process = subprocess.Popen(
                [sys.executable, *arguments],
                cwd=FOLDER / "apps",
                env=environment,
                stdout=log,
                stderr=log,
                pass_fds=[self.listener.fileno()],
                start_new_session=True,
            )

    def wait(self, statuses=(0,)):
        """Require that the program ends by itself and logs no exception."""
        assert self._process.wait(DEADLINE) in statuses
        assert "Traceback" not in self._log.read_text()

    def close(self):
        self.listener.close()
        if self._process is None:
            return

        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        print(self._log.read_text())

    def events(self, kind):
        return [value for name, value in map(json.loads, self._events.read_text().splitlines()) if name == kind]

    def until(self, condition):
        deadline = time.monotonic() + DEADLINE
        while not condition():
            assert time.monotonic() < deadline and self._process.poll() is None
            time.sleep(0.02)

    def pop(self):
        """Return the jobs that are available now. None may have used an attempt."""
        query = "subscriptionMode=all&delivery=key&batch=1000&perKey=1000&partitions=0"
        messages = []
        while popped := get(self._broker_port, f"/api/v1/pop/queue/{self.queue}?{query}").get("messages"):
            messages += popped

        assert all(message["deliveryAttempt"] == 1 for message in messages)
        return [message["data"] for message in messages]

    def receive_until(self, last):
        deadline = time.monotonic() + DEADLINE
        received = []
        while last not in received:
            assert time.monotonic() < deadline
            query = "autoAck=true&batch=1000&wait=true&timeout=1000"
            response = get(self._broker_port, f"/api/v1/pop/queue/{self.queue}?{query}")
            received += [message["data"] for message in response.get("messages", [])]
        return received

    def check_server(self, processes, statuses=(0,)):
        """Send jobs through the server, and stop it while some have ended, some run and some wait."""
        quick = [f"quick-{n}" for n in range(8)]
        slow = [f"slow-{n}" for n in range(8)]
        self.until(lambda: len(self.events("ready")) == processes)
        self._send(quick)
        self.until(lambda: set(quick) <= set(self.events("ended")))
        self._send(slow)
        self.until(lambda: set(slow) & set(self.events("started")))

        self._process.terminate()
        self.wait(statuses)

        left = self.pop()
        assert sorted(self.events("started")) == sorted(self.events("ended"))
        assert sorted(self.events("ended") + left) == sorted(quick + slow + self.events("preloaded"))
        leased = get(self._broker_port, f"/api/v1/consumer-groups/__QUEUE_MODE__/queues/{self.queue}/messages")
        assert len(leased["messages"]) == len(left), "a job has ended without its ack"
        assert self.events("changed") == [[]] * processes

    def _send(self, jobs):
        port = self.listener.getsockname()[1]
        with ThreadPoolExecutor(4) as threads:
            responses = list(threads.map(lambda job: get(port, f"/send/{job}"), jobs))
        assert responses == [{"status": "queued"}] * len(jobs)

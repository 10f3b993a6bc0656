"""Fixtures of the worker tests: a queue on a real broker, and a proxy that records and disturbs requests."""

import asyncio
import contextlib
import http.client
import http.server
import json
import threading
import time
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, urlsplit

import pytest

from waggle import AsyncClient, AsyncWorker
from waggle._worker import api
from waggle._worker.pace import Pace

DEADLINE = 30
_FORWARDED = ("accept", "waggle-wait-id", "waggle-wait-timeout")
_RETURNED = ("waggle-long-waits", "waggle-waited")


@dataclass
class Request:
    method: str
    path: str
    headers: dict
    body: bytes
    response_headers: dict = field(default_factory=dict, compare=False)

    @property
    def acks(self):
        return json.loads(self.body)["acknowledgments"] if self.path == "/api/v1/ack/batch" else []

    @property
    def pop(self):
        if self.path.startswith("/api/v1/pop/queue/"):
            return dict(parse_qsl(urlsplit(self.path).query))
        return json.loads(self.body).get("pop") if self.acks else None

    @property
    def is_end(self):
        return self.path.startswith("/api/v1/pop/waits/")

    @property
    def is_extension(self):
        return self.path.endswith("/extend")


def reply(status, value):
    return status, "application/json", json.dumps(value).encode()


class Rig:
    """`intercept` may return a response, as (status, content type, body), instead of the broker's."""

    def __init__(self, broker, queue):
        self.broker = urlsplit(broker).netloc
        self.queue = queue
        self.requests = []
        self.intercept = lambda request: None
        # As with release 0.7.0, the worker goes on to the requests that the test is about.
        self.join = lambda: reply(404, {"error": "no such group"})
        self.server = _Server(("127.0.0.1", 0), _Proxy)
        self.server.rig = self
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self.group_path = f"/api/v1/consumer-groups/g/queues/{queue}"

    def forward(self, request, broker=None):
        with contextlib.closing(http.client.HTTPConnection(broker or self.broker, timeout=DEADLINE)) as connection:
            connection.request(request.method, request.path, request.body or None, request.headers)
            response = connection.getresponse()
            request.response_headers = {name: response.headers[name] for name in _RETURNED if name in response.headers}
            return response.status, response.getheader("content-type", ""), response.read()

    def call(self, method, path, body=None):
        status, _, content = self.forward(Request(method, path, {}, json.dumps(body).encode() if body else b""))
        assert status < 300, content
        return json.loads(content) if content else None

    def push(self, *payloads, **fields):
        self.push_items([{"payload": payload, **fields} for payload in payloads])

    def push_items(self, items):
        self.call("POST", "/api/v1/push", {"items": [{"queue": self.queue, **item} for item in items]})

    def remaining(self, delivery="key"):
        """Pop what the group can receive now, as (data, attempt)."""
        query = f"consumerGroup=g&subscriptionMode=all&delivery={delivery}&partitions=0"
        query += "&perKey=1000" if delivery == "key" else ""
        pop = self.call("GET", f"/api/v1/pop/queue/{self.queue}?{query}") or {"messages": []}
        return [(message["data"], message["deliveryAttempt"]) for message in pop["messages"]]

    def open_messages(self):
        return self.call("GET", f"{self.group_path}/messages")["messages"]

    def dead_letters(self):
        return self.call("GET", f"/api/v1/dlq?queue={self.queue}")["messages"]

    def acks(self, status=None):
        return [ack for request in list(self.requests) for ack in request.acks if status in (None, ack["status"])]

    def pops(self):
        return [request.pop for request in list(self.requests) if request.pop]

    @contextlib.asynccontextmanager
    async def working(self, handler, **options):
        """Run a worker during the block, and then stop it."""
        async with AsyncClient(self.url) as self.client:
            self.worker = AsyncWorker(self.client, self.queue, handler, group="g", **options)
            self.task = asyncio.create_task(self.worker.run())
            try:
                yield self.worker
            finally:
                self.worker.stop()
                await asyncio.wait([self.task], timeout=DEADLINE)
                if not self.task.cancelled():
                    self.task.result()

    async def run(self, handler, **options):
        """Run a worker until it stops by itself."""
        async with self.working(handler, **options):
            await until(self.task.done)


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, request, client_address):
        pass  # a worker may close a connection at any time


class _Proxy(http.server.BaseHTTPRequestHandler):
    def relay(self):
        rig = self.server.rig
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return  # the request was cancelled before its body was sent, so no broker would act on it

        headers = {name: self.headers[name] for name in _FORWARDED if name in self.headers}
        request = Request(self.command, self.path, headers, body)
        if "/worker-filters" in self.path and b'"join"' in body:
            status, content_type, content = rig.join()
        else:
            rig.requests.append(request)
            status, content_type, content = rig.intercept(request) or rig.forward(request)

        self.send_response(status)
        self.send_header("content-type", content_type)
        self.send_header("content-length", str(len(content)))
        for name, value in request.response_headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = relay

    def log_message(self, *args):
        pass


@pytest.fixture
def rig(urls, name, monkeypatch):
    monkeypatch.setattr(api, "_SHORT_POLL", 0.02)  # a stop waits for a poll that it cannot end
    rig = Rig(urls[0], name)
    threading.Thread(target=rig.server.serve_forever, args=(0.005,), daemon=True).start()
    yield rig
    rig.server.shutdown()
    rig.server.server_close()


@pytest.fixture
def prefetching(monkeypatch):
    """Have the first pop fetch ahead, and take several messages of a key."""
    monkeypatch.setattr(Pace, "prefetch", lambda self, slots: 10)


async def until(condition):
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, "the condition was not reached"
        await asyncio.sleep(0.005)


async def ignore_cancellation(release):
    while not release.is_set():
        with contextlib.suppress(asyncio.CancelledError):
            await release.wait()


async def succeed(job):
    pass


def hold_loop_until(condition):
    """Block as a library without asyncio would, and report whether the condition was reached."""
    deadline = time.monotonic() + DEADLINE / 3
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.005)
    return bool(condition())

"""A loopback HTTP server whose responses a test chooses one by one."""

import asyncio
import contextlib
import json
import socket

import httpx

WAIT = 30


class Request:
    def __init__(self, method, target, headers, body, writer):
        self.method = method
        self.target = target
        self.headers = headers
        self.body = body
        self.writer = writer

    @property
    def is_probe(self):
        return self.target.endswith("/health/live")

    @property
    def items(self):
        return json.loads(self.body)["items"]

    @property
    def payloads(self):
        return [item["payload"] for item in self.items]

    def reply(self, status=200, body=b"{}", headers=None):
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        lines = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        self.writer.write(f"HTTP/1.1 {status} X\r\nContent-Length: {len(content)}\r\n{lines}\r\n".encode() + content)

    def accept(self, status="queued", headers=None, **fields):
        """Give every item of a push the same result."""
        self.reply(201, [{"status": status, "message_id": "m", **fields} for _ in self.items], headers)

    def drop(self):
        self.writer.close()


class Server:
    """Passes requests to `respond`, or else keeps them for `next`. By default it answers probes by itself."""

    def __init__(self, respond=None, tls=None, answers_probes=True, host="127.0.0.1", port=0):
        self.host = host
        self.port = port
        self.answers_probes = answers_probes
        self.respond = respond
        self.requests = []
        self._tls = tls
        self._unanswered = asyncio.Queue()
        self._connections = {}

    async def next(self):
        return await asyncio.wait_for(self._unanswered.get(), WAIT)

    async def __aenter__(self):
        self._server = await asyncio.start_server(self._serve, self.host, self.port, ssl=self._tls, backlog=1024)
        self.port = self._server.sockets[0].getsockname()[1]
        self.url = f"{'https' if self._tls else 'http'}://{self.host}:{self.port}"
        return self

    async def __aexit__(self, *_):
        await self.stop()

    async def stop(self):
        self._server.close()
        for writer in self._connections.values():
            writer.transport.abort()
        await asyncio.gather(*self._connections)

    async def _serve(self, reader, writer):
        self._connections[asyncio.current_task()] = writer
        with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError, OSError):
            while True:
                first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
                headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
                body = await reader.readexactly(int(headers.get("content-length", 0)))
                request = Request(*first.split()[:2], headers, body, writer)
                if self.answers_probes and request.is_probe:
                    request.reply()
                    continue

                self.requests.append(request)
                (self.respond or self._unanswered.put_nowait)(request)


@contextlib.contextmanager
def refusing_url():
    """Reserve a port that refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


async def turns():
    """Let the tasks that are ready run until they wait for something."""
    for _ in range(20):
        await asyncio.sleep(0)


def pop(url, queue, **parameters):
    """Take messages from a real broker without the client under test."""
    query = {"batch": 10_000, "partitions": 0, "wait": "true", "timeout": 20_000, **parameters}
    with httpx.Client(verify=False, trust_env=False, timeout=WAIT) as http:
        return http.get(f"{url}/api/v1/pop/queue/{queue}", params=query).raise_for_status().json()

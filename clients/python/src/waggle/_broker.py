"""The connections of one route on one event loop, and one HTTP exchange over them.

This uses httpx's transports instead of its client, which logs every request at INFO, keeps cookies and decompresses
without a limit. Each transport holds one connection, because the time that httpx's pool takes per request grows with
the square of its size.
"""

import asyncio
import contextlib
import ssl
import time
from collections import deque
from collections.abc import Coroutine
from typing import Any

import httpx

from ._exchange import Exchange, Response
from ._network import Network
from ._refusal import printable
from ._routing.listing import Endpoints
from ._routing.route import Address, Route
from ._urls import ESCAPING
from .errors import ClosedError, InvalidRequestError, UnavailableError

MAX_RESPONSE_BYTES = 256 << 20
MAX_LIMITED_REQUESTS = 64
"""How many of the application's requests run at a time. Those of workers are not counted and never wait."""

_MAX_IDLE_CONNECTIONS = 128
_CONNECT_TIMEOUT = 3.0
_CONNECT_SAMPLES = 4
# Counted from when the connection was begun, so that one that hangs does not delay the exit of a worker.
_CONNECT_WAIT_AT_CLOSE = 0.8


class Broker:
    """A broker, or a load balancer in front of several. It belongs to the event loop that creates it."""

    def __init__(self, address: Address, tls: ssl.SSLContext) -> None:
        self.address = address
        self._tls = tls
        self._loop = asyncio.get_running_loop()
        self._connect_times: deque[float] = deque(maxlen=_CONNECT_SAMPLES)
        self._closed = False
        self._idle: list[httpx.AsyncHTTPTransport] = []
        self._network = Network(address.ip)
        self._slots = asyncio.Semaphore(MAX_LIMITED_REQUESTS)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._exchanges: dict[asyncio.Task[Response], Exchange] = {}

    @property
    def is_unused(self) -> bool:
        """Whether it has no task and no connection."""
        return not self._tasks and not self._idle

    def connect_time(self) -> float:
        """Return the seconds that a new connection takes: the least of the latest, as a busy process inflates some."""
        return min(min(self._connect_times, default=0.0), _CONNECT_TIMEOUT)

    async def send(self, exchange: Exchange, limit: float, frozen: asyncio.Task[None] | None = None) -> Response:
        """Return any complete response within `limit` seconds, unless `leave_soon` ends the exchange.

        It is also given up if the task `frozen` ends before the response begins.
        """
        if self._closed:
            raise ClosedError("the client is closed")

        exchange.on_connected = self._connect_times.append
        if exchange.progress is not None:
            exchange.progress.connect_time = self.connect_time

        exchange.began = time.monotonic()
        exchange.left = self._loop.create_future()
        task = self.start(self._exchange(exchange))
        self._exchanges[task] = exchange
        try:
            while not task.done() and not exchange.has_left:
                remaining = exchange.began + limit - time.monotonic()
                if remaining <= 0:
                    raise UnavailableError(f"no response within {limit:g} s", outcome_unknown=exchange.sent)

                endings: list[asyncio.Future[Any]] = [task, exchange.left]
                if frozen is not None and not exchange.responding:
                    if frozen.done():
                        raise UnavailableError("no response, even to liveness checks", outcome_unknown=exchange.sent)
                    endings.append(frozen)
                await asyncio.wait(endings, timeout=remaining, return_when=asyncio.FIRST_COMPLETED)
        finally:
            if not exchange.abandoned:  # A second cancellation would interrupt the closing of its connection.
                exchange.abandon(task)

        if exchange.has_left:
            raise UnavailableError("no response, even to probes", outcome_unknown=exchange.sent)
        if task.cancelled():
            raise ClosedError("the client is closed", outcome_unknown=exchange.sent)
        return task.result()

    def leave_soon(self) -> None:
        """End the exchanges, including those that wait for a slot, because the route is silent. Any thread may call."""
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._leave)

    def follow(self, other: Broker) -> None:
        """Use the address of the host that `other`, which may belong to another thread, has last connected to."""
        if other._network.last_working not in ("", self._network.last_working):
            self._network.last_working = other._network.last_working
            self.close_idle()

    def close_idle(self) -> None:
        """Start to close the connections that no exchange uses."""
        if self._idle:
            self.start(_close_all(self._idle))
            self._idle = []

    async def notify(self, path: str, headers: dict[str, str], limit: float) -> None:
        """Post no body on a new connection, and ignore the outcome. `limit` includes the time to connect.

        This bypasses httpx, which takes too much CPU time when hundreds of workers stop at once. The path and the
        headers must be printable ASCII.
        """
        url = httpx.URL(self.address.url)
        prefix = url.raw_path.decode().rstrip("/")
        fields = {"host": url.netloc.decode(), **headers, "content-length": "0", "connection": "close"}
        lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items())

        task = self.start(self._send_raw(url, f"POST {prefix}{path} HTTP/1.1\r\n{lines}\r\n".encode()))
        try:
            await asyncio.wait([task], timeout=limit)
        finally:
            task.cancel()

    async def close(self) -> None:
        """End all exchanges and close the connections."""
        self._closed = True
        for task, exchange in self._exchanges.items():
            exchange.abandon(task)
        if self._exchanges:
            latest = max((each.began for each in self._exchanges.values() if not each.is_background), default=0.0)
            await asyncio.wait(self._exchanges, timeout=max(latest + _CONNECT_WAIT_AT_CLOSE - time.monotonic(), 0.05))

        while self._tasks:
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks, timeout=0.1)  # A cancellation can get lost while anyio connects.

        await _close_all(self._idle)

    def start[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a task that `close` cancels."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        self._exchanges.pop(task, None)
        if not task.cancelled():
            task.exception()  # asyncio would log the failure of an abandoned exchange.

    def _leave(self) -> None:
        now = time.monotonic()
        for task, exchange in self._exchanges.items():
            is_patient = exchange.sent and now < exchange.began + exchange.patience
            if task.done() or exchange.abandoned or exchange.is_background or is_patient:
                continue

            exchange.abandon(task)
            if exchange.left is not None:
                exchange.left.set_result(None)

    async def _exchange(self, exchange: Exchange) -> Response:
        try:
            async with self._slots if exchange.limited else contextlib.nullcontext():
                return await self._use_connection(exchange)
        except httpx.InvalidURL:
            raise InvalidRequestError("the request's URL is too long; use shorter names") from None
        except (httpx.TransportError, OSError) as failure:
            # The text of a protocol error quotes the bytes on the wire.
            detail = "" if isinstance(failure, httpx.ProtocolError) else printable(str(failure))
            if self.address.is_secret:
                detail = f"at an address that may be part of a password; {ESCAPING}"
            message = f"{type(failure).__name__} {detail}".strip()
            raise UnavailableError(message, outcome_unknown=exchange.sent) from None

    async def _send_raw(self, url: httpx.URL, request: bytes) -> None:
        with contextlib.suppress(OSError):
            reader, writer = await self._network.open_streams(url, self._tls)
            try:
                writer.write(request)
                await reader.read(1)
            finally:
                writer.transport.abort()

    async def _use_connection(self, exchange: Exchange) -> Response:
        request = httpx.Request(
            exchange.method,
            self.address.url + exchange.target,
            headers=exchange.headers,
            content=exchange.body,
            extensions={"trace": exchange.trace, "timeout": {"connect": _CONNECT_TIMEOUT}},
        )
        connection = self._idle.pop() if self._idle else self._network.connection(self._tls)

        try:
            response = await connection.handle_async_request(request)
            exchange.responding = True
            if exchange.progress is not None and response.status_code == 200:
                exchange.progress.has_content = True
            if exchange.is_background:
                exchange.endpoints = _endpoints(response)
            body = await _read(response, exchange.max_response_bytes or MAX_RESPONSE_BYTES)
        except BaseException:
            await connection.aclose()
            raise

        if len(self._idle) < _MAX_IDLE_CONNECTIONS:
            self._idle.append(connection)
        else:
            await connection.aclose()
        return Response(response.status_code, response.headers, body, self.address.name)


class Brokers:
    """The Broker of each route, on one event loop."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._tls = tls
        self._of_route: dict[Route, Broker] = {}
        self._closed = False

    def of(self, route: Route) -> Broker:
        """Return a route's Broker. Use it before the next `await`, because that of a dropped route does not stay."""
        if self._closed:
            raise ClosedError("the client is closed")

        if route not in self._of_route:
            self._release_dropped()
            self._of_route[route] = Broker(route.address, self._tls)
        return self._of_route[route]

    async def close(self) -> None:
        """End all exchanges and close the connections."""
        self._closed = True
        if self._of_route:  # The recording client has no event loop.
            await asyncio.gather(*(broker.close() for broker in self._of_route.values()))

    def _release_dropped(self) -> None:
        for route in [route for route in self._of_route if route.is_dropped]:
            broker = self._of_route[route]
            broker.close_idle()
            if broker.is_unused:
                del self._of_route[route]


async def _close_all(connections: list[httpx.AsyncHTTPTransport]) -> None:
    while connections:
        await connections.pop().aclose()


def _endpoints(response: httpx.Response) -> Endpoints | None:
    stream = response.extensions["network_stream"]
    remote = stream.get_extra_info("server_addr")
    local = stream.get_extra_info("client_addr")
    return Endpoints(remote[0], remote[1], local[1]) if remote and local else None


async def _read(response: httpx.Response, limit: int) -> bytes:
    chunks = []
    size = 0
    async for chunk in response.aiter_raw():
        size += len(chunk)
        if size > limit:
            message = f"the response exceeds {limit} bytes; check the URL and any proxy"
            raise UnavailableError(message, outcome_unknown=True)
        chunks.append(chunk)
    return b"".join(chunks)

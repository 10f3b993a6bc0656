"""The connections of one route on one event loop, and one HTTP exchange over them."""

import asyncio
import contextlib
import ssl
import time
from collections import deque
from collections.abc import Coroutine
from typing import Any

from ._connection import Connection, encode_request
from ._exchange import Exchange, Response
from ._network import Network
from ._refusal import printable
from ._routing.route import Address, Route
from ._urls import ESCAPING
from .errors import ClosedError, UnavailableError, WaggleError

MAX_RESPONSE_BYTES = 256 << 20
MAX_LIMITED_REQUESTS = 64
"""How many of the application's requests run at a time. Those of workers are not counted and never wait."""

_MAX_IDLE_CONNECTIONS = 128
_CONNECT_TIMEOUT = 3.0
_CONNECT_SAMPLES = 4
_CLOSE_TIMEOUT = 1.0


class Broker:
    """A broker, or a load balancer in front of several. It belongs to the event loop that creates it."""

    def __init__(self, address: Address, tls: ssl.SSLContext) -> None:
        self.address = address
        self._loop = asyncio.get_running_loop()
        self._connect_times: deque[float] = deque(maxlen=_CONNECT_SAMPLES)
        self._closed = False
        self._idle: list[Connection] = []
        self._network = Network(address, tls)
        self._slots = asyncio.Semaphore(MAX_LIMITED_REQUESTS)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._exchanges: set[Exchange] = set()
        self._drained = asyncio.Event()  # Set when the last exchange of a closed Broker ends.

    @property
    def is_unused(self) -> bool:
        """Whether it has no work and no connection."""
        return not self._tasks and not self._exchanges and not self._idle

    def connect_time(self) -> float:
        """Return the seconds that a new connection takes: the least of the latest, as a busy process inflates some."""
        return min(min(self._connect_times, default=0.0), _CONNECT_TIMEOUT)

    async def send(self, exchange: Exchange, limit: float) -> Response:
        """Return any complete response within `limit` seconds, unless the exchange is ended, as by `leave_soon`."""
        if self._closed:
            raise ClosedError("the client is closed")
        if exchange.progress is not None:
            exchange.progress.connect_time = self.connect_time

        exchange.began = time.monotonic()
        exchange.limit = limit
        timeout = asyncio.timeout(None)
        try:
            async with timeout:
                exchange.timeout = timeout
                self._exchanges.add(exchange)
                return await self._use_slot(exchange)
        except OSError as cause:
            failure = exchange.failure or self._failure_of(cause, limit if timeout.expired() else None)
            failure.outcome_unknown = exchange.sent
            raise failure from None
        finally:
            exchange.timeout = None
            self._exchanges.discard(exchange)
            if self._closed and not self._exchanges:
                self._drained.set()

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
        """Close the connections that no exchange uses."""
        while self._idle:
            self._idle.pop().close()

    async def notify(self, path: str, headers: dict[str, str], limit: float) -> None:
        """Post no body on a new connection, and ignore the outcome. `limit` includes the time to connect."""
        with contextlib.suppress(WaggleError):
            await self.send(Exchange("POST", path, headers | {"connection": "close"}, is_background=True), limit)

    async def close(self) -> None:
        """End all exchanges and close the connections."""
        self._closed = True
        for task in self._tasks:
            task.cancel()
        for exchange in self._exchanges:
            exchange.end(ClosedError("the client is closed"))
        self.close_idle()

        if self._exchanges:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._drained.wait(), _CLOSE_TIMEOUT)
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def start[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a task that `close` cancels."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _leave(self) -> None:
        now = time.monotonic()
        for exchange in self._exchanges:
            is_patient = exchange.sent and now < exchange.began + exchange.patience
            if not exchange.is_background and not is_patient:
                exchange.end(UnavailableError("no response, even to probes"))

    def _failure_of(self, cause: OSError, expired_limit: float | None) -> UnavailableError:
        if expired_limit is not None:
            return UnavailableError(f"no response within {expired_limit:g} s")

        detail = printable(str(cause))
        if self.address.is_secret:
            detail = f"at an address that may be part of a password; {ESCAPING}"
        return UnavailableError(f"{type(cause).__name__} {detail}".strip())

    async def _use_slot(self, exchange: Exchange) -> Response:
        if not exchange.limited:
            return await self._use_connection(exchange)

        if self._slots.locked():
            exchange.start_timer()
        async with self._slots:
            return await self._use_connection(exchange)

    async def _use_connection(self, exchange: Exchange) -> Response:
        request = encode_request(self.address, exchange)
        is_shared = "connection" not in exchange.headers
        connection = (self._take_idle() if is_shared else None) or await self._connect(exchange)

        try:
            if exchange.failure is not None:  # Its timeout has yet to interrupt it.
                raise TimeoutError
            max_bytes = exchange.max_response_bytes or MAX_RESPONSE_BYTES
            response = await connection.exchange(request, exchange, self.address.name, max_bytes)
        except BaseException:
            connection.close()
            raise

        if exchange.is_background:
            exchange.endpoints = connection.endpoints
        if is_shared and not self._closed and len(self._idle) < _MAX_IDLE_CONNECTIONS:
            self._idle.append(connection)
        else:
            connection.close()
        return response

    def _take_idle(self) -> Connection | None:
        while self._idle:
            connection = self._idle.pop()
            if connection.is_reusable():
                return connection
            connection.close()
        return None

    async def _connect(self, exchange: Exchange) -> Connection:
        exchange.start_timer()
        began = time.monotonic()
        connection = await self._network.connect(_CONNECT_TIMEOUT)
        self._connect_times.append(time.monotonic() - began)
        return connection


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

"""Name resolution and connections that do not use the event loop's default executor.

That executor belongs to the application, which may fill it. It also refuses work once the main thread has ended.
"""

import asyncio
import contextlib
import ipaddress
import os
import socket
import ssl
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

import httpcore
import httpx

from ._promise import Promise, in_thread
from ._threads import unpatched

# Servers commonly close idle connections after 5 s. A request that meets such a close has an unknown outcome.
_KEEP_ALIVE = 4.0
# How long an address may stay silent before the next one is tried too.
_HEAD_START = 0.25


class Resolver:
    """Looks names up in threads. Equal lookups share one, so a hung name server costs one thread per name."""

    def __init__(self) -> None:
        self._lookups: dict[tuple[object, ...], Promise[Any]] = {}

    async def getaddrinfo(self, *arguments: object) -> Any:
        """Return the result of socket.getaddrinfo."""
        key = (os.getpid(), *arguments)  # A forked child has none of its parent's threads.
        fresh: Promise[Any] = Promise()
        lookup = self._lookups.setdefault(key, fresh)  # No lock: setdefault is atomic.
        if lookup is fresh:
            running = in_thread(partial(unpatched("socket", "getaddrinfo"), *arguments), "waggle-resolver")
            running.listen(partial(self._finish, key, running))

        await lookup.wait()
        return lookup.result()

    async def addresses(self, host: str) -> list[str]:
        """Return the addresses of a host, in the system's order. Raises OSError."""
        with contextlib.suppress(ValueError):
            ipaddress.ip_address(host)
            return [host]

        entries = await self.getaddrinfo(host.encode(), None, socket.AF_UNSPEC, socket.SOCK_STREAM)
        return list(dict.fromkeys(address[0] for *_, address in entries))

    def _finish(self, key: tuple[object, ...], running: Promise[Any]) -> None:
        self._lookups.pop(key).fulfill(running.result)


resolver = Resolver()
"""The resolver of all clients, in any thread."""


class Network(httpcore.AsyncNetworkBackend):
    """Opens the connections to one host."""

    def __init__(self, ip: str = "") -> None:
        """With `ip`, all connections go to that address, whatever the host's name is."""
        self._ip = ip
        self._sockets: Any = httpcore.AnyIOBackend()
        # The address that is tried first.
        self.last_working = ip

    def connection(self, tls: ssl.SSLContext) -> httpx.AsyncHTTPTransport:
        """Return a transport with one connection, which it opens on demand."""
        transport = httpx.AsyncHTTPTransport(verify=tls)
        # httpx has no option for the backend.
        transport._pool = httpcore.AsyncConnectionPool(
            ssl_context=tls, max_connections=1, keepalive_expiry=_KEEP_ALIVE, network_backend=self
        )
        return transport

    async def open_streams(
        self, url: httpx.URL, tls: ssl.SSLContext
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connect without httpx, to the address that worked last. Call this on the client's own loop."""
        host = url.raw_host.decode()
        address = self.last_working or host
        if url.scheme == "https":
            return await asyncio.open_connection(address, url.port or 443, ssl=tls, server_hostname=host)
        return await asyncio.open_connection(address, url.port or 80)

    async def connect_tcp(self, host: str, port: int, timeout: float | None = None, *_: Any, **options: Any) -> Any:
        """Return a stream to one of the host's addresses."""
        addresses = await self._addresses(self._ip or host, timeout)

        async def connect(address: str) -> Any:
            return await self._sockets.connect_tcp(address, port, timeout, **options)

        if len(addresses) == 1:
            self.last_working = addresses[0]
            return await connect(addresses[0])
        return await self._race(addresses, connect)

    async def _race(self, untried: list[str], connect: Callable[[str], Coroutine[Any, Any, Any]]) -> Any:
        """Start the attempts one after another, and return the first stream or raise the last failure."""
        attempts: dict[asyncio.Task[Any], str] = {}
        try:
            while True:
                if untried:
                    address = untried.pop(0)
                    attempts[asyncio.create_task(connect(address))] = address

                done, _ = await asyncio.wait(attempts, timeout=_HEAD_START, return_when=asyncio.FIRST_COMPLETED)
                for attempt in done:
                    address = attempts.pop(attempt)
                    failure = attempt.exception()
                    if failure is None:
                        self.last_working = address
                        return attempt.result()
                    if not attempts and not untried:
                        raise failure
        finally:
            for attempt in attempts:
                attempt.cancel()
            for result in await asyncio.gather(*attempts, return_exceptions=True):
                if not isinstance(result, BaseException):
                    await result.aclose()

    async def _addresses(self, host: str, limit: float | None) -> list[str]:
        try:
            addresses = await asyncio.wait_for(resolver.addresses(host), limit)
        except TimeoutError:
            raise httpcore.ConnectTimeout("the host name was not resolved in time") from None
        except OSError as failure:
            raise httpcore.ConnectError(str(failure)) from None

        return sorted(addresses, key=lambda address: address != self.last_working)

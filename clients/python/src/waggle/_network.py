"""Name resolution and connections that do not use the event loop's default executor.

That executor belongs to the application, which may fill it. It also refuses work once the main thread has ended.
"""

import asyncio
import contextlib
import ipaddress
import os
import socket
import ssl
from collections.abc import Awaitable
from functools import partial
from typing import Any

from ._connection import Connection, TlsConnection
from ._promise import Promise, in_thread
from ._routing.route import Address
from ._threads import unpatched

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


class Network:
    """Opens the connections of one route."""

    def __init__(self, address: Address, tls: ssl.SSLContext) -> None:
        self._address = address
        self._tls = tls
        # The IP address that is tried first.
        self.last_working = address.ip

    async def connect(self, limit: float) -> Connection:
        """Return a new connection. The lookup, TCP and TLS each have `limit` seconds. Raises OSError."""
        lookup = resolver.addresses(self._address.ip or self._address.host)
        addresses = await _within(limit, lookup, "the host name was not resolved in time")
        addresses.sort(key=lambda address: address != self.last_working)

        connected = await _within(limit, self._race(addresses), "the connection was not accepted in time")
        try:
            if self._address.scheme == "http":
                return Connection(connected)

            connection = TlsConnection(connected, self._tls, self._address.host)
            await _within(limit, connection.shake_hands(), "the TLS handshake did not end in time")
            return connection
        except BaseException:
            connected.close()
            raise

    async def _race(self, untried: list[str]) -> socket.socket:
        """Start the attempts one after another, and return the first socket or raise the last failure."""
        if len(untried) == 1:
            self.last_working = untried[0]
            return await _open_socket(untried[0], self._address.port)

        attempts: dict[asyncio.Task[socket.socket], str] = {}
        try:
            while True:
                if untried:
                    address = untried.pop(0)
                    attempts[asyncio.create_task(_open_socket(address, self._address.port))] = address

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
                attempt.add_done_callback(_close_unused)


async def _open_socket(ip: str, port: int) -> socket.socket:
    opened = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET)
    try:
        opened.setblocking(False)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.get_running_loop().sock_connect(opened, (ip, port))
    except BaseException:
        opened.close()
        raise
    return opened


def _close_unused(attempt: asyncio.Task[socket.socket]) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()


async def _within[T](limit: float, step: Awaitable[T], problem: str) -> T:
    try:
        return await asyncio.wait_for(step, limit)
    except TimeoutError:
        raise TimeoutError(problem) from None

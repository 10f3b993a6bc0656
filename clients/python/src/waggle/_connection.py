"""One HTTP/1.1 connection, with or without TLS. httptools parses the responses.

The socket is registered with the event loop only while a coroutine is suspended on it. So a blocking caller can wait
for its response without waking the loop's thread; see `_shared_loop`.
"""

import asyncio
import contextlib
import socket
import ssl
import time
from collections.abc import Callable

import httptools

from ._exchange import Exchange, Response
from ._routing.listing import Endpoints
from ._routing.route import Address
from ._shared_loop import wait_on_own_thread
from .errors import InvalidRequestError, UnavailableError

# Servers commonly close idle connections after 5 s. A request that meets such a close has an unknown outcome.
_KEEP_ALIVE = 4.0
_MAX_TARGET_LENGTH = 64 << 10
_MAX_HEAD_BYTES = 100 << 10
_READ_SIZE = 64 << 10
# Without these headers, a body ends with its connection.
_FRAMING = ("content-length", "transfer-encoding")


def encode_request(address: Address, exchange: Exchange) -> bytes:
    """Return the bytes of a request. Raises InvalidRequestError."""
    if len(exchange.target) > _MAX_TARGET_LENGTH:
        raise InvalidRequestError("the request's URL is too long; use shorter names")

    lines = [f"{exchange.method} {address.prefix}{exchange.target} HTTP/1.1", f"host: {address.authority}"]
    lines += [f"{name}: {value}" for name, value in exchange.headers.items()]
    body = exchange.body or b""
    if body or exchange.method != "GET":
        lines.append(f"content-length: {len(body)}")

    if not "".join(lines).isprintable():
        raise InvalidRequestError("the request's URL or a header has a control character")
    return b"%b\r\n\r\n%b" % ("\r\n".join(lines).encode(), body)


class Connection:
    """Makes one exchange at a time. Its coroutines raise OSError, after which it must be closed."""

    def __init__(self, connected: socket.socket) -> None:
        remote = connected.getpeername()
        self.endpoints = Endpoints(remote[0], remote[1], connected.getsockname()[1])
        self._socket = connected
        self._loop = asyncio.get_running_loop()
        self._reusable_until = 0.0
        self._before_suspending: Callable[[], None] = lambda: None

    def is_reusable(self) -> bool:
        """Report whether the last exchange has ended cleanly and lately, and the server has been quiet since."""
        if time.monotonic() >= self._reusable_until:
            return False

        try:
            self._socket.recv(1)
        except OSError as failure:
            return isinstance(failure, BlockingIOError)
        return False

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()

    async def exchange(self, request: bytes, exchange: Exchange, name: str, max_bytes: int) -> Response:
        """Send a request and read its response, whose `url` is `name`. Raises UnavailableError if that is too large."""
        self._reusable_until = 0.0
        self._before_suspending = exchange.start_timer
        exchange.sent = True
        with contextlib.suppress(ConnectionError):  # A server may refuse a request without reading all of it.
            await self._write(request)

        reader = _Reader(exchange, max_bytes)
        parser = httptools.HttpResponseParser(reader)
        reader.parser = parser
        try:
            while not reader.is_complete:
                reader.feed(await self._read())
        finally:
            del reader.parser  # The cycle would keep the body until the next garbage collection.
            self._before_suspending = lambda: None

        if reader.keeps_alive:
            self._reusable_until = time.monotonic() + _KEEP_ALIVE
        return Response(reader.status, reader.headers, b"".join(reader.body), name, reader.warnings)

    async def _write(self, data: bytes) -> None:
        try:
            written = self._socket.send(data)
        except BlockingIOError:
            written = 0

        if written < len(data):
            self._before_suspending()
            await self._loop.sock_sendall(self._socket, memoryview(data)[written:])

    async def _read(self) -> bytes:
        if wait_on_own_thread(self._socket):
            return self._socket.recv(_READ_SIZE)

        self._before_suspending()
        return await self._loop.sock_recv(self._socket, _READ_SIZE)


class TlsConnection(Connection):
    """A Connection that needs `shake_hands` first."""

    def __init__(self, connected: socket.socket, context: ssl.SSLContext, host: str) -> None:
        super().__init__(connected)
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        context.set_alpn_protocols(["http/1.1"])
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)

    async def shake_hands(self) -> None:
        """Begin TLS, and verify the server as the context asks."""
        await self._complete(self._tls.do_handshake)

    async def _write(self, data: bytes) -> None:
        self._tls.write(data)
        await self._flush()

    async def _read(self) -> bytes:
        try:
            return await self._complete(lambda: self._tls.read(_READ_SIZE))
        except ssl.SSLEOFError:  # Many servers close without a TLS alert.
            return b""

    async def _complete[T](self, operation: Callable[[], T]) -> T:
        """Repeat a TLS operation until it has the bytes that it needs."""
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                return operation()

            await self._flush()
            received = await super()._read()
            if received:
                self._incoming.write(received)
            else:
                self._incoming.write_eof()

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await super()._write(self._outgoing.read())


class _Reader:
    """Collects one response. The parser calls the `on_` methods."""

    parser: httptools.HttpResponseParser

    def __init__(self, exchange: Exchange, max_bytes: int) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.warnings: list[str] = []
        self.body: list[bytes] = []
        self.is_complete = False
        self.keeps_alive = False
        self._exchange = exchange
        self._max_bytes = max_bytes
        self._body_bytes = 0
        # The bytes that have arrived since the last part of the body.
        self._other_bytes = 0

    def feed(self, data: bytes) -> None:
        """Take the next bytes, or none at the end of the connection."""
        if not data:
            self.is_complete = self.status != 0 and self.headers.keys().isdisjoint(_FRAMING)
            if not self.is_complete:
                raise ConnectionError("the server closed the connection without a complete response")
            return

        self._other_bytes += len(data)
        try:
            self.parser.feed_data(data)
        except httptools.HttpParserCallbackError as error:
            self.keeps_alive = False
            if not isinstance(error.__context__, _SecondResponseError):  # A signal handler has raised it.
                raise error.__context__ or error from None
        except httptools.HttpParserError, httptools.HttpParserUpgrade:
            raise ConnectionError("the response is not valid HTTP") from None

        if self._body_bytes > self._max_bytes or self._other_bytes > _MAX_HEAD_BYTES:
            what = f"{self._max_bytes} bytes" if self._body_bytes > self._max_bytes else "the limit for headers"
            raise UnavailableError(f"the response exceeds {what}; check the URL and any proxy", outcome_unknown=True)

    def on_message_begin(self) -> None:
        if self.is_complete:
            raise _SecondResponseError

    def on_header(self, name: bytes, value: bytes) -> None:
        if self.status:  # It is a trailer.
            return

        key = name.decode().lower()
        self.headers[key] = value.decode(errors="replace").rstrip()
        if key == "waggle-warning":
            self.warnings.append(self.headers[key])

    def on_headers_complete(self) -> None:
        status = self.parser.get_status_code()
        if status < 200:  # The final response follows.
            self.headers.clear()
            return

        self.status = status
        self._exchange.responding = True
        if self._exchange.progress is not None and status == 200:
            self._exchange.progress.has_content = True

    def on_body(self, part: bytes) -> None:
        self.body.append(part)
        self._body_bytes += len(part)
        self._other_bytes = 0

    def on_message_complete(self) -> None:
        self.is_complete = self.status != 0
        self.keeps_alive = self.parser.should_keep_alive()


class _SecondResponseError(Exception):
    """Stops the parser at bytes that follow the response."""

"""One attempt of a request, and its response."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import httpx

from ._json import loads
from ._routing.listing import Endpoints
from .errors import UnavailableError


@dataclass(frozen=True)
class Response:
    """A complete response."""

    status: int
    headers: httpx.Headers
    body: bytes
    url: str
    """The name of the route: the broker's base URL, without credentials."""
    repeated: bool = False
    """Whether an earlier attempt may have been applied."""

    def json(self) -> Any:
        """Decode the body. Raises UnavailableError if it is not JSON."""
        try:
            return loads(self.body)
        except ValueError as problem:
            raise self.malformed(str(problem)) from None

    def read[T](self, decode: Callable[[Any], T]) -> T:
        """Convert the JSON body with `decode`. Raises UnavailableError if it has another shape."""
        value = self.json()
        try:
            return decode(value)
        except AttributeError, LookupError, TypeError, ValueError:
            raise self.malformed() from None

    def malformed(self, problem: str = "it is not a broker's") -> UnavailableError:
        """Return the error for a body that no broker sends."""
        message = f"unusable response from {self.url}: {problem}; check the URL and any proxy"
        return UnavailableError(message, status=self.status, outcome_unknown=True)


@dataclass
class Progress:
    """What a request and its caller tell each other while it runs."""

    is_long_poll: bool = False
    """Whether the request is a worker's waiting pop; see `_long_poll`."""
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    """Set by the caller, so that a long poll ends and no further broker is tried."""
    has_content: bool = False
    """Set when a response with the status 200 begins."""
    leased_at: float = 0.0
    """Set when a long poll returns, to the earliest time at which its lease can have begun."""
    connect_time: Callable[[], float] = lambda: 0.0
    """Returns the seconds that a new connection takes on the route of the latest attempt."""

    def end_time(self) -> float:
        """Return the seconds that the network alone may take to end the request, with a margin.

        That needs a new connection and a round trip, which takes no longer than connecting.
        """
        return 4 * self.connect_time()


@dataclass
class Exchange:
    """One attempt of a request."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes | None = None
    limited: bool = False
    progress: Progress | None = None
    is_background: bool = False
    """Whether no caller waits for it. A close does not wait for its connection, and it stays on a silent route."""
    max_response_bytes: int | None = None
    """Replaces MAX_RESPONSE_BYTES."""
    patience: float = 0.0
    """The seconds for which it stays on a silent route once it is sent."""
    left: asyncio.Future[None] | None = None
    """Done when it has left a silent route."""
    endpoints: Endpoints | None = None
    """The connection of a background exchange, once its response has begun."""
    began: float = 0.0
    sent: bool = False
    """Whether any byte of the request may have left."""
    responding: bool = False
    """Whether the response has begun."""
    connecting: bool = False
    abandoned: bool = False
    connect_began: float | None = None
    """When it began to open a connection, unless it has reused one."""
    on_connected: Callable[[float], None] = lambda seconds: None
    """Receives how long a new connection took, including its TLS handshake."""

    @property
    def has_left(self) -> bool:
        """Whether it has left a silent route."""
        return self.left is not None and self.left.done()

    def abandon(self, task: asyncio.Task[Response]) -> None:
        """End the exchange's task. While it connects, `trace` does so later, because anyio could lose the socket."""
        self.abandoned = True
        if not self.connecting:
            task.cancel()

    async def trace(self, event: str, _: object) -> None:
        """Receive httpcore's events."""
        self.connecting = event in ("connection.connect_tcp.started", "connection.start_tls.started")
        if event == "connection.connect_tcp.started":
            self.connect_began = time.monotonic()
        if event != "http11.send_request_headers.started":
            return

        if self.connect_began is not None:
            self.on_connected(time.monotonic() - self.connect_began)
        if self.abandoned:  # The caller has been told that nothing was sent.
            raise asyncio.CancelledError
        self.sent = True

"""One attempt of a request, and its response."""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ._json import loads
from ._routing.listing import Endpoints
from .errors import UnavailableError, WaggleError


@dataclass(slots=True)
class Response:
    """A complete response."""

    status: int
    headers: Mapping[str, str]
    """The names are in lower case."""
    body: bytes
    url: str
    """The name of the route: the broker's base URL, without credentials."""
    warnings: Sequence[str] = ()
    """The values of Waggle-Warning, which is the only header that repeats."""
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


@dataclass(eq=False, slots=True)
class Exchange:
    """One attempt of a request."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes | None = None
    limited: bool = False
    progress: Progress | None = None
    is_background: bool = False
    """Whether no caller waits for it. It stays on a silent route."""
    max_response_bytes: int | None = None
    """Replaces MAX_RESPONSE_BYTES."""
    patience: float = 0.0
    """The seconds for which it stays on a silent route once it is sent."""

    # What follows is the state of the attempt.
    endpoints: Endpoints | None = None
    """The connection of a background exchange, once it has a response."""
    began: float = 0.0
    limit: float = 0.0
    """The seconds that it may take."""
    timeout: asyncio.Timeout | None = None
    """Interrupts it while it runs."""
    failure: WaggleError | None = None
    """Why it was ended from outside."""
    sent: bool = False
    """Whether any byte of the request may have left."""
    responding: bool = False
    """Whether the response has begun."""

    def with_headers(self, headers: Mapping[str, str]) -> Exchange:
        """Return a new attempt of the same request, with further headers."""
        return Exchange(
            self.method,
            self.target,
            {**self.headers, **headers},
            self.body,
            self.limited,
            self.progress,
            self.is_background,
            self.max_response_bytes,
            self.patience,
        )

    def start_timer(self) -> None:
        """Enforce the limit. Call this before suspending: an exchange that never suspends needs no timer."""
        if self.timeout is not None and self.timeout.when() is None:
            remaining = self.began + self.limit - time.monotonic()
            self.timeout.reschedule(asyncio.get_running_loop().time() + remaining)

    def end(self, failure: WaggleError) -> None:
        """Have the exchange fail, if it still runs."""
        if self.timeout is not None and self.failure is None and not self.timeout.expired():
            self.failure = failure
            self.timeout.reschedule(0)

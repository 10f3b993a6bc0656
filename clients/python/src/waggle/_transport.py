"""Requests to a cluster: failover among the brokers, token refresh and typed errors."""

import asyncio
import dataclasses
import email.utils
import hashlib
import os
import socket
import ssl
import time
import weakref
from collections.abc import Mapping, Sequence
from functools import partial
from urllib.parse import quote, urlencode

from ._broker import Broker, Exchange, Progress, Response, brokers_of
from ._handle.slots import WaitSlots
from ._json import utf8
from ._long_poll import LongPolls
from ._loop import Loop
from ._refusal import (
    broker_too_old,
    error_of_response,
    is_early_token,
    is_from_broker,
    is_retryable_reason,
    is_unreadable_reason,
)
from ._token import TokenSource, header_text
from .errors import ClosedError, InvalidRequestError, UnavailableError, WaggleError

__all__ = ["Response", "Transport", "error_of_response", "is_retryable_reason", "path_segment"]

Query = Mapping[str, str | int | bool | list[str] | None]

FIRST_PAUSE = 0.2
"""The seconds between the first two rounds through the brokers. The pause doubles with each round."""

_MAX_PAUSE = 2.0
_MAX_RETRY_AFTER = 60.0


def path_segment(name: str) -> str:
    """Escape a name for a URL path. Dots are escaped too, because httpx removes the segments "." and ".."."""
    encoded = utf8(name, "a name")
    if not encoded:
        raise InvalidRequestError("a name must not be empty")
    return "%2E" * len(name) if name in (".", "..") else quote(encoded, safe="")


@dataclasses.dataclass(slots=True)
class _Route:
    """Where and how often a request is tried. `Transport.request` describes the fields."""

    repeatable: bool
    timeout: float
    affinity: str | None
    prefer: str | None
    pinned: bool
    message_route: bool
    rounds: int


class Transport:
    """Sends each request to one broker after another until one serves it."""

    def __init__(
        self,
        urls: Sequence[str],
        token: TokenSource,
        tenant: str | None,
        timeout: float,
        tls: ssl.SSLContext | None,
        is_copy: bool = False,
    ) -> None:
        self.timeout = timeout
        self._brokers = brokers_of(list(urls), tls)
        self._long_polls = {broker: LongPolls(broker) for broker in self._brokers}
        self._token = token
        self._headers = {"user-agent": "waggle-python/0.8.0", "accept": "application/json"}
        self._host = quote(socket.gethostname(), errors="replace")
        if tenant is not None:
            self._headers["x-queen-tenant"] = header_text(tenant, "tenant")

        self._loop: asyncio.AbstractEventLoop | None = None
        self._wait_slots = WaitSlots()
        self._has_binary_support = False
        self._closed = False

        # See `move_to_thread`.
        self._is_copy = is_copy
        self._copy = partial(Transport, urls, token, tenant, timeout, tls, is_copy=True)
        self._thread: Loop[Transport] | None = None

    @property
    def has_brokers(self) -> bool:
        """False for the transports of the test harnesses."""
        return bool(self._brokers)

    def move_to_thread(self) -> Loop[Transport]:
        """Have a copy in a thread make all further requests, and return that thread.

        A worker runs there, so that handlers that hold the application's loop delay no renewal and no ack. Their own
        requests go there too, where they cannot time out or stall halfway because of another handler.
        """
        self.check_usable()
        if self._thread is None:
            self._thread = Loop(self._copy)
            finalizer = weakref.finalize(self, self._thread.close, wait=False)
            finalizer.atexit = False  # The application's exit handlers may still send.
        return self._thread

    async def request(
        self,
        method: str,
        path: str,
        *,
        repeatable: bool,
        query: Query | None = None,
        body: str | bytes | None = None,
        headers: Mapping[str, str] | None = None,
        timeout: float | None = None,
        affinity: str | None = None,
        prefer: str | None = None,
        pinned: bool = False,
        message_route: bool = False,
        limited: bool = False,
        rounds: int = 3,
        progress: Progress | None = None,
    ) -> Response:
        """Return a 2xx response, or raise a WaggleError.

        Args:
            method: The HTTP method.
            path: The escaped path; see `path_segment`.
            repeatable: Whether the request may be sent again after an unknown outcome.
            query: The query parameters. Those that are None are left out, and a list repeats its parameter.
            body: JSON text.
            headers: Further headers.
            timeout: The seconds for one attempt, including the response body. The default is the client's.
            affinity: A name, such as the queue's, that selects the first broker.
            prefer: The `url` of an earlier response, which takes precedence over `affinity`.
            pinned: Whether to use no other broker than `prefer`.
            message_route: Whether this is a push, pop, ack or extension; see `_refusal`.
            limited: Whether to wait while many requests run. A worker's requests must not.
            rounds: How often to go through the brokers.
            progress: Lets the caller follow the request, and end its attempts.
        """
        self.check_usable()
        exchange = self._prepare(method, path + _query_string(query or {}), body, headers or {}, limited)
        exchange.progress = progress
        route = _Route(repeatable, timeout or self.timeout, affinity, prefer, pinned, message_route, rounds)
        if self._thread is None:
            return await self._try_brokers(exchange, route)

        task = self._thread.submit(partial(self._thread.client._try_brokers, exchange, route))
        try:
            await task.wait()
        finally:
            task.cancel()
        return task.client_result()

    async def require_binary_support(self) -> None:
        """Raise unless every broker can store a binary payload. One before 0.4.0 would store `{}` in a transaction.

        It asks with an empty push, until a broker has confirmed it once.
        """
        if self._has_binary_support:
            return

        try:
            response = await self.request(
                "POST", "/api/v1/push", body='{"items":[]}', repeatable=True, message_route=True, limited=True
            )
            if not isinstance(response.json(), list):
                raise response.malformed()
        except WaggleError as failure:
            failure.outcome_unknown = False  # An empty push stores nothing.
            raise

        if response.headers.get("waggle-delayed-push") == "true":
            self._has_binary_support = True
        elif "waggle-compact-push" in response.headers:
            raise UnavailableError("nothing was sent: the broker has no database, or needs `waggle migrate finalize`")
        else:
            raise broker_too_old("it cannot store binary payloads, so nothing was stored")

    def wait_slots(self) -> WaitSlots:
        """Return the slots that waits for jobs share on the running event loop."""
        self.check_usable()
        return self._wait_slots

    def pass_over(self, url: str) -> None:
        """Have requests prefer other brokers than the one that gave a response."""
        if self._thread is not None:
            self._thread.client.pass_over(url)
        for broker in self._brokers:
            if broker.url == url:
                broker.pass_over()

    def check_usable(self) -> None:
        """Raise an error if the client is closed or belongs to another event loop."""
        if self._closed:
            raise ClosedError("the client is closed")

        loop = asyncio.get_running_loop()
        if self._loop is loop:
            return
        if self._loop is not None and not self._loop.is_closed():
            raise InvalidRequestError("this AsyncClient belongs to another event loop; create one for each loop")

        self._loop = loop
        if self._is_copy:  # It has only ever had this loop.
            return

        self._token.home = loop
        self._wait_slots = WaitSlots()
        for broker in self._brokers:
            broker.reset()

    async def aclose(self) -> None:
        """End all requests with ClosedError and close the connections."""
        if self._closed:
            return

        self.check_usable()
        self._closed = True
        if self._token.refresh is not None:
            self._token.refresh.cancel()
        for broker in self._brokers:
            await broker.close()
        if self._thread is not None:
            await self._thread.aclose()

    async def _try_brokers(self, exchange: Exchange, route: _Route) -> Response:
        failures: dict[str, WaggleError] = {}
        unknown = False
        for number in range(route.rounds):
            if number > 0:
                asked = max(failure.retry_after or 0 for failure in failures.values())
                if asked > _MAX_PAUSE:
                    break
                await asyncio.sleep(max(asked, FIRST_PAUSE * 2 ** (number - 1)))

            for broker in self._order(route.affinity, route.prefer):
                if route.pinned and broker.url != route.prefer:
                    continue

                try:
                    outcome = await self._attempt(broker, exchange, route.timeout, route.message_route)
                except WaggleError as refusal:
                    refusal.outcome_unknown |= unknown
                    raise

                if isinstance(outcome, Response):
                    return dataclasses.replace(outcome, repeated=True) if unknown else outcome

                failures[broker.url] = outcome
                unknown |= outcome.outcome_unknown
                if outcome.status == 429:  # Going to another broker would evade the rate limit.
                    break

                if not is_unreadable_reason(outcome.reason):
                    broker.pass_over()
                if unknown and not route.repeatable:
                    raise _summarize(failures, unknown)
                if exchange.progress is not None and exchange.progress.stop.is_set():
                    raise _summarize(failures, unknown)

        raise _summarize(failures, unknown)

    def _prepare(
        self, method: str, target: str, body: str | bytes | None, headers: Mapping[str, str], limited: bool
    ) -> Exchange:
        merged = dict(self._headers)
        merged["waggle-worker"] = f"{self._host}:{os.getpid()}"  # the process may have forked
        if body is not None:
            merged["content-type"] = "application/json"
        merged.update((name.lower(), value) for name, value in headers.items())

        content = utf8(body, "the request") if isinstance(body, str) else body
        return Exchange(method, target, merged, content, limited)

    def _order(self, affinity: str | None, prefer: str | None) -> list[Broker]:
        """Rank the brokers. Rendezvous hashing moves only the names of a broker that fails."""
        if len(self._brokers) == 1:
            return self._brokers

        now = time.monotonic()

        def rank(broker: Broker) -> tuple[bool, bool, bytes]:
            weight = hashlib.sha256(ascii((broker.url, affinity)).encode()).digest() if affinity else b""
            return broker.down_until > now, broker.url != prefer, weight

        return sorted(self._brokers, key=rank)

    async def _attempt(
        self, broker: Broker, exchange: Exchange, limit: float, message_route: bool
    ) -> Response | WaggleError:
        """Return a success, or a failure that another attempt may not have. Raise any other failure."""
        token = self._token.current or await self._token.replace("")
        response = await self._send(broker, exchange, token, limit)

        # A 401 means that nothing was applied, so any request may be repeated.
        if isinstance(response, Response) and response.status == 401:
            rejected = token
            token = await self._token.replace(rejected)
            if token != rejected:
                response = await self._send(broker, exchange, token, limit)

        if isinstance(response, WaggleError):
            return response
        if 200 <= response.status < 300:
            return response

        error = error_of_response(response.status, _redact(response.body, token or broker.basic_credentials))
        error.retry_after = _retry_after(response.headers.get("retry-after"))
        if response.status == 429 or not 400 <= response.status < 500:
            return error

        if message_route and not is_from_broker(exchange.method, response.status, response.body):
            message = f"{error} (not a broker's response; check the URL and any proxy)"
            return UnavailableError(message, status=response.status, retry_after=error.retry_after)

        if response.status == 401:
            error.retryable = self._token.function is not None or is_early_token(response.body)
        raise error

    async def _send(self, broker: Broker, template: Exchange, token: str, limit: float) -> Response | WaggleError:
        exchange = dataclasses.replace(template, headers=dict(template.headers))
        if token:
            exchange.headers["authorization"] = f"Bearer {token}"
        elif broker.basic_credentials:
            exchange.headers["authorization"] = f"Basic {broker.basic_credentials}"

        has_alternative = len(self._brokers) > 1
        try:
            if exchange.progress is not None and exchange.progress.is_long_poll:
                return await self._long_polls[broker].send(exchange, limit, has_alternative, exchange.progress)
            return await broker.send(exchange, limit, watch=has_alternative)
        except UnavailableError as failure:
            return failure
        except asyncio.CancelledError:
            # Callers with short deadlines would otherwise never get past a frozen broker.
            if has_alternative and exchange.limited and not self._closed:
                broker.check()
            raise


def _summarize(failures: dict[str, WaggleError], unknown: bool) -> WaggleError:
    """Combine the last failure of each broker. A broker's response says more than a failed connection."""
    main = max(failures.values(), key=lambda failure: (failure.status is not None, failure.retry_after or 0))
    kind = UnavailableError if any(failure.retryable for failure in failures.values()) else type(main)
    tried = ", ".join(f"{url} ({failure.args[0]})" for url, failure in failures.items())
    return kind(
        f"no broker served the request; tried {tried}",
        status=main.status,
        code=main.code,
        reason=main.reason,
        outcome_unknown=unknown,
        retry_after=main.retry_after,
    )


def _query_string(query: Query) -> str:
    pairs = []
    for name, value in query.items():
        if isinstance(value, list):
            pairs += [(name, utf8(text, name)) for text in value]
        elif value is not None:
            text = str(value).lower() if isinstance(value, bool) else str(value)
            pairs.append((name, utf8(text, name)))
    return "?" + urlencode(pairs) if pairs else ""


def _redact(body: bytes, secret: str) -> bytes:
    """Remove the credentials from an error page that quotes the request."""
    return body.replace(secret.encode(), b"[redacted]") if len(secret) >= 8 else body


def _retry_after(header: str | None) -> float | None:
    if not header:
        return None

    try:
        wait = int(header) if header.isdigit() else email.utils.parsedate_to_datetime(header).timestamp() - time.time()
    except ValueError, OverflowError:
        return None
    return float(max(0, min(wait, _MAX_RETRY_AFTER)))

"""Requests to a cluster: the rounds through the brokers, and the thread that a worker's client moves to."""

import asyncio
import dataclasses
import os
import socket
import ssl
import weakref
from collections.abc import Mapping, Sequence
from functools import partial
from urllib.parse import quote, urlencode

from ._attempt import Attempts
from ._exchange import Exchange, Progress, Response
from ._handle.slots import WaitSlots
from ._json import utf8
from ._loop import Loop
from ._outcome import OUTCOME_PATH, Receipt, reports_unknown_outcome
from ._refusal import broker_too_old, error_of_response, is_retryable_reason
from ._routing.monitor import Monitor
from ._routing.route import Knowledge, Route
from ._routing.rules import PATIENCE
from ._token import TokenSource, header_text
from ._urls import addresses_of, default_tls
from .errors import ClosedError, InvalidRequestError, UnavailableError, WaggleError

__all__ = ["Response", "Transport", "error_of_response", "is_retryable_reason", "path_segment"]

Query = Mapping[str, str | int | bool | list[str] | None]

FIRST_PAUSE = 0.2
"""The seconds between the first two rounds through the brokers. The pause doubles with each round."""

_MAX_PAUSE = 2.0


def path_segment(name: str) -> str:
    """Escape a name for a URL path. Dots are escaped too, because proxies remove the segments "." and ".."."""
    encoded = utf8(name, "a name")
    if not encoded:
        raise InvalidRequestError("a name must not be empty")
    return "%2E" * len(name) if name in (".", "..") else quote(encoded, safe="")


@dataclasses.dataclass(slots=True)
class _Route:
    """Where and how often a request is tried. `Transport.request` describes the fields."""

    repeatable: bool
    has_receipt: bool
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
        discovery: bool = True,
        monitor: Monitor | None = None,
    ) -> None:
        """Only a copy gets a `monitor`, which is that of its original."""
        self.timeout = timeout
        self.addresses = addresses_of(list(urls))
        self._token = token
        self._headers = {"user-agent": "waggle-python/0.8.0", "accept": "application/json"}
        self._host = quote(socket.gethostname(), errors="replace")
        if tenant is not None:
            self._headers["x-queen-tenant"] = header_text(tenant, "tenant")

        self._is_copy = monitor is not None
        if monitor is None:
            monitor = Monitor(self.addresses, discovery, tls or default_tls(self.addresses), self._headers, token)
            # A client that is dropped without a close must not leave its background work behind.
            finalizer = weakref.finalize(self, monitor.stop)
            finalizer.atexit = False  # The application's exit handlers may still send.
        self._monitor = monitor
        self._attempts = Attempts(self._monitor, token)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._wait_slots = WaitSlots()
        self._has_binary_support = False
        self._closed = False

        # See `move_to_thread`.
        self._copy = partial(Transport, urls, token, tenant, timeout, tls)
        self._thread: Loop[Transport] | None = None

    @property
    def has_brokers(self) -> bool:
        """False for the transports of the test harnesses."""
        return bool(self.addresses)

    @property
    def known(self) -> Knowledge | None:
        """The last list of brokers, for the `inherit` of a child process. Any thread may read it."""
        return self._monitor.known

    def inherit(self, known: Knowledge | None) -> None:
        """Start from the brokers that the parent process knows, because the configured ones may be gone."""
        self._monitor.inherit(known)

    def move_to_thread(self) -> Loop[Transport]:
        """Have a copy in a thread make all further requests, and return that thread.

        A worker runs there, so that handlers that hold the application's loop delay no renewal and no ack. Their own
        requests go there too, where they cannot time out or stall halfway because of another handler.
        """
        self.check_usable()
        if self._thread is None:
            self._thread = Loop(partial(self._copy, monitor=self._monitor))
            finalizer = weakref.finalize(self, self._thread.close, wait=False)
            finalizer.atexit = False  # The application's exit handlers may still send.
        return self._thread

    async def request(
        self,
        method: str,
        path: str,
        *,
        repeatable: bool,
        has_receipt: bool = False,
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
            has_receipt: Whether brokers store the response, so that an unknown outcome can be asked for.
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
        route = _Route(
            repeatable, has_receipt, timeout or self.timeout, affinity, prefer, pinned, message_route, rounds
        )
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

    def take_down(self, url: str, reason: str) -> None:
        """Take down the route of a response whose body shows a failure."""
        self._monitor.failed_by_name(url, reason)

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
        self._monitor.restart_after_fork()
        if self._is_copy:  # It has only ever had this loop.
            return

        self._token.home = loop
        self._wait_slots = WaitSlots()
        self._attempts = Attempts(self._monitor, self._token)

    async def aclose(self) -> None:
        """End all requests with ClosedError and close the connections."""
        if self._closed:
            return

        self.check_usable()
        self._closed = True
        if self._token.refresh is not None:
            self._token.refresh.cancel()
        self._monitor.stop()
        await self._attempts.close()
        if self._thread is not None:
            await self._thread.aclose()
        await self._monitor.aclose()

    async def _try_brokers(self, exchange: Exchange, route: _Route) -> Response:
        failures: dict[str, WaggleError] = {}
        unknown = False
        for number in range(route.rounds):
            if number > 0:
                asked = max((failure.retry_after or 0 for failure in failures.values()), default=0)
                if asked > _MAX_PAUSE:
                    break
                await asyncio.sleep(max(asked, FIRST_PAUSE * 2 ** (number - 1)))

            tried: list[Route] = []
            while broker := self._monitor.choose(route.affinity, route.prefer, route.pinned, tried):
                tried.append(broker)
                try:
                    outcome = await self._attempt(broker, exchange, route)
                except WaggleError as refusal:
                    refusal.outcome_unknown |= unknown
                    raise

                if isinstance(outcome, Response):
                    return dataclasses.replace(outcome, repeated=True) if unknown else outcome

                failures[broker.address.name] = outcome
                unknown |= outcome.outcome_unknown
                if outcome.status == 429:  # Going to another broker would evade the rate limit.
                    break

                if unknown and not route.repeatable:
                    raise _summarize(failures, unknown)
                if exchange.progress is not None and exchange.progress.stop.is_set():
                    raise _summarize(failures, unknown)

        raise _summarize(failures, unknown)

    async def _attempt(self, broker: Route, exchange: Exchange, route: _Route) -> Response | WaggleError:
        """See Attempts.make. If the outcome is unknown and the brokers store it, ask for it."""
        make = partial(self._attempts.make, broker, limit=route.timeout, message_route=route.message_route)
        if not route.has_receipt:
            return await make(exchange, is_final=not route.repeatable)

        receipt = Receipt()
        marked = receipt.mark(exchange)
        if broker.may_be_old:
            marked = dataclasses.replace(marked, patience=PATIENCE)
        outcome = await make(marked, is_final=False)
        is_unknown = reports_unknown_outcome(outcome) if isinstance(outcome, Response) else outcome.outcome_unknown
        if not is_unknown:
            return outcome

        stored = await self._ask_for_outcome(receipt, exchange, route)
        is_applied = None if stored is None else receipt.is_applied(stored)
        if stored is None or is_applied is None:
            return outcome
        if is_applied:
            return stored

        failure = outcome if isinstance(outcome, WaggleError) else UnavailableError("the commit was interrupted")
        failure.outcome_unknown = False
        return failure

    async def _ask_for_outcome(self, receipt: Receipt, lost: Exchange, route: _Route) -> Response | None:
        question = receipt.mark(self._prepare("POST", OUTCOME_PATH, None, {}, lost.limited))
        try:
            return await self._try_brokers(question, dataclasses.replace(route, repeatable=True, has_receipt=False))
        except ClosedError as failure:
            failure.outcome_unknown = True
            raise
        except WaggleError:
            return None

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


def _summarize(failures: dict[str, WaggleError], unknown: bool) -> WaggleError:
    """Combine the last failure of each broker. A broker's response says more than a failed connection."""
    if not failures:
        return UnavailableError("no broker served the request; its address is no longer known")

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

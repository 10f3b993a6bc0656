"""One attempt of a request on one route: its token, its place in the check for silence, and its refusal."""

import asyncio
import dataclasses
import time
import weakref
lazy import email.utils

from ._broker import Brokers
from ._exchange import Exchange, Response
from ._long_poll import LongPolls
from ._refusal import error_of_response, is_early_token, is_from_broker, is_unreadable_reason
from ._routing.calls import answer_of, probe_exchange
from ._routing.monitor import Monitor
from ._routing.route import Kind, Route
from ._routing.rules import PATIENCE, PROBE_TIMEOUT
from ._token import TokenSource
from .errors import UnavailableError, WaggleError

_MAX_RETRY_AFTER = 60.0


class Attempts:
    """Makes the attempts of a client on one event loop, and tells its monitor how they end."""

    def __init__(self, monitor: Monitor, token: TokenSource) -> None:
        self._monitor = monitor
        self._token = token
        self._brokers = Brokers(monitor.tls)
        self._long_polls: weakref.WeakKeyDictionary[Route, LongPolls] = weakref.WeakKeyDictionary()

    async def make(
        self, route: Route, exchange: Exchange, limit: float, *, message_route: bool, is_final: bool
    ) -> Response | WaggleError:
        """Return a success, or a failure that another attempt may not have. Raise any other failure.

        `is_final` says that the request fails if this attempt is sent and gets no response.
        """
        if is_final:
            exchange = dataclasses.replace(exchange, patience=PATIENCE)
            failure = await self._probe_first(route, limit)
            if failure is not None:
                return failure

        outcome = await self._attempt(route, exchange, limit, message_route)
        if isinstance(outcome, Response) or outcome.status == 429 or is_unreadable_reason(outcome.reason):
            return outcome
        if outcome.status == 503 and (outcome.code or "").endswith("_disabled"):  # The broker is healthy.
            return outcome
        if outcome.status == 421:
            self._monitor.misdirected(route)
            return UnavailableError("another broker has this address now")

        self._monitor.failed(route, outcome.args[0], has_responded=outcome.status is not None)
        return outcome

    async def close(self) -> None:
        """End all attempts with ClosedError, and close the connections."""
        await self._brokers.close()

    async def _probe_first(self, route: Route, limit: float) -> WaggleError | None:
        """Return a failure if a route that has not responded lately does not answer a probe."""
        probe = self._monitor.probe_first(route)
        if probe is None:
            return None

        answer = None
        try:
            response = await self._watch(route, probe_exchange(probe.challenge), min(limit, PROBE_TIMEOUT))
            answer = answer_of(response) if isinstance(response, Response) else None
        except WaggleError as failure:
            failure.outcome_unknown = False  # Only the probe was sent.
            raise
        finally:
            is_fit = self._monitor.probed_first(probe, answer)

        if is_fit:
            return None
        reason = response.args[0] if isinstance(response, WaggleError) else "it has failed a probe"
        self._monitor.failed(route, reason, has_responded=answer is not None)
        return UnavailableError(reason)

    async def _attempt(
        self, route: Route, exchange: Exchange, limit: float, message_route: bool
    ) -> Response | WaggleError:
        token = self._token.current or await self._token.replace("")
        response = await self._send(route, exchange, token, limit)

        # A 401 means that nothing was applied, so any request may be repeated.
        if isinstance(response, Response) and response.status == 401:
            rejected = token
            token = await self._token.replace(rejected)
            if token != rejected:
                response = await self._send(route, exchange, token, limit)

        if isinstance(response, WaggleError):
            return response
        if 200 <= response.status < 300:
            return response

        secret = token or route.address.basic_credentials
        error = error_of_response(response.status, _redact(response.body, secret))
        error.retry_after = _retry_after(response.headers.get("retry-after"))
        if response.status == 429 or not 400 <= response.status < 500:
            return error
        if response.status == 421 and error.code == "owner_moved" and route.kind is Kind.LEARNED:
            return error

        if message_route and not is_from_broker(exchange.method, response.status, response.body):
            message = f"{error} (not a broker's response; check the URL and any proxy)"
            return UnavailableError(message, status=response.status, retry_after=error.retry_after)

        if response.status == 401:
            error.retryable = self._token.function is not None or is_early_token(response.body)
        raise error

    async def _send(self, route: Route, template: Exchange, token: str, limit: float) -> Response | WaggleError:
        # A learned route can lose its proof while a request waits for a token.
        if route.kind is Kind.LEARNED and not self._monitor.is_usable(route):
            return UnavailableError("the broker has yet to prove itself again", status=421)

        receiver = route.receiver
        exchange = template.with_headers(route.private_headers(token))
        response = await self._watch(route, exchange, limit)
        if not receiver or isinstance(response, WaggleError) or response.status == 421:
            return response

        if response.headers.get("waggle-peer-receiver") != receiver:
            return UnavailableError("another program has taken this broker's address", outcome_unknown=True)
        return response

    async def _watch(self, route: Route, exchange: Exchange, limit: float) -> Response | WaggleError:
        """Send an exchange, which the monitor ends if the route goes silent."""
        broker = self._brokers.of(route)
        response = None
        self._monitor.began_waiting(route, broker)
        try:
            if exchange.progress is not None and exchange.progress.is_long_poll:
                polls = self._long_polls.setdefault(route, LongPolls())
                response = await polls.send(broker, exchange, limit, exchange.progress)
            else:
                response = await broker.send(exchange, limit)
        except UnavailableError as failure:
            return failure
        except asyncio.CancelledError:
            # Callers with short deadlines would otherwise never get past a frozen broker.
            if exchange.limited:
                self._monitor.suspect(route)
            raise
        finally:
            self._monitor.ended_waiting(route, broker, response)
        return response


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

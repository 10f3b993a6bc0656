"""Lets a worker's pop wait for long, although the worker must be able to stop within a second.

A worker cannot just close the connection: messages may be on their way, and would stay leased. So it names each
attempt, and to stop, it asks for that attempt's end until the pop has returned. Any broker of the cluster can take that
request. The repetition covers lost requests, and a pop that has yet to arrive.

The pop's timeout parameter stays short, and the long one is in a header. Older brokers ignore it.
"""

import asyncio
import contextlib
import secrets
import time

from ._broker import Broker, Exchange, Response
from ._liveness import until_frozen
from ._refusal import error_of_response
from ._token import TokenSource
from .errors import UnavailableError, WaggleError

# Below the 29 or 30 s that many proxies allow.
_TIMEOUT = 25.0
# The age from which a failed poll may have met a proxy's timeout, and how long polls then stay shorter.
_MIN_CUT_OFF = 0.9
_SHORTEN_FOR = 600.0

# The pause between end requests grows with their number and duration, so that they do not saturate the process.
_FIRST_END_PAUSE = 0.05
_MAX_END_PAUSE = 0.2
# Leaves time for another end request if one meets a frozen broker.
_END_TIMEOUT = 0.3


class LongPolls:
    """Sends a client's long polls to one URL, and keeps them within the timeout of a proxy."""

    def __init__(self, broker: Broker, token: TokenSource) -> None:
        self._broker = broker
        self._token = token
        self._shortened = _TIMEOUT
        self._shortened_until = 0.0

    async def send(self, exchange: Exchange, limit: float, watch: bool, stop: asyncio.Event) -> Response:
        """Make one attempt as Broker.send does, with the wait added to `limit`. `stop` has the broker end the wait."""
        wait_id = secrets.token_hex(16)
        wait = self._shortened if time.monotonic() < self._shortened_until else _TIMEOUT
        ending = asyncio.create_task(self._end_after(stop, wait_id, dict(exchange.headers)))
        frozen = asyncio.create_task(until_frozen(self._broker))

        exchange.headers["waggle-wait-id"] = wait_id
        exchange.headers["waggle-wait-timeout"] = str(round(wait * 1000))
        try:
            response = await self._broker.send(exchange, limit + wait, watch, frozen)
        except UnavailableError:
            if exchange.sent and not frozen.done():
                self._shorten(exchange)
            raise
        finally:
            ending.cancel()
            frozen.cancel()

        if _may_be_cut_off(response):
            self._shorten(exchange)
        return response

    async def _end_after(self, stop: asyncio.Event, wait_id: str, headers: dict[str, str]) -> None:
        """Repeat the end request until cancelled, because only the pop's response shows success."""
        await stop.wait()

        pause = _FIRST_END_PAUSE
        while True:
            began = time.monotonic()
            with contextlib.suppress(WaggleError):
                await self._request_end(wait_id, headers)

            took = time.monotonic() - began
            await asyncio.sleep(min(pause + took, _MAX_END_PAUSE))
            pause *= 2

    async def _request_end(self, wait_id: str, headers: dict[str, str]) -> None:
        """Use the pop's credentials, to which a broker ties the ID. Replace a rejected token in `headers`."""
        status = await self._broker.notify(f"/api/v1/pop/waits/{wait_id}/end", headers, _END_TIMEOUT)
        if status == 401 and self._token.function is not None:
            token = await self._token.replace(headers["authorization"].removeprefix("Bearer "))
            headers["authorization"] = f"Bearer {token}"

    def _shorten(self, failed: Exchange) -> None:
        waited = time.monotonic() - failed.began
        if waited >= _MIN_CUT_OFF:
            self._shortened = min(waited / 2, _TIMEOUT)
            self._shortened_until = time.monotonic() + _SHORTEN_FOR


def _may_be_cut_off(response: Response) -> bool:
    """Report whether a response is one with which proxies end a request that takes too long."""
    if response.status >= 502:
        return error_of_response(response.status, response.body).reason is None
    return response.status == 408

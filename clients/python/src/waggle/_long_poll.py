"""Lets a worker's pop wait for long, although the worker must be able to stop within a second.

A worker cannot just close the connection: messages may be on their way, and would stay leased. So it names each
attempt, and to stop, it asks for that attempt's end until the pop has returned. Any broker of the cluster can take that
request. The repetition covers lost requests, and a pop that has yet to arrive.

The pop's timeout parameter stays short, and the long one is in a header.
"""

import asyncio
import math
import os
import re
import time

from ._broker import Broker
from ._exchange import Exchange, Progress, Response
from ._liveness import until_frozen
from ._refusal import error_of_response
from .errors import UnavailableError

# Below the 29 or 30 s that many proxies allow.
_TIMEOUT = 25.0
# The age from which a failed poll may have met a proxy's timeout, and how long polls then stay shorter.
_MIN_CUT_OFF = 0.9
_SHORTEN_FOR = 600.0
# The share by which the ages of two polls may differ if the same timeout cut them off.
_CUT_OFF_TOLERANCE = 0.25

# The pause between end requests grows with their number and duration, so that they do not saturate the process.
_FIRST_END_PAUSE = 0.05
_MAX_END_PAUSE = 0.2
# Leaves time for another end request if one meets a frozen broker. A distant broker gets longer.
_END_TIMEOUT = 0.3


class PollLimit:
    """Keeps the polls to one URL within the limits of a proxy."""

    def __init__(self) -> None:
        self._shortened = _TIMEOUT
        self._shortened_until = 0.0
        # The last suspected cut-off, and the greatest age of the polls that it hit.
        self._suspected_at = -math.inf
        self._suspected_age = 0.0

    @property
    def wait(self) -> float:
        """How long the next poll may wait. With 0, it is a short one."""
        return self._shortened if time.monotonic() < self._shortened_until else _TIMEOUT

    def suspect_cut_off(self, began: float) -> None:
        """Note a failed poll. A crash fails polls once, whereas a timeout also fails a later poll at the same age."""
        now = time.monotonic()
        age = now - began
        if age < _MIN_CUT_OFF:
            return
        if began < self._suspected_at:
            self._suspected_age = max(self._suspected_age, age)
            return

        if abs(age - self._suspected_age) <= self._suspected_age * _CUT_OFF_TOLERANCE:
            self.shorten(age / 2)
        self._suspected_at = now
        self._suspected_age = age

    def shorten(self, wait: float) -> None:
        """Lower the limit for a while."""
        self._shortened = min(wait, self.wait)
        self._shortened_until = time.monotonic() + _SHORTEN_FOR


class LongPolls:
    """Sends a client's long polls on one route."""

    def __init__(self) -> None:
        self._limit = PollLimit()

    async def send(self, broker: Broker, exchange: Exchange, limit: float, progress: Progress) -> Response:
        """Make one attempt as Broker.send does, with the wait added to `limit`."""
        began = time.monotonic()
        wait = self._limit.wait
        exchange.headers["waggle-wait-id"] = os.urandom(16).hex()
        exchange.headers["waggle-wait-timeout"] = str(round(wait * 1000))

        should_end = asyncio.Event()
        ending = asyncio.create_task(self._end_after(broker, should_end, exchange, progress))
        stopping = asyncio.create_task(_relay(progress.stop, should_end))
        frozen = asyncio.create_task(self._end_if_frozen(broker, should_end, exchange))
        try:
            response = await broker.send(exchange, limit + wait)
        except UnavailableError:
            if exchange.sent and not frozen.done() and exchange.failure is None:
                self._limit.suspect_cut_off(began)
            raise
        finally:
            for task in (ending, stopping, frozen):
                task.cancel()

        if _may_be_cut_off(response):
            self._limit.suspect_cut_off(began)
        progress.leased_at = _leased_at(began, response.headers.get("waggle-waited", ""))
        return response

    async def _end_if_frozen(self, broker: Broker, should_end: asyncio.Event, pop: Exchange) -> None:
        await until_frozen(broker, should_end.set, lambda: self._limit.shorten(0))
        if not pop.responding:
            pop.end(UnavailableError("no response, even to liveness checks"))

    async def _end_after(self, broker: Broker, should_end: asyncio.Event, pop: Exchange, progress: Progress) -> None:
        """Repeat the end request until the pop's response shows success.

        It has the pop's token. A broker ties the poll to that, and ends the poll before it expires.
        """
        await should_end.wait()

        path = f"/api/v1/pop/waits/{pop.headers['waggle-wait-id']}/end"
        headers = {name: value for name, value in pop.headers.items() if not name.startswith("waggle-wait-")}
        pause = _FIRST_END_PAUSE
        while not pop.responding:
            began = time.monotonic()
            await broker.notify(path, headers, max(_END_TIMEOUT, progress.end_time()))

            took = time.monotonic() - began
            await asyncio.sleep(min(pause + took, _MAX_END_PAUSE))
            pause *= 2


async def _relay(source: asyncio.Event, target: asyncio.Event) -> None:
    await source.wait()
    target.set()


def _leased_at(began: float, waited: str) -> float:
    """Return the earliest time at which a poll's lease can have begun, given its Waggle-Waited header."""
    milliseconds = int(waited) if re.fullmatch("[0-9]{1,9}", waited) else 0
    return min(began + milliseconds / 1000, time.monotonic())


def _may_be_cut_off(response: Response) -> bool:
    """Report whether a response is one with which proxies end a request that takes too long."""
    if response.status >= 502:
        return error_of_response(response.status, response.body).reason is None
    return response.status == 408

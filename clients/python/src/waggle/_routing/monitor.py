"""Drives the rules of one client: it has their lock and their timer, and carries out their actions."""

import asyncio
import contextlib
import copy
import logging
import os
import ssl
import time
import weakref
from collections import Counter
from collections.abc import Callable, Collection, Coroutine, Mapping, Sequence
from typing import Any, Concatenate

from .._broker import Broker, Brokers
from .._exchange import Response
from .._loop import LoopThread
from .._remote import RemoteTask
from .._threads import unpatched
from .._token import TokenSource
from ..errors import InvalidRequestError
from . import calls
from .route import NEVER, Action, Address, Answer, Knowledge, Leave, ListRequest, Log, Lookup, Probe, Route
from .rules import Routes
from .shared_thread import shared_thread

_CLOSE_TIMEOUT = 5.0

_logger = logging.getLogger("waggle")

# A forked child must never finalize the tasks and connections of its parent; see `_loop`.
_of_parents: list[Monitor] = []


def _event[**P, T](method: Callable[Concatenate[Monitor, float, P], T]) -> Callable[Concatenate[Monitor, P], T]:
    """Call a method with the time, under the lock. Then wake the background work if the rules need it sooner."""

    def locked(monitor: Monitor, /, *args: P.args, **kwargs: P.kwargs) -> T:
        with monitor._lock:
            result = method(monitor, time.monotonic(), *args, **kwargs)
            if monitor._routes.wake_at < monitor._sleeps_until and not monitor._is_stopped:
                monitor._wake_sooner()
            return result

    return locked


class Monitor:
    """Takes the events of requests from any thread. Its background work starts when the rules first have some.

    It has its own connections, and no reference that keeps the client alive.
    """

    def __init__(
        self,
        addresses: Sequence[Address],
        discovery: bool,
        tls: ssl.SSLContext,
        headers: Mapping[str, str],
        token: TokenSource,
    ) -> None:
        """`headers` are those that a request for the list needs, besides the token."""
        self.tls = tls
        self._addresses = addresses
        self._discovery = discovery
        self._headers = headers
        self._token = weakref.ref(token)
        self._inherited: Knowledge | None = None
        self._is_stopped = False
        self._reset()

    def _reset(self) -> None:
        """Create all that belongs to one process."""
        self._pid = os.getpid()

        # The lock guards what follows. It is reentrant because the garbage collector may end a request's coroutine.
        self._lock = unpatched("_thread", "RLock")()
        self._routes = Routes(self._addresses, self._discovery)
        self._waiting: Counter[tuple[Route, Broker]] = Counter()
        self._sleeps_until = NEVER
        self._background: RemoteTask[LoopThread | None] | None = None

        # Only the background work uses these.
        self._woken = asyncio.Event()
        self._brokers = Brokers(self.tls)
        self._calls: set[asyncio.Task[None]] = set()

    @property
    def known(self) -> Knowledge | None:
        """The last list of brokers. This takes no lock, so it is safe after a fork."""
        return self._routes.known or self._inherited

    def inherit(self, known: Knowledge | None) -> None:
        """Have the next request start from another process's list, unless the client has one by then."""
        self._inherited = known

    def restart_after_fork(self) -> None:
        """In a forked child, start over from the parent's list."""
        if self._pid == os.getpid():
            return

        _of_parents.append(copy.copy(self))
        self._inherited = self.known
        self._reset()

    @_event
    def choose(
        self, now: float, affinity: str | None, prefer: str | None, pinned: bool, tried: Collection[Route]
    ) -> Route | None:
        """See Routes."""
        if self._inherited is not None:
            self._routes.inherit(self._inherited, now)
            self._inherited = None
        return self._routes.choose(now, affinity, prefer, pinned, tried)

    @_event
    def is_usable(self, now: float, route: Route) -> bool:
        """See Routes."""
        return self._routes.is_usable(route, now)

    @_event
    def probe_first(self, now: float, route: Route) -> Probe | None:
        """See Routes."""
        return self._routes.probe_first(route, now)

    @_event
    def probed_first(self, now: float, probe: Probe, answer: Answer | None) -> bool:
        """See Routes."""
        return self._routes.probed_first(probe, answer, now)

    @_event
    def began_waiting(self, now: float, route: Route, broker: Broker) -> None:
        """Have `broker` leave its exchanges if the route goes silent, until `ended_waiting`."""
        self._waiting[route, broker] += 1
        self._routes.began_waiting(route, now)

    @_event
    def ended_waiting(self, now: float, route: Route, broker: Broker, response: Response | None) -> None:
        """Note the end of an attempt, and its response if it has one."""
        self._waiting[route, broker] -= 1
        if self._waiting[route, broker] == 0:
            del self._waiting[route, broker]

        self._routes.ended_waiting(route)
        if response is not None:
            receiver = response.headers.get("waggle-peer-receiver") if route.receiver else None
            self._routes.responded(route, now, response.headers.get("waggle-brokers"), receiver)

    @_event
    def failed(self, now: float, route: Route, reason: str, *, has_responded: bool) -> None:
        """See Routes."""
        self._routes.failed(route, now, reason, has_responded=has_responded)

    @_event
    def failed_by_name(self, now: float, name: str, reason: str) -> None:
        """Take down the route of a response whose body shows a failure."""
        for route in self._routes.routes:
            if route.address.name == name:
                self._routes.failed(route, now, reason, has_responded=True)

    @_event
    def misdirected(self, now: float, route: Route) -> None:
        """See Routes."""
        self._routes.misdirected(route, now)

    @_event
    def suspect(self, now: float, route: Route) -> None:
        """See Routes."""
        self._routes.suspect(route, now)

    def stop(self) -> None:
        """End the background work without waiting. This takes no lock, so it is safe in a finalizer."""
        self._is_stopped = True
        if self._pid == os.getpid():
            self._wake()

    async def aclose(self) -> None:
        """End the background work, and wait for that."""
        self.stop()
        if self._background is None:
            return

        await self._background.wait(_CLOSE_TIMEOUT)
        ending = self._background.result() if self._background.done else None
        if ending is not None:
            await ending.aclose()

    def _wake_sooner(self) -> None:
        if self._background is None:
            try:
                self._background = shared_thread().start(self._run)
            except InvalidRequestError:  # Python refuses threads. Requests still try the configured routes.
                return
        self._sleeps_until = self._routes.wake_at
        self._wake()

    def _wake(self) -> None:
        if self._background is not None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._background.loop.call_soon_threadsafe(self._woken.set)

    async def _run(self) -> None:
        while not self._is_stopped:
            self._woken.clear()
            with self._lock:
                actions = self._routes.advance(time.monotonic())
                self._sleeps_until = self._routes.wake_at
                delay = None if self._sleeps_until == NEVER else self._sleeps_until - time.monotonic()

            for action in actions:
                self._carry_out(action)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._woken.wait(), delay)

        for call in self._calls:
            call.cancel()
        await asyncio.gather(*self._calls, return_exceptions=True)
        await self._brokers.close()

    def _carry_out(self, action: Action) -> None:
        match action:
            case Probe():
                self._start(self._probe(action))
            case ListRequest(route):
                self._start(self._ask_for_list(route))
            case Lookup(route):
                self._start(self._look_up(route))
            case Leave(route):
                for broker in self._waiting_at(route):
                    broker.leave_soon()
            case Log(text):
                _logger.warning("%s", text)

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        call = asyncio.create_task(work)
        self._calls.add(call)
        call.add_done_callback(self._calls.discard)
        call.add_done_callback(lambda _: self._woken.set())

    def _waiting_at(self, route: Route) -> list[Broker]:
        with self._lock:
            return [broker for each, broker in list(self._waiting) if each is route]

    async def _probe(self, probe: Probe) -> None:
        broker = self._brokers.of(probe.route)
        waiting = self._waiting_at(probe.route)
        if waiting:  # A name may have several addresses, of which only one is silent.
            broker.follow(waiting[0])

        answer = None
        try:
            answer = await calls.probe(broker, probe.challenge)
        finally:
            with self._lock:
                self._routes.probed(probe, answer, time.monotonic())

    async def _ask_for_list(self, route: Route) -> None:
        headers = {**self._headers, **route.private_headers(self._current_token())}
        result = None
        try:
            result = await calls.ask_for_list(self._brokers.of(route), headers)
        finally:
            with self._lock:
                if result is None:
                    self._routes.list_failed(route, time.monotonic())
                else:
                    self._routes.listed(route, *result, time.monotonic())

    async def _look_up(self, route: Route) -> None:
        ips = await calls.look_up(route.address.host)
        with self._lock:
            self._routes.resolved(route, ips, time.monotonic())

    def _current_token(self) -> str:
        source = self._token()
        return "" if source is None else source.current

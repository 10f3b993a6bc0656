"""Notices within ten seconds that long polls wait at a frozen broker.

All polls of a process that wait at one URL share one probe every five seconds. It runs on the event loop of the first
poll that finds it due. Behind a load balancer, it may reach another broker. That one misses its frozen peer too, and
stops allowing long polls. A proxy looks the same, so in doubt, a poll is asked to end, and is given up
only if it stays silent.
"""

import asyncio
import enum
import os
import time
from collections.abc import Callable
from dataclasses import dataclass

from ._broker import Broker
from ._exchange import Exchange
from ._promise import Promise
from ._threads import new_lock
from .errors import UnavailableError

_INTERVAL = 5.0
_PROBE_TIMEOUT = 3.0
# Polls that return sooner cause no probe.
_MIN_AGE = 1.0
# After a doubtful probe, a healthy broker has this long to end its long polls.
_DOUBT_DELAY = 1.5
# Doubt spares younger polls, which may be short ones with a slow database.
_DOUBT_AGE = 3.5
# The delay before a probe is replaced whose client was closed.
_REPLACE_AFTER = 0.1


class _Verdict(enum.Enum):
    LIVE = enum.auto()
    # The probe failed quickly, or its response does not allow long polls.
    DOUBTFUL = enum.auto()
    SILENT = enum.auto()


@dataclass(frozen=True, slots=True)
class _Probe:
    began: float
    # It has an error if the probe's client was closed.
    verdict: Promise[_Verdict]


class _Target:
    """The probes of one URL. It is safe in any thread."""

    def __init__(self) -> None:
        self._lock = new_lock()  # guards _latest
        self._latest: _Probe | None = None

    def probe(self, broker: Broker) -> _Probe:
        """Return the probe of the current interval, and start it if there is none."""
        with self._lock:
            latest = self._latest
            if latest is not None and latest.verdict.error is None and time.monotonic() < latest.began + _INTERVAL:
                return latest
            probe = self._latest = _Probe(time.monotonic(), Promise())

        broker.start(_ask(broker)).add_done_callback(lambda task: probe.verdict.fulfill(task.result))
        return probe


# By process ID, URL and IP address, so that a forked child waits for no lock or probe of its parent.
_targets: dict[tuple[int, str, str], _Target] = {}


async def until_frozen(broker: Broker, on_doubt: Callable[[], None], on_silence: Callable[[], None]) -> None:
    """Return when a poll that begins now should be given up. The caller cancels this when the poll returns.

    `on_doubt` must start to ask for the poll's end. `on_silence` is called if a probe gets no response.
    """
    began = time.monotonic()
    await asyncio.sleep(_MIN_AGE)
    target = _targets.setdefault((os.getpid(), broker.address.url, broker.address.ip), _Target())

    while True:
        probe = target.probe(broker)
        await probe.verdict.wait()
        if probe.verdict.error is not None:
            await asyncio.sleep(_REPLACE_AFTER)
            continue

        verdict = probe.verdict.result()
        if verdict is _Verdict.SILENT and probe.began >= began:
            on_silence()
            return
        if verdict is _Verdict.DOUBTFUL and time.monotonic() - began >= _DOUBT_AGE:
            on_doubt()
            await asyncio.sleep(_DOUBT_DELAY)
            return

        await asyncio.sleep(probe.began + _INTERVAL - time.monotonic())


async def _ask(broker: Broker) -> _Verdict:
    exchange = Exchange("GET", "/health/live", {}, is_background=True)
    try:
        response = await broker.send(exchange, _PROBE_TIMEOUT)
    except UnavailableError:
        timed_out = time.monotonic() >= exchange.began + _PROBE_TIMEOUT
        return _Verdict.SILENT if timed_out else _Verdict.DOUBTFUL

    return _Verdict.LIVE if response.headers.get("waggle-long-waits") == "true" else _Verdict.DOUBTFUL

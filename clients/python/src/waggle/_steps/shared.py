"""Lets the concurrent steps of a queue's jobs share their requests, which cost far more here than in the broker."""

import asyncio
import dataclasses
import weakref
from collections import deque
from typing import Any, Literal

from .._shared_loop import is_borrowing
from .._tasks import api
from .._transport import Transport
from ..errors import WaggleError

Part = Literal["reads", "steps"]

_PARTS: tuple[Part, ...] = ("reads", "steps")
# The limits of one request. The size is in characters.
_MAX_CALLS = 128
_MAX_SIZE = 128 * 1024
# A request waits for further calls in pauses of this many seconds, until one pause brings none.
_PAUSE = 0.001
_MAX_PAUSES = 4


@dataclasses.dataclass(slots=True)
class _Call:
    part: Part
    body: str
    response: asyncio.Future[Any]


@dataclasses.dataclass(slots=True)
class _Lane:
    """The calls that wait while one request is in flight."""

    calls: deque[_Call] = dataclasses.field(default_factory=deque)
    # Whether the last response has said that the brokers support workflows.
    has_workflows: bool = False
    # An eager sender runs before `sender` is set.
    is_sending: bool = False
    sender: asyncio.Task[None] | None = None


_lanes: weakref.WeakKeyDictionary[Transport, dict[str, _Lane]] = weakref.WeakKeyDictionary()


async def share(transport: Transport, queue: str, part: Part, body: str) -> Any:
    """Return the response to one element of a batch, or None if it must be sent alone, as after any failure."""
    if not transport.has_brokers:
        return None

    lanes = _lanes.setdefault(transport, {})
    lane = lanes.get(queue) or lanes.setdefault(queue, _Lane())
    call = _Call(part, body, asyncio.get_running_loop().create_future())
    lane.calls.append(call)
    if not lane.is_sending and (lane.sender is None or lane.sender.done()):
        # A blocking caller has no other calls to wait for, and makes the request on its own thread.
        lane.sender = asyncio.create_task(_send_all(transport, queue, lane), eager_start=is_borrowing())
    return await call.response


def has_workflows(transport: Transport, queue: str) -> bool:
    """Return what the response to a shared read has said of the brokers."""
    return _lanes[transport][queue].has_workflows


async def _send_all(transport: Transport, queue: str, lane: _Lane) -> None:
    calls: list[_Call] = []
    try:
        lane.is_sending = True
        while calls := _take(lane):
            await _send(transport, queue, lane, calls)
            if lane.calls:
                await _let_answered_join(lane, len(calls))
    except WaggleError:
        pass  # Each call meets the failure again, with its own retries.
    finally:
        lane.is_sending = False
        lane.sender = None
        for call in (*calls, *lane.calls):
            _respond(call, None)
        lane.calls.clear()


async def _let_answered_join(lane: _Lane, answered: int) -> None:
    """Wait while the jobs of the last request come back. Two groups of jobs would otherwise take turns forever."""
    expected = min(len(lane.calls) + answered, _MAX_CALLS)
    for _ in range(_MAX_PAUSES):
        before = len(lane.calls)
        await asyncio.sleep(_PAUSE if before < expected else 0)
        if not before < len(lane.calls) < expected:
            return


def _take(lane: _Lane) -> list[_Call]:
    calls: list[_Call] = []
    size = 0
    while lane.calls and len(calls) < _MAX_CALLS and size < _MAX_SIZE:
        call = lane.calls.popleft()
        if not call.response.cancelled():
            calls.append(call)
            size += len(call.body)
    return calls


async def _send(transport: Transport, queue: str, lane: _Lane, calls: list[_Call]) -> None:
    by_part = {part: [call for call in calls if call.part == part] for part in _PARTS}
    members = (f'"{part}":[{",".join(call.body for call in by_part[part])}]' for part in _PARTS)
    body = "{" + ",".join(members) + "}"

    response = await api.request(transport, "POST", "tasks/steps/batch", body=body, affinity=queue, rounds=1)

    def read(fields: api.Row) -> tuple[list[tuple[_Call, Any]], bool]:
        pairs = [pair for part in _PARTS for pair in zip(by_part[part], fields[part], strict=True)]
        return pairs, fields.get("workflows") is True

    pairs, lane.has_workflows = response.read(read)
    for call, element in pairs:
        _respond(call, element)


def _respond(call: _Call, element: Any) -> None:
    if not call.response.done():
        call.response.set_result(element)

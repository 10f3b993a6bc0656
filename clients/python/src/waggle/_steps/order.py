"""Hands the outcomes of steps and waits to a handler in the same order in every run, so that a race keeps its winner.

The order is a queue of places. It begins with the outcomes of earlier runs, and a new outcome joins at its end. A call
gets its outcome when no place is ahead of its own, and the handler has had time to react to the previous outcome.

A deploy may have removed or moved a step. A place that no call has asked for is therefore skipped after a grace period.
It counts again once it is asked for. The place of an abandoned wait is skipped from the start.
"""

import math
import time
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass

from .._handle.status import JobStep
from .._promise import Promise
from .._threads import new_lock
from . import failures
from .call import Call, current_line, pause_key
from .history import replaced_by

GRACE = 1.0
"""The seconds for which an outcome waits for earlier ones that the handler has not asked for."""


@dataclass(eq=False)
class _Place:
    name: str
    # None for an outcome of this run.
    stored: JobStep | None = None
    is_skipped: bool = False
    # How many outcomes this run had stored when the place was added.
    stores_before: int = 0


class Order:
    """The order of one run. All threads and asyncio tasks of the handler, and the client's thread, share it."""

    def __init__(self, sequential_grace: float) -> None:
        """Call this in the handler's own line. `sequential_grace` replaces GRACE while only that line asks."""
        self.own_lines: set[Hashable] = {current_line()}
        self.is_concurrent = False
        # The results and errors that the handler has got.
        self.outcomes = 0
        # Is fulfilled when the handler has ended, after which no call waits.
        self.closed: Promise[None] = Promise()

        self._sequential_grace = sequential_grace
        # The lock guards what follows, and is never held while anything waits.
        self._lock = new_lock()
        self._places: dict[str, _Place] = {}
        # The latest call for each key and marker. The key of a call that an earlier run has abandoned is left out.
        self._calls: dict[str, Call] = {}
        # The calls that have not left.
        self._open: set[Call] = set()
        self._asked: set[str] = set()
        self._stored_errors: set[str] = set()
        self._stores = 0
        self._last_name: str | None = None
        self._last_at = 0.0

    def load(self, steps: Sequence[JobStep]) -> None:
        """Give the outcomes of earlier runs their places."""
        replaced = set(map(replaced_by, steps))
        with self._lock:
            self._stored_errors = {step.name for step in steps if step.kind == "error"}
            for step in in_handed_order(steps):
                self._places[step.name] = _Place(step.name, step, is_skipped=step.name in replaced)

            calls, self._calls = self._calls, {}
            for call in dict.fromkeys(calls.values()):
                self._register(call)
                if call.has_left:
                    self._remove_places(call)

    def ask(self, call: Call) -> None:
        """Record that the handler has asked for an outcome."""
        with self._lock:
            self.is_concurrent = self.is_concurrent or call.line not in self.own_lines
            call.outcomes_before = self.outcomes
            self._open.add(call)
            self._register(call)

    def rename(self, call: Call, key: str) -> bool:
        """Give a call another key, for which it gives up its place. Report whether it could, or has left."""
        with self._lock:
            if call.has_left:
                return False

            self._places.pop(call.key, None)
            call.key = key
            self._register(call)
            promises = [each.woken for each in self._foremost_calls()]
        _fulfill(promises)
        return True

    def was_asked(self, name: str) -> bool:
        """Report whether the handler has asked for what is stored under a name."""
        return name in self._asked

    def was_pause_asked(self, name: str) -> bool:
        """Report whether the handler has asked for the step whose pause is stored under a name."""
        with self._lock:
            return any(pause_key(key) == name for key in self._asked)

    def open_names(self) -> set[str]:
        """Return the names of the calls that have no outcome yet."""
        with self._lock:
            return {name for name, call in self._calls.items() if not call.has_left}

    def join(self, call: Call) -> None:
        """Give a call the last place, unless it has one."""
        with self._lock:
            if not call.has_left and call.marker not in self._places:
                self._places.setdefault(call.key, _Place(call.key, stores_before=self._stores))

    def join_stored(self, call: Call) -> None:
        """Do the same for a call whose outcome the broker has just stored."""
        self._stores += 1  # Only the client's thread writes this.
        self.join(call)

    def is_overtaken(self, call: Call) -> bool:
        """Report whether a call has left, or the broker has stored an outcome since it took its place."""
        with self._lock:
            place = self._places.get(call.key)
            return place is None or place.stores_before != self._stores

    async def await_turn(self, call: Call) -> None:
        """Return when the handler may get a call's outcome. Later places wait until the call leaves."""
        if self._is_next_in_sequence(call):
            return

        self.join(call)
        since = time.monotonic()
        reacted_to: float | None = None
        while not self.closed.done:
            with self._lock:
                call.woken = Promise()
                ahead = self._ahead_of(call)
                remaining = max(since, self._last_at) + self._timeout(call, ahead) - time.monotonic()
                needs_reaction = self.is_concurrent or bool(ahead)
                last_at = self._last_at
                if remaining <= 0 and (reacted_to == last_at or not needs_reaction):
                    for place in ahead:
                        place.is_skipped = True
                    return

            if remaining > 0:
                await call.caller.wait(call.woken, min(remaining, GRACE))
                reacted_to = None
            else:
                await call.caller.let_others_react()
                reacted_to = last_at

    def hand_over(self, name: str, *, is_abandoned: bool = False) -> str | None:
        """Record that the handler gets the outcome with this stored name. Return the name of the one before."""
        with self._lock:
            previous = self._last_name
            self._last_name = name
            self._last_at = time.monotonic()
            if not is_abandoned:
                self.outcomes += 1
            return previous

    def step_aside(self, call: Call) -> None:
        """Give up a call's place. It can take another."""
        with self._lock:
            self._remove_places(call)
            if call.has_left:
                self._open.discard(call)
            if not self._open:
                return
            promises = [each.woken for each in self._foremost_calls()]
        _fulfill(promises)

    def leave(self, call: Call) -> None:
        """Give up a call's place for good, with or without an outcome."""
        if not call.has_left:
            call.has_left = True
            self.step_aside(call)

    def close(self) -> None:
        """End all waits for a turn, because the handler has ended."""
        with self._lock:
            promises = [call.woken for call in self._calls.values() if not call.has_left]
        _fulfill([self.closed, *promises])

    def _is_next_in_sequence(self, call: Call) -> bool:
        """Report whether a sequential handler asks for the first place, as throughout most replays."""
        with self._lock:
            return not self.is_concurrent and self._calls.get(next(iter(self._places), "")) is call

    def _names_of(self, call: Call) -> tuple[str, ...]:
        """A wait that an earlier run has abandoned leaves its key's place to its next try."""
        return (call.marker,) if call.marker in self._stored_errors else (call.key, call.marker)

    def _register(self, call: Call) -> None:
        self._asked.update((call.key, call.marker))
        for name in self._names_of(call):
            self._calls[name] = call
            if name in self._places:
                self._places[name].is_skipped = False

    def _remove_places(self, call: Call) -> None:
        for name in self._names_of(call):
            self._places.pop(name, None)

    def _foremost_calls(self) -> Iterator[Call]:
        # Keeps a long replay linear, whose remaining places have no calls yet.
        if not any(call.key in self._places or call.marker in self._places for call in self._open):
            return

        for place in self._places.values():
            call = self._calls.get(place.name)
            if call is None:
                continue

            yield call
            if not place.is_skipped:
                return

    def _ahead_of(self, call: Call) -> list[_Place]:
        """Return the places for which a call must wait."""
        # A sequential handler cannot ask for another outcome before it has got this one.
        passes_unasked = not self.is_concurrent and self._stored_for(call) is None

        ahead = []
        for place in self._places.values():
            other = self._calls.get(place.name)
            if other is call:
                break
            if not place.is_skipped and not (other is None and passes_unasked):
                ahead.append(place)
        return ahead

    def _timeout(self, call: Call, ahead: list[_Place]) -> float:
        """Return the seconds without any outcome after which a call skips the places ahead of it."""
        if not ahead:
            return 0

        # The call of another event loop may never move, because this caller may be what blocks that loop.
        others = (self._calls.get(place.name) for place in ahead)
        if any(other is not None and other.caller.loop in (None, call.caller.loop) for other in others):
            return math.inf
        if not self.is_concurrent:
            return self._sequential_grace
        return GRACE + _head_start(self._stored_for(call), ahead[0].stored)

    def _stored_for(self, call: Call) -> JobStep | None:
        place = self._places.get(call.marker) or self._places.get(call.key)
        return None if place is None else place.stored


def in_handed_order(steps: Sequence[JobStep]) -> list[JobStep]:
    """Sort stored outcomes as the handler got them. An error is stored later than that, and names its predecessor."""
    replaced = set(map(replaced_by, steps))

    ordered: list[JobStep] = []
    for step in steps:
        # The next try of a step or receive has another name.
        is_void = step.name in replaced and step.kind in ("step", "receive")
        if is_void or step.state == "waiting" or step.kind in ("patch", "retry"):
            continue

        position = len(ordered)
        if step.kind == "error":
            position = _position_after(ordered, failures.text_field(step, "after"))
        ordered.insert(position, step)
    return ordered


def _position_after(ordered: list[JobStep], name: str | None) -> int:
    if name is None:
        return 0
    backwards = range(len(ordered), 0, -1)
    return next((position for position in backwards if ordered[position - 1].name == name), len(ordered))


def _head_start(step: JobStep | None, overtaker: JobStep | None) -> float:
    """Return for how long a step had run when another began that ended first, as after a handler's own timeout.

    The handler needs the same time again to ask for the other one.
    """
    if step is None or overtaker is None or step.kind != "step":
        return 0
    return max((overtaker.started_at - step.started_at).total_seconds(), 0)


def _fulfill(promises: list[Promise[None]]) -> None:
    for promise in promises:
        promise.fulfill(lambda: None)

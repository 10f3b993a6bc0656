"""Holds the calls that can only wait, until the wait of one is over or the job is suspended.

A call is *active* from its start to its end, except while it is *idle* here. The call that became idle last is the
*watcher*, and acts for all of them in its own thread or asyncio task:

- While a call is active, or `patience` lasts, it polls the brokers, and resumes the call whose wait is over first.
- Otherwise it lets the handler react once more, and suspends the job. All idle calls then raise Suspended.

A poll changes nothing in the broker. Only the resumed call asks for its outcome, so an abandoned one takes no message.
"""

import asyncio
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial

from .._promise import Promise
from .._remote import RemoteTask
from .._threads import new_lock
from .._worker.outcome import HandBack
from . import patience
from .call import WAIT_KINDS, Call
from .caught import PendingError
from .routes import LONGEST_WATCH, Watched
from .state import RunState

# The seconds between the watcher's checks for a cancellation, a stop and the end of its patience.
_CHECK_INTERVAL = 0.1


@dataclass(eq=False)
class _Wait:
    call: Call
    name: str
    topics: Sequence[str]
    # Whether a broker has told this run that the wait lasts.
    is_checked: bool
    woken: Promise[None] = field(default_factory=Promise)

    def wake(self) -> None:
        self.woken.fulfill(lambda: None)


class IdleCalls:
    """The active and idle calls of one run. All threads and asyncio tasks of the handler share it."""

    def __init__(self, state: RunState) -> None:
        self._state = state
        # The lock guards what follows, and is never held while anything waits.
        self._lock = new_lock()
        self._active: set[Call] = set()
        self._idle: dict[Call, _Wait] = {}
        self._watcher: _Wait | None = None
        self._changed_at = 0.0
        # The call that is getting its outcome. The others wait, so that outcomes keep the order of the poll.
        self._resumed: Call | None = None
        self._poll: RemoteTask[Watched] | None = None
        self._polled: set[str] = set()

    def enter(self, call: Call) -> None:
        """Count a call as active."""
        self._state.handler.note(call)
        with self._lock:
            self._active.add(call)

    def leave(self, call: Call) -> None:
        """Record the end of a call."""
        with self._lock:
            self._deactivate(call)
            self._note_change()

    def has_other_wait(self, call: Call) -> bool:
        """Report whether the handler has begun a further wait, which has not ended."""
        with self._lock:
            return any(other is not call and other.kind in WAIT_KINDS for other in (*self._active, *self._idle))

    def wake_all(self) -> None:
        """Have the idle calls check whether the run goes on."""
        with self._lock:
            for wait in self._idle.values():
                wait.wake()

    async def stay(self, call: Call, name: str, *, topics: Sequence[str] = (), is_checked: bool = True) -> None:
        """Return when the stored wait with this name may be over. Raises Suspended, or the run's verdict."""
        wait = _Wait(call, name, topics, is_checked)
        with self._lock:
            self._deactivate(call)
            self._idle[call] = wait
            self._note_change()

        try:
            while True:
                wait.woken = Promise()
                self._state.rules.raise_if_decided()
                self._state.check_may_begin(call)
                if call not in self._idle:
                    return

                is_watcher = self._watcher is wait
                if is_watcher:
                    await self._watch(wait)
                await call.caller.wait(wait.woken, _CHECK_INTERVAL if is_watcher else None)
        finally:
            with self._lock:
                self._activate(wait)

    async def _watch(self, watcher: _Wait) -> None:
        state, call = self._state, watcher.call
        with self._lock:
            self._read_poll()
            changed_at = self._changed_at
            was_patient = self._patience(call) > 0
        if watcher.woken.done:
            return

        if state.order.is_concurrent or call.caller.loop is not None:
            await call.caller.let_others_react()

        with self._lock:
            if self._changed_at != changed_at or self._watcher is not watcher or self._keep_waiting(call):
                return
            if was_patient:  # A timer may have fired just now.
                watcher.wake()
                return

            if state.job._reports.is_worker_stopping and patience.may_be_abandoned(state, self._idle):
                state.rules.decide(HandBack(0))

            # The error of a thread may be about to end the handler, which first waits for its other threads.
            errors = [each for each in state.errors.pending() if each.call.caller.loop is not None]
            if not errors or state.rules.is_undoing:
                state.rules.suspend([wait.name for wait in self._idle.values()])
                errors = []

        await self._store_caught(watcher, errors)

    async def _store_caught(self, watcher: _Wait, errors: Sequence[PendingError]) -> None:
        """Store the errors that the handler has outlasted, or else the next run would repeat their steps."""
        if errors:
            await self._state.request(watcher.call, partial(self._state.errors.store, errors, watcher.call))
        self.wake_all()

    def _keep_waiting(self, watcher: Call) -> bool:
        """Report whether the job must not be suspended yet, and see to it that a poll runs."""
        seconds = self._patience(watcher)
        if self._state.rules.is_undoing or self._resumed is not None:
            return seconds > 0

        for wait in self._idle.values():
            if self._state.history.returned_message(wait.topics) is not None:
                self._resume(wait)
                return True

        is_checked = all(wait.is_checked for wait in self._idle.values())
        if is_checked and seconds == 0:
            return False

        if not is_checked and self._expects_other_wait(watcher):
            return True

        names = [wait.name for wait in self._idle.values()]
        if self._poll is None or not self._polled.issuperset(names):
            self._start_poll(names, min(seconds, LONGEST_WATCH) if is_checked else 0)
        return True

    def _expects_other_wait(self, watcher: Call) -> bool:
        """Report whether a wait on the watcher's loop is about to end or become idle, and so can share its check."""
        loop = watcher.caller.loop
        return loop is not None and any(call.kind in WAIT_KINDS and call.caller.loop is loop for call in self._active)

    def _patience(self, watcher: Call) -> float:
        # A blocking call on an event loop keeps the calls of that loop from going on.
        blocked = asyncio._get_running_loop() if watcher.caller.loop is None else None
        if any(blocked is None or call.caller.loop is not blocked for call in self._active):
            return LONGEST_WATCH
        return patience.remaining(self._state, self._idle, self._changed_at)

    def _start_poll(self, names: list[str], seconds: float) -> None:
        self._end_poll()
        self._polled = set(names)
        self._poll = self._state.connection.client._submit(partial(self._state.routes.watch, names, seconds))
        self._poll.listen(self._wake_watcher)

    def _end_poll(self) -> None:
        if self._poll is not None:
            self._poll.cancel()
        self._poll = None

    def _read_poll(self) -> None:
        if self._poll is None or not self._poll.done:
            return

        poll, self._poll = self._poll, None
        with self._state.failing_the_attempt():
            watched = poll.client_result()

        waits = {wait.name: wait for wait in self._idle.values() if wait.name in self._polled}
        for name, wait in waits.items():
            lacks_child = wait.call.kind == "run" and not wait.is_checked and name not in watched.started
            wait.is_checked = name not in watched.over
            if lacks_child and wait.is_checked:
                self._activate(wait)

        first = next((waits[name] for name in watched.over if name in waits), None)
        if first is not None:
            self._resume(first)

    def _resume(self, wait: _Wait) -> None:
        if wait.call.kind in WAIT_KINDS:
            self._resumed = wait.call
        self._activate(wait)

    def _activate(self, wait: _Wait) -> None:
        if self._idle.pop(wait.call, None) is not None:
            self._active.add(wait.call)
            wait.wake()
            self._note_change()

    def _deactivate(self, call: Call) -> None:
        self._active.discard(call)
        if self._resumed is call:
            self._resumed = None

    def _note_change(self) -> None:
        self._changed_at = time.monotonic()
        if self._watcher is None and not self._idle:
            return

        self._wake_watcher()  # It may have to give up its role.
        self._watcher = next(reversed(self._idle.values()), None)
        self._wake_watcher()
        if self._watcher is None:
            self._end_poll()

    def _wake_watcher(self) -> None:
        watcher = self._watcher
        if watcher is not None:
            watcher.wake()

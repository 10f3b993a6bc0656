"""The errors that steps have given to the handler of one run.

A new error is pending. It is stored before the next step or wait that the handler asks for begins, because the handler
may then have acted on it. If the run ends first, it is forgotten, and a retry runs the step again.

A call that the handler cancels is abandoned, which counts as an error. Later runs wait for the same cancellation.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass

from .._client import AsyncClient
from .._handle.status import JobStep
from .._json import dumps
from .._tasks.api import Row
from .._worker.job import DeadLetter
from ..errors import ConflictError
from . import failures
from .call import Call
from .history import History
from .order import Order
from .routes import Routes
from .rules import Rules


@dataclass(eq=False, kw_only=True)
class PendingError:
    """An error that the handler has got, and that is not stored."""

    call: Call
    error: BaseException
    name: str
    """The name to store it under."""
    value: Row
    duration_ms: int
    is_abandonment: bool = False
    follows_outcome: bool = False
    """Whether the handler got another outcome while it waited for this call, as the loser of a race does."""


class CaughtErrors:
    """Stores pending errors, and restores those of earlier runs. Each access to its lists is one atomic operation."""

    def __init__(self, rules: Rules, order: Order, history: History, routes: Routes) -> None:
        self._rules = rules
        self._order = order
        self._history = history
        self._routes = routes
        self._began = time.monotonic()
        self._pending: list[PendingError] = []
        # The stored errors that the handler has got with another class or less data than in their own run.
        self._inexact: list[JobStep] = []
        # The names of those that it has got as a StepFailed.
        self._substituted: set[str] = set()

    def pending(self) -> list[PendingError]:
        """Return the pending errors, oldest first."""
        return list(self._pending)

    def inexact(self) -> list[JobStep]:
        """Return the stored errors after which the handler might take another branch."""
        return list(self._inexact)

    def add(self, call: Call, error: BaseException) -> None:
        """Record the error of a step's function, which the handler is about to get."""
        value = failures.describe(error)
        self._add(PendingError(call=call, error=error, name=call.key, value=value, duration_ms=call.duration_ms()))

    def abandon(self, call: Call, cancellation: BaseException) -> None:
        """Record that the handler has cancelled a call."""
        stored = self._history.loaded(call)
        if stored is not None and failures.abandoned_after(stored) is not None:
            self._repeat(call, stored, cancellation, is_abandoned=True)
            return

        value = {
            "type": "CancelledError",
            "message": "the handler cancelled it",
            "abandonedAfterMs": round((time.monotonic() - self._began) * 1000),
        }
        is_key_free = call.began is not None and not call.is_storing
        pending = PendingError(
            call=call,
            error=cancellation,
            name=call.key if is_key_free else call.marker,
            value=value if is_key_free else value | {"abandons": call.key},
            duration_ms=call.duration_ms(),
            is_abandonment=True,
            follows_outcome=self._order.outcomes > call.outcomes_before,
        )
        self._add(pending)

    def restore(self, call: Call, stored: JobStep) -> BaseException:
        """Return the error of an earlier run, which the handler is about to get."""
        error, is_exact = failures.rebuild(stored)
        if not is_exact:
            self._inexact.append(stored)
        if isinstance(error, failures.StepFailed):
            self._substituted.add(stored.name)
        self._repeat(call, stored, error)
        return error

    def check_branch(self, destination: str, inexact: list[JobStep]) -> None:
        """Dead-letter the job if an inexact error has changed its course, which now leads to nothing that is stored."""
        for stored in inexact:
            skipped = next((name for name in self._expected_after(stored) if not self._order.was_asked(name)), None)
            if skipped is None:
                continue

            problem = (
                f"the step {stored.name!r} raised {failures.text_field(stored, 'type')} in an earlier run, which "
                f"cannot be restored in full; the handler then went on to {skipped!r}, but now to {destination}; "
                "catch the error inside the step and return a value, or catch StepFailed in the same way"
            )
            self._rules.decide(DeadLetter(problem))

    def may_have_caused(self, error: Exception) -> bool:
        """Report whether the error that ends a handler may be due to the class or data that a stored one has lost."""
        if any(pending.error is error for pending in self.pending()):
            return False
        return isinstance(error, AttributeError) or self._rules.is_final(error)

    def _expected_after(self, stored: JobStep) -> list[str]:
        """Return what the handler must ask for after an inexact error. It may test the class after further steps."""
        then = failures.text_field(stored, "then")
        expected = [] if then is None else [then]
        if stored.name in self._substituted and not self._order.is_concurrent:
            expected += self._history.names_after(stored.name)
        return expected

    async def store(self, errors: Sequence[PendingError], then: Call, client: AsyncClient) -> None:
        """Store those of the errors that are still pending. This runs on the client's thread."""
        for pending in errors:
            async with self._routes.storing:
                if pending not in self._pending:
                    continue

                self._rules.check_may_begin(then.line in self._order.own_lines)
                await self._store(pending, then, client)
                self._rules.final(pending.error)
                self._pending.remove(pending)

    async def _store(self, pending: PendingError, then: Call, client: AsyncClient) -> None:
        earlier = self._history.loaded(pending.call)
        if earlier is not None and failures.abandoned_after(earlier) is not None:
            return  # The call was cancelled again, before the steps had been read.
        if earlier is not None and earlier.state != "waiting" and not pending.follows_outcome:
            problem = (
                f"the handler cancelled {pending.call.name!r} before it got the stored outcome, on which an earlier "
                "run may have acted; raise its timeout, or move the timeout into the step"
            )
            self._rules.decide(ConflictError(problem))

        fields = {"kind": "error", "durationMs": pending.duration_ms}
        stored = await self._routes.store(client, pending.name, fields, dumps(pending.value | {"then": then.key}))
        if any((failures.text_field(stored, name) or "") != pending.value[name] for name in ("type", "message")):
            problem = f"another run of the job has stored another error for {pending.name!r}; a retry continues with it"
            self._rules.decide(ConflictError(problem))

    def _add(self, pending: PendingError) -> None:
        after = self._order.hand_over(pending.name, is_abandoned=pending.is_abandonment)
        if after is not None:
            pending.value["after"] = after
        self._rules.count_try(pending.call.name)
        self._pending.append(pending)

    def _repeat(self, call: Call, stored: JobStep, error: BaseException, *, is_abandoned: bool = False) -> None:
        self._order.hand_over(stored.name, is_abandoned=is_abandoned)
        self._rules.count_try(call.name)
        self._rules.final(error)

"""The end of a run, which may suspend the job or run its undos."""

import contextlib
from collections.abc import Awaitable, Iterator
from functools import partial

from .. import _settlement
from .._worker.outcome import HandBack
from .call import current_line
from .idle import IdleCalls
from .state import RunState
from .undo import Undos


class Finish:
    """Surrounds a handler and its middleware, and ends their run as its rules say."""

    def __init__(self, state: RunState, idle: IdleCalls, undos: Undos) -> None:
        self.rules = state.rules
        self._state = state
        self._idle = idle
        self._undos = undos

    async def run_handler[T](self, work: Awaitable[T]) -> T:
        """Await an async handler. If it fails, the steps that `asyncio.gather` leaves running finish first."""
        self._state.order.own_lines.add(current_line())
        try:
            return await work
        except Exception as error:
            self.end_handler()
            if not self.rules.overrides(error):
                await self._before_failure()
            raise
        finally:
            self.end_handler()

    @contextlib.contextmanager
    def checking_the_end(self) -> Iterator[None]:
        """Surround the handler and its middleware, which must not end early because of an inexact error."""
        try:
            yield
        except Exception as error:
            if self._state.errors.may_have_caused(error):
                self._check_end()
            raise
        self._check_end()

    def end_handler(self) -> None:
        """Let only middleware begin further steps and waits, and none of the threads and tasks that remain."""
        self.rules.has_handler_ended = True
        self._state.order.close()
        self._idle.wake_all()

    def after_handler(self) -> None:
        """Raise the run's verdict if it has one. Run the undos, or before a suspension let the running steps finish."""
        if self.rules.is_undoing:
            if self._undos.are_collected:  # Otherwise middleware may have further ones.
                self._undos.run()
            return

        self._raise_verdict()
        for step in self.rules.steps_before_suspension():
            step.block()
        self._raise_verdict()

    async def after_handler_async(self) -> None:
        """Do the same in asyncio."""
        if self.rules.is_undoing:
            if self._undos.are_collected:
                await self._undos.run_async()
            return

        self._raise_verdict()
        for step in self.rules.steps_before_suspension():
            await step.wait()
        self._raise_verdict()

    def conclude(self) -> None:
        """Suspend the job if it waits, after its middleware has ended. Raises a verdict that middleware suppressed."""
        if self.rules.is_undoing and not self._undos.have_begun:
            self._undos.run()

        names = self._waits_to_suspend_for()
        if names is not None:
            self._state.connection.call(partial(self._state.routes.suspend, names))

    async def conclude_async(self) -> None:
        """Do the same in asyncio."""
        if self.rules.is_undoing and not self._undos.have_begun:
            await self._undos.run_async()

        names = self._waits_to_suspend_for()
        if names is not None:
            await self._state.connection.call_async(partial(self._state.routes.suspend, names))

    async def _before_failure(self) -> None:
        """Let the running steps finish, because the retry would run them again."""
        try:
            while self._state.job.cancel_reason is None and (steps := self.rules.running_steps()):
                await steps[0].wait()
        finally:
            self.rules.suspends_for = None  # The error came first.

    def _check_end(self) -> None:
        if not self.rules.is_decided:
            self._state.errors.check_branch("its end", self._state.errors.inexact())

    def _waits_to_suspend_for(self) -> list[str] | None:
        is_settled = _settlement.is_settled(self._state.job)
        if self.rules.is_undoing and is_settled:
            return None

        self._raise_verdict()
        if self.rules.is_undoing:  # The broker has further undos.
            raise HandBack(0)
        return None if is_settled else self.rules.suspends_for

    def _raise_verdict(self) -> None:
        """A job that is cancelled while it unwinds, as by its timeout, ends as any other cancelled job."""
        if self.rules.verdict is not None:
            raise self.rules.verdict
        if self.rules.suspends_for is not None:
            self._state.job.raise_if_cancelled()

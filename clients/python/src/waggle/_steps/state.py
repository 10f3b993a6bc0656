"""The parts of one run, and the stages that all of its calls pass.

Each call begins, gets an outcome from the store or from its function, waits for its turn, and hands the outcome over.
The coroutines serve both forms of a call, and wait only through its `caller`.
"""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Iterator
from functools import partial

from .._client import AsyncClient
from .._handle.status import JobStep
from .._tasks.api import Row
from .._tasks.context import Attempt, current_attempt
from .._worker.job import DeadLetter
from ..errors import ConflictError, InvalidRequestError, UnsupportedError
from . import failures
from .call import Call
from .caught import CaughtErrors
from .handler import HandlerLine
from .history import History, returned_key
from .order import GRACE, Order
from .routes import Routes
from .rules import HandlerEnded, Rules, Suspended
from .values import NEEDS_WORKFLOWS
lazy from .._tasks.task import Definition
lazy from .job import TaskJob

# A run keeps this share of its timeout for its suspension, but no more than these seconds.
_RESERVED_SHARE = 0.1
_MAX_RESERVED = 5.0


class RunState:
    """What the calls of one run share."""

    def __init__(self, task: Definition, job: TaskJob) -> None:
        self.task = task
        self.job = job
        self.connection = task.app._connection
        self.rules = Rules(job)
        self.order = Order(self.connection.sequential_grace or GRACE)
        self.handler = HandlerLine(self.order.own_lines)
        self.history = History()
        self.routes = Routes(job, self.rules, self.history, self.order.load)
        self.errors = CaughtErrors(self.rules, self.order, self.history, self.routes)
        # The seconds that the read and the replay of earlier runs have taken.
        self.replay_time = 0.0

        self._began = time.monotonic()
        self._read_began: float | None = None

    def spare_time(self) -> float:
        """Return for how long the run may still do what a later one can do too: until a stop, or half its timeout."""
        if self.job._reports.is_worker_stopping:
            return 0

        timeout = self.task.rules.timeout or float("inf")
        return max(self._began + timeout / 2 - time.monotonic(), 0)

    def remaining_time(self) -> float:
        """Return the seconds until the run's timeout is nearly over."""
        timeout = self.task.rules.timeout or float("inf")
        reserved = min(timeout * _RESERVED_SHARE, _MAX_RESERVED)
        return self._began + timeout - reserved - time.monotonic()

    async def begin(self, call: Call) -> JobStep | None:
        """Store the errors on which the handler may have acted. Return what an earlier run has stored for the call."""
        errors = self.errors.pending()
        inexact = self.errors.inexact()

        # An error may still be on its way to ending the handler, and a cancellation on its way to a step.
        if self.order.is_concurrent and (errors or inexact or call.caller.loop is not None):
            await call.caller.let_others_react()
            errors += [each for each in self.errors.pending() if each.is_abandonment and each not in errors]

        step = await self._read(call)
        if step is None and not self.rules.is_undoing:
            self.errors.check_branch(repr(call.key), inexact)
        if errors and not self.rules.is_undoing:
            await self.request(call, partial(self.errors.store, errors, call))

        self.check_may_begin(call)
        return step

    def check_may_begin(self, call: Call) -> None:
        """Raise unless a call may go on to its function or its next request."""
        self.rules.check_may_begin(call.line in self.order.own_lines)

    def require_workflows(self, feature: str) -> None:
        """Fail the attempt unless the brokers support what release 0.8.0 has added."""
        if not self.history.has_workflows:
            self.rules.decide(UnsupportedError(f"{feature} {NEEDS_WORKFLOWS}"))

    async def store_in_order(self, call: Call, fields: Row, value: str | None, client: AsyncClient) -> JobStep:
        """Make a call's request, and give its outcome the place that it has in the broker."""
        async with self.routes.storing:
            step = await self.routes.store(client, call.key, fields, value)
            # An older broker may list a wait before any later step, so it keeps its turn until the run is suspended.
            if step.state != "waiting" or not self.history.has_workflows:
                self.order.join_stored(call)
        return step

    async def await_turn(self, call: Call, step: JobStep) -> None:
        """Return when the handler may get a call's outcome."""
        await self.order.await_turn(call)

        # The handler's timeout or race cancels the call again, unless its code has changed.
        elapsed = failures.abandoned_after(step)
        if elapsed is not None and call.caller.loop is not None:
            await call.caller.wait(self.order.closed, elapsed + GRACE)

    def hand_over(self, call: Call, step: JobStep) -> None:
        """Record that the handler gets an outcome, and raise it if it is an error."""
        if step.kind == "error":
            raise self.errors.restore(call, step)
        self.order.hand_over(step.name)

    async def request[T](self, call: Call, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Run a coroutine function on the client's thread. Its failure fails the attempt."""
        with self.failing_the_attempt():
            return await call.caller.request(function)

    @contextlib.contextmanager
    def failing_the_attempt(self) -> Iterator[None]:
        """Surround what may work in a retry, so that the handler must not act on its failure."""
        try:
            yield
        except asyncio.CancelledError, GeneratorExit, Suspended, HandlerEnded:
            raise
        except BaseException as error:
            self.rules.interrupt(error)
            raise

    @contextlib.contextmanager
    def reading_result(self) -> Iterator[None]:
        """Surround the decoding of a result. Its work is done, so the handler must not take an error for a failure."""
        try:
            yield
        except InvalidRequestError as error:
            self.rules.decide(DeadLetter(f"a stored result does not fit its type: {error}"))
        except Exception as error:
            self.rules.decide(error)

    def enclosing_step(self) -> str | None:
        """Return the name of the step or undo whose function is calling."""
        attempt = current_attempt.get()
        return attempt.step if attempt is not None and attempt.job is self.job else None

    @contextlib.contextmanager
    def in_context(self, step: str | None) -> Iterator[None]:
        """Make this the current job, also in a thread that did not inherit the handler's context."""
        token = current_attempt.set(Attempt(self.job, step))
        try:
            yield
        finally:
            current_attempt.reset(token)

    async def _read(self, call: Call) -> JobStep | None:
        is_first = not self.history.is_loaded
        self._read_began = self._read_began or time.monotonic()
        if is_first:
            await self.request(call, self.routes.load)

        step = self.history.loaded(call)
        if is_first or step is not None:
            self.replay_time = time.monotonic() - self._read_began

        if call.kind == "receive" and self.history.named(returned_key(call.key)) is not None:
            self.order.rename(call, returned_key(call.key))
            return self.history.loaded(call)
        if step is not None:
            _check_kind(call, step)
        return step


def _check_kind(call: Call, step: JobStep) -> None:
    """Refuse a name that has changed its kind. The broker would do so only after a step's function has run."""
    is_own_error = step.kind == "error" and (call.kind == "step" or step.name == call.marker)
    if step.kind != call.kind and not is_own_error:
        problem = f"the name {step.name!r} is stored with the kind {step.kind!r}; use another name"
        raise ConflictError(problem, code="step_kind_mismatch")

"""The steps and waits of one run. See `state` for the stages of a call."""

import asyncio
import contextlib
import inspect
import time
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._handle.status import JobStep
from .._reports import LARGE_VALUE_BYTES, MAX_RESULT_BYTES
from .._tasks import codec
from .._tasks.api import Row
from .._worker.job import DeadLetter
from ..errors import InvalidRequestError, TooLargeError, WaggleError
from . import values
from .call import AsyncCaller, BlockingCaller, Call, run_blocking, with_suffix
from .finish import Finish
from .idle import IdleCalls
from .rules import HandlerEnded, SignalTimeout, Suspended
from .state import RunState
from .undo import Undos
from .waits import Wait
lazy from .._tasks.task import Definition
lazy from .child import Child
lazy from .job import TaskJob
lazy from .patch import answer_for
lazy from .retries import Retries

# The seconds for which a cancelled step still waits for its result to be stored. A worker waits longer for a handler.
_STORE_GRACE = 2.0


@dataclass(slots=True)
class _Step:
    """The checked arguments of a step."""

    hint: Any
    retries: int
    undo: Callable[[Any], object] | None
    repeats: Retries | None = None


class Steps:
    """Carries out the calls of a handler."""

    def __init__(self, task: Definition, job: TaskJob) -> None:
        self._state = RunState(task, job)
        self._idle = IdleCalls(self._state)
        self._undos = Undos(self._state)
        self.app = task.app
        self.rules = self._state.rules
        self.finish = Finish(self._state, self._idle, self._undos)

    def step(
        self, name: str, function: Callable[[], object], hint: Any, retries: int, undo: Callable[[Any], object] | None
    ) -> Any:
        """See TaskJob."""
        options = self._check_step(name, function, hint, retries, undo)
        with self._calling(name, "step", BlockingCaller(self._state.connection)) as call:
            step = run_blocking(self._begin_step(call, options))
            while step is None:
                try:
                    with self._in_function(call):
                        result = function()
                except BaseException as error:
                    if not run_blocking(self._fail(call, options, error)):
                        raise
                else:
                    step = run_blocking(self._store(call, options, _refuse_coroutine(result)))

            run_blocking(self._state.await_turn(call, step))
            self._state.hand_over(call, step)

        with self._state.reading_result():
            return codec.decode(options.hint, step.value, values.result_path(name))

    async def step_async(
        self, name: str, function: Callable[[], object], hint: Any, retries: int, undo: Callable[[Any], object] | None
    ) -> Any:
        """See TaskJob."""
        options = self._check_step(name, function, hint, retries, undo)
        async with self._calling_async(name, "step") as call:
            step = await self._begin_step(call, options)
            while step is None:
                try:
                    with self._in_function(call):
                        returned = function()
                        result = await returned if inspect.isawaitable(returned) else returned
                except asyncio.CancelledError, GeneratorExit:
                    raise
                except BaseException as error:
                    if not await self._fail(call, options, error):
                        raise
                else:
                    step = await self._store(call, options, result)

            await self._state.await_turn(call, step)
            self._state.hand_over(call, step)

        with self._state.reading_result():
            return codec.decode(options.hint, step.value, values.result_path(name))

    def wait(self, name: str, fields: Row, child: Child | None = None) -> JobStep:
        """Return a wait that has ended, or else submit its child and raise Suspended."""
        values.check_name(name)
        with self._calling(name, fields["kind"], BlockingCaller(self._state.connection)) as call:
            return run_blocking(Wait(self._state, self._idle, call, fields, child).outcome())

    async def wait_async(self, name: str, fields: Row, child: Child | None = None) -> JobStep:
        """Do the same in asyncio."""
        values.check_name(name)
        async with self._calling_async(name, fields["kind"]) as call:
            return await Wait(self._state, self._idle, call, fields, child).outcome()

    def patched(self, name: str) -> bool:
        """See TaskJob."""
        values.check_name(name)
        with self._calling(name, "patch", BlockingCaller(self._state.connection)) as call:
            return run_blocking(answer_for(self._state, call))

    async def patched_async(self, name: str) -> bool:
        """See TaskJob."""
        values.check_name(name)
        async with self._calling_async(name, "patch") as call:
            return await answer_for(self._state, call)

    def signal_value(self, step: JobStep, signal: str, hint: Any) -> Any:
        """Return the value of a wait for a signal that has ended."""
        self._check_arrival(step, f"the signal {signal!r}")
        return self._sent_value(step.value, hint, f"the signal {signal!r}")

    def message(self, step: JobStep, name: str, hint: Any) -> tuple[str, Any]:
        """Return the topic and value of a receive that has ended."""
        self._check_arrival(step, f"a message for {name!r}")
        message = self._state.history.message(step.name)
        return message["topic"], self._sent_value(message.get("value"), hint, f"the message of {name!r}")

    def child_result(self, step: JobStep, child: Child) -> Any:
        """Return the result of a child that has ended."""
        error = child.error(step)
        if isinstance(error, TooLargeError):
            self.rules.decide(DeadLetter(str(error)))
        if error is not None:
            raise self.rules.final(error)

        with self._state.reading_result():
            return child.result(step)

    def _check_arrival(self, step: JobStep, subject: str) -> None:
        if step.state == "timed_out":
            problem = f"{subject} did not arrive in time; catch SignalTimeout to continue without it"
            raise self.rules.final(SignalTimeout(problem))

    def _sent_value(self, value: object, hint: Any, path: str) -> Any:
        try:
            return codec.decode(Any if hint is None else hint, value, path)
        except InvalidRequestError as error:  # The sender's mistake, which every run gets.
            self.rules.final(error)
            raise
        except WaggleError as error:
            self.rules.decide(error)

    @contextlib.contextmanager
    def _calling(self, name: str, kind: str, caller: BlockingCaller | AsyncCaller) -> Iterator[Call]:
        try_name = self.rules.begin_call(name, kind, self._state.enclosing_step())
        key = try_name if kind in ("step", "receive") else name
        call = Call(name=name, kind=kind, key=key, marker=with_suffix(try_name, "abandoned"), caller=caller)

        has_raised = True
        try:
            self._state.order.ask(call)
            self._idle.enter(call)
            yield call
            has_raised = False
        finally:
            self._state.order.leave(call)
            self._idle.leave(call)
            self.rules.end_call(name, try_name, has_raised=has_raised)

    @contextlib.asynccontextmanager
    async def _calling_async(self, name: str, kind: str) -> AsyncIterator[Call]:
        """Also record a cancellation, and hold Suspended back while steps run, whose tasks a TaskGroup would cancel."""
        caller = AsyncCaller(self._state.connection)
        try:
            with self._calling(name, kind, caller) as call:
                try:
                    yield call
                except asyncio.CancelledError as cancellation:
                    await self._abandon(call, caller, cancellation)
                    raise
        except Suspended, HandlerEnded:
            self._silence_task()
            if self._state.enclosing_step() is None:
                for step in self.rules.steps_before_suspension():
                    await step.wait()
            raise
        except WaggleError:
            if self.rules.has_handler_ended:  # A wait that it has left behind can find the lease gone.
                self._silence_task()
            raise

    async def _abandon(self, call: Call, caller: AsyncCaller, cancellation: BaseException) -> None:
        if call.kind != "patch":
            self._state.errors.abandon(call, cancellation)
        self._state.order.leave(call)

        if not call.is_taking:  # The run must learn whether that request has taken a message.
            await caller.end_request(_STORE_GRACE if call.is_storing else 0)

    def _silence_task(self) -> None:
        """Keep asyncio from logging the end of a task that the handler does not await, as the loser of a race."""
        task = asyncio.current_task()
        if task is not None and task not in self._state.order.own_lines:
            task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())

    async def _begin_step(self, call: Call, options: _Step) -> JobStep | None:
        """Return the stored outcome, or None when the function must run."""
        step = await self._state.begin(call)
        if self.rules.is_undoing:
            return await self._replay_for_undo(call, options, step)
        if step is not None:
            return step

        if options.undo is not None or options.retries:
            self._state.require_workflows("a step with undo or retries")
        if options.retries:
            options.repeats = Retries(self._state, self._idle, call, options.retries)
            await options.repeats.resume()
        return None

    async def _replay_for_undo(self, call: Call, options: _Step, step: JobStep | None) -> JobStep:
        if options.undo is not None:
            self._undos.collect(call, options.undo, options.hint)
        if self._undos.are_collected:
            self.rules.suspend([call.key])
            self._idle.wake_all()
            raise Suspended(call.key)

        # Another branch of the handler may have further undos.
        while step is None:
            await self._idle.stay(call, call.key)
        return step

    async def _fail(self, call: Call, options: _Step, error: BaseException) -> bool:
        """Report whether a step is repeated. Otherwise make its error pending, when its turn has come."""
        if options.repeats is not None and options.repeats.applies_to(error):
            await options.repeats.pause(error)
            return True

        await self._state.order.await_turn(call)
        self._state.errors.add(call, error)
        return False

    async def _store(self, call: Call, options: _Step, result: object) -> JobStep:
        state, path = self._state, values.result_path(call.name)
        fields: Row = {"kind": "step", "durationMs": call.duration_ms()}
        if options.undo is not None:
            fields["undo"] = True

        limit = MAX_RESULT_BYTES if state.history.has_workflows else LARGE_VALUE_BYTES
        try:
            value = values.encode(options.hint, result, path, limit=limit)
        except Exception as error:
            problem = error if isinstance(error, WaggleError) else f"{path} raised {type(error)}"
            self.rules.decide(DeadLetter(f"a step has run, but its result cannot be stored: {problem}"))

        call.is_storing = True
        return await state.request(call, partial(state.store_in_order, call, fields, value))

    def _check_step(
        self, name: str, function: Callable[[], object], hint: Any, retries: int, undo: Callable[[Any], object] | None
    ) -> _Step:
        values.check_step(name, function, retries, undo)
        if hint is None:
            hint = values.result_type(function, self._state.task.step_notices.warn)
        return _Step(hint, retries, undo)

    def _in_function(self, call: Call) -> contextlib.AbstractContextManager[None]:
        call.began = time.monotonic()
        return self._state.in_context(call.name)


def _refuse_coroutine(result: object) -> object:
    if inspect.iscoroutine(result):
        result.close()
        raise InvalidRequestError("step needs a plain function; await step_async for one that is async")
    return result

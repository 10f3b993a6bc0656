"""The job of a task, with the methods for steps and waits."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, overload

from .._duration import Duration
from .._tasks.api import Row
from .._worker.job import Job
from ..errors import InvalidRequestError
from . import values
from .rules import HandlerEnded
lazy from .._tasks.flow import Flow
lazy from .._tasks.task import FlowJob
lazy from .child import Child
lazy from .run import Steps

type Undo[T] = Callable[[T], object]


@dataclass(frozen=True)
class JobMessage[T = Any]:
    """What `TaskHandle.send` has sent to a job."""

    topic: str
    """The topic that the sender chose."""
    value: T = field(repr=False)
    """The value, as plain JSON or with the type that `receive` has asked for."""


@dataclass(eq=False, kw_only=True)
class TaskJob(Job[dict[str, Any]]):
    """The job of a task, which can continue where it stopped. Get it from `current_job`.

    After a failure or a wait, the handler runs again from its start, and each step or wait that has ended gives its
    stored outcome. They are known by their names, of up to 256 bytes. The job is dead-lettered if a run uses a name
    twice, or begins a step or wait inside a step or undo, and above 1,000 names or 32 MiB of values.

    Steps and waits may overlap, in asyncio or in threads. The job is suspended when only waits are left.
    """

    _steps: Steps | None = field(default=None, repr=False)

    @property
    def suspending(self) -> bool:
        """Whether this run ends in a wait or undoes steps. Middleware sees no exception, but no job completes."""
        if self._steps is None or self._steps.rules.verdict is not None:
            return False
        return self._steps.rules.suspends_for is not None or self.undoing

    @property
    def undoing(self) -> bool:
        """Whether the job has failed or is cancelled, and this run undoes it. A run learns that at its first step."""
        return self._steps is not None and self._steps.rules.is_undoing

    @overload
    def step[T](
        self, name: str, function: Callable[[], object], *, type: type[T], retries: int = 0, undo: Undo[T] | None = None
    ) -> T: ...
    @overload
    def step[T](
        self,
        name: str,
        function: Callable[[], T],
        *,
        type: object = None,
        retries: int = 0,
        undo: Undo[T] | None = None,
    ) -> T: ...
    def step(
        self,
        name: str,
        function: Callable[[], object],
        *,
        type: object = None,
        retries: int = 0,
        undo: Undo[Any] | None = None,
    ) -> Any:
        """Call a function unless its result is stored, and return the stored result.

        The function runs again if the worker dies or loses its lease before the result is stored, or if its error ends
        the attempt. If the handler goes on to another step or wait instead, the error is stored, and later runs raise
        it again. A result that cannot be stored, or would not be restored equal, dead-letters the job.

        Args:
            name: Identifies the step within the job.
            function: Takes no arguments. Its result has the limits of a task's result.
            type: Restores the result from JSON. The default is the function's return annotation, which a lambda lacks.
            retries: How often to repeat the function after an error, up to 100 times, with the task's back-off. That
                uses none of the job's attempts.
            undo: Is called with the result if the job later fails for good or is cancelled, the latest step's first.
                It is retried like the task, and may be async.
        """
        return self._running().step(name, function, type, retries, undo)

    def now(self, name: str) -> datetime:
        """Return the time of the first call, in UTC. It is a step, and follows the clock of the test harness."""
        return self.step(name, self._running().app._connection.now, type=datetime)

    def patched(self, name: str) -> bool:
        """Report whether the job takes new code: False if it passed this place before the call existed.

        The answer is stored, and the handler may ask for it again.
        """
        return self._running().patched(name)

    def sleep(self, name: str, duration: Duration) -> None:
        """Suspend the job for up to 90 days, without a worker. The first call fixes the end. A negative time is 0."""
        self._running().wait(name, _sleep_fields(duration))

    @overload
    def wait_for[T](
        self, signal: str | None = None, timeout: Duration | None = None, *, name: str | None = None, type: type[T]
    ) -> T: ...
    @overload
    def wait_for(
        self,
        signal: str | None = None,
        timeout: Duration | None = None,
        *,
        name: str | None = None,
        type: object = None,
    ) -> Any: ...
    def wait_for(
        self,
        signal: str | None = None,
        timeout: Duration | None = None,
        *,
        name: str | None = None,
        type: object = None,
    ) -> Any:
        """Suspend the job until its app has a signal, and return the signal's value.

        Args:
            signal: The name of the signal. One that was sent in the last seven days counts too.
            timeout: When to raise SignalTimeout, counted from the first call. The default and the limit are 90 days.
            name: The name of the wait, to wait for the same signal again. Each of the two names defaults to the other.
            type: Checks and restores the value. By default it stays plain JSON.
        """
        steps = self._running()
        signal, name = _signal_names(signal, name)
        return steps.signal_value(steps.wait(name, _signal_fields(signal, name, timeout)), signal, type)

    @overload
    def receive[T](
        self, name: str, *topics: str, timeout: Duration | None = None, until: datetime | None = None, type: type[T]
    ) -> JobMessage[T]: ...
    @overload
    def receive(
        self,
        name: str,
        *topics: str,
        timeout: Duration | None = None,
        until: datetime | None = None,
        type: object = None,
    ) -> JobMessage[Any]: ...
    def receive(
        self,
        name: str,
        *topics: str,
        timeout: Duration | None = None,
        until: datetime | None = None,
        type: object = None,
    ) -> JobMessage[Any]:
        """Suspend the job until it has an unread message on one of the topics, and return the oldest.

        Args:
            name: Identifies the wait within the job. Later runs get the same message.
            topics: One to 16 topics.
            timeout: When to raise SignalTimeout, counted from the first call. The default and the limit are 90 days.
            until: The same as a time with a time zone, usually from `now`.
            type: Checks and restores the value. By default it stays plain JSON.
        """
        steps = self._running()
        step = steps.wait(name, self._receive_fields(topics, timeout, until))
        return JobMessage(*steps.message(step, name, type))

    def run[T](self, name: str, work: FlowJob[T] | Flow[T], *, detach: bool = False) -> T:
        """Submit `task.job(...)` or a flow once, suspend this job until it has ended, and return its result.

        It raises JobFailedError as a handle does. Unless that is caught, this job is dead-lettered. Cancelling this job
        cancels the child too, unless `detach` is true.
        """
        steps = self._running()
        child = Child(steps.app, name, work)
        result: T = steps.child_result(steps.wait(name, _run_fields(detach), child), child)
        return result

    @overload
    async def step_async[T](
        self,
        name: str,
        function: Callable[[], Awaitable[object]],
        *,
        type: type[T],
        retries: int = 0,
        undo: Undo[T] | None = None,
    ) -> T: ...
    @overload
    async def step_async[T](
        self,
        name: str,
        function: Callable[[], Awaitable[T]],
        *,
        type: object = None,
        retries: int = 0,
        undo: Undo[T] | None = None,
    ) -> T: ...
    async def step_async(
        self,
        name: str,
        function: Callable[[], Awaitable[object]],
        *,
        type: object = None,
        retries: int = 0,
        undo: Undo[Any] | None = None,
    ) -> Any:
        """Do the same as `step` in asyncio, and await the function's result. Steps may run concurrently."""
        return await self._running().step_async(name, function, type, retries, undo)

    async def now_async(self, name: str) -> datetime:
        """Do the same as `now` in asyncio."""
        steps = self._running()
        now: datetime = await steps.step_async(name, steps.app._connection.now, datetime, 0, None)
        return now

    async def patched_async(self, name: str) -> bool:
        """Do the same as `patched` in asyncio."""
        return await self._running().patched_async(name)

    async def sleep_async(self, name: str, duration: Duration) -> None:
        """Do the same as `sleep` in asyncio."""
        await self._running().wait_async(name, _sleep_fields(duration))

    @overload
    async def wait_for_async[T](
        self, signal: str | None = None, timeout: Duration | None = None, *, name: str | None = None, type: type[T]
    ) -> T: ...
    @overload
    async def wait_for_async(
        self,
        signal: str | None = None,
        timeout: Duration | None = None,
        *,
        name: str | None = None,
        type: object = None,
    ) -> Any: ...
    async def wait_for_async(
        self,
        signal: str | None = None,
        timeout: Duration | None = None,
        *,
        name: str | None = None,
        type: object = None,
    ) -> Any:
        """Do the same as `wait_for` in asyncio."""
        steps = self._running()
        signal, name = _signal_names(signal, name)
        return steps.signal_value(await steps.wait_async(name, _signal_fields(signal, name, timeout)), signal, type)

    @overload
    async def receive_async[T](
        self, name: str, *topics: str, timeout: Duration | None = None, until: datetime | None = None, type: type[T]
    ) -> JobMessage[T]: ...
    @overload
    async def receive_async(
        self,
        name: str,
        *topics: str,
        timeout: Duration | None = None,
        until: datetime | None = None,
        type: object = None,
    ) -> JobMessage[Any]: ...
    async def receive_async(
        self,
        name: str,
        *topics: str,
        timeout: Duration | None = None,
        until: datetime | None = None,
        type: object = None,
    ) -> JobMessage[Any]:
        """Do the same as `receive` in asyncio. A call that is cancelled leaves its message to the next."""
        steps = self._running()
        step = await steps.wait_async(name, self._receive_fields(topics, timeout, until))
        return JobMessage(*steps.message(step, name, type))

    async def run_async[T](self, name: str, work: FlowJob[T] | Flow[T], *, detach: bool = False) -> T:
        """Do the same as `run` in asyncio."""
        steps = self._running()
        child = Child(steps.app, name, work)
        result: T = steps.child_result(await steps.wait_async(name, _run_fields(detach), child), child)
        return result

    def _receive_fields(self, topics: tuple[str, ...], timeout: Duration | None, until: datetime | None) -> Row:
        if until is not None:
            if timeout is not None:
                raise InvalidRequestError("receive takes timeout or until; remove one")
            if not isinstance(until, datetime) or until.utcoffset() is None:
                raise InvalidRequestError("until must be a datetime with a time zone, as job.now returns")
            timeout = until - self._running().app._connection.now()

        length = _timeout_ms(timeout, "timeout" if until is None else "the time to until")
        return {"kind": "receive", "topics": values.check_topics(topics), "timeoutMs": length}

    def _running(self) -> Steps:
        if self._steps is None:
            raise HandlerEnded
        return self._steps


def _run_fields(detach: bool) -> Row:
    """Leave the default out, because release 0.7.0 refuses the field."""
    return {"kind": "run", "detach": True} if detach else {"kind": "run"}


def _sleep_fields(duration: Duration) -> Row:
    return {"kind": "sleep", "timeoutMs": values.wait_ms(duration, "duration")}


def _signal_names(signal: str | None, name: str | None) -> tuple[str, str]:
    if signal is None:
        if name is None:
            raise InvalidRequestError("wait_for needs the name of a signal")
        return name, name

    values.check_name(signal)
    return signal, signal if name is None else name


def _signal_fields(signal: str, name: str, timeout: Duration | None) -> Row:
    fields = {"kind": "signal", "timeoutMs": _timeout_ms(timeout, "timeout")}
    return fields if signal == name else fields | {"signal": signal}


def _timeout_ms(timeout: Duration | None, field: str) -> int:
    return values.MAX_WAIT_MS if timeout is None else values.wait_ms(timeout, field)

"""The job of a task, with the methods for steps and waits."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, overload

from .._duration import Duration
from .._tasks.api import Row
from .._worker.job import Job
from . import values
from .rules import HandlerEnded
lazy from .._tasks.flow import Flow
lazy from .._tasks.task import FlowJob
lazy from .child import Child
lazy from .run import Steps


@dataclass(eq=False, kw_only=True)
class TaskJob(Job[dict[str, Any]]):
    """The job of a task, which can continue where it stopped. Get it from `current_job`.

    After a failure or a wait, the handler runs again from its start, and each step or wait that has ended gives its
    stored outcome. They are known by their names, of up to 256 bytes. The job is dead-lettered if a run uses a name
    twice, begins a step or wait inside a step, or has two waits at once, and above 1,000 names or 4 MiB of values.
    """

    _steps: Steps | None = field(default=None, repr=False)

    @property
    def suspending(self) -> bool:
        """Whether this run ends in a wait. Middleware sees no exception then, although the job is not finished."""
        return self._steps is not None and self._steps.rules.suspends_for is not None and not self._steps.rules.verdict

    @overload
    def step[T](self, name: str, function: Callable[[], object], *, type: type[T]) -> T: ...
    @overload
    def step[T](self, name: str, function: Callable[[], T], *, type: object = None) -> T: ...
    def step(self, name: str, function: Callable[[], object], *, type: object = None) -> Any:
        """Call a function unless its result is stored, and return the stored result.

        The function runs again if the worker dies or loses its lease before the result is stored, or if its error ends
        the attempt. If the handler goes on to another step or wait instead, the error is stored, and later runs raise
        it again. A result that cannot be stored, or would not be restored equal, dead-letters the job.

        Args:
            name: Identifies the step within the job.
            function: Takes no arguments. Its result has the limits of a task's result.
            type: Restores the result from JSON. The default is the function's return annotation, which a lambda lacks.
        """
        return self._running().step(name, function, type)

    def sleep(self, name: str, duration: Duration) -> None:
        """Suspend the job for up to 90 days, without a worker. The first call fixes the end. A negative time is 0."""
        self._running().wait(name, _sleep_fields(duration))

    @overload
    def wait_for[T](self, name: str, timeout: Duration | None = None, *, type: type[T]) -> T: ...
    @overload
    def wait_for(self, name: str, timeout: Duration | None = None, *, type: object = None) -> Any: ...
    def wait_for(self, name: str, timeout: Duration | None = None, *, type: object = None) -> Any:
        """Suspend the job until its app has a signal, and return the signal's value.

        Args:
            name: The name of the signal. One that was sent in the last seven days counts too.
            timeout: When to raise SignalTimeout, counted from the first call. The default and the limit are 90 days.
            type: Checks and restores the value. By default it stays plain JSON.
        """
        steps = self._running()
        return steps.signal_value(steps.wait(name, _signal_fields(timeout)), type)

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
    async def step_async[T](self, name: str, function: Callable[[], Awaitable[object]], *, type: type[T]) -> T: ...
    @overload
    async def step_async[T](self, name: str, function: Callable[[], Awaitable[T]], *, type: object = None) -> T: ...
    async def step_async(self, name: str, function: Callable[[], Awaitable[object]], *, type: object = None) -> Any:
        """Do the same as `step` in asyncio, and await the function's result. Steps may run concurrently."""
        return await self._running().step_async(name, function, type)

    async def sleep_async(self, name: str, duration: Duration) -> None:
        """Do the same as `sleep` in asyncio."""
        await self._running().wait_async(name, _sleep_fields(duration))

    @overload
    async def wait_for_async[T](self, name: str, timeout: Duration | None = None, *, type: type[T]) -> T: ...
    @overload
    async def wait_for_async(self, name: str, timeout: Duration | None = None, *, type: object = None) -> Any: ...
    async def wait_for_async(
        self,
        name: str,
        timeout: Duration | None = None,
        *,
        type: object = None,
    ) -> Any:
        """Do the same as `wait_for` in asyncio."""
        steps = self._running()
        return steps.signal_value(await steps.wait_async(name, _signal_fields(timeout)), type)

    async def run_async[T](self, name: str, work: FlowJob[T] | Flow[T], *, detach: bool = False) -> T:
        """Do the same as `run` in asyncio."""
        steps = self._running()
        child = Child(steps.app, name, work)
        result: T = steps.child_result(await steps.wait_async(name, _run_fields(detach), child), child)
        return result

    def _running(self) -> Steps:
        if self._steps is None:
            raise HandlerEnded
        return self._steps


def _run_fields(detach: bool) -> Row:
    """Leave the default out, because release 0.7.0 refuses the field."""
    return {"kind": "run", "detach": True} if detach else {"kind": "run"}


def _sleep_fields(duration: Duration) -> Row:
    return {"kind": "sleep", "timeoutMs": values.wait_ms(duration, "duration")}


def _signal_fields(timeout: Duration | None) -> Row:
    length = values.MAX_WAIT_MS if timeout is None else values.wait_ms(timeout, "timeout")
    return {"kind": "signal", "timeoutMs": length}

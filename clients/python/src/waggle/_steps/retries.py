"""The repeats of a step that has failed, and the pauses before them. Their count is stored with the pause."""

import logging
from functools import partial

from .._duration import milliseconds
from .._json import dumps
from .._worker.delay import delay_seconds
from .._worker.job import DeadLetter, JobCancelledError, RetryAfter, Snooze
from . import failures
from .call import Call, pause_key
from .idle import IdleCalls
from .state import RunState

# Both in seconds: the longest pause that suspends no job, and the end of the default back-off.
_SHORT_PAUSE = 1.0
_MAX_BACKOFF = 4 * 3600

_logger = logging.getLogger("waggle")


class Retries:
    """The repeats of one call of a step."""

    def __init__(self, state: RunState, idle: IdleCalls, call: Call, limit: int) -> None:
        self._state = state
        self._idle = idle
        self._call = call
        self._limit = limit
        self._name = pause_key(call.key)
        self._count = 0

    async def resume(self) -> None:
        """Continue from the pause that an earlier run of this attempt has begun."""
        stored = self._state.history.named(self._name)
        if stored is None or stored.kind != "retry" or stored.value["attempt"] != self._state.job.attempt:
            return

        self._count = stored.value["count"]
        if stored.state == "waiting":
            await self._await_end()

    def applies_to(self, error: BaseException) -> bool:
        """Report whether the step is repeated after an error."""
        rules = self._state.rules
        if not isinstance(error, Exception) or isinstance(error, DeadLetter | RetryAfter | Snooze | JobCancelledError):
            return False
        if rules.verdict is not None or self._state.job.cancel_reason is not None:
            return False
        return self._count < self._limit

    async def pause(self, error: BaseException) -> None:
        """Return when the next repeat is due. Raises Suspended."""
        state, call = self._state, self._call
        call.began = None
        self._count += 1
        delay = self._backoff()

        message = "task %r: the step %r of job %r failed; repeat %d of %d follows in %.3g s"
        details = (state.task.name, call.name, state.job.transaction_id, self._count, self._limit, delay)
        _logger.warning(message, *details, exc_info=error)

        value = dumps(failures.summarize(error) | {"attempt": state.job.attempt, "count": self._count})
        if await self._lasts(delay, value):
            if delay <= _SHORT_PAUSE and delay < state.spare_time() and not state.connection.is_simulated:
                await call.caller.wait(state.order.closed, delay)
            await self._await_end()
        state.check_may_begin(call)

    async def _await_end(self) -> None:
        self._state.check_may_begin(self._call)
        while await self._lasts():
            await self._idle.stay(self._call, self._name)

    async def _lasts(self, delay: float = 0, value: str | None = None) -> bool:
        """Ask whether the pause lasts. With a value, begin a new one."""
        fields = {"kind": "retry", "timeoutMs": milliseconds(delay)}
        store = partial(self._state.routes.store, name=self._name, fields=fields, value=value)
        step = await self._state.request(self._call, store)
        return step.state == "waiting"

    def _backoff(self) -> float:
        backoff = self._state.task.rules.backoff
        if backoff is not None:
            try:
                return delay_seconds(backoff(self._count))
            except Exception:
                _logger.exception("task %r: the backoff function failed; using the default", self._state.task.name)
        return min(2.0 ** (self._count - 1), _MAX_BACKOFF)

"""The run of a job that has failed for good or is cancelled, and has steps to undo.

Only the handler knows the undo functions. So it is replayed on its stored outcomes until it has named them all, or can
go no further. How it then ends has no effect. The undos run in the broker's order, and storing the last ends the job.
"""

import asyncio
import contextlib
import inspect
import logging
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._json import dumps_fields, loads
from .._tasks import codec
from .._tasks.handler_loop import complete
from .._worker.outcome import HandBack
from ..errors import WaggleError
from .call import Call, with_suffix
from .state import RunState
from .values import result_path


@dataclass(frozen=True)
class _Undo:
    function: Callable[[Any], object]
    hint: Any
    # As JSON text, because the handler may change the result that it gets.
    result: str
    is_of_blocking_step: bool


class Undos:
    """Collects and runs the undos of one run."""

    def __init__(self, state: RunState) -> None:
        self.have_begun = False
        self._state = state
        self._collected: dict[str, _Undo] = {}

    @property
    def are_collected(self) -> bool:
        """Whether the handler has named all that must run."""
        return len(self._collected) == len(self._state.rules.undos or ())

    def collect(self, call: Call, function: Callable[[Any], object], hint: Any) -> None:
        """Keep the undo of a step, if it must run."""
        if call.key not in (self._state.rules.undos or ()):
            return

        step = self._state.history.named(call.key)
        assert step is not None  # The broker has listed it.
        self._collected[call.key] = _Undo(function, hint, dumps_fields(step.value), call.caller.loop is None)

    def run(self) -> None:
        """Run the undos of a plain handler. Any failure is the run's verdict."""
        with self._deciding():
            for name in self._names():
                began = time.monotonic()
                with self._calling(name) as undo:
                    returned = undo()
                    if inspect.iscoroutine(returned):
                        complete(returned)
                self._state.connection.call(partial(self._state.routes.undo, name, time.monotonic() - began))

    async def run_async(self) -> None:
        """Do the same for an async handler. The undo of a blocking step runs in a thread."""
        with self._deciding():
            for name in self._names():
                began = time.monotonic()
                with self._calling(name) as undo:
                    returned = await asyncio.to_thread(undo) if self._collected[name].is_of_blocking_step else undo()
                    if inspect.isawaitable(returned):
                        await returned
                store = partial(self._state.routes.undo, name, time.monotonic() - began)
                await self._state.connection.call_async(store)

    @contextlib.contextmanager
    def _deciding(self) -> Iterator[None]:
        self.have_begun = True
        self._state.rules.end_replay()
        with self._state.failing_the_attempt():
            yield

    def _names(self) -> Iterator[str]:
        state = self._state
        for index, name in enumerate(state.rules.undos or ()):
            state.job.raise_if_cancelled()
            if index > 0 and state.spare_time() == 0:  # A timeout would count against this undo.
                raise HandBack(0)
            if name not in self._collected:
                raise WaggleError(
                    f"the step {name!r} must be undone, but the handler no longer reaches it with an undo; "
                    "keep the step and its undo until its jobs have ended"
                )
            yield name

    @contextlib.contextmanager
    def _calling(self, name: str) -> Iterator[Callable[[], object]]:
        """Yield the undo with its step's result."""
        state, undo = self._state, self._collected[name]
        with state.reading_result():
            result = codec.decode(undo.hint, loads(undo.result), result_path(name))

        details = (state.task.name, name, state.job.transaction_id)
        logging.getLogger("waggle").info("task %r: undoing the step %r of job %r", *details)
        with state.in_context(with_suffix(name, "undo")):
            yield partial(undo.function, result)

        if state.rules.verdict is not None:  # The undo has caught it.
            raise state.rules.verdict

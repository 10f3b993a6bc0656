"""What one run of a handler may do with steps and waits, and how the run must then end.

A run is free until a wait has to suspend the job, or until it has a verdict: a dead letter for misuse, or an
interruption such as a lost lease, a cancellation or a failed request. From then on no step or wait begins, and the run
ends that way whatever its handler returns or raises. A verdict takes precedence over a suspension.

A run that finds its job undoing is not free either. Its handler only replays, and the undos decide how it ends.
"""

from typing import Any, NoReturn

from .._promise import Promise
from .._threads import new_lock
from .._worker.job import DeadLetter, Job
from ..errors import InvalidRequestError, WaggleError
from .call import with_suffix


class Suspended(BaseException):
    """Unwinds a handler whose job has to wait. Let it pass: the job is suspended even if the handler catches it."""


class SignalTimeout(WaggleError, TimeoutError):
    """Nothing arrived before the deadline of `wait_for` or `receive`. Unless it is caught, the job is dead-lettered."""


class HandlerEnded(InvalidRequestError):
    """A step or wait was asked for too late. That has no effect on how the run ends."""

    def __init__(self, message: str = "") -> None:
        super().__init__(message or "the job's handler is not running; finish all steps and waits before it returns")


class Rules:
    """The state of one run. All threads and asyncio tasks of the handler share it."""

    def __init__(self, job: Job[Any]) -> None:
        self.verdict: Exception | None = None
        # The names of the waits for which the job must be suspended.
        self.suspends_for: list[str] | None = None
        # The names of the steps to undo, latest first, if the job is undoing.
        self.undos: list[str] | None = None
        self.has_handler_ended = False
        # Whether its middleware has ended too.
        self.is_over = False

        self._job = job
        self._final_errors: list[BaseException] = []
        # The lock guards what follows, and is never held while anything waits.
        self._lock = new_lock()
        self._names: set[str] = set()
        # The number of the next try, for each name that has had an error.
        self._tries: dict[str, int] = {}
        self._running: dict[str, Promise[None]] = {}
        self._patches: set[str] = set()

    @property
    def is_decided(self) -> bool:
        """Whether the handler has no more say in how the run ends."""
        return self.verdict is not None or self.suspends_for is not None or self.is_undoing

    @property
    def is_undoing(self) -> bool:
        """Whether the job has failed for good or is cancelled, and this run must undo its steps."""
        return self.undos is not None

    def begin_call(self, name: str, kind: str, inside: str | None) -> str:
        """Return the name of this try, for `end_call`. `inside` names the step whose function is calling."""
        with self._lock:
            try_name = self._claim(name, kind, inside)
            if kind == "step":
                self._running[try_name] = Promise()
        return try_name

    def end_call(self, name: str, try_name: str, *, has_raised: bool) -> None:
        """Record the end of a call. The handler may repeat a try that has had no outcome."""
        with self._lock:
            ended = self._running.pop(try_name, None)
            if has_raised and self._try_name(name) == try_name:
                self._names.discard(try_name)

        if ended is not None:
            ended.fulfill(lambda: None)

    def count_try(self, name: str) -> None:
        """Let the handler try a name again whose outcome was an error."""
        with self._lock:
            self._tries[name] = self._tries.get(name, 1) + 1

    def check_may_begin(self, is_own_line: bool) -> None:
        """Raise unless a call that was asked for may still begin. Middleware runs in the handler's own line."""
        if self.verdict is not None:
            raise self.verdict
        self._raise_if_cancelled()

        if self.is_over or (self.has_handler_ended and not is_own_line):
            self.raise_if_decided()
            raise HandlerEnded

    def suspend(self, names: list[str]) -> None:
        """Have each further call unwind the handler, because it cannot go on before one of these waits has ended."""
        with self._lock:
            self.suspends_for = names

    def end_replay(self) -> None:
        """Forget how the handler of an undoing job has ended, and let none of its calls go on."""
        self.suspend([])
        self.verdict = None

    def decide(self, verdict: Exception) -> NoReturn:
        """End the run with a verdict, unless it has one."""
        self.interrupt(verdict)
        raise verdict from None

    def interrupt(self, error: BaseException) -> None:
        """Do the same without raising."""
        if not isinstance(error, Exception):
            error = WaggleError(f"{type(error).__name__} interrupted the request of a step or wait")
        if self.verdict is None:
            self.verdict = error

    def raise_if_decided(self) -> None:
        """Raise the verdict, or unwind the handler again."""
        if self.verdict is not None:
            raise self.verdict
        if self.suspends_for is not None:
            raise Suspended(*self.suspends_for)

    def overrides(self, error: BaseException) -> bool:
        """Report whether an error of the handler has no effect on how the run ends."""
        return self.is_decided and not isinstance(error, KeyboardInterrupt | GeneratorExit)

    def running_steps(self) -> list[Promise[None]]:
        """Return the ends of the steps that have begun and not finished."""
        with self._lock:
            return list(self._running.values())

    def steps_before_suspension(self) -> list[Promise[None]]:
        """Return the ends of the steps that must finish before the job is suspended."""
        return [] if self.suspends_for is None else self.running_steps()

    def final[E: BaseException](self, error: E) -> E:
        """Mark the error for a stored outcome, which every retry would get again."""
        self._final_errors.append(error)
        return error

    def is_final(self, error: BaseException) -> bool:
        """Report whether an error, one of its causes, or a member of an exception group is marked by `final`.

        An error's `__context__` does not count: a step in an `except` block may fail on its own, and be retried.
        """
        related = {id(error): error}
        unvisited = [error]
        while unvisited:
            current = unvisited.pop()
            members = getattr(current, "exceptions", None)
            for other in (current.__cause__, *(members if isinstance(members, tuple) else ())):
                if isinstance(other, BaseException) and id(other) not in related:
                    related[id(other)] = other
                    unvisited.append(other)
        return any(id(final) in related for final in self._final_errors)

    def _claim(self, name: str, kind: str, inside: str | None) -> str:
        if inside is not None and self.verdict is None:
            self._refuse(f"{name!r} begins inside the step {inside!r}; move it out of that step's function")
        self.raise_if_decided()
        self._raise_if_cancelled()

        # A patch gives the same answer each time.
        try_name = self._try_name(name)
        if try_name in self._names and not (kind == "patch" and name in self._patches):
            self._refuse(f"the name {try_name!r} is used twice in one run; make it unique, as with a loop's index")
        self._names.add(try_name)
        if kind == "patch":
            self._patches.add(name)
        return try_name

    def _try_name(self, name: str) -> str:
        return with_suffix(name, str(self._tries[name])) if name in self._tries else name

    def _raise_if_cancelled(self) -> None:
        """A handler that has been refused a step must not complete its job without it."""
        if self._job.cancel_reason is not None:
            self.decide(self._job.cancel_reason)

    def _refuse(self, problem: str) -> NoReturn:
        self.decide(DeadLetter(problem))


def rules_of(job: Job[Any]) -> Rules | None:
    """Return the rules of a job whose handler runs in this process."""
    steps = getattr(job, "_steps", None)
    return None if steps is None else steps.rules

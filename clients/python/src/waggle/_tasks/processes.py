"""Runs handlers in child processes, which can be killed. This is the parent's side; `child` describes the protocol.

A child is a new interpreter and not a fork, because the parent has threads, and the application may have connections.
It runs one job at a time, so that killing it affects no other job.

Under gevent, the threads here are greenlets of the main thread, which alone can start and watch subprocesses.
"""

import contextlib
import dataclasses
import logging
import multiprocessing
import os
import queue
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, cast

from .._json import loads
from .._routing.route import Knowledge
from .._threads import Action, Application, new_queue, subprocess_module
from .._waits import ANSWER_TIMEOUT, Loan, WaitListener
from .._worker.handlers import Invocation
from .._worker.job import Job
from .._worker.lending import IN_CHILDREN
from .._worker.options import retry_delay
from .._worker.outcome import HandBack, LoggedFailure
from ..errors import WaggleError
from .app import App
from .channel import Channel

type Loader = Callable[[], Sequence[App]]
"""Imports the apps. It is pickled for the children."""
type OnLoss = Callable[[Job[Any], BaseException, int], None]
"""Receives a job whose child has ended without a verdict, the cause, and when the job began in `time_ns`."""

# All in seconds: for a cancelled handler to return, for a child's imports, and for its exit handlers.
_KILL_AFTER = 1.0
_START_TIMEOUT = 300.0
_EXIT_TIMEOUT = 5.0
_CHECK_INTERVAL = 0.1
# The seconds for which a spare child outlasts the need for it.
_SPARE_IDLE_TIMEOUT = 30.0

# How often in a row a child may fail to start while no other runs. If one has ever started, the cause may be an outage,
# and the attempts take about 20 s.
_FIRST_START_ATTEMPTS = 3
_RESTART_ATTEMPTS = 10

# The child parses `data` again, because pickle cannot nest as deeply as JSON.
_LOCAL_FIELDS = ("data", "cancelled", "cancel_reason", "_settlement", "_reports")
_SENT_FIELDS = [field.name for field in dataclasses.fields(Job) if field.name not in _LOCAL_FIELDS]
_BOOTSTRAP = "import sys; sys.path[:] = sys.argv[4:]; from waggle._tasks.child import main; main()"

_logger = logging.getLogger("waggle")


@dataclasses.dataclass(frozen=True)
class ChildLimits:
    """When a child is replaced between two jobs. None means never."""

    jobs: int | None = None
    memory_mib: int | None = None


class ProcessRunner:
    """A Runner with one thread for each child. A job waits for a child that is ready, and its timeout begins there.

    A spare child runs only while the worker has more jobs than processes, because waiting handlers have lent a slot.
    """

    is_async = False
    lending = IN_CHILDREN

    def __init__(
        self,
        load: Loader,
        processes: int,
        limits: ChildLimits,
        on_loss: OnLoss,
        stop: Action,
        known: Callable[[], Knowledge | None],
    ) -> None:
        """`stop` must stop the worker. It is called if no child can start, and the `with` block then raises why.

        `known` returns the brokers that the worker has learned.
        """
        self._known = known
        self._load = load
        self._limits = limits
        self._processes = processes
        self._on_loss = on_loss
        self._stop = stop
        self._application = Application()
        # The children that have started and not ended. Each access is one atomic operation of the set.
        self._ready: set[_Child] = set()
        self._has_started = False
        self._fatal: WaggleError | None = None
        self._invocations: queue.SimpleQueue[Invocation] = new_queue()
        # The invocations that wait for a child or run in one.
        self._unfinished: set[Invocation] = set()
        self._closed = threading.Event()
        self._threads = [
            threading.Thread(target=self._supervise, args=(number,), name=f"waggle-child-{number}", daemon=True)
            for number in range(processes + self.lending.limit)
        ]

    def __enter__(self) -> ProcessRunner:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
        deadline = time.monotonic() + _KILL_AFTER + _EXIT_TIMEOUT
        for thread in self._threads:
            thread.join(max(deadline - time.monotonic(), 0))

        if self._fatal is not None:
            raise self._fatal

    def start(self, invocation: Invocation) -> Action:
        """See Runner."""
        self._unfinished.add(invocation)
        self._application.notify(self._invocations.put, invocation)
        return invocation.job.cancelled.set

    def close(self) -> None:
        """See Runner."""
        self._application.notify(self._closed.set)

    def _supervise(self, number: int) -> None:
        """Keep one child running while it is needed."""
        failures = 0
        while not self._closed.is_set() and self._fatal is None:
            if not self._is_needed(number):
                self._closed.wait(_CHECK_INTERVAL)
                continue

            try:
                with contextlib.closing(_Child()) as child:
                    child.load(self._load, self._closed)
                    failures = 0
                    self._use(child, number)
            except Exception as error:
                if self._closed.is_set():
                    return
                failures += 1
                self._handle_failed_start(error, failures)

        # The worker's stop waits for the jobs that it has passed on.
        while not self._closed.wait(_CHECK_INTERVAL):
            self._hand_back_waiting()

    def _is_needed(self, number: int) -> bool:
        return number < max(self._processes, len(self._unfinished))

    def _handle_failed_start(self, error: Exception, failures: int) -> None:
        attempts = _RESTART_ATTEMPTS if self._has_started else _FIRST_START_ATTEMPTS
        if failures >= attempts and not self._ready:
            self._fatal = WaggleError(
                f"no child process can start: {error}\n"
                "The worker and each of its children import the app. Move what can be done only once, such as binding "
                "a port, out of the import, or pass --processes 0."
            )
            self._stop()
            return

        _logger.error("a child process did not start; retrying: %s", error)
        self._hand_back_waiting()
        self._closed.wait(retry_delay(failures, longest=5))

    def _use(self, child: _Child, number: int) -> None:
        self._has_started = True
        self._ready.add(child)
        try:
            self._feed(child, number)
        finally:
            self._ready.remove(child)

    def _feed(self, child: _Child, number: int) -> None:
        """Pass jobs to a child until it or the runner ends, or the child is no longer needed."""
        needed_at = time.monotonic()
        while not self._closed.is_set():
            if self._is_needed(number):
                needed_at = time.monotonic()
            elif time.monotonic() - needed_at >= _SPARE_IDLE_TIMEOUT:
                break

            try:
                invocation = self._invocations.get(timeout=_CHECK_INTERVAL)
            except queue.Empty:
                invocation = None

            is_alive = child.is_alive()
            if invocation is not None and is_alive:
                self._call(child, invocation)
            elif invocation is not None:
                self._invocations.put(invocation)

            if not is_alive or child.is_killed:
                _logger.warning("%s; replacing it", child.kill())
                return

            limit = self._reached_limit(child)
            if limit is not None and child.is_alive():
                _logger.info("the child process %d %s; replacing it", child.pid, limit)
                break
        child.exit(_EXIT_TIMEOUT)

    def _reached_limit(self, child: _Child) -> str | None:
        if self._limits.jobs is not None and child.jobs >= self._limits.jobs:
            return f"has run {child.jobs} jobs (--max-jobs-per-child)"

        memory_mib = child.resident_bytes >> 20
        if self._limits.memory_mib is not None and memory_mib >= self._limits.memory_mib:
            return f"uses {memory_mib} MiB (--max-memory-per-child)"
        return None

    def _call(self, child: _Child, invocation: Invocation) -> None:
        began_ns = time.time_ns()
        try:
            invocation.begin()
            child.share(self._known())
            verdict = child.run(invocation.job, invocation.on_wait)
        except Exception as error:
            verdict = error
        self._finish(invocation, verdict)

        if child.loss is not None and not invocation.job._settlement.settled:
            self._on_loss(invocation.job, child.loss, began_ns)

    def _hand_back_waiting(self) -> None:
        with contextlib.suppress(queue.Empty):
            while True:
                self._finish(self._invocations.get_nowait(), HandBack(1))

    def _finish(self, invocation: Invocation, verdict: Exception | None) -> None:
        self._unfinished.remove(invocation)
        invocation.finish(verdict)


def _ask(on_wait: WaitListener, loan: Loan) -> str | None:
    """Pass a child's wait on to the worker, and return why it could never end."""
    on_wait(loan)
    loan.deadlock.block(ANSWER_TIMEOUT)
    return loan.deadlock.result() if loan.deadlock.done else None


class _Child:
    """A child process. It leads its own session, so Ctrl-C does not reach it, and its subprocesses end with it."""

    def __init__(self) -> None:
        # The jobs that it has finished, and its memory after the last.
        self.jobs = 0
        self.resident_bytes = 0
        # How it has ended, if that was in the middle of a job.
        self.loss: ChildProcessError | None = None

        self.is_killed = False
        self._shared: Knowledge | None = None
        own_end, channel = multiprocessing.Pipe()
        self._channel = Channel(own_end)
        lifeline, self._lifeline = multiprocessing.Pipe(duplex=False)
        answers, own_answers = multiprocessing.Pipe(duplex=False)
        self._answers = Channel(own_answers)
        with channel, answers, lifeline:
            # gevent creates sockets that do not block.
            os.set_blocking(own_end.fileno(), True)
            os.set_blocking(channel.fileno(), True)

            descriptors = [channel.fileno(), answers.fileno(), lifeline.fileno()]
            flags = subprocess._args_from_interpreter_flags()  # type: ignore[attr-defined]  # as multiprocessing does
            self._process: subprocess.Popen[bytes] = subprocess_module().Popen(
                [sys.executable, *flags, "-u", "-c", _BOOTSTRAP, *map(str, descriptors), *sys.path],
                stdin=subprocess.DEVNULL,
                pass_fds=descriptors,
                start_new_session=True,
            )
        self.pid = self._process.pid

    def load(self, load: Loader, closed: threading.Event) -> None:
        """Wait until the child has imported the apps. Raises OSError."""
        deadline = time.monotonic() + _START_TIMEOUT
        try:
            self._channel.send(load)
            while (response := self._receive()) is None:
                if closed.is_set() or time.monotonic() >= deadline:
                    raise TimeoutError(f"importing the app took over {_START_TIMEOUT:g} s; do less at import time")
        except EOFError, ConnectionError:
            raise ChildProcessError(f"{self._await_end()}; see its output") from None

        if response[0] == "failed":
            self._await_end()  # It prints the traceback.
            raise ChildProcessError(f"importing the app raised {response[1]}")

    def share(self, known: Knowledge | None) -> None:
        """Tell the child of the brokers. It may first need one when those of its configuration are long gone."""
        if known is not self._shared:
            self._shared = known
            with contextlib.suppress(OSError):  # `run` reports the end of the child.
                self._channel.send(("brokers", known))

    def run(self, job: Job[Any], on_wait: WaitListener = lambda _: None) -> Exception | None:
        """Have the child run a job, and return the verdict."""
        try:
            fields = {name: getattr(job, name) for name in _SENT_FIELDS}
            self._channel.send(("job", fields, isinstance(job.data, dict)))
            return self._follow(job, on_wait)
        except EOFError, OSError:
            problem = f"{self._await_end()}; look for a crash or a lack of memory"
            _logger.warning("job %r failed in attempt %d: %s", job.transaction_id, job.attempt, problem)
            self.loss = ChildProcessError(problem)
            return LoggedFailure(f"ChildProcessError: {problem}")

    def is_alive(self) -> bool:
        return self._process.poll() is None

    def exit(self, timeout: float) -> None:
        """Let an idle child run its exit handlers, which may flush traces."""
        with contextlib.suppress(OSError, subprocess_module().TimeoutExpired):
            self._channel.send(("exit",))
            self._process.wait(timeout)

    def kill(self) -> str:
        """End the child and its subprocesses, and describe how it ended."""
        if not self.is_killed:
            self.is_killed = True
            with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS refuses a group of zombies
                os.killpg(self._process.pid, signal.SIGKILL)

        status = self._process.wait()
        ending = f"was ended by signal {-status}" if status < 0 else f"exited with status {status}"
        return f"the child process {self._process.pid} {ending}"

    def close(self) -> None:
        self.kill()
        self._channel.close()
        self._answers.close()
        self._lifeline.close()

    def _follow(self, job: Job[Any], on_wait: WaitListener) -> Exception | None:
        loans: dict[int, Loan] = {}
        kill_at = None
        knows_of_stop = False
        while kill_at is None or time.monotonic() < kill_at:
            match self._receive():
                case ("progress", text):
                    job.progress(loads(text))
                case ("cancelled",):
                    job._reports.report_cancellation()
                case ("settlement", settlement):
                    job._settlement = settlement
                case ("wait", number, awaited):
                    loans[number] = Loan(awaited)
                    self._answers.send(("answer", number, _ask(on_wait, loans[number])))
                case ("waited", number):
                    loans.pop(number).end()
                case ("done", verdict, result, resident_bytes):
                    job._reports.result = result
                    self.jobs += 1
                    self.resident_bytes = resident_bytes
                    if kill_at is not None:
                        # The handler may have left threads, asyncio tasks and subprocesses. They end before the ack.
                        self.exit(max(kill_at - time.monotonic(), 0))
                        self.kill()
                    return cast(Exception | None, verdict)

            if job._reports.is_worker_stopping and not knows_of_stop:
                knows_of_stop = True
                self._answers.send(("stopping",))
            if kill_at is None and job.cancelled.is_set():
                kill_at = time.monotonic() + _KILL_AFTER
                self._answers.send(("cancel", self.jobs, job.cancel_reason))

        self.loss = ChildProcessError(self.kill())
        return LoggedFailure(str(self.loss))

    def _receive(self) -> Any:
        """Return the next message, or None after a short wait. Raises EOFError if the child has ended."""
        message = self._channel.receive(_CHECK_INTERVAL)
        if message is None and not self.is_alive():  # A process that it has forked may keep the channel open.
            raise EOFError
        return message

    def _await_end(self) -> str:
        """Give a child that has closed its channel the time to exit with its own status."""
        with contextlib.suppress(subprocess_module().TimeoutExpired):
            self._process.wait(_KILL_AFTER)
        return self.kill()

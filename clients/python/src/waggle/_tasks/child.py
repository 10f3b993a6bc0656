"""A child process of the worker command. It runs one handler at a time, in its main thread.

The parent sends a Loader, and the child responds with "ready" or "failed". Each "job" then gets one "done", after any
number of "progress", "settlement", "cancelled", "wait" and "waited". The parent responds to "wait" with "answer". It
may send "cancel" and "stopping" during a job, and "brokers" and "exit" between jobs.

"answer", "cancel" and "stopping" have a pipe of their own, which a thread reads. So a job wakes only the main thread.

The parent never writes to a third pipe, the lifeline. It closes when the parent ends, in whatever way.
"""

import asyncio
import contextlib
import contextvars
import dataclasses
import fcntl
import itertools
import os
import resource
import signal
import sys
import threading
from functools import partial
from multiprocessing.connection import Connection
from typing import Any

from .._json import loads
from .._reports import Reports
from .._signals import ignore_signal
from .._steps.job import TaskJob
from .._threads import unpatched
from .._waits import Loan, set_process_listener
from .._worker.job import Job, JobCancelledError
from .._worker.outcome import HandBack, LoggedFailure
from ..errors import WaggleError
from . import hosted
from .app import App, apps_by_queue
from .channel import Channel
from .command import configure_logging
from .handler_loop import HandlerLoop
from .stack import describe

_STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def main() -> None:
    """Serve the parent, whose channel, pipe for answers and lifeline are the first three arguments."""
    descriptor, answers, lifeline = map(int, sys.argv[1:4])
    del sys.argv[1:]
    os.set_inheritable(descriptor, False)
    os.set_inheritable(answers, False)
    os.set_inheritable(lifeline, False)
    _end_with_parent(lifeline)
    _leave_signals_to_parent()

    channel = Connection(descriptor)
    try:
        load = channel.recv()
        apps = load()
    except BaseException as error:
        with contextlib.suppress(OSError):  # The parent has ended.
            channel.send(("failed", describe(error)))
        raise

    configure_logging()
    _Server(Channel(channel), Channel(Connection(answers)), apps_by_queue(apps)).serve()


def _end_with_parent(lifeline: int) -> None:
    """Kill this process group when the lifeline closes."""
    # The kernel does it, even while a handler holds the global interpreter lock.
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            fcntl.fcntl(lifeline, fcntl.F_SETOWN, -os.getpid())
            fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)

    def watch() -> None:
        os.read(lifeline, 1)
        os.killpg(os.getpid(), signal.SIGKILL)

    # `threading` must not know this thread. gevent's `patch_all` would leave the lock of the app's import broken.
    unpatched("_thread", "start_new_thread")(watch, ())


def _leave_signals_to_parent() -> None:
    """Outlast a stop signal, which systemd sends to all processes of a service. Subprocesses would inherit SIG_IGN."""

    def restore() -> None:
        for number in _STOP_SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    for number in _STOP_SIGNALS:
        signal.signal(number, ignore_signal)
    os.register_at_fork(after_in_child=restore)


class _Memory:
    """Measures this process: its current size on Linux, and elsewhere its peak."""

    def __init__(self) -> None:
        self._statm: int | None = None
        with contextlib.suppress(OSError):
            self._statm = os.open("/proc/self/statm", os.O_RDONLY)

    def resident_bytes(self) -> int:
        if self._statm is not None:
            return int(os.pread(self._statm, 256, 0).split()[1]) * resource.getpagesize()

        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        return peak if sys.platform == "darwin" else peak * 1024


class _Server:
    """Runs the parent's jobs. It is also the Listener of their reports."""

    def __init__(self, channel: Channel, answers: Channel, apps: dict[str, App]) -> None:
        self._answers = answers
        self._channel = channel
        self._apps = apps
        self._pid = os.getpid()
        self._memory = _Memory()
        # Guards writes to the channel: a handler may report progress from several threads.
        self._sending = threading.Lock()
        self._loop = asyncio.new_event_loop()
        self._handler_loop = HandlerLoop(self._loop, is_driven=False)
        # The waits that the parent has not answered, by their numbers.
        self._loans: dict[int, Loan] = {}
        self._loan_numbers = itertools.count()
        # The latest job from the parent.
        self._job: Job[Any] | None = None
        # Guards what follows, and changes of the job. A cancellation names a job's number, and may arrive before it.
        self._receiving = threading.Lock()
        self._job_number = -1
        self._cancellations: dict[int, WaggleError] = {}
        self._is_worker_stopping = False

    def serve(self) -> None:
        threading.Thread(target=self._read_answers, name="waggle-parent", daemon=True).start()
        set_process_listener(self._report_wait)
        self._send("ready")
        with contextlib.closing(self._loop):
            while job := self._next_job():
                verdict = contextvars.copy_context().run(self._run, job)
                if os.getpid() != self._pid:  # The handler has forked. A second "done" would settle the next job.
                    os._exit(0 if verdict is None else 1)

                job._reports.listener = None
                job._settlement.on_change = None
                self._send("done", verdict, job._reports.result, self._memory.resident_bytes())

    def announce_progress(self, reports: Reports) -> None:
        self._report(reports, "progress", reports.take_progress())

    def announce_cancellation(self, reports: Reports) -> None:
        if self._job is not None and reports is self._job._reports:
            self._cancel(self._job, JobCancelledError("the job was cancelled"))
            self._report(reports, "cancelled")

    def committed(self, response: object) -> None:
        """Do nothing: the parent follows the job's settlement."""

    def _report_settlement(self, job: Job[Any]) -> None:
        """Keep the parent from taking a lease that a commit ends for a lost one, and killing the handler."""
        self._report(job._reports, "settlement", dataclasses.replace(job._settlement, on_change=None))

    def _report_wait(self, loan: Loan) -> None:
        number = next(self._loan_numbers)
        self._loans[number] = loan

        job = self._job
        if job is not None and os.getpid() == self._pid and self._report(job._reports, "wait", number, loan.awaited):
            loan.ended.listen(partial(self._report, job._reports, "waited", number))
        else:
            self._answer(number, None)

    def _answer(self, number: int, deadlock: str | None) -> None:
        self._loans.pop(number).deadlock.fulfill(lambda: deadlock)

    def _report(self, reports: Reports, *message: object) -> bool:
        """Send nothing after the job's "done", because the parent would apply it to the next job. Report a send."""
        with self._sending:
            if reports.listener is None:
                return False
            self._channel.send(message)
            return True

    def _send(self, *message: object) -> None:
        with self._sending:
            self._channel.send(message)

    def _next_job(self) -> Job[Any] | None:
        """Return None if the child must exit."""
        with contextlib.suppress(EOFError, OSError):  # The parent has ended.
            while True:
                match self._channel.receive():
                    case ("job", fields, is_object):
                        return self._accept(fields, is_object)
                    case ("brokers", known):
                        for app in self._apps.values():
                            app._connection.inherit(known)
                    case ("exit",):
                        break
        return None

    def _accept(self, fields: dict[str, Any], is_object: bool) -> Job[Any]:
        data = loads(fields["bytes"]) if is_object else fields["bytes"]
        job = TaskJob(**fields, data=data, _reports=Reports(listener=self))
        job._settlement.on_change = partial(self._report_settlement, job)
        with self._receiving:
            self._job = job
            self._job_number += 1
            job._reports.is_worker_stopping = self._is_worker_stopping
            self._apply_cancellation()
        return job

    def _read_answers(self) -> None:
        with contextlib.suppress(EOFError, OSError):  # The parent has ended.
            while True:
                match self._answers.receive():
                    case ("answer", number, deadlock):
                        self._answer(number, deadlock)
                    case ("cancel", number, reason):
                        with self._receiving:
                            self._cancellations = {number: reason}
                            self._apply_cancellation()
                    case ("stopping",):
                        self._note_stop()

    def _note_stop(self) -> None:
        with self._receiving:
            self._is_worker_stopping = True
            if self._job is not None:
                self._job._reports.is_worker_stopping = True

    def _apply_cancellation(self) -> None:
        if self._job is not None and self._job_number in self._cancellations:
            self._cancel(self._job, self._cancellations[self._job_number])

    def _cancel(self, job: Job[Any], reason: WaggleError) -> None:
        if job.cancel_reason is not None:
            return

        job.cancel_reason = reason
        job.cancelled.set()
        self._handler_loop.cancel(job)

    def _run(self, job: Job[Any]) -> Exception | None:
        task = self._apps[job.queue]._task_for(job.headers)
        if task is None:  # The code has changed since the parent imported it.
            return HandBack(60)

        try:
            hosted.run(task, job, self._handler_loop)
        except Exception as verdict:
            return verdict
        except BaseException as error:
            return LoggedFailure(describe(error))
        return None

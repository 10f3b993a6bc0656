"""Tells code around a handler whether the worker records its attempt as a failure."""

from typing import Any

from .._steps.rules import rules_of
from .._worker.job import DeadLetter, HandlerTimeoutError, Job, RetryAfter, Snooze
from ..errors import LeaseLostError


def failure_of(job: Job[Any], raised: BaseException | None) -> BaseException | None:
    """Return why an attempt fails, given what its handler raised. It follows `rejection_for`.

    There is no failure if the job is completed, snoozed, suspended, cancelled, undone, or handed back by its worker.
    """
    reason = job.cancel_reason
    timed_out = isinstance(reason, HandlerTimeoutError)
    if is_abandoned(job):
        return reason if timed_out else None

    rules = rules_of(job)
    if rules is not None and isinstance(rules.verdict, LeaseLostError):
        return None
    if rules is not None and rules.is_decided:
        raised = rules.verdict or reason

    if raised is None or isinstance(raised, Snooze):
        return None
    if reason is not None and not timed_out:
        return None
    if isinstance(raised, DeadLetter | RetryAfter):
        return raised
    return reason or raised


def is_abandoned(job: Job[Any]) -> bool:
    """Report whether the worker has settled a cancelled job without waiting for its handler."""
    return job.cancel_reason is not None and job._reports.listener is None

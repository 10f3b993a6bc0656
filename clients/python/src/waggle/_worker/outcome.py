"""The translation of a message into a job, and of a handler's exception into a negative ack."""

import logging
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Literal

from .._json import loads
from .compact import Encoding, Message
from .delay import delay_seconds
from .job import DeadLetter, HandlerTimeoutError, Job, JobCancelledError, RetryAfter, Snooze
from .options import JobRules, Options, default_backoff

_MAX_ERROR_BYTES = 4096
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class Rejection:
    """A negative ack."""

    status: Literal["failed", "retry", "dlq"]
    delay: float = 0
    error: str = ""
    # False if the worker returns the job, which then does not count as delivered.
    is_attempt: bool = True
    # True if the application chose no delay, so that the queue's back-off takes precedence.
    is_default_delay: bool = False
    # Replaces the queue's limit for a failure.
    retry_limit: int | None = None


HAND_BACK = Rejection("retry", is_attempt=False)


class HandBack(Snooze):
    """Leaves the job to another worker after a delay, without using an attempt."""


class LoggedFailure(Exception):
    """Stands for a failure that was logged where it occurred, perhaps in another process. Its text is stored as is."""


def make_job(options: Options, lease_id: str, group: str, message: Message) -> Job[Any] | Rejection:
    """Return the job for a message, or the dead-lettering of a message that does not decode."""
    try:
        data = _decode_payload(message)
        created_at = _EPOCH + timedelta(microseconds=message.created_micros)
    except Exception as error:
        # The error's text may quote the payload, and reaches the log.
        reason = f"decode payload: {type(error).__name__}"
        options.log(logging.WARNING, "job %r is dead-lettered: %s", message.transaction_id, reason)
        return Rejection("dlq", error=reason)

    job_class: type[Job[Any]] = options.job_class or Job
    return job_class(
        data=data,
        bytes=message.payload,
        key=message.key or None,
        headers=message.headers,
        schema_version=message.schema_version or None,
        attempt=message.attempt,
        id=message.id,
        transaction_id=message.transaction_id,
        queue=options.queue,
        partition=message.partition,
        created_at=created_at,
        partition_id=message.partition_id,
        lease_id=lease_id,
        group=group,
        offset=message.offset,
    )


def rejection_for(options: Options, job: Job[Any], message: Message, error: BaseException) -> Rejection:
    """Return the ack for a handler that raised `error`, and log a failure."""
    if isinstance(job.cancel_reason, JobCancelledError):
        return Rejection("retry")  # The broker settles the job, and records a cancelled attempt.

    timed_out = isinstance(job.cancel_reason, HandlerTimeoutError)
    if job.cancel_reason is not None and not timed_out:
        return HAND_BACK  # the job is not at fault
    if isinstance(error, Snooze):
        return Rejection("retry", error.delay, is_attempt=not isinstance(error, HandBack))

    rules = options.rules_for(job.headers)
    if isinstance(error, DeadLetter):
        rejection = Rejection("dlq", error=error_text(error))
    elif isinstance(error, RetryAfter):
        rejection = Rejection("failed", error.delay, error_text(error), retry_limit=rules.retry_limit)
    else:
        cause = job.cancel_reason or error
        rejection = _with_backoff(options, rules, message.attempt - message.uncounted_attempts, error_text(cause))

    if isinstance(error, LoggedFailure) and not timed_out:
        return rejection

    unexpected = None if isinstance(error, DeadLetter | RetryAfter | LoggedFailure) else error
    details = (message.transaction_id, message.attempt, rejection.error)
    options.log(logging.WARNING, "job %r failed in attempt %d: %r", *details, error=unexpected)
    return rejection


def _decode_payload(message: Message) -> Any:
    match message.encoding:
        case Encoding.JSON:
            return loads(message.payload) if message.payload else None
        case Encoding.TEXT:
            return message.payload.decode()
        case Encoding.BINARY:
            return message.payload
        case Encoding.NULL:
            return None


def _with_backoff(options: Options, rules: JobRules, attempt: int, text: str) -> Rejection:
    if rules.backoff is not None:
        try:
            return Rejection("failed", delay_seconds(rules.backoff(attempt)), text, retry_limit=rules.retry_limit)
        except Exception as error:
            options.log(logging.ERROR, "the backoff function failed; using the default", error=error)
    return Rejection("failed", default_backoff(attempt), text, is_default_delay=True, retry_limit=rules.retry_limit)


def error_text(error: BaseException | str) -> str:
    """Return bounded text that JSON and PostgreSQL can hold, whatever the exception does."""
    try:
        text = str(error)[:_MAX_ERROR_BYTES]
    except Exception:
        text = ""

    if not isinstance(error, DeadLetter | RetryAfter | LoggedFailure | str):
        text = f"{type(error).__name__}: {text}" if text else type(error).__name__

    encoded = text.replace("\0", "\ufffd").encode(errors="replace")
    return encoded[:_MAX_ERROR_BYTES].decode(errors="ignore")

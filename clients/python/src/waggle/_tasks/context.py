"""The job whose handler runs in this thread or asyncio task."""

from contextvars import ContextVar
from typing import Any

from .._worker.job import Job
from ..errors import InvalidRequestError
from .flow_id import FlowIds


class Attempt:
    """One call of a handler."""

    def __init__(self, job: Job[Any]) -> None:
        self.job = job
        self.flow_ids = FlowIds(job)


current_attempt: ContextVar[Attempt | None] = ContextVar("waggle.tasks.attempt", default=None)


def current_job() -> Job[dict[str, Any]]:
    """Return the job of the running handler, with its attempt, idempotency key, tags, progress and cancellation."""
    attempt = current_attempt.get()
    if attempt is None:
        raise InvalidRequestError("no task runs here; call current_job in the thread or asyncio task of a handler")
    return attempt.job

"""The job whose handler runs in this thread or asyncio task."""

import hashlib
import itertools
import re
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

from .._batch import original_id
from .._worker.job import Job
from ..errors import InvalidRequestError

_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)


class Attempt:
    """One call of a handler."""

    def __init__(self, job: Job[Any]) -> None:
        self.job = job
        self.unconfirmed_flows: dict[object, str] = {}
        """The IDs of the flows whose last submit has failed. It may have started them, so the next repeats it."""
        self._flow_counters: dict[str, Iterator[int]] = {}

    def next_flow_id(self, name: str) -> str:
        """Return an ID that every attempt of the job repeats, so that a retry submits no second flow."""
        identity = original_id(self.job)
        if not _UUID.fullmatch(identity) and not identity.startswith("schedule:"):
            identity = self.job.id  # A transaction ID that the sender chose may be used again for another job.

        earlier = next(self._flow_counters.setdefault(name, itertools.count()))
        lines = "\n".join([self.job.queue, identity, name, str(earlier)])
        return hashlib.sha256(lines.encode()).hexdigest()


current_attempt: ContextVar[Attempt | None] = ContextVar("waggle.tasks.attempt", default=None)


def current_job() -> Job[dict[str, Any]]:
    """Return the job of the running handler, with its attempt, headers, progress and cancellation."""
    attempt = current_attempt.get()
    if attempt is None:
        raise InvalidRequestError("no task runs here; call current_job in the thread or asyncio task of a handler")
    return attempt.job

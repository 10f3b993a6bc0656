"""The job or flow that a handler runs and waits for."""

import copy
import itertools
from collections.abc import Awaitable, Callable
from typing import Any

from .._client import AsyncClient
from .._handle.status import JobStep
from .._tasks import codec
from .._tasks.api import Row
from .._tasks.flow import Flow
from .._tasks.outcomes import failure
from .._tasks.task import FlowJob
from ..errors import InvalidRequestError, TooLargeError, WaggleError
lazy from .._tasks.app import App


class Child:
    """The argument of `TaskJob.run`. A job becomes a flow of one stage."""

    def __init__(self, app: App, name: str, work: FlowJob[Any] | Flow[Any]) -> None:
        if not isinstance(work, FlowJob | Flow):
            raise InvalidRequestError(f"run takes task.job(...) or app.flow(...), not {type(work).__name__}")
        if isinstance(work, Flow) and work._id is not None:
            raise InvalidRequestError("run gives a flow its ID; remove id")

        self._name = name
        self._is_job = isinstance(work, FlowJob)
        self._flow = app.flow(work, name=name) if isinstance(work, FlowJob) else copy.copy(work)
        self._flow._app = app  # Only the brokers of the waiting job can wake it.

    def encode(self, step: JobStep) -> Callable[[AsyncClient], Awaitable[object]]:
        """Run the send middleware in the caller's context, and return what submits the child of a waiting step."""
        return self._flow._encode_with(step.flow, {"awaited": True}, self._flow._app._send_timeout)

    def error(self, step: JobStep) -> WaggleError | None:
        """Return why a step that has ended has no result."""
        subject = f"the flow {step.flow}"
        if step.state == "timed_out":
            remedy = "it may still run; cancel it, or have it send a signal instead"
            return failure(f"after 90 days, {subject} of {self._name!r}", "running", remedy)

        outcome = step.value
        failed = next((row for row in outcome["jobs"] or () if row["state"] != "completed"), None)
        if failed is not None and self._is_job:
            return failure(f"the job of {self._name!r}", failed["state"], failed.get("error", ""))
        if failed is not None and outcome["state"] == "failed":
            subject += f", whose job ({failed['task']}) is {failed['state']},"
            return failure(subject, "failed", failed.get("error", ""))
        if outcome["state"] != "completed":
            return failure(subject, outcome["state"], "")
        if outcome.get("tooLarge"):
            return TooLargeError(
                f"the results of {subject} are too large together; add a last stage that combines them"
            )
        if failed is not None:
            return failure(f"a job of {subject} ({failed['task']})", failed["state"], failed.get("error", ""))
        return None

    def result(self, step: JobStep) -> Any:
        """Return the result of a step that has no `error`."""
        results = [
            codec.decode(self._result_type(index, row), row.get("result"), f"the result of {self._name!r}")
            for index, row in enumerate(step.value["jobs"] or ())
        ]
        return results[0] if step.value["single"] else results

    def _result_type(self, index: int, row: Row) -> Any:
        """Prefer the job at the same place. An earlier run may have submitted other jobs than this one describes."""
        jobs = self._flow._stages[-1].jobs
        for job in itertools.chain(jobs[index : index + 1], jobs):
            if job.task.name == row["task"]:
                return job.task.signature.result_type
        return Any

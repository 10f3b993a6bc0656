"""Tasks are named functions that run as jobs, and flows run them in stages.

    app = App("shop")

    @app.task(retries=5, timeout=60)
    def resize(photo: str) -> str:
        return photo.upper()

    resize.submit("a").result(timeout=30)

Run the worker with `python -m waggle.tasks MODULE:APP`. Each method that waits has a form for asyncio, whose name ends
in `_async`.
"""

from .._tasks.app import App
from .._tasks.context import current_job
from .._tasks.handle import TaskHandle
from .._tasks.limit import Limit
from .._tasks.middleware import Send
from .._tasks.named_limit import NamedLimit
from .._tasks.options import SubmitOptions, TaskOptions
from .._tasks.outcomes import JobFailedError, Outcome, Outcomes
from .._tasks.task import FlowJob, Task
lazy from .._steps.failures import StepFailed
lazy from .._steps.job import JobMessage, TaskJob
lazy from .._steps.rules import SignalTimeout, Suspended
lazy from .._tasks.flow import Flow
lazy from .._tasks.flow_handle import FlowHandle, FlowStatus, StageStatus
lazy from .._tasks.job_list import JobFilter, ListedJob
lazy from .._tasks.worker import TaskWorker

__all__ = [
    "App",
    "Flow",
    "FlowHandle",
    "FlowJob",
    "FlowStatus",
    "JobFailedError",
    "JobFilter",
    "JobMessage",
    "Limit",
    "ListedJob",
    "NamedLimit",
    "Outcome",
    "Outcomes",
    "Send",
    "SignalTimeout",
    "StageStatus",
    "StepFailed",
    "SubmitOptions",
    "Suspended",
    "Task",
    "TaskHandle",
    "TaskJob",
    "TaskOptions",
    "TaskWorker",
    "current_job",
]

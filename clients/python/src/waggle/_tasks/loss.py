"""Reports an attempt whose handler cannot do so itself, because it was killed, has crashed or does not return."""

import logging
from typing import Any

from .._worker.job import Job
from . import tracing
from .django_orm import fresh_connections
from .task import Definition


def report_ended_child(task: Definition, job: Job[Any], error: BaseException, began_ns: int) -> None:
    """Replace the span and the notification that were lost with the job's process."""
    if tracing.IS_INSTALLED:
        tracing.trace_loss(task.app._connection, job, error, began_ns)
    notify(task, job, error)


def notify(task: Definition, job: Job[Any], error: BaseException) -> None:
    """Call the task's `on_loss`, which may block."""
    if task.on_loss is None:
        return

    try:
        with fresh_connections():
            task.on_loss(job, error)
    except Exception:
        message = "task %r: reporting the end of job %r failed"
        logging.getLogger("waggle").warning(message, task.name, job.transaction_id, exc_info=True)

"""What surrounds `execution` in a worker and in a child process, but not in the test harness."""

from collections.abc import Callable
from functools import partial
from typing import Any, TypeAlias

from .._waits import Awaited, waits_reported_to
from .._worker.job import Job
from . import execution
from .django_orm import fresh_connections, fresh_connections_async
from .handler_loop import HandlerLoop, current_completer
from .task import Definition

OnWait: TypeAlias = Callable[[str, Awaited], None]
"""Receives the description of a handler, and what it has begun to wait for."""


def run(task: Definition, job: Job[Any], loop: HandlerLoop, on_wait: OnWait) -> None:
    """Run a job of any task, and block until it ends. Call this in a context of its own."""
    current_completer.set(partial(loop.complete, job))
    with waits_reported_to(partial(on_wait, _describe(task))):
        if task.is_async:
            loop.complete(job, execution.run_async(task, job))
            return

        with fresh_connections():
            execution.run(task, job)


async def run_async(task: Definition, job: Job[Any], on_wait: OnWait) -> None:
    """Run a job of an async task on the running loop."""
    with waits_reported_to(partial(on_wait, _describe(task))):
        async with fresh_connections_async():
            await execution.run_async(task, job)


def _describe(task: Definition) -> str:
    return f"the task {task.name!r}"

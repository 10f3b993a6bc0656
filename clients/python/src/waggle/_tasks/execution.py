"""Calls a task's function for a job, in the same way in a worker, a child process and the test harness."""

import contextlib
import inspect
import logging
from collections.abc import Iterator
from typing import Any

from .._client import AsyncClient
from .._steps.finish import Finish
from .._steps.job import TaskJob
from .._steps.rules import Rules, Suspended
from .._steps.run import Steps
from .._worker.job import DeadLetter, Job, JobCancelledError, RetryAfter, Snooze
from .._worker.outcome import HandBack, LoggedFailure
from ..errors import InvalidRequestError, LeaseLostError, TooLargeError, WaggleError
from . import api
from .context import Attempt, current_attempt
from .flow_handle import check_flow_id
from .handler_loop import Work, complete
from .middleware import HandlerMiddleware
from .options import FLOW_HEADER
from .stack import describe
from .task import Definition

# The seconds for which the request for the previous stage is retried, before the job is handed back.
_INPUTS_RETRY_FOR = 2.0


def run(task: Definition, job: Job[Any]) -> None:
    """Call a plain function, and set the job's result. Raises a verdict, which holds only text and numbers."""
    with _attempt(task, job) as finish:
        with _unless_decided(finish.rules), finish.checking_the_end():
            _call(task, job, finish, task.app._handler_middleware)
        finish.conclude()


async def run_async(task: Definition, job: Job[Any]) -> None:
    """Do the same for an async function. A cancellation of its asyncio task is passed on."""
    with _attempt(task, job) as finish:
        with _unless_decided(finish.rules), finish.checking_the_end():
            await _call_async(task, job, finish, task.app._handler_middleware)
        await finish.conclude_async()


def complete_handler(job: Job[Any], work: Work) -> Any:
    """Run the coroutine that a plain handler has returned, as that of an async handler."""
    assert isinstance(job, TaskJob)
    with contextlib.closing(work):  # It may not start.
        return complete(job._running().finish.run_handler(work))


@contextlib.contextmanager
def _attempt(task: Definition, job: Job[Any]) -> Iterator[Finish]:
    """Make the job the current one, and reduce what the block raises to a verdict."""
    assert isinstance(job, TaskJob)
    steps = Steps(task, job)
    job._steps = steps

    token = current_attempt.set(Attempt(job))
    try:
        yield steps.finish
    except (Exception, SystemExit) as error:
        raise _verdict(task, job, steps.rules, error) from None
    finally:
        steps.rules.is_over = True
        job._steps = None  # The cycle would keep the payload in memory.
        current_attempt.reset(token)


@contextlib.contextmanager
def _unless_decided(rules: Rules) -> Iterator[None]:
    """Surround the middleware, which may wait too, and whose errors replace no suspension or verdict."""
    try:
        yield
    except Suspended:
        pass
    except Exception:
        if not rules.is_decided:
            raise


def _call(task: Definition, job: Job[Any], finish: Finish, middleware: list[HandlerMiddleware]) -> None:
    if middleware:
        with middleware[0](job):
            _call(task, job, finish, middleware[1:])
        return

    rows = []
    if _needs_inputs(task, job):
        rows = task.app._connection.call(lambda client: _read_inputs(client, job))

    try:
        result = task.function(**_arguments(task, job, rows))
        if inspect.iscoroutine(result):  # A plain decorator hides an async function.
            result = complete_handler(job, result)
        _set_result(task, job, finish.rules, result)
    except BaseException as error:
        if not finish.rules.overrides(error):
            raise
    finally:
        finish.end_handler()
    finish.after_handler()


async def _call_async(task: Definition, job: Job[Any], finish: Finish, middleware: list[HandlerMiddleware]) -> None:
    if middleware:
        with middleware[0](job):
            await _call_async(task, job, finish, middleware[1:])
        return

    rows = []
    if _needs_inputs(task, job):
        rows = await task.app._connection.call_async(lambda client: _read_inputs(client, job))

    try:
        result = await finish.run_handler(task.function(**_arguments(task, job, rows)))
        _set_result(task, job, finish.rules, result)
    except BaseException as error:
        if not finish.rules.overrides(error):
            raise
    await finish.after_handler_async()


def _verdict(task: Definition, job: Job[Any], rules: Rules, error: BaseException) -> Exception:
    if isinstance(rules.verdict, LeaseLostError):
        logging.getLogger("waggle").warning("task %r: job %r has lost its lease", task.name, job.transaction_id)
        return HandBack(0)
    if error is not rules.verdict and rules.is_final(error):
        return DeadLetter(describe(error))

    match error:
        case HandBack():
            return HandBack(error.delay)
        case Snooze():
            return Snooze(error.delay)
        case RetryAfter():
            return RetryAfter(error.delay, describe(error))
        case DeadLetter():
            return DeadLetter(describe(error))

    if job.cancel_reason is None and not isinstance(error, JobCancelledError):
        details = (task.name, job.transaction_id, job.attempt)
        subject = "an undo of job" if rules.is_undoing else "job"
        logging.getLogger("waggle").warning(f"task %r: {subject} %r failed in attempt %d", *details, exc_info=error)
    return LoggedFailure(describe(error))


def _needs_inputs(task: Definition, job: Job[Any]) -> bool:
    return bool(task.signature.outcomes) and FLOW_HEADER in job.headers


async def _read_inputs(client: AsyncClient, job: Job[Any]) -> list[api.Row]:
    try:
        flow_id, stage, position = job.headers[FLOW_HEADER].split("/")
        route = f"flows/{check_flow_id(flow_id)}/inputs"
        query = {"position": int(position), "leaseId": job.lease_id}
    except ValueError:
        raise DeadLetter(f"the header {FLOW_HEADER} is invalid; leave it to the broker to set") from None
    if stage == "0":
        return []

    try:
        return await api.read_rows(client._transport, route, query, _INPUTS_RETRY_FOR)
    except WaggleError as error:
        if error.code == "flow_not_found":
            raise DeadLetter(f"the flow {flow_id} has expired or never existed; submit it again") from None
        if not error.retryable:
            raise
        logging.getLogger("waggle").warning("flow %s: reading the previous stage failed; retrying: %s", flow_id, error)
        raise HandBack(error.retry_after or 1) from None


def _arguments(task: Definition, job: Job[Any], rows: list[api.Row]) -> dict[str, Any]:
    try:
        return task.signature.decode(job.data) | task.signature.decode_outcomes(rows, task.app._result_type)
    except InvalidRequestError as problem:
        raise DeadLetter(f"invalid arguments for the task {task.name!r}: {problem}") from None


def _set_result(task: Definition, job: Job[Any], rules: Rules, result: object) -> None:
    if result is None or rules.is_decided:
        return

    try:
        job.set_result(task.signature.encode_result(result))
    except (InvalidRequestError, TooLargeError) as problem:
        raise DeadLetter(f"the handler's result cannot be stored: {problem}") from None

"""Middleware. It consists of context managers, so the same one wraps plain and async code."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from .._worker.job import Job
from .options import FLOW_HEADER, TASK_HEADER


@dataclass(frozen=True, kw_only=True)
class Send:
    """A job that is about to be sent, as middleware sees it."""

    task: str
    """The name of the task."""
    queue: str
    """The name of the queue."""
    arguments: dict[str, Any] = field(repr=False)
    """The arguments as JSON values."""
    headers: dict[str, str] = field(repr=False)
    """The headers, which middleware may change."""


type SendMiddleware = Callable[[Send], contextlib.AbstractContextManager[object]]
type HandlerMiddleware = Callable[[Job[Any]], contextlib.AbstractContextManager[object]]


def sending(middleware: Sequence[SendMiddleware], send: Send) -> contextlib.AbstractContextManager[None]:
    """Wrap a send, and complete its headers. Middleware can replace its error, but cannot suppress it."""
    if middleware:
        return _wrapped(middleware, send)

    _complete_headers(send)
    return contextlib.nullcontext()


def _complete_headers(send: Send) -> None:
    send.headers.pop(FLOW_HEADER, None)  # The headers may be a copy of another job's.
    send.headers[TASK_HEADER] = send.task


@contextlib.contextmanager
def _wrapped(middleware: Sequence[SendMiddleware], send: Send) -> Iterator[None]:
    failure = None
    with contextlib.ExitStack() as stack:
        try:
            for wrap in middleware:
                stack.enter_context(wrap(send))

            _complete_headers(send)
            yield
        except BaseException as error:
            failure = error
            raise

    if failure is not None:
        raise failure

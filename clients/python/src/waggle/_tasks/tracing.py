"""The middleware that continues a trace from the sender into the handler, if OpenTelemetry is installed.

The attributes are those of https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/.
"""

import contextlib
import os
import sys
from collections.abc import Iterator
from contextvars import ContextVar
from functools import cache
from importlib.util import find_spec
from typing import Any

lazy from opentelemetry import context, propagate, trace

from .._worker.job import Job
from .connection import Connection
from .middleware import Send
from .options import FLOW_HEADER, TASK_HEADER
lazy from .ending import failure_of
lazy from .stack import type_name

IS_INSTALLED = find_spec("opentelemetry") is not None and find_spec("opentelemetry.trace") is not None

_OWN_HEADERS = frozenset({TASK_HEADER, FLOW_HEADER})
_NO_SPAN = contextlib.nullcontext()

# Further middleware may have made its own span the current one.
_send_span: ContextVar[trace.Span | None] = ContextVar("waggle.tasks.send_span", default=None)


@cache
def _tracer() -> trace.Tracer:
    return trace.get_tracer("waggle")  # It follows a provider that is set later.


def _is_loaded() -> bool:
    """Report whether there can be a provider, a span or baggage. The API's import is slow, and is avoided otherwise."""
    return "opentelemetry.context" in sys.modules


if IS_INSTALLED and "OTEL_PYTHON_TRACER_PROVIDER" in os.environ:
    _tracer()  # This loads the provider.


def trace_send(connection: Connection, send: Send) -> contextlib.AbstractContextManager[None]:
    """Send in a producer span, which the job's headers name."""
    return _producer_span(connection, send) if _is_loaded() else _NO_SPAN


@contextlib.contextmanager
def _producer_span(connection: Connection, send: Send) -> Iterator[None]:
    attributes = _attributes(connection, "send", send.queue)
    span = _tracer().start_span(f"send {send.task}", kind=trace.SpanKind.PRODUCER, attributes=attributes)

    token = _send_span.set(span)
    try:
        with trace.use_span(span, record_exception=False, set_status_on_exception=False):
            propagate.inject(send.headers)
            yield
    except BaseException as error:
        _record_failure(span, error)
        raise
    finally:
        _send_span.reset(token)
        span.end()


def record_message(message_id: str | None, partition: str | None) -> None:
    """Add what is known of a stored message to the span of the running send."""
    span = _send_span.get()
    if span is not None and message_id is not None:
        span.set_attribute("messaging.message.id", message_id)
    if span is not None and partition is not None:
        span.set_attribute("messaging.destination.partition.id", partition)


def trace_handler(connection: Connection, job: Job[Any]) -> contextlib.AbstractContextManager[None]:
    """Run the handler in a consumer span, with the sender's baggage."""
    # The API is often installed only as another library's dependency. Its get_tracer_provider would then read the
    # environment for every job. If this variable is renamed, each job gets a span that does nothing.
    has_no_provider = not _is_loaded() or getattr(trace, "_TRACER_PROVIDER", True) is None
    if has_no_provider and _OWN_HEADERS.issuperset(job.headers):
        return _NO_SPAN
    return _consumer_span(connection, job)


def trace_loss(connection: Connection, job: Job[Any], error: BaseException, began_ns: int) -> None:
    """Record the consumer span of a handler whose process has ended."""
    span = _start_consumer_span(connection, job, propagate.extract(job.headers, context.Context()), began_ns)
    failure = failure_of(job, error)
    if failure is not None:
        _record_failure(span, failure)
    span.end()


@contextlib.contextmanager
def _consumer_span(connection: Connection, job: Job[Any]) -> Iterator[None]:
    parent = propagate.extract(job.headers, context.Context())
    span = _start_consumer_span(connection, job, parent)

    token = context.attach(trace.set_span_in_context(span, parent))
    raised = None
    try:
        yield
    except BaseException as error:
        raised = error
        raise
    finally:
        if getattr(job, "undoing", False):  # The span must not pass for that of a completed job.
            span.update_name(f"undo {job.headers[TASK_HEADER]}")
        failure = failure_of(job, raised)
        if failure is not None:
            _record_failure(span, failure)
        context.detach(token)
        span.end()


def _start_consumer_span(
    connection: Connection, job: Job[Any], parent: context.Context, began_ns: int | None = None
) -> trace.Span:
    attributes = _attributes(connection, "process", job.queue)
    attributes["messaging.consumer.group.name"] = job.group
    attributes["messaging.message.id"] = job.id
    attributes["messaging.destination.partition.id"] = job.partition

    sender = trace.get_current_span(parent).get_span_context()
    links = [trace.Link(sender)] if sender.is_valid else []
    name = f"process {job.headers[TASK_HEADER]}"
    return _tracer().start_span(name, parent, trace.SpanKind.CONSUMER, attributes, links, began_ns)


def _record_failure(span: trace.Span, error: BaseException) -> None:
    span.record_exception(error)
    span.set_attribute("error.type", type_name(error))
    span.set_status(trace.StatusCode.ERROR)


def _attributes(connection: Connection, operation: str, queue: str) -> dict[str, str | int]:
    attributes: dict[str, str | int] = {
        "messaging.system": "waggle",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": queue,
    }
    server = connection.client._server
    if server is not None:
        attributes["server.address"], attributes["server.port"] = server
    return attributes

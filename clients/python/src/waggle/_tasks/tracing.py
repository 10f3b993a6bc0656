"""The middleware that continues a trace from the sender into the handler, if OpenTelemetry is installed."""

import contextlib
from collections.abc import Iterator
from typing import Any

from .._worker.job import Job, Snooze
from .middleware import Send
from .options import FLOW_HEADER, TASK_HEADER

try:
    from opentelemetry import context, propagate, trace
except ImportError:
    IS_INSTALLED = False
else:
    IS_INSTALLED = True
    _tracer = trace.get_tracer("waggle")  # It follows a provider that is set later.

_OWN_HEADERS = frozenset({TASK_HEADER, FLOW_HEADER})
_NO_SPAN = contextlib.nullcontext()


@contextlib.contextmanager
def trace_send(send: Send) -> Iterator[None]:
    """Send in a producer span, which the job's headers name."""
    attributes = _attributes("send", send.queue)
    with _tracer.start_as_current_span(f"send {send.task}", kind=trace.SpanKind.PRODUCER, attributes=attributes):
        propagate.inject(send.headers)
        yield


def trace_handler(job: Job[Any]) -> contextlib.AbstractContextManager[None]:
    """Run the handler in a consumer span, with the sender's baggage."""
    # The API is often installed only as another library's dependency. Its get_tracer_provider would then read the
    # environment for every job. If this variable is renamed, each job gets a span that does nothing.
    has_no_provider = getattr(trace, "_TRACER_PROVIDER", True) is None
    if has_no_provider and _OWN_HEADERS.issuperset(job.headers):
        return _NO_SPAN
    return _consumer_span(job)


@contextlib.contextmanager
def _consumer_span(job: Job[Any]) -> Iterator[None]:
    parent = propagate.extract(job.headers, context.Context())
    attributes = {**_attributes("process", job.queue), "messaging.message.id": job.id}
    span = _tracer.start_span(f"process {job.headers[TASK_HEADER]}", parent, trace.SpanKind.CONSUMER, attributes)

    token = context.attach(trace.set_span_in_context(span, parent))
    try:
        yield
    except BaseException as error:
        if not isinstance(error, Snooze):
            span.record_exception(error)
            span.set_status(trace.StatusCode.ERROR)
        raise
    finally:
        context.detach(token)
        span.end()


def _attributes(operation: str, queue: str) -> dict[str, str]:
    return {"messaging.system": "waggle", "messaging.operation.type": operation, "messaging.destination.name": queue}

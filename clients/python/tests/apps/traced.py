"""Tasks that end with their process, and an exporter that writes a line for each span."""

import os
import threading

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor

from waggle.tasks import App


def line_of(span):
    return f"{span.name} {span.status.status_code.name} {span.attributes.get('error.type')}\n"


provider = TracerProvider()
output = open(os.environ["TRACED_SPANS"], "a")
provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter(out=output, formatter=line_of)))
trace.set_tracer_provider(provider)

app = App(os.environ["TRACED_APP"])


@app.task(retries=0, timeout=0.1)
def stuck():
    threading.Event().wait()


@app.task(retries=0)
def crash():
    os._exit(3)

"""The spans of tasks follow OpenTelemetry's conventions for messaging."""

import asyncio
from urllib.parse import urlsplit

import pytest
from opentelemetry.sdk import trace as sdk
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from scripted import refusing_url
from tasks_support import WAIT, python, until, working

from waggle import Client, DeadLetter, RetryAfter, Snooze, UnavailableError
from waggle.tasks import App, current_job


class OutOfStock(Exception):
    pass


@pytest.fixture
def spans(monkeypatch):
    """A function that returns the finished spans of an operation."""
    monkeypatch.delenv("OTEL_SDK_DISABLED", raising=False)
    exporter = InMemorySpanExporter()
    provider = sdk.TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr("waggle._tasks.tracing._tracer", lambda: provider.get_tracer("test"))
    return lambda operation: [span for span in exporter.get_finished_spans() if span.name.startswith(operation)]


@pytest.fixture
def app(name, urls):
    with Client(urls[0]) as client:
        yield App(name, client)


def endings(spans):
    return [(span.status.status_code.name, span.attributes.get("error.type")) for span in spans]


@pytest.mark.parametrize("options", [{}, {"key": "k"}, {"unique": "u"}, {"delay": 0.001}])
def test_spans_have_the_messaging_attributes(app, spans, urls, options):
    task = app.task(name="where")(lambda: [current_job().id, current_job().partition])
    with working(app):
        message_id, partition = task.options(**options).submit().result(WAIT)

    (send,), (process,) = spans("send"), spans("process")
    common = {
        "messaging.system": "waggle",
        "messaging.destination.name": f"{app.name}.normal",
        "messaging.message.id": message_id,
        "messaging.destination.partition.id": partition,
        "server.address": "127.0.0.1",
        "server.port": urlsplit(urls[0]).port,
    }
    operation = {"messaging.operation.name": "process", "messaging.operation.type": "process"}
    assert dict(process.attributes) == common | operation | {"messaging.consumer.group.name": "tasks"}
    assert [link.context.span_id for link in process.links] == [send.context.span_id]

    expected = common | {"messaging.operation.name": "send", "messaging.operation.type": "send"}
    if "key" in options or "unique" in options:  # The broker chooses the partition.
        del expected["messaging.destination.partition.id"]
    assert expected.items() <= dict(send.attributes).items()


def test_an_undo_run_has_a_span_of_another_name(app, spans):
    @app.task(retries=0)
    def trip():
        current_job().step("hotel", list, undo=print)
        raise OutOfStock

    with working(app):
        trip.submit().wait(WAIT)
    assert [span.status.status_code.name for span in spans("process")] == ["ERROR"]
    assert [span.name for span in spans("undo")] == ["undo trip"]


def test_only_a_failure_has_an_error_type(app, spans):
    @app.task(retries=0, timeout=1)
    async def endless():
        await asyncio.Event().wait()

    @app.task(backoff=0)
    async def decide():
        raise [Snooze(0), RetryAfter(0), KeyError(), OutOfStock(), DeadLetter()][current_job().attempt - 1]

    with working(app):
        endless.submit().wait(WAIT)
        until(lambda: spans("process"))
        decide.submit().wait(WAIT)

    assert endings(spans("process")) == [
        ("ERROR", "HandlerTimeoutError"),
        ("UNSET", None),
        ("ERROR", "RetryAfter"),
        ("ERROR", "KeyError"),
        ("ERROR", "test_tasks_tracing.OutOfStock"),
        ("ERROR", "DeadLetter"),
    ]


async def test_a_job_that_a_stop_hands_back_has_not_failed(app, spans):
    started = asyncio.Event()

    @app.task
    async def endless():
        started.set()
        await asyncio.Event().wait()

    await endless.submit_async()
    worker = app.worker(stop_timeout=0.001, handle_signals=False)
    running = asyncio.create_task(worker.run_async())
    await asyncio.wait_for(started.wait(), WAIT)
    worker.stop()
    await running
    assert endings(spans("process")) == [("UNSET", None)]


def test_a_failed_send_has_an_error_type_and_several_brokers_have_no_address(spans):
    with refusing_url() as first, refusing_url() as second, Client([first, second], send_timeout=0.01) as client:
        with pytest.raises(UnavailableError):
            App("shop", client).task(name="idle")(lambda: None).submit()

    assert endings(spans("send")) == [("ERROR", "UnavailableError")]
    assert "server.address" not in spans("send")[0].attributes


def test_the_parent_records_the_span_of_a_child_that_is_killed_or_crashes(name, urls, tmp_path):
    output = tmp_path / "spans"
    with (
        Client(urls) as client,
        python("-m", "waggle.tasks", "traced:app", "--processes", "2", TRACED_APP=name, TRACED_SPANS=str(output)),
    ):
        app = App(name, client)
        for task in ("stuck", "crash"):
            app.external_task(name=task)(lambda: None).submit()
        until(lambda: output.exists() and output.read_text().count("\n") == 2)

    assert sorted(output.read_text().splitlines()) == [
        "process crash ERROR ChildProcessError",
        "process stuck ERROR HandlerTimeoutError",
    ]


def test_a_suspension_is_no_failure(app, spans):
    task = app.task(name="waiter")(lambda: current_job().wait_for("go"))
    with working(app):
        handle = task.submit()
        until(lambda: handle.status().state == "suspended")
        app.signal("go")
        handle.result(WAIT)
    assert endings(spans("process")) == [("UNSET", None)] * 2

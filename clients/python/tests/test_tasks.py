"""Each test runs against real brokers and in the harness, which keeps the two alike."""

import asyncio
import contextlib
from dataclasses import dataclass
from datetime import date

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from tasks_support import WAIT, working

from waggle import Client, DeadLetter, NotFoundError, RetryAfter, Snooze, WaitTimeoutError
from waggle.tasks import App, JobFailedError, Outcomes, current_job
from waggle.testing import TaskHarness


@dataclass
class Day:
    on: date


def day(number: int) -> Day:
    return Day(date(2030, 1, number))


async def collect(days: Outcomes[Day], label: str = "") -> list[str | int]:
    return [label, *(each.result.on.day if each.result else each.state for each in days)]


@pytest.fixture(params=["brokers", "harness"])
def app(request, name):
    if request.param == "harness":
        app = App(name)
        with TaskHarness(app):
            yield app
        return

    with Client(request.getfixturevalue("urls")) as client:
        app = App(name, client)
        with working(app):
            yield app


def test_results_are_typed_and_errors_have_their_stack(app):
    task = app.task(retries=0)(day)
    outer = app.task(name="outer", retries=0)(lambda: day(99))
    handle, failing = task.options(key="k", delay=0.001).submit(2), outer.submit()

    assert task.handle(str(handle)).result(WAIT) == task(2)
    assert app.client.job(str(handle)).status().result == {"on": "2030-01-02"}
    with pytest.raises(JobFailedError) as caught:
        failing.result(WAIT)
    assert caught.value.state == "dead_lettered"
    headline, *frames = caught.value.error.splitlines()
    assert headline.startswith("ValueError: day")
    assert [frame.split()[-1] for frame in frames] == ["day", "<lambda>"]


def test_verdicts_apply_and_hopeless_jobs_are_not_retried(app):
    @app.task
    def decide():
        raise [Snooze(0), RetryAfter(0, "busy"), DeadLetter("no")][current_job().attempt - 1]

    app.task(day)
    app.task(day, name="tolerant", ignore_unknown_args=True)
    queue = app.client.queue(f"{app.name}.normal")
    hopeless = {
        "the limit is 4194304": app.task(name="large")(lambda: "x" * (4 << 20)).submit(),
        "result[0] has the type object": app.task(name="odd")(lambda: [object()]).submit(),
        "number must be int": queue.submit({"number": "1"}, group="tasks", headers={"waggle-task": "day"}),
    }
    newer = queue.submit({"number": 1, "added": 2}, group="tasks", headers={"waggle-task": "tolerant"})

    assert [each.outcome for each in decide.submit().wait(WAIT).attempts] == ["retry", "failed", "dlq"]
    assert newer.wait(WAIT).state == "completed"
    for problem, handle in hopeless.items():
        (attempt,) = handle.wait(WAIT).attempts
        assert problem in attempt.error


def test_unique_and_debounced_jobs(app):
    task = app.task(day).options(unique="a")
    first = task.options(delay=3600).submit(1)
    second = task.options(priority="high").submit(2)
    assert (first.duplicate, second.duplicate, str(second)) == (False, True, str(first))

    assert second.cancel() == "cancelled"
    with pytest.raises(JobFailedError, match="cancelled"):
        first.result(WAIT)

    waiting = task.options(debounce=3600).submit(3)
    assert not waiting.duplicate
    assert task.options(debounce=0.001).submit(4).duplicate
    assert waiting.result(WAIT) == day(4)


def test_a_flow_passes_outcomes_in_order(app, name, monkeypatch):
    monkeypatch.setattr("waggle._tasks.api.PAGE_SIZE", 2)
    days, last = app.task(day), app.task(collect)
    flow = app.flow((days.options(priority="low").job(n) for n in (3, 1, 2)), id=name).then(last.job("x"))
    handle = flow.submit()
    empty = app.flow([]).then([last.job()]).submit()
    first = app.flow(last.job()).submit()
    alone = last.submit()

    assert handle.result(WAIT) == ["x", 3, 1, 2]
    assert (handle.duplicate, flow.submit().duplicate, handle.cancel()) == (False, True, "completed")
    assert app.flow_handle(str(handle)).outcomes(0).results() == [day(3), day(1), day(2)]
    assert [stage.completed for stage in handle.status().stages] == [3, 1]
    assert (empty.result(WAIT), first.result(WAIT), alone.result(WAIT)) == ([[""]], [""], [""])


def test_a_flow_fails_continues_or_is_cancelled(app):
    days, last = app.task(retries=0)(day), app.task(collect)
    jobs = [days.job(1), days.job(99)]
    stopped = app.flow(jobs).then(last.job()).submit()
    continued = app.flow(jobs, on_failure="continue").then(last.job()).submit()
    incomplete = app.flow(jobs, on_failure="continue").submit()
    stuck = app.flow(app.external_task(name="elsewhere")(day).job(1)).submit()

    assert continued.result(WAIT) == ["", 1, "dead_lettered"]
    for handle in (stopped, incomplete):
        with pytest.raises(JobFailedError, match="ValueError: day"):
            handle.result(WAIT)
    assert [outcome.state for outcome in stopped.outcomes()] == ["waiting"]

    with pytest.raises(WaitTimeoutError):
        stuck.wait(0)
    assert stuck.cancel() == "cancelled"
    with pytest.raises(JobFailedError, match="cancelled"):
        stuck.result(WAIT)
    with pytest.raises(NotFoundError):
        app.flow_handle("absent").wait(WAIT)


def test_the_retry_of_a_handler_submits_no_second_flow(app):
    flow = app.flow(app.task(day).job(1))
    handles = []

    outages = [ConnectionError()]

    @app.send_middleware
    @contextlib.contextmanager
    def fail_once(send):
        if send.task == "day" and outages:
            raise outages.pop()
        yield

    @app.task(backoff=0)
    def start():
        if outages:
            with pytest.raises(ConnectionError):
                flow.submit()
        handles.extend([flow.submit(), flow.submit()])
        assert current_job().attempt == 2

    start.submit().result(WAIT)
    assert [handle.duplicate for handle in handles] == [False, False, True, True]
    assert handles[0].id == handles[2].id != handles[1].id == handles[3].id


async def test_asyncio_and_middleware(app):
    seen = []

    @app.send_middleware
    @contextlib.contextmanager
    def tag(send):
        send.headers["tag"] = send.task
        yield

    @app.handler_middleware
    @contextlib.contextmanager
    def record(job):
        yield
        seen.append((job.headers["tag"], "waggle-flow" in job.headers))

    days = app.task(day)

    @app.task
    async def forward() -> Day:
        handle = await days.options(headers=current_job().headers).submit_async(5)
        return await handle.result_async(WAIT)

    flow = await app.flow(forward.job()).submit_async()
    result, status = await asyncio.gather(flow.result_async(WAIT), flow.wait_async(WAIT))
    assert (result, status.state, await flow.cancel_async()) == (day(5), "completed", "completed")
    assert (await flow.outcomes_async()).results() == [day(5)]
    assert (await flow.status_async()).stage == 0
    assert seen == [("day", False), ("forward", True)]

    delayed = await days.options(delay=3600).submit_async(1)
    assert ((await delayed.status_async()).state, await delayed.cancel_async()) == ("delayed", "cancelled")


def test_a_trace_continues_into_the_handler(app, monkeypatch):
    monkeypatch.delenv("OTEL_SDK_DISABLED", raising=False)
    exporter = InMemorySpanExporter()
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    tracer = provider.get_tracer("test")
    monkeypatch.setattr("waggle._tasks.tracing._tracer", lambda: tracer)

    @app.task(retries=0)
    async def traced():
        tracer.start_span("inside").end()
        raise ValueError

    with tracer.start_as_current_span("request"):
        handle = traced.submit()
    handle.wait(WAIT)

    spans = {span.name: span for span in exporter.get_finished_spans()}
    chain = [spans[name] for name in ("request", "send traced", "process traced", "inside")]
    assert [span.parent.span_id for span in chain[1:]] == [span.context.span_id for span in chain[:-1]]
    assert (chain[2].kind.name, chain[2].status.is_ok) == ("CONSUMER", False)

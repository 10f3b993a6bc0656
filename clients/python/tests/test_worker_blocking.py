"""The blocking worker, signals, and the programs of the documentation."""

import asyncio
import contextvars
import os
import queue
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest
from worker_support import DEADLINE, succeed, until

from waggle import AsyncClient, AsyncWorker, Client, HandlerTimeoutError, InvalidRequestError, Worker
from waggle._worker import handlers

PACKAGE = Path(__file__).parent.parent


def run_python(url, *arguments):
    environment = {**os.environ, "PYTHONPATH": str(PACKAGE / "src"), "WAGGLE_URL": url}
    command = [sys.executable, "-W", "error", *arguments]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=DEADLINE)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_handlers_run_concurrently_in_the_context_of_run(rig):
    rig.push(*range(4))
    variable = contextvars.ContextVar("variable")
    variable.set("caller")
    together = threading.Barrier(4, timeout=DEADLINE)
    seen = []

    def handle(job):
        together.wait()
        seen.append(variable.get())
        worker.stop()
        if job.data == 0:
            sys.exit(1)

    with Client(rig.url) as client:
        worker = Worker(client, rig.queue, handle, group="g", concurrency=4)
        worker.run()

    assert seen == ["caller"] * 4
    assert [message["lastError"] for message in rig.open_messages()] == ["SystemExit: 1"]


def test_a_lack_of_threads_stops_the_worker_and_fails_no_job(rig, monkeypatch):
    rig.push(1)
    start = threading.Thread.start

    def start_unless_handler(thread):
        if thread.name.startswith("waggle-handler"):
            worker.stop()
            raise RuntimeError("can't start new thread")
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", start_unless_handler)
    with Client(rig.url) as client:
        worker = Worker(client, rig.queue, print, group="g")
        with pytest.raises(InvalidRequestError, match="lower concurrency"):
            worker.run()

    assert rig.remaining() == [(1, 1)]


def test_a_thread_learns_of_its_cancellation(rig):
    rig.push(1)
    reasons = []

    def handle(job):
        job.cancelled.wait(DEADLINE)
        reasons.append(type(job.cancel_reason))
        worker.stop()
        job.raise_if_cancelled()

    with Client(rig.url) as client:
        worker = Worker(client, rig.queue, handle, group="g", handler_timeout=0.01)
        worker.run()

    assert reasons == [HandlerTimeoutError]
    assert len(rig.acks("failed")) == 1


def test_a_coroutine_function_is_refused():
    with Client("http://127.0.0.1:1") as client, pytest.raises(InvalidRequestError, match="AsyncWorker"):
        Worker(client, "q", succeed)


@pytest.mark.parametrize("lazy", [succeed, lambda job: (yield)])
def test_a_handler_whose_body_does_not_run_completes_nothing(rig, lazy):
    rig.push(1)

    def handle(job):
        worker.stop()
        return lazy(job)

    with Client(rig.url) as client, pytest.raises(InvalidRequestError, match="plain function"):
        worker = Worker(client, rig.queue, handle, group="g")
        worker.run()

    assert rig.remaining() == [(1, 1)]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_the_worker_and_its_handler_is_restored(rig, number):
    rig.push(1)
    before = signal.getsignal(number)

    def handle(job):
        signal.pthread_kill(threading.main_thread().ident, number)

    with Client(rig.url) as client:
        Worker(client, rig.queue, handle, group="g").run()

    assert signal.getsignal(number) == before
    assert rig.open_messages() == []


@pytest.mark.parametrize("run", ["work()", "asyncio.run(work_async())"])
def test_a_signal_that_reaches_another_thread_stops_an_idle_worker(urls, name, run):
    program = f"""
import asyncio, signal, waggle
import waggle._worker.api
exchange = waggle._worker.api.Api.exchange
def signal_and_exchange(*arguments):
    waggle._worker.api.Api.exchange = exchange
    signal.raise_signal(signal.SIGTERM)
    return exchange(*arguments)
waggle._worker.api.Api.exchange = signal_and_exchange
def work():
    with waggle.Client({urls[0]!r}) as client:
        waggle.Worker(client, {name!r}, print).run()
async def work_async():
    async with waggle.AsyncClient({urls[0]!r}) as client:
        await waggle.AsyncWorker(client, {name!r}, asyncio.sleep).run()
{run}
"""
    run_python(urls[0], "-c", program)


def test_a_keyboard_interrupt_waits_for_the_stop(rig):
    rig.push(1)

    def handle(job):
        job.cancelled.wait(0.05)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        job.cancelled.wait(0.05)

    # A shell starts background commands with SIGINT ignored.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), Client(rig.url) as client:
            Worker(client, rig.queue, handle, group="g", handle_signals=False).run()
    finally:
        signal.signal(signal.SIGINT, before)

    assert rig.open_messages() == []


async def test_signals_stop_all_workers_and_the_second_cancels_handlers(rig):
    rig.push(1)
    before = signal.getsignal(signal.SIGTERM)
    jobs = []

    async def stall(job):
        jobs.append(job)
        await asyncio.Event().wait()

    async with AsyncClient(rig.url) as client:
        idle = asyncio.create_task(AsyncWorker(client, rig.queue + "-empty", stall).run())
        busy = asyncio.create_task(AsyncWorker(client, rig.queue, stall, group="g", stop_timeout=600).run())
        await until(lambda: jobs)

        signal.raise_signal(signal.SIGTERM)
        await until(idle.done)
        assert not jobs[0].cancelled.is_set()

        signal.raise_signal(signal.SIGTERM)
        await until(busy.done)

    assert signal.getsignal(signal.SIGTERM) == before
    assert rig.remaining() == [(1, 1)]


def test_an_abandoned_thread_does_not_keep_the_process_alive(rig):
    rig.push(1)
    program = f"""
import threading, waggle
import waggle._worker.slots
waggle._worker.slots.ABANDON_AFTER = 0.01
def handle(job):
    worker.stop()
    threading.Event().wait()
with waggle.Client({rig.url!r}) as client:
    worker = waggle.Worker(client, {rig.queue!r}, handle, group="g", concurrency=1, stop_timeout=0)
    worker.run()
"""
    run_python(rig.url, "-c", program)

    assert rig.remaining() == [(1, 1)]


def test_a_process_that_a_handler_forks_can_be_terminated(rig):
    rig.push(1)
    program = f"""
import os, signal, warnings, waggle
warnings.simplefilter("ignore", DeprecationWarning)
def handle(job):
    worker.stop()
    child = os.fork()
    if child == 0:
        signal.raise_signal(signal.SIGTERM)
        os._exit(0)
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
with waggle.Client({rig.url!r}) as client:
    worker = waggle.Worker(client, {rig.queue!r}, handle, concurrency=1)
    worker.run()
"""

    assert int(run_python(rig.url, "-c", program)) == -signal.SIGTERM


def test_a_loop_that_shuts_down_hands_the_jobs_back(rig):
    rig.push(1)
    tasks = []

    async def main():
        started = asyncio.Event()

        async def stall(job):
            started.set()
            await asyncio.Event().wait()

        async def work():
            async with AsyncClient(rig.url) as client:
                await AsyncWorker(client, rig.queue, stall, group="g", concurrency=1).run()

        tasks.append(asyncio.create_task(work()))
        await started.wait()

    # In a thread, because asyncio.run would remove the event loop that pytest keeps in the main one.
    thread = threading.Thread(target=asyncio.run, args=(main(),))
    thread.start()
    thread.join(DEADLINE)

    assert rig.remaining() == [(1, 1)]


@pytest.mark.parametrize("index", [3, 4])
def test_the_readme_programs(urls, name, index):
    program = re.findall(r"```python\n(.*?)```", (PACKAGE / "README.md").read_text(), re.DOTALL)[index]

    assert "ana@example.com" in run_python(urls[0], "-c", program.replace('"emails"', repr(name)))


def test_the_example(urls, name):
    lines = run_python(urls[0], str(PACKAGE / "examples" / "orders.py"), name).splitlines()

    assert lines.index("receipt for order 1: 1200 cents") < lines.index("receipt for order 2: 800 cents")
    assert sorted(lines) == [
        "order 3 is invalid",
        "receipt for order 1: 1200 cents",
        "receipt for order 2: 800 cents",
        "receipt for order 4: 4500 cents",
    ]


def test_the_example_of_a_result(urls, name):
    *progress, last = run_python(urls[0], str(PACKAGE / "examples" / "report.py"), name).splitlines()

    assert progress
    assert set(progress) <= {"page 1 of 3", "page 2 of 3", "page 3 of 3"}
    assert last == "completed {'file': 'sales.pdf'}"


@pytest.mark.parametrize("form", ["asyncio", "blocking"])
def test_the_readme_programs_of_release_0_4_0(urls, name, form):
    program = (PACKAGE / "tests" / "release-0.4.0" / f"hello_{form}.py").read_text()

    assert "ana@example.com" in run_python(urls[0], "-c", program.replace('"emails"', repr(name)))


def test_one_wakeup_reaches_as_many_idle_threads_as_there_are_jobs():
    runner = handlers.ThreadRunner()
    together = threading.Barrier(4, timeout=DEADLINE)
    errors = queue.SimpleQueue()

    def meet(job):
        together.wait()

    runner._is_waking = True  # No thread wakes before all jobs wait.
    for _ in range(4):
        subject = object()
        handlers.enter(subject)
        job = SimpleNamespace(cancelled=threading.Event())
        runner.start(handlers.Invocation(meet, job, subject, lambda: None, errors.put, print))
    runner._wakeups.put(True)

    assert [errors.get(timeout=DEADLINE) for _ in range(4)] == [None] * 4
    runner.close()

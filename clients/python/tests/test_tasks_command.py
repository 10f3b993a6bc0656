import asyncio
import contextlib
import os
import signal
import socket
import sys
import threading
from functools import partial

import pytest
from apps import chores
from scripted import Server
from tasks_support import ROOT, WAIT, python, until

from waggle import Client, JobCancelledError, Message
from waggle._tasks.command import _import_app, main
from waggle._tasks.processes import _Child
from waggle._testing.handler import as_popped
from waggle._worker.options import Options
from waggle._worker.outcome import make_job
from waggle.tasks import App, JobFailedError


@pytest.fixture
def tasks(urls, name):
    with Client(urls) as client:
        yield chores.define(App(name, client))


@pytest.fixture
def worker(name, tmp_path):
    variables = {"CHORES_APP": name, "CHORES_BROKEN": str(tmp_path / "broken")}
    with python("-m", "waggle.tasks", "chores:app", "--processes", "1", **variables) as process:
        yield process


@contextlib.contextmanager
def started(task):
    """Yield a job's handle, and a stream to its running handler."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(WAIT)
        handle = task.submit(listener.getsockname()[1])
        with listener.accept()[0] as connection:
            connection.settimeout(WAIT)
            with connection.makefile("rwb", buffering=0) as stream:
                yield handle, stream


def test_children_that_hang_crash_or_cannot_start_are_replaced(worker, tasks, tmp_path):
    first = tasks.pid.submit().result(WAIT)
    assert first != worker.pid
    assert [attempt.outcome for attempt in tasks.fork.submit().wait(WAIT).attempts] == ["completed"]

    (tmp_path / "broken").touch()
    with pytest.raises(JobFailedError, match="HandlerTimeoutError"):
        tasks.hang.submit().result(WAIT)

    attempts = tasks.stumble.submit().wait(WAIT).attempts
    assert [attempt.outcome for attempt in attempts] == ["failed", "retry", "failed", "completed"]
    assert "exited with status 3" in attempts[0].error
    assert "in stumble" in attempts[2].error
    assert not (tmp_path / "broken").exists()
    with pytest.raises(ProcessLookupError):
        os.kill(first, 0)


def test_a_cancellation_ends_a_handler_and_a_killed_worker_leaves_no_process(worker, tasks):
    handle = tasks.tick.submit()
    until(lambda: handle.status().progress == "ticking")
    assert handle.cancel() == "cancelling"
    assert handle.wait(WAIT).state == "cancelled"

    with started(tasks.hold) as (_, stream):
        stream.readline()
        worker.kill()
        assert stream.read() == b""


def test_ctrl_c_lets_the_running_job_finish(worker, tasks):
    with started(tasks.echo) as (handle, stream):
        os.kill(int(stream.readline()), signal.SIGTERM)  # as systemd does
        os.killpg(worker.pid, signal.SIGINT)
        stream.write(b"x")
        assert worker.wait(WAIT) == 0
    assert handle.result(WAIT) == "x"


def test_a_second_signal_kills_the_handler_and_hands_its_job_back(worker, tasks):
    with started(tasks.hold) as (handle, stream):
        stream.readline()
        worker.send_signal(signal.SIGINT)
        worker.terminate()
        assert stream.read() == b""

    assert worker.wait(WAIT) == 0
    assert (handle.status().state, handle.status().attempts) == ("ready", ())


async def test_the_parent_knows_of_a_commit_before_it_ends_the_lease(monkeypatch):
    message = as_popped("chores.normal", Message({}, headers={"waggle-task": "stumble"}), attempt=4)
    job = make_job(Options("chores.normal", print), "lease", "tasks", message)

    async with Server() as server:
        monkeypatch.setenv("WAGGLE_URL", server.url)
        with contextlib.closing(_Child()) as child:
            child.load(partial(_import_app, "apps.chores:app"), threading.Event())
            running = asyncio.create_task(asyncio.to_thread(child.run, job))
            commit = await server.next()
            await asyncio.to_thread(until, lambda: job._settlement.pending)
            commit.reply(400)
            await running

    assert (job._settlement.pending, job._settlement.settled) == (0, False)


def test_a_cancellation_that_overtakes_its_job_reaches_only_that_job():
    def job_of(task):
        message = as_popped("chores.normal", Message({}, headers={"waggle-task": task}), attempt=1)
        return make_job(Options("chores.normal", print), "lease", "tasks", message)

    with contextlib.closing(_Child()) as child:
        child._answers.send(("cancel", 1, JobCancelledError("the job was cancelled")))
        child.load(partial(_import_app, "apps.chores:app"), threading.Event())
        jobs = [job_of("is_cancelled") for _ in range(3)]
        for job in jobs:
            child.run(job)
    assert [job._reports.result for job in jobs] == ["false", "true", "false"]


def test_the_shop_example_is_short_and_runs(urls, capfd):
    examples = ROOT / "examples"
    lines = [line.strip() for line in (examples / "shop.py").read_text().splitlines()]
    assert len([line for line in lines if line and not line.startswith("#")]) <= 35

    command = ["-m", "waggle.tasks", "shop:app", "--processes", "2"]
    with python(*command, cwd=examples) as worker, python("shop.py", cwd=examples) as sender:
        assert sender.wait(WAIT) == 0
        worker.terminate()
        assert worker.wait(WAIT) == 0

    output = capfd.readouterr()
    assert "Traceback" not in output.err
    assert output.out.splitlines() == [
        "sent to ana@example.com",
        "sent to ben@example.com",
        "indexed 7 at version 2",
        "['summer', 'A', 'B', 'C']",
    ]
    with Client(urls) as client:
        assert client.schedules.get("shop.digest").cron == "0 6 * * *"


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ("shop", "is not MODULE:APP"),
        ("no.such:app", "there is no module"),
        ("os:path", "is not a waggle.tasks.App"),
        ("a:b --processes -1", "--processes must be"),
        ("a:b --concurrency 5", "one job at a time"),
    ],
)
def test_bad_arguments_are_explained(arguments, problem, monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["waggle.tasks", *arguments.split()])
    with pytest.raises(SystemExit) as caught:
        main()
    assert problem in f"{caught.value} {capsys.readouterr().err}"

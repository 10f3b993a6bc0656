import os

import pytest
from host import DEADLINE

from waggle import Client
from waggle.tasks import App, JobFailedError


# grequests patches in the second way.
@pytest.mark.parametrize("patches", ["{}", '{"thread": false, "select": false}'])
@pytest.mark.parametrize("flags", ["--processes 2 --max-jobs-per-child 3", "--processes 0"])
def test_the_worker_command_under_gevent(host, flags, patches):
    def run(task, **arguments):
        sender = App(host.queue, client).external_task(name=task)(lambda **_: None)
        return sender.submit(**arguments).result(DEADLINE)

    host.start("-m", "waggle.tasks", "green_tasks:app", *flags.split(), PATCHES=patches)
    with Client(os.environ["WAGGLE_TEST_BROKERS"]) as client:
        assert run("plain", text="x" * 500_000) == 500_000
        assert [run(task) for task in ("awaited", "hidden", "nested")] == [3, 3, 2]
        assert run("overlapping") == [None, 2, 3]
        with pytest.raises(JobFailedError, match="no refund of 7"):
            run("undone")
        with pytest.raises(JobFailedError, match="HandlerTimeoutError"):
            run("patient")
        assert run("plain", text="x") == 1

    host._process.terminate()
    host.wait()

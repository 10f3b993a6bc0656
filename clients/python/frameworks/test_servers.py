import signal

import pytest
from gunicorn.workers import SUPPORTED_WORKERS

# Some classes have two names.
WORKER_TYPES = sorted({path: name for name, path in SUPPORTED_WORKERS.items()}.values())
LOADINGS = [(kind, loading) for kind in WORKER_TYPES for loading in ("plain", "preload", "preload_and_send")]


@pytest.mark.parametrize(("worker_type", "loading"), [*LOADINGS, ("gevent", "patch_preload_and_send")])
@pytest.mark.parametrize("framework", ["django", "flask"])
def test_gunicorn(host, framework, worker_type, loading):
    arguments = ["--config", "gunicorn_hooks.py", "--worker-class", worker_type, "--workers", "2"]
    arguments += ["--bind", f"fd://{host.listener.fileno()}", "--no-control-socket"]
    if worker_type == "gthread":
        arguments += ["--threads", "4"]
    if loading != "plain":
        arguments += ["--preload"]

    interface = "asgi" if worker_type == "asgi" else "wsgi"
    host.start("-m", "gunicorn", *arguments, f"{framework}_app:{interface}", LOADING=loading)
    host.check_server(processes=2)


@pytest.mark.parametrize("signals", ["server", "both"])
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_fastapi_under_uvicorn(host, loop, signals):
    host.start("-m", "uvicorn", "--loop", loop, "--fd", str(host.listener.fileno()), "fastapi_app:app", SIGNALS=signals)

    # uvicorn raises the signal again after its shutdown.
    host.check_server(processes=1, statuses=(0, -signal.SIGTERM))


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_multiprocessing(host, method):
    host.start("processes.py", method)
    host.wait()

    assert sorted(host.events("ended")) == list(range(10))
    assert host.events("exit codes") == [[0, 0]]
    assert host.pop() == []


def test_gevent_handlers_are_greenlets_and_may_block_them_all(host):
    host.start("greenlets.py")
    host.wait()

    expected = {"attempt": 1, "cancelled": False, "on_main_hub": True}
    assert host.events("ended") == [expected, expected]
    assert host.pop() == []


def test_a_client_under_gevent_learns_a_broker_and_leaves_a_frozen_one(host):
    host.start("green_failover.py")
    host.wait()

    assert host.events("served") == ["first"] + ["second"] * 20

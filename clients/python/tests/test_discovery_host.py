"""Discovery across event loops, threads and processes, and the end of its background work."""

import asyncio
import gc
import sys

import httpx
import pytest
from routing_support import get, learn, mock_cluster
from scripted import Server
from tasks_support import WAIT, python
from test_worker_blocking import run_python
from worker_support import until

from waggle import AsyncClient, Client, InvalidRequestError
from waggle._routing import rules
from waggle.tasks import App

PRELUDE = """
import asyncio, os, sys, time, warnings, waggle
from waggle._routing.route import State
warnings.simplefilter("ignore", ResourceWarning)
warnings.simplefilter("ignore", DeprecationWarning)

def get(client):
    return client._transport.request("GET", "/x", repeatable=True)

def await_routes(client):
    while [route.state for route in client._transport._monitor._routes.routes][1:2] != [State.UP]:
        time.sleep(0.005)
"""

FORK = """
client = waggle.{kind}(os.environ["WAGGLE_URL"])
if isinstance(client, waggle.Client):
    call, inner = lambda: client._call(get), client._async
else:
    call, inner = lambda: asyncio.run(get(client)), client

call()
await_routes(inner)
print(call().url, flush=True)
sys.stdin.readline()
if os.fork() == 0:
    print(call().url, flush=True)
    os._exit(0)
os.wait()
print(call().url, flush=True)
"""

UNCLOSED = """
client = waggle.AsyncClient(os.environ["WAGGLE_URL"])
sys.stderr = sys.stdout
{run}(get(client))
await_routes(client)
"""


@pytest.mark.parametrize("kind", ["Client", "AsyncClient"])
async def test_a_forked_child_and_a_new_event_loop_keep_what_was_learned(kind, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", ":".join(sys.path))
    async with mock_cluster(2) as (first, second):
        monkeypatch.setenv("WAGGLE_URL", first.url)
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], asyncio.subprocess.PIPE)
        process = await asyncio.create_subprocess_exec(sys.executable, "-c", PRELUDE + FORK.format(kind=kind), **pipes)
        assert (await process.stdout.readline()).decode().strip() == first.url

        await first.stop()
        output, log = await asyncio.wait_for(process.communicate(b"\n"), WAIT)

    assert output.decode().split() == [second.url] * 2
    assert all(line.startswith("broker is unavailable") for line in log.decode().splitlines()) and log


@pytest.mark.parametrize("run", ["asyncio.run", "asyncio.new_event_loop().run_until_complete"])
async def test_an_unclosed_client_ends_quietly_while_it_probes(run):
    async with mock_cluster(3) as (first, _, frozen):
        frozen.is_frozen = True
        assert await asyncio.to_thread(run_python, first.url, "-c", PRELUDE + UNCLOSED.format(run=run)) == ""


async def test_a_move_to_the_thread_keeps_the_routes_their_probes_and_their_lines(caplog):
    async with mock_cluster(3) as (first, second, third), AsyncClient(first.url, timeout=600) as client:
        await learn(client, second, third)
        await first.stop()
        await get(client)

        second.is_frozen = True
        earlier = asyncio.create_task(get(client))
        await until(lambda: len(second.served) == 2)
        client._transport.move_to_thread()

        responses = await asyncio.wait_for(asyncio.gather(earlier, get(client, rounds=1)), WAIT)
        assert {response.url for response in responses} == {third.url}
    assert [line.split(": ")[1] for line in caplog.messages] == [first.url, second.url]


@pytest.mark.parametrize("kind", [AsyncClient, Client])
@pytest.mark.parametrize("ending", ["close", "drop"])
@pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning")
async def test_the_background_work_goes_on_while_idle_and_ends_with_the_client(monkeypatch, kind, ending):
    monkeypatch.setattr(rules, "_LIST_INTERVAL", 0.01)
    async with mock_cluster(2) as (first, frozen):
        frozen.is_frozen = True
        owner = []
        client = kind(first.url, token=lambda owner=owner: "t0")
        owner.append(client)
        await (get(client) if kind is AsyncClient else asyncio.to_thread(client._call, get))
        await until(lambda: len(first.requests) > 3)

        background = getattr(client, "_async", client)._transport._monitor._background
        if ending == "close":
            await (client.aclose() if kind is AsyncClient else asyncio.to_thread(client.close))
            assert background.done
        else:
            # The token function of a blocking client belongs to its thread, so only that of the other may refer to it.
            if kind is Client:
                owner.clear()
            del client, owner
            await until(lambda: gc.collect() >= 0 and background.done)
    gc.collect()


async def test_a_workers_child_reaches_the_brokers_that_only_its_parent_has_learned(urls, name):
    listing = httpx.get(f"{urls[0]}/api/v1/brokers", trust_env=False).json()  # noqa: ASYNC210

    def respond(request):
        """Act as a broker of the cluster that only gives the list."""
        own = {"id": "own", "url": server.url, "ready": True, "proof": ""}
        ports = {"port": server.port, "clientPort": request.writer.get_extra_info("peername")[1]}
        body = {**listing, **ports, "self": "own", "brokers": [own, *listing["brokers"]]}
        request.reply(200 if request.target == "/api/v1/brokers" else 503, body, {"Waggle-Brokers": "1"})

    def run(task):
        with Client(urls) as client:
            App(name, client).external_task(name=task)(lambda: None).submit().result(WAIT)

    async with Server(respond) as server:
        with python(
            "-m", "waggle.tasks", "residents:app", "--processes", "1", RESIDENTS_APP=name, WAGGLE_URL=server.url
        ):
            await asyncio.to_thread(run, "pid")
            await server.stop()
            await asyncio.to_thread(run, "await_job")


@pytest.mark.parametrize(
    ("option", "variable", "discovery"),
    [(True, "", True), (True, "false", True), (True, "true", False), (True, "1", False), (False, "", False)],
)
def test_an_app_turns_discovery_off_by_its_option_or_the_variable(monkeypatch, option, variable, discovery):
    monkeypatch.setenv("WAGGLE_NO_DISCOVERY", variable)
    with App("a", discovery=option).client as client:
        assert client._async._transport._monitor._discovery == discovery


def test_an_app_cannot_change_a_given_client():
    with Client() as client, pytest.raises(InvalidRequestError, match="discovery=False"):
        App("a", client, discovery=False)

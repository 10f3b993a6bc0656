"""What the harness does not model: deploys, grants, outages, the outbox and forks."""

import asyncio
import json
import os
import re
import subprocess

import httpx
import psycopg
import pytest
from scripted import Server
from tasks_support import WAIT, python, until, working

from waggle import Client, ForbiddenError, InvalidRequestError, RetryAfter, UnsupportedError
from waggle._deadline import Deadline
from waggle._tasks import connection
from waggle.tasks import App, JobFailedError, Outcomes, current_job


def double(number: int) -> int:
    return 2 * number


def total(numbers: Outcomes[int]) -> int:
    return sum(numbers.results())


@pytest.fixture
def app(urls, name):
    with Client(urls) as client:
        yield App(name, client)


def test_an_old_worker_leaves_a_new_task_without_using_an_attempt(app, caplog, monkeypatch):
    monkeypatch.setattr("waggle._tasks.unknown._MIN_DELAY", 0.01)
    monkeypatch.setattr("waggle._tasks.worker.digests_of", lambda names: None)  # as with brokers that do not route
    handle = app.task(name="new", retries=0)(lambda: current_job().attempt).submit()
    with working(App(app.name, app.client)):
        until(lambda: "unknown task 'new'" in caplog.text)
    with working(app):
        assert handle.result(WAIT) == 1


def test_a_task_has_its_own_retries_and_timeout(app, monkeypatch):
    monkeypatch.setattr("waggle._worker.slots._TIMER_DELAY", 0.01)
    app.client.queue(f"{app.name}.normal").configure(retry_limit=0)

    def stubborn():
        if current_job().attempt == 1:
            raise RetryAfter(0)
        current_job().cancelled.wait(WAIT)
        current_job().raise_if_cancelled()

    own = app.task(retries=2, backoff=0, timeout=0.02)(stubborn).submit()
    inherited = app.task(name="inherited")(stubborn).submit()
    with working(app):
        assert [len(handle.wait(WAIT).attempts) for handle in (own, inherited)] == [3, 1]
    with pytest.raises(JobFailedError, match="HandlerTimeoutError"):
        own.result(WAIT)


def test_messages_without_a_task_or_flow_are_dead_lettered(app):
    app.task(total).submit()
    queue = app.client.queue(f"{app.name}.normal")
    nameless = queue.submit({}, group="tasks")
    expired = queue.submit({}, group="tasks", headers={"waggle-task": "total", "waggle-flow": "absent/1/1"})
    with working(app):
        assert "no header waggle-task" in nameless.wait(WAIT).attempts[-1].error
        assert "has expired" in expired.wait(WAIT).attempts[-1].error


def test_an_endless_backlog_of_high_priority_starves_no_other(app):
    @app.task(priority="high")
    def multiply():
        multiply.submit()
        multiply.submit()

    task = app.task(double)
    with working(app, concurrency=1):
        multiply.submit().result(WAIT)
        handles = [task.options(priority=priority).submit(1) for priority in ("low", "low", "normal")]
        assert [handle.result(WAIT) for handle in handles] == [2, 2, 2]


def test_a_flow_declares_each_of_its_apps(app):
    other = App(f"{app.name}-other", app.client)
    handle = app.flow(app.task(double).job(2)).then(other.task(total).job()).submit()
    with working(app), working(other):
        assert handle.result(WAIT) == 4


async def test_a_job_is_sent_only_if_its_transaction_commits(app, database_url):
    seen = []
    task = app.task(name="note")(lambda text: seen.append(text))
    with psycopg.connect(database_url) as tx:
        task.options(transaction=tx, key="k").submit("rolled back")
        tx.rollback()
        keyed = task.options(transaction=tx, key="k").submit("keyed")
    async with await psycopg.AsyncConnection.connect(database_url) as tx:
        plain = await task.options(transaction=tx).submit_async("plain")

    running = asyncio.create_task(app.worker(handle_signals=False).run_async())
    await asyncio.gather(keyed.result_async(WAIT), plain.result_async(WAIT))
    running.cancel()
    await asyncio.wait([running])
    assert sorted(seen) == ["keyed", "plain"]


def test_an_app_works_after_a_fork(name):
    program = """if True:
        import os, threading, chores
        task = chores.app.task(name="forked")(chores.pid)
        assert threading.active_count() == 1
        task.options(unique="parent").submit()
        if os.fork() == 0:
            task.submit()
            os._exit(0 if task.options(unique="parent").submit().duplicate else 1)
        assert os.wait()[1] == 0
        task.submit()
    """
    with python("-c", program, CHORES_APP=name) as process:
        assert process.wait(WAIT) == 0


@pytest.fixture
def client_with(database_url, tmp_path, name):
    """Start a broker that requires API keys, and yield a function from grants to a client."""
    program = os.environ["WAGGLE_TEST_PROGRAM"]
    database = f"--database-url={database_url}"
    flags = ["--api-keys", "--listen=127.0.0.1:0", "--mesh=off", f"--spool-dir={tmp_path / 'spool'}"]
    # Its own schema keeps it out of the other tests' cluster.
    schema = f"--schema={name[:20]}"
    log = tmp_path / "log"

    def get(path, **headers):
        return httpx.get(url + path, headers=headers, verify=False, trust_env=False, timeout=WAIT)

    def connect(*grants):
        command = [program, "api-key", "create", "-".join(grants), database, schema]
        key = subprocess.check_output([*command, *(f"--grant={grant}:shop.*" for grant in grants)], text=True)
        # The broker polls for new keys.
        until(lambda: get("/api/v1/flows/absent", authorization=f"Bearer {key.strip()}").status_code != 401)
        return Client(url, token=key.strip())

    command = [program, "serve", database, schema, *flags]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as broker:
        try:
            url = "http://" + until(lambda: re.search(r"listening.*?(127.0.0.1:\d+)", log.read_text()))[1]
            until(lambda: get("/health/ready").is_success)
            yield connect
        finally:
            broker.kill()


def test_senders_and_workers_need_no_manage_grant(client_with):
    with (
        client_with("manage") as admin,
        client_with("produce", "inspect") as sending,
        client_with("consume", "produce", "inspect") as consuming,
    ):
        owner, sender, worker = (App("shop", client) for client in (admin, sending, consuming))
        doubled, summed = sender.external_task(double), sender.external_task(total)
        for app in (owner, worker):
            app.task(double)
            app.task(cron="0 6 1 1 *", timezone="Europe/Berlin")(total)

        with pytest.raises(ForbiddenError, match="manage"):
            doubled.submit(1)
        with working(owner):
            until(lambda: admin.schedules.list().items)

        assert doubled.submit(1).cancel() == "cancelled"
        assert sender.flow(doubled.job(1)).submit().cancel() == "cancelled"
        doubled.options(unique="a", debounce=3600).submit(1)
        debounced = doubled.options(unique="a", debounce=0.001).submit(2)
        flow = sender.flow(doubled.job(n) for n in (1, 2)).then(summed.job()).submit()
        with working(worker):
            assert (debounced.result(WAIT), flow.result(WAIT)) == (4, 6)


@pytest.fixture
async def scripted():
    async with Server() as server:
        with Client(server.url) as client:
            yield server, App("shop", client)


async def test_submits_share_a_declaration_and_go_on_in_an_outage(scripted, monkeypatch, caplog):
    monkeypatch.setattr(connection, "DECLARE_WAIT", 0.01)
    monkeypatch.setattr(connection, "DECLARE_PAUSE", 0)
    server, app = scripted
    task = app.task(double)
    declarations = asyncio.Queue()
    server.respond = lambda each: declarations.put_nowait(each) if "declare" in each.target else each.accept()

    await asyncio.gather(*(task.submit_async(number) for number in range(5)))
    (await declarations.get()).reply(503)
    assert declarations.empty()

    while declarations.empty():
        await task.submit_async(1)
    (await declarations.get()).reply(200, {"warnings": ["a default is missing"]})
    await asyncio.to_thread(until, lambda: "a default is missing" in caplog.text)
    await task.submit_async(1)
    assert declarations.empty()


async def test_no_submit_overtakes_those_that_wait_for_the_declaration(monkeypatch):
    declared, passed = [], []

    async def declare(transport, app):
        declared.append(app)

    async def submit(number):
        await declaration.attempt(Deadline(None))
        passed.append(number)

    monkeypatch.setattr("waggle._tasks.api.declare", declare)
    declaration = connection.Declaration(None, "shop", connection.Spread())
    submits = []
    for number in range(10):
        submits.append(asyncio.create_task(submit(number)))
        await asyncio.sleep(0)

    await asyncio.gather(*submits)
    assert (declared, passed) == (["shop"], list(range(10)))


async def test_a_worker_outlasts_an_outage_and_refuses_an_old_broker(scripted):
    server, app = scripted
    running = asyncio.create_task(app.worker(handle_signals=False).run_async())
    (await server.next()).reply(503)
    (await server.next()).reply(401, {"error": "Token has expired"})
    (await server.next()).reply(404, {"code": "no_such_route"})
    with pytest.raises(UnsupportedError, match=r"upgrade all brokers to 0\.6\.0"):
        await running

    worker = app.worker(handle_signals=False)
    running = asyncio.create_task(worker.run_async())
    await server.next()
    worker.stop()
    await running

    app.task(cron="* * * * *")(double)
    with pytest.raises(InvalidRequestError, match="sends no arguments"):
        await app.worker(handle_signals=False).run_async()


async def test_a_flows_submit_and_wait_outlast_an_outage(scripted, monkeypatch):
    monkeypatch.setattr("waggle._tasks.flow_handle.POLL_INTERVAL", 0)
    server, app = scripted
    submitting = asyncio.create_task(app.flow([]).submit_async())
    (await server.next()).drop()
    (await server.next()).reply(200, {"duplicate": True})
    handle = await submitting
    assert not handle.duplicate
    assert [json.loads(request.body)["id"] for request in server.requests] == [handle.id] * 2

    waiting = asyncio.create_task(handle.wait_async())
    (await server.next()).reply(503)
    ended = {"state": "completed", "stage": 0, "stages": [], "createdAt": "2030-01-01T00:00:00Z"}
    (await server.next()).reply(200, ended)
    assert (await waiting).state == "completed"


@pytest.mark.parametrize(("token", "sent"), [("", "secret"), ("direct", "direct")])
async def test_an_app_reads_the_variables_of_the_command_line(monkeypatch, tmp_path, token, sent):
    app = App("shop")
    (tmp_path / "token").write_text("secret\n")
    async with Server(lambda request: request.reply(200, {"state": "cancelled"})) as server:
        monkeypatch.setenv("WAGGLE_TOKEN", token)
        monkeypatch.setenv("WAGGLE_URL", server.url)
        monkeypatch.setenv("WAGGLE_TOKEN_FILE", str(tmp_path / "token"))
        monkeypatch.setenv("WAGGLE_TENANT", "acme")
        with app.client:
            await app.flow_handle("a").cancel_async()

    headers = server.requests[0].headers
    assert (headers["authorization"], headers["x-queen-tenant"]) == (f"Bearer {sent}", "acme")

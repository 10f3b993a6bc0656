"""`send_timeout` ends every kind of send, whether the brokers refuse connections or never respond."""

import asyncio
import uuid

import psycopg
import pytest
from scripted import WAIT, Server, refusing_url

from waggle import AsyncClient, Client, InvalidRequestError, Message, UnavailableError
from waggle._deadline import Deadline
from waggle.tasks import App

LIMIT = 0.05
SUBMITS = {
    "plain": lambda app, task: asyncio.to_thread(task.submit),
    "async": lambda app, task: task.submit_async(),
    "delayed": lambda app, task: task.options(delay=1).submit_async(),
    "unique": lambda app, task: asyncio.to_thread(task.options(unique="a").submit),
    "flow": lambda app, task: asyncio.to_thread(app.flow(task.job()).submit),
    "async flow": lambda app, task: app.flow(task.job()).submit_async(),
}


def idle(): ...


async def timeout_of(send):
    with pytest.raises(UnavailableError, match=r"not confirmed within 0\.\d+ s") as caught:
        await asyncio.wait_for(send, WAIT / 3)
    assert caught.value.code == "send_timeout"
    return caught.value


def declare_only(request):
    if "declare" in request.target:
        request.reply()


@pytest.mark.parametrize("kind", SUBMITS)
async def test_a_submit_ends_when_no_broker_listens(kind):
    with refusing_url() as url, Client(url, send_timeout=LIMIT) as client:
        app = App("shop", client)
        await timeout_of(SUBMITS[kind](app, app.task(idle)))


@pytest.mark.parametrize("kind", SUBMITS)
async def test_a_submit_that_waits_for_its_declaration_has_sent_nothing(kind):
    async with Server() as server:
        with Client(server.url) as client:
            app = App("shop", client, send_timeout=LIMIT)
            error = await timeout_of(SUBMITS[kind](app, app.task(idle)))
    assert not error.outcome_unknown


@pytest.mark.parametrize("kind", SUBMITS)
async def test_a_submit_without_a_response_may_be_stored(kind):
    async with Server(declare_only) as server:
        with Client(server.url) as client:
            app = App("shop", client, send_timeout=LIMIT)
            await app._connection.call_async(
                lambda client: app._connection.declaration(client, "shop").attempt(Deadline(None))
            )
            error = await timeout_of(SUBMITS[kind](app, app.task(idle)))
    assert error.outcome_unknown


async def test_the_option_of_a_submit_takes_precedence():
    async with Server(declare_only) as server:
        with Client(server.url, send_timeout=3600) as client:
            app = App("shop", client, send_timeout=3600)
            task = app.task(idle)
            await timeout_of(task.options(send_timeout=LIMIT).submit_async())
            await timeout_of(app.flow(task.job()).submit_async(send_timeout=LIMIT))
            await timeout_of(asyncio.to_thread(app.flow(task.job()).submit, send_timeout=LIMIT))


async def test_a_send_that_has_timed_out_is_not_sent_later():
    async with Server() as server, AsyncClient(server.url, send_timeout=0.2) as client:
        queue = client.queue("q")
        first = asyncio.create_task(timeout_of(queue.send(1)))
        request = await server.next()
        waiting = await timeout_of(queue.send_many([Message(2)]))
        assert ((await first).outcome_unknown, waiting.outcome_unknown) == (True, False)

        client._producer._send_timeout = WAIT
        last = asyncio.create_task(queue.send(3))
        request.reply(503)
        (await server.next()).accept()
        await last
    assert [request.payloads for request in server.requests] == [[1], [3]]


async def test_the_error_names_the_last_failure():
    async with Server(lambda request: request.reply(429, {"error": "slow down"}, {"retry-after": "50"})) as server:
        async with AsyncClient(server.url, send_timeout=0.9) as client:
            error = await timeout_of(client.queue("q").send(1))
    assert (error.status, error.retry_after, error.outcome_unknown) == (429, 50, False)
    assert "slow down" in str(error)


async def test_a_job_in_a_transaction_needs_no_broker(database_url):
    async with Server() as server, await psycopg.AsyncConnection.connect(database_url) as tx:
        with Client(server.url, send_timeout=LIMIT) as client:
            app = App(f"t{uuid.uuid4().hex}", client)
            await asyncio.wait_for(app.task(idle).options(transaction=tx).submit_async(), WAIT / 3)

        rows = await tx.execute("select count(*) from waggle.outbox where topic = %s", [f"{app.name}.normal"])
        assert await rows.fetchone() == (1,)
        await tx.rollback()


async def test_a_transaction_of_the_other_kind_names_the_other_method(database_url):
    with refusing_url() as url, Client(url) as client:
        task = App("shop", client).task(idle)
        async with await psycopg.AsyncConnection.connect(database_url) as tx:
            with pytest.raises(InvalidRequestError, match="await submit_async"):
                task.options(transaction=tx).submit()
        with psycopg.connect(database_url) as tx, pytest.raises(InvalidRequestError, match="call submit"):
            await task.options(transaction=tx).submit_async()


@pytest.mark.parametrize("limit", [0, -1, "1"])
def test_a_bad_limit_is_refused(limit):
    app = App("shop")
    task = app.task(idle)
    for use in (Client, AsyncClient, task.options, app.flow(task.job()).submit, lambda **given: App("a", **given)):
        with pytest.raises(InvalidRequestError, match="send_timeout must"):
            use(send_timeout=limit)

    with pytest.raises(InvalidRequestError, match="send_timeout cannot be used in a flow"):
        task.options(send_timeout=1).job()

"""No call reads its arguments after it has returned."""

import asyncio
import base64
import contextlib
from unittest import mock

import psycopg
import pytest
from scripted import Server

from waggle import AsyncClient, Client, InvalidRequestError, Message, WaggleError
from waggle.outbox import AsyncOutbox, OutboxMessage

MESSAGE_CALLS = {
    "send": lambda client, data, headers: client.queue("q").send(data, headers=headers),
    "send_many": lambda client, data, headers: client.queue("q").send_many([Message(data, headers=headers)]),
    "timer": lambda client, data, headers: client.timers("q").schedule("k", data, headers=headers, delay=1),
    "schedule": lambda client, data, headers: client.schedules.put(
        "s", cron="@daily", queue="q", data=data, headers=headers
    ),
    "transaction": lambda client, data, headers: client.transaction().send("q", data, headers=headers).commit(),
}
KV_CALLS = {
    "put": lambda client, data, _: client.kv("n").put("k", data),
    "put_if_absent": lambda client, data, _: client.kv("n").put_if_absent("k", data),
    "get_many": lambda client, data, _: client.kv("n").get_many(data),
}
CASES = [(name, kind) for name in MESSAGE_CALLS for kind in ("list", "bytearray", "memoryview")]
CASES += [(name, "list") for name in KV_CALLS]


class Arguments:
    """A payload and headers that say "original" until they are overwritten."""

    def __init__(self, kind):
        self._list = ["original"]
        self._buffer = bytearray(b"original")
        self.data = {"list": self._list, "bytearray": self._buffer, "memoryview": memoryview(self._buffer)}[kind]
        self.headers = {"h": "original"}

    def overwrite(self):
        self._list[0] = self.headers["h"] = "recycled"
        self._buffer[:] = b"recycled"


def refuse(request):
    if request.body == b'{"items":[]}':
        request.reply(201, [], {"waggle-delayed-push": "true"})
    else:
        request.reply(400, {"error": "refused"})


def last_write(server):
    return [request.body for request in server.requests if request.body != b'{"items":[]}'][-1]


def assert_original(body):
    def forms(text):
        return [text, base64.b64encode(text), base64.b64encode(b'["%b"]' % text)]

    assert any(form in body for form in forms(b"original"))
    assert not any(form in body for form in forms(b"recycled"))


@pytest.mark.parametrize(("call", "kind"), CASES)
async def test_arguments_may_change_before_a_call_is_awaited(call, kind):
    arguments = Arguments(kind)
    async with Server(refuse) as server, AsyncClient(server.url) as client:
        task = asyncio.create_task((MESSAGE_CALLS | KV_CALLS)[call](client, arguments.data, arguments.headers))
        arguments.overwrite()
        with pytest.raises(InvalidRequestError, match="refused"):
            await task

    assert_original(last_write(server))


@pytest.mark.parametrize(("call", "kind"), CASES)
async def test_arguments_may_change_after_a_blocking_call_is_interrupted(call, kind):
    arguments = Arguments(kind)
    async with Server(refuse) as server:
        client = Client(server.url)
        run_on_loop = client._loop.call
        with mock.patch.object(client._loop, "call", side_effect=KeyboardInterrupt) as interrupted:
            with pytest.raises(KeyboardInterrupt):
                (MESSAGE_CALLS | KV_CALLS)[call](client, arguments.data, arguments.headers)

        arguments.overwrite()
        with contextlib.suppress(WaggleError):
            await asyncio.to_thread(run_on_loop, *interrupted.call_args.args)
        await asyncio.to_thread(client.close)

    assert_original(last_write(server))


async def test_outbox_arguments_may_change_before_the_call_is_awaited(database_url):
    arguments = Arguments("list")
    async with await psycopg.AsyncConnection.connect(database_url) as tx:
        outbox = AsyncOutbox("q")
        calls = [
            outbox.send(tx, arguments.data, headers=arguments.headers),
            outbox.send_many(tx, [OutboxMessage(arguments.data, headers=arguments.headers)]),
        ]
        arguments.overwrite()
        first, (second,) = await asyncio.gather(*calls)

        query = "select payload, headers from waggle.outbox where id::text = any(%s)"
        rows = await (await tx.execute(query, [[first, second]])).fetchall()
        await tx.rollback()

    assert rows == [(["original"], {"h": "original"})] * 2


def test_a_forked_child_does_not_read_the_callers_list_of_urls():
    urls = ["http://127.0.0.1:1"]
    with Client(urls) as client:
        urls.clear()
        with mock.patch("os.getpid", return_value=-1):
            assert isinstance(client._async, AsyncClient)


async def test_a_call_that_encodes_at_once_still_acts_as_a_coroutine_function():
    async with AsyncClient("http://127.0.0.1:1") as client:
        kv = client.kv("n")
        await mock.create_autospec(kv).put("k", 1)

        invalid = kv.put("k", object())
        with pytest.raises(InvalidRequestError):
            await invalid

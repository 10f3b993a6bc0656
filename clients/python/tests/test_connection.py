"""The forms of an HTTP response, and the reuse of connections."""

import asyncio

import pytest
from scripted import WAIT, Server
from test_transport import failure_of, get
from test_worker_distant import tls  # noqa: F401

from waggle import AsyncClient, InvalidRequestError, _connection

OK = b"HTTP/1.1 200 OK\r\n"
HELLO = OK + b"Content-Length: 5\r\n\r\nhello"


def responding(raw, *, closes=False):
    def respond(request):
        request.writer.write(raw)
        if closes:
            request.drop()

    return respond


def connections_of(server):
    return len({request.writer for request in server.requests})


@pytest.mark.parametrize(
    ("raw", "closes", "connections"),
    [
        (HELLO, False, 1),
        (OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\nLink: a\r\n\r\n", False, 1),
        (b"HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n" + HELLO, False, 1),
        (OK + b"Connection: close\r\nContent-Length: 5\r\n\r\nhello", False, 2),
        (HELLO + OK + b"Content-Length: 5\r\n\r\nother", False, 2),
        (OK + b"\r\nhello", True, 2),
    ],
)
async def test_each_form_of_a_response_is_read(raw, closes, connections):
    async with Server(responding(raw, closes=closes)) as server, AsyncClient(server.url) as client:
        for _ in range(2):
            response = await asyncio.wait_for(get(client, repeatable=False), WAIT)
            assert (response.status, response.body, response.headers.get("link")) == (200, b"hello", None)
    assert connections_of(server) == connections


@pytest.mark.parametrize(
    ("raw", "problem"),
    [
        (HELLO[:-1], "without a complete response"),
        (OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n", "without a complete response"),
        (OK, "without a complete response"),
        (b"SSH-2.0-hunter2\r\n", "not valid HTTP"),
        (OK + b"A: b\r\n" * 40_000, "limit for headers"),
    ],
    ids=["short body", "short chunks", "short head", "another protocol", "endless head"],
)
async def test_a_broken_response_has_an_unknown_outcome(raw, problem):
    async with Server(responding(raw, closes=True)) as server, AsyncClient(server.url) as client:
        error = await failure_of(get(client, repeatable=False))
    assert problem in str(error) and "hunter2" not in str(error) and error.outcome_unknown


async def test_a_connection_that_the_server_has_closed_is_not_used():
    async with Server(responding(HELLO)) as server, AsyncClient(server.url) as client:
        await get(client)
        server.requests[0].drop()
        await server.requests[0].writer.wait_closed()
        assert not (await get(client)).repeated


async def test_an_old_connection_is_not_used(monkeypatch):
    monkeypatch.setattr(_connection, "_KEEP_ALIVE", 0)
    async with Server(responding(HELLO)) as server, AsyncClient(server.url) as client:
        await get(client)
        await get(client)
    assert connections_of(server) == 2


@pytest.mark.parametrize("options", [{"headers": {"a": "b\r\nc: d"}}, {"query": {"a": "b" * 70_000}}])
async def test_a_request_that_http_cannot_hold_is_not_sent(options):
    async with Server(responding(HELLO)) as server, AsyncClient(server.url) as client:
        assert isinstance(await failure_of(get(client, **options)), InvalidRequestError)
    assert not server.requests


@pytest.mark.parametrize("has_tls", [False, True])
async def test_large_bodies_pass_in_both_directions(tmp_path, tls, monkeypatch, has_tls):  # noqa: F811
    serving = tls[0] if has_tls else None
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "certificate.pem"))

    body = bytes(range(256)) * 50_000
    async with Server(lambda request: request.reply(200, request.body), tls=serving) as server:
        async with AsyncClient(server.url) as client:
            for _ in range(2):
                assert (await get(client, body=body)).body == body
    assert connections_of(server) == 1

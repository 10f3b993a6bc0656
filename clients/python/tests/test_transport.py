import asyncio
import gc
import logging
import pickle
import socket
import ssl
import subprocess
import threading
import time

import pytest
from scripted import WAIT, Server, refusing_url, turns

import waggle
from waggle import AsyncClient, _broker, _token, _transport
from waggle._routing import rules
from waggle._routing.route import State
from waggle._worker.api import is_permanent


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(rules, "_FIRST_PROBE_DELAY", WAIT)  # A route that has failed stays down.
    monkeypatch.setattr(rules, "_MAX_PROBE_DELAY", WAIT)
    monkeypatch.setattr(_transport, "FIRST_PAUSE", 0)


def ok(request):
    request.reply()


def get(client, **options):
    return client._transport.request("GET", "/x", **{"repeatable": True, **options})


async def failure_of(call):
    with pytest.raises(waggle.WaggleError) as caught:
        await asyncio.wait_for(call, WAIT)
    return caught.value


async def test_a_request_has_the_prefix_tenant_and_token_and_is_not_logged(caplog):
    caplog.set_level(logging.INFO)
    async with Server(ok) as server, AsyncClient(f"{server.url}/mq/", token="t0\n", tenant="acme") as client:
        await get(client, query={"a": "x&y #", "b": True, "c": None})

    [request] = server.requests
    assert request.target == "/mq/x?a=x%26y+%23&b=true"
    assert request.headers["authorization"] == "Bearer t0"
    assert request.headers["x-queen-tenant"] == "acme"
    assert not caplog.records


@pytest.mark.parametrize(
    "url", ["ftp://h", "http://", "http://h?a", "http://h:99999", "http://u:hunter2/x@h", "http://u:1/hunter2@h", []]
)
def test_bad_urls_are_refused(url):
    with pytest.raises(waggle.InvalidRequestError) as caught:
        AsyncClient(url)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("option", ["token", "tenant"])
def test_header_values_cannot_add_headers(option):
    with pytest.raises(waggle.InvalidRequestError) as caught:
        AsyncClient("http://127.0.0.1:1", **{option: "hunter2\r\nA: b"})
    assert "hunter2" not in str(caught.value)


async def test_errors_have_no_credentials():
    async with Server(lambda request: request.reply(502, request.headers["authorization"].encode())) as server:
        async with AsyncClient(server.url, token="hunter2-token") as client:
            assert "hunter2" not in str(await failure_of(get(client)))
        async with AsyncClient(server.url.replace("//", "//ana:hunter2@")) as client:
            error = await failure_of(get(client))

    assert server.requests[-1].headers["authorization"] == "Basic YW5hOmh1bnRlcjI="
    assert "hunter2" not in str(error) and "YW5h" not in str(error)


async def test_a_request_that_never_connected_goes_to_the_next_broker():
    with refusing_url() as dead:
        async with Server(ok) as server, AsyncClient([dead, server.url]) as client:
            response = await get(client, repeatable=False)
        async with AsyncClient(dead) as client:
            error = await failure_of(get(client, repeatable=False))

    assert (response.url, response.repeated) == (server.url, False)
    assert error.retryable and not error.outcome_unknown


@pytest.mark.parametrize("fail", [lambda request: request.drop(), lambda request: request.reply(502)])
async def test_a_write_with_an_unknown_outcome_is_not_repeated(fail):
    async with Server(fail) as first, Server(ok) as second, AsyncClient([first.url, second.url]) as client:
        error = await failure_of(get(client, repeatable=False))
        assert error.outcome_unknown
        assert (len(first.requests), len(second.requests)) == (1, 0)

        await get(client, repeatable=False)
        assert len(first.requests) == 1


async def test_a_failed_broker_is_passed_over():
    def no_database(request):
        request.reply(500, {"error": "pool", "reason": "database_unreachable"})

    async with Server(no_database) as first, Server(ok) as second, AsyncClient([first.url, second.url]) as client:
        for _ in range(2):
            await get(client, repeatable=False)
    assert (len(first.requests), len(second.requests)) == (1, 2)


async def test_a_refusal_after_a_lost_response_has_an_unknown_outcome():
    async with Server(lambda request: request.drop()) as first, Server(lambda request: request.reply(400)) as second:
        async with AsyncClient([first.url, second.url]) as client:
            error = await failure_of(get(client))
    assert isinstance(error, waggle.InvalidRequestError) and error.outcome_unknown


async def test_each_queue_keeps_its_broker():
    async with Server(ok) as first, Server(ok) as second, AsyncClient(f"{first.url}, {second.url}") as client:
        chosen = [(await get(client, affinity=f"q{n % 30}")).url for n in range(60)]
    assert chosen[:30] == chosen[30:]
    assert set(chosen) == {first.url, second.url}


async def test_the_timeout_covers_the_body():
    def stall(request):
        request.writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{")

    async with Server(stall) as server, AsyncClient(server.url, timeout=0.1) as client:
        assert "no response within" in str(await failure_of(get(client, rounds=1)))


@pytest.mark.parametrize("cancel", [True, False])
async def test_a_call_that_ends_while_it_connects_leaves_no_socket_open(recwarn, cancel):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for steps in range(20):
            async with AsyncClient(f"http://127.0.0.1:{listener.getsockname()[1]}") as client:
                call = asyncio.create_task(get(client))
                for _ in range(steps):
                    await asyncio.sleep(0)
                if cancel:
                    call.cancel()
                    await asyncio.wait([call])
            await asyncio.gather(call, return_exceptions=True)

    gc.collect()
    assert [str(warning.message) for warning in recwarn] == []


async def test_the_response_size_is_limited(monkeypatch):
    monkeypatch.setattr(_broker, "MAX_RESPONSE_BYTES", 100)
    async with Server(lambda request: request.reply(200, b"1" * 101)) as server, AsyncClient(server.url) as client:
        assert "exceeds 100 bytes" in str(await failure_of(get(client)))


async def test_redirects_are_not_followed():
    async with (
        Server(ok) as target,
        Server(lambda request: request.reply(307, b"", {"Location": target.url})) as server,
    ):
        async with AsyncClient(server.url) as client:
            assert "redirects" in str(await failure_of(get(client)))
    assert not target.requests


async def test_busy_connections_do_not_delay_a_workers_requests(monkeypatch):
    monkeypatch.setattr(_broker, "MAX_LIMITED_REQUESTS", 2)
    async with Server() as server, AsyncClient(server.url) as client:
        reads = asyncio.gather(*(client.kv("a").get("k") for _ in range(5)), return_exceptions=True)
        await server.next()
        await server.next()

        renewal = asyncio.create_task(get(client, message_route=True))
        request = await server.next()
        assert request.target == "/x"
        request.reply()
        await renewal
        assert len(server.requests) == 3

    errors = await reads
    assert all(isinstance(error, waggle.ClosedError) for error in errors)


@pytest.mark.parametrize(
    ("status", "body", "kind", "retryable"),
    [
        (400, b"Failed to deserialize query string", waggle.InvalidRequestError, False),
        (400, b"<html>", waggle.UnavailableError, True),
        (401, {"error": "Token has expired"}, waggle.UnauthorizedError, False),
        (401, {"error": "Unknown key ID"}, waggle.UnauthorizedError, True),
        (401, b"log in", waggle.UnavailableError, True),
        (403, {"error": "Insufficient permissions"}, waggle.ForbiddenError, False),
        (403, b"blocked", waggle.UnavailableError, True),
        (404, {"code": "no_such_route"}, waggle.UnsupportedError, False),
        (404, b"no backend", waggle.UnavailableError, True),
        (409, {"code": "delivery_mismatch"}, waggle.DeliveryMismatchError, False),
        (409, {"code": "migration_required"}, waggle.UnsupportedError, False),
        (500, {"reason": "tenant_limit"}, waggle.ForbiddenError, False),
        (503, {"reason": "draining"}, waggle.UnavailableError, True),
    ],
)
async def test_refusals_of_brokers_and_proxies_differ(status, body, kind, retryable):
    async with Server(lambda request: request.reply(status, body)) as server, AsyncClient(server.url) as client:
        error = await failure_of(get(client, message_route=True))

    for each in (error, pickle.loads(pickle.dumps(error))):
        assert (type(each), each.status, each.retryable) == (kind, status, retryable)


async def test_retry_after_is_respected():
    async with Server() as first, Server(ok) as second, AsyncClient([first.url, second.url]) as client:
        call = asyncio.create_task(get(client, repeatable=False))
        (await first.next()).reply(429)
        (await first.next()).reply(429, b"", {"Retry-After": "9" * 30})
        error = await failure_of(call)
    assert (error.status, error.retry_after, error.outcome_unknown) == (429, 60, False)
    assert not second.requests


async def test_another_servers_success_is_an_error():
    for body in (b"<html>", b"{}", b"[1]"):
        async with Server(lambda request, body=body: request.reply(200, body)) as server:
            async with AsyncClient(server.url) as client:
                error = await failure_of(client.kv("a").put("k", 1))
        assert "proxy" in str(error) and error.outcome_unknown


def accept_token(token):
    return lambda request: request.reply(200 if request.headers["authorization"] == f"Bearer {token}" else 401)


async def test_concurrent_requests_share_a_refresh():
    calls = []

    async def token():
        calls.append(time.monotonic())
        return f"t{len(calls)}"

    async with Server(accept_token("t2")) as server, AsyncClient(server.url, token=token) as client:
        await asyncio.gather(*(get(client, repeatable=False) for _ in range(20)))
    assert len(calls) == 2


async def test_refreshes_are_rate_limited():
    calls = []

    async def token():
        calls.append(time.monotonic())
        return "same"

    source = _token.TokenSource(token, timeout=30)
    await source.replace(await source.replace(""))
    assert calls[1] - calls[0] > _token.REFRESH_INTERVAL / 2


async def test_a_blocking_token_function_does_not_stall_the_loop():
    release = threading.Event()

    def token():
        return "good" if release.wait(5) else "stalled"

    async with Server(accept_token("good")) as server, AsyncClient(server.url, token=token) as client:
        call = asyncio.create_task(get(client))
        await turns()
        release.set()
        await call
    assert len(server.requests) == 1


async def test_a_failing_or_hanging_token_function_is_a_temporary_failure(monkeypatch):
    monkeypatch.setattr(_token, "REFRESH_INTERVAL", 0)
    release = threading.Event()
    async with Server(ok) as server:
        for function in (lambda: 1 / 0, lambda: "", release.wait):
            async with AsyncClient(server.url, token=function, timeout=0.05) as client:
                error = await failure_of(get(client))
            assert "token function" in str(error) and error.retryable and not error.outcome_unknown
    release.set()
    assert not server.requests


async def test_tls_uses_the_given_context(tmp_path):
    certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext".split()
    command += ["subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key]
    await asyncio.to_thread(subprocess.run, command, check=True, capture_output=True)
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(certificate, key)
    trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trusting.load_verify_locations(certificate)

    async with Server(ok, tls=serving) as server:
        async with AsyncClient(server.url) as client:
            error = await failure_of(get(client, repeatable=False, rounds=1))
        async with AsyncClient(server.url, tls=trusting) as client:
            assert (await get(client)).status == 200
    assert "CERTIFICATE_VERIFY_FAILED" in str(error) and not error.outcome_unknown


async def test_a_client_belongs_to_one_running_loop():
    async with Server(ok) as server, AsyncClient(server.url) as client:
        await get(client)
        assert "another event loop" in str(await failure_of(asyncio.to_thread(asyncio.run, get(client))))


def test_an_empty_tenant_does_not_select_the_default_one():
    with pytest.raises(waggle.InvalidRequestError, match="tenant"):
        AsyncClient("http://127.0.0.1:1", tenant="")


async def test_an_echoed_payload_stays_out_of_the_error():
    async with Server(lambda request: request.reply(400, b"rejected: " + request.body)) as server:
        async with AsyncClient(server.url) as client:
            error = await failure_of(client.kv("a").put("k", "hunter2"))
    assert "rejected" in str(error) and "hunter2" not in str(error)


@pytest.mark.parametrize("reason", ["object_store_unavailable", "object_damaged"])
async def test_unreadable_messages_neither_mark_a_broker_as_down_nor_stop_a_worker(reason):
    def refuse(request):
        request.reply(503, {"error": "unreadable", "code": reason, "reason": reason})

    async with Server(refuse) as server, AsyncClient(server.url) as client:
        error = await failure_of(get(client, repeatable=False))
        assert client._transport._monitor._routes.routes[0].state is State.UP

    assert error.retryable == (reason == "object_store_unavailable")
    assert not error.outcome_unknown
    assert not is_permanent(error)

"""Discovery over sockets: what a learned address gets to see, proxies, TLS, and names with several addresses."""

import asyncio
import contextlib
import socket
import ssl
import subprocess
from urllib.parse import urlsplit

import pytest
from routing_support import MockBroker, get, is_up, learn, mock_cluster, routes_of
from scripted import WAIT, Server
from worker_support import until

from waggle import AsyncClient, InvalidRequestError, UnavailableError, _network
from waggle._routing import rules

PRIVATE = {"authorization", "x-queen-tenant", "waggle-worker"}


@pytest.fixture(autouse=True)
def quick_lists(monkeypatch):
    monkeypatch.setattr(rules, "_MIN_LIST_INTERVAL", 0.01)


@pytest.fixture
def names(monkeypatch):
    """The addresses of each name. No other name is looked up."""
    names = {}

    async def resolve(_, host, *arguments):
        return [(socket.AF_INET, (address, 0)) for address in names[host.decode()]]

    monkeypatch.setattr(_network.Resolver, "getaddrinfo", resolve)
    return names


@pytest.fixture
def certify(tmp_path):
    """Returns a server's context for some names. `certify.trusting` is a client's context for all of them."""

    def certify(subject):
        certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()
        command += ["-subj", f"/O={subject}", "-addext", f"subjectAltName={subject}"]
        subprocess.run([*command, "-out", certificate, "-keyout", key], check=True, capture_output=True)

        serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        serving.load_cert_chain(certificate, key)
        certify.trusting.load_verify_locations(certificate)
        return serving

    certify.trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    return certify


@contextlib.asynccontextmanager
async def tcp_proxy(url):
    """Forward bytes without a trace in the requests."""
    target = urlsplit(url)
    tasks = []

    async def pipe(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while chunk := await reader.read(1 << 16):
                writer.write(chunk)

    async def serve(reader, writer):
        tasks.append(asyncio.current_task())
        upstream_reader, upstream_writer = await asyncio.open_connection(target.hostname, target.port)
        await asyncio.gather(pipe(reader, upstream_writer), pipe(upstream_reader, writer))

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        await asyncio.gather(*tasks)


async def until_refused_a_list(client):
    await until(lambda: rules.NEVER > routes_of(client)[0].list_from > routes_of(client)[0].asked_at + 200 > 0)


async def until_probed(client, name):
    await until(lambda: any(route.address.name == name and route.probe_delay for route in routes_of(client)))


async def test_a_client_outlives_its_only_url(caplog):
    async with mock_cluster(2) as (first, second):
        url = first.url.replace("//", "//ana:hunter2@")
        async with AsyncClient(url, token="t0", tenant="acme") as client:
            await learn(client, second)
            await first.stop()
            assert (await get(client, repeatable=False, rounds=1)).url == second.url
            await until(lambda: caplog.records)

            async with MockBroker([], port=first.port):
                await until(lambda: len(caplog.records) == 2)

    [request] = second.served
    assert [request.headers[name] for name in ("authorization", "x-queen-tenant")] == ["Bearer t0", "acme"]
    assert request.headers["waggle-peer-receiver"] == second.id
    assert second.requests[0].is_probe and not PRIVATE & set(second.requests[0].headers)

    assert [(record.name, record.levelname) for record in caplog.records] == [("waggle", "WARNING")] * 2
    assert caplog.messages[0].startswith(f"broker is unavailable: {first.url}: ")
    assert caplog.messages[1] == f"broker is available again: {first.url}"


async def test_a_foreign_listener_at_a_listed_address_sees_nothing_private():
    async with mock_cluster(2) as (first, foreign), AsyncClient(first.url, token="t0", tenant="acme") as client:
        foreign.is_foreign = True
        await get(client)
        await until_probed(client, foreign.url)

        await first.stop()
        with pytest.raises(UnavailableError, match="no broker served"):
            await get(client, rounds=2)

    assert all(request.is_probe and not PRIVATE & set(request.headers) for request in foreign.requests)


async def test_a_request_that_meets_a_restarted_broker_moves_on_and_the_route_proves_itself_again(caplog):
    async with mock_cluster(2) as (first, second), AsyncClient(first.url) as client:
        await learn(client, second)
        second.id = "restarted"
        response = await get(client, prefer=second.url, repeatable=False, rounds=1)
        assert (response.url, response.repeated) == (first.url, False)

        await until(lambda: routes_of(client)[1].receiver == "restarted" and is_up(client, second.url))
        assert (await get(client, prefer=second.url)).url == second.url
    assert caplog.text == ""


async def test_a_program_that_takes_a_learned_address_sees_one_request_and_is_not_believed():
    async with mock_cluster(2) as (first, second), AsyncClient(first.url) as client:
        await learn(client, second)
        second.is_foreign = True
        for _ in range(3):
            assert (await get(client, prefer=second.url)).url == first.url
    assert len(second.served) == 1


async def test_a_new_token_is_not_sent_on_a_route_that_has_lost_its_proof():
    tokens = ["old", "new"]

    async def next_token():
        if tokens == ["new"]:
            second.is_foreign = True
            client._transport._monitor.misdirected(routes_of(client)[1])
        return tokens.pop(0)

    async with mock_cluster(2) as (first, second), AsyncClient(first.url, token=next_token) as client:
        await learn(client, second)
        second.serve = lambda request: second.succeed(request, 401)
        assert (await get(client, prefer=second.url)).url == first.url
    assert [request.headers["authorization"] for request in second.served] == ["Bearer old"]


async def test_a_feature_that_is_switched_off_takes_no_route_down(caplog):
    async with mock_cluster(2) as (first, second), AsyncClient(first.url) as client:
        await learn(client, second)
        first.serve = lambda request: first.succeed(request, 503, {"error": "kv_disabled"})
        assert (await get(client, repeatable=False)).url == second.url
        assert is_up(client, first.url)
    assert caplog.text == ""


async def test_the_list_uses_the_current_token_and_never_the_token_function(monkeypatch, caplog):
    monkeypatch.setattr(rules, "_LIST_INTERVAL", 0.01)
    calls = []

    def respond(request):
        request.reply(200 if request.target == "/x" else 401, headers={"Waggle-Brokers": "1"})

    async with Server(respond) as server, AsyncClient(server.url, token=lambda: calls.append(1) or "t0") as client:
        await get(client)
        await until(lambda: len(server.requests) > 3)

    assert {request.headers["authorization"] for request in server.requests} == {"Bearer t0"}
    assert (calls, caplog.text) == ([1], "")


async def test_a_response_over_the_limit_is_no_list():
    async with mock_cluster(2) as (first, second), AsyncClient(first.url) as client:
        second.advertised = "x" * (1 << 20)
        await get(client)
        await until(lambda: any(request.is_probe for request in first.requests))
        assert client._transport.known is None


@pytest.mark.parametrize("discovery", [True, False])
async def test_a_client_without_discovery_or_with_an_old_broker_starts_nothing(discovery):
    headers = {} if discovery else {"Waggle-Brokers": "1"}
    async with Server(lambda request: request.reply(headers=headers)) as server:
        async with AsyncClient(server.url, discovery=discovery) as client:
            await get(client)
            assert client._transport._monitor._background is None


def test_the_option_is_a_bool():
    with pytest.raises(InvalidRequestError, match="discovery"):
        AsyncClient(discovery="false")


async def test_real_brokers_are_learned_and_share_the_queues(urls, name):
    async with AsyncClient(urls[0].replace("127.0.0.1", "localhost")) as client:
        await client.kv(name).get("k")
        await until(lambda: is_up(client, urls[1]))

        request = client._transport.request
        responses = [await request("GET", "/health", repeatable=True, affinity=f"q{n}") for n in range(40)]
        assert len({response.url for response in responses}) == 2
        assert all(("waggle-peer-receiver" in each.headers) == (each.url == urls[1]) for each in responses)


async def test_a_proxy_in_front_of_real_brokers_is_not_bypassed(urls, name):
    async with tcp_proxy(urls[0]) as url, AsyncClient(url) as client:
        await client.kv(name).get("k")
        await until_refused_a_list(client)
        assert (len(routes_of(client)), client._transport.known) == (1, None)


async def test_each_address_of_a_name_is_a_broker_under_that_name(names, certify):
    names["mq.test"] = ["127.0.0.1", "127.0.0.2"]
    tls = certify("DNS:mq.test")
    async with Server(lambda request: request.reply(), tls) as first:
        url = f"https://mq.test:{first.port}"
        async with (
            Server(lambda request: request.reply(), tls, host="127.0.0.2", port=first.port) as second,
            AsyncClient(url, tls=certify.trusting) as client,
        ):
            await learn(client, f"{url} (127.0.0.1)", f"{url} (127.0.0.2)")
            for n in range(40):
                await get(client, affinity=f"q{n}")

    assert len(first.requests) > 1 and second.requests
    assert {request.headers["host"] for request in second.requests} == {f"mq.test:{first.port}"}


async def test_a_request_by_name_leaves_the_address_that_is_silent(names):
    names["mq.test"] = ["127.0.0.2", "127.0.0.1"]
    async with MockBroker([]) as live, MockBroker([], host="127.0.0.2", port=live.port) as frozen:
        async with mock_cluster(1) as [other]:
            async with AsyncClient([f"http://mq.test:{live.port}", other.url], discovery=False, timeout=600) as client:
                await get(client)
                names["mq.test"].reverse()
                frozen.is_frozen = True
                assert (await asyncio.wait_for(get(client), WAIT)).url == other.url


@pytest.mark.parametrize(
    ("configured", "advertised", "subject", "is_learned"),
    [
        ("mq.test", "127.0.0.2", "DNS:mq.test", True),
        ("mq.test", "127.0.0.2", "IP:127.0.0.2", False),
        ("127.0.0.1", "127.0.0.2", "IP:127.0.0.2", True),
        ("127.0.0.1", "127.0.0.2", "IP:127.0.0.1", False),
        ("mq.test", "two.test", "DNS:two.test", True),
        ("mq.test", "two.test", "DNS:mq.test", False),
    ],
)
async def test_a_learned_broker_needs_the_right_certificate(
    names, certify, configured, advertised, subject, is_learned
):
    names.update({"mq.test": ["127.0.0.1"], "two.test": ["127.0.0.2"]})
    cluster = []
    async with (
        MockBroker(cluster, tls=certify("DNS:mq.test,IP:127.0.0.1")) as first,
        MockBroker(cluster, tls=certify(subject), host="127.0.0.2") as second,
        AsyncClient(f"https://{configured}:{first.port}", tls=certify.trusting) as client,
    ):
        second.advertised = f"https://{advertised}:{second.port}"
        await get(client)
        if is_learned:
            await until(lambda: is_up(client, second.advertised))
            await get(client, prefer=second.advertised)
        else:
            await until_probed(client, second.advertised)
    assert bool(second.requests) == bool(second.served) == is_learned


async def test_tls_is_never_left_for_plain_text(certify):
    cluster = []
    async with (
        MockBroker(cluster, tls=certify("IP:127.0.0.1")) as first,
        MockBroker(cluster) as plain,
        AsyncClient(first.url, tls=certify.trusting) as client,
    ):
        await get(client)
        await until(lambda: client._transport.known)
        assert len(routes_of(client)) == 1
    assert plain.requests == []


async def test_pushes_stay_with_a_learned_broker_that_has_spooled():
    async with mock_cluster(3) as brokers, AsyncClient(brokers[0].url) as client:
        await learn(client, *brokers)
        queues = [f"q{n}" for n in range(60) if (await get(client, affinity=f"q{n}")).url == brokers[1].url]
        queue = queues[0]
        for broker in brokers:
            broker.requests.clear()
            names = {"Waggle-Broker": broker.id, "Waggle-Peer-Receiver": broker.id}
            broker.serve = lambda request, names=names: request.accept("buffered", names)

        client._transport.take_down(brokers[1].url, "planned")
        await client.queue(queue).send(1)
        [spooling] = [broker for broker in brokers if broker.served]

        await until(lambda: is_up(client, brokers[1].url))
        await client.queue(queue).send(2)
    assert [request.payloads for request in spooling.served] == [[1], [2]]

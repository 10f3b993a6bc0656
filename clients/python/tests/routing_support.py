"""A simulated cluster and clock for the rules of routing, and mock brokers that speak the protocol of discovery."""

import contextlib
import heapq
import itertools
from dataclasses import dataclass
from functools import partial

import pytest
from scripted import Server
from worker_support import until

from waggle._routing import rules
from waggle._routing.listing import Endpoints, Listing, Member
from waggle._routing.route import Answer, Leave, ListRequest, Log, Lookup, Probe, State
from waggle._urls import addresses_of

A, B, C, D, E = (f"http://10.0.0.{n}:6632" for n in range(1, 6))


@dataclass
class Node:
    """A simulated broker. Its mode is "ok", "dead", "frozen", "failing", "unready", "foreign" or "old"."""

    id: str
    mode: str = "ok"
    latency: float = 0.001
    is_listed: bool = True
    is_ready: bool = True


class Simulation:
    """Carries out the actions of Routes against `nodes`, which are named by their advertised URLs."""

    def __init__(self, configured, cluster=None, discovery=True, names=None):
        self.routes = rules.Routes(addresses_of(configured), discovery)
        self.nodes = {url: Node(f"id-{url}") for url in cluster or configured}
        self.names = names or {}
        self.is_proxied = False
        self.now = 0.0
        self.actions = []
        self._results = []
        self._numbers = itertools.count()

    def route(self, name):
        return next(route for route in self.routes.routes if route.address.name == name)

    def order(self, **options):
        tried = []
        while route := self.routes.choose(self.now, tried=tried, **options):
            tried.append(route)
        return [route.address.name for route in tried]

    def begin(self):
        """Make a request, and let discovery settle."""
        self.respond(self.routes.choose(self.now).address.name)
        self.run(2)
        return self

    def respond(self, name):
        route = self.route(name)
        self.routes.responded(route, self.now, self._version(route), route.receiver or None)

    def wait_at(self, name):
        self.routes.began_waiting(self.route(name), self.now)

    def fail(self, name, has_responded=False):
        self.routes.failed(self.route(name), self.now, "planned", has_responded=has_responded)

    def times(self, kind, name=None, since=0):
        """Return when actions of a kind were due, counted from `since`."""
        chosen = [(at, action) for at, action in self.actions if isinstance(action, kind) and at >= since]
        return [round(at - since, 1) for at, action in chosen if name in (None, action.route.address.name)]

    @property
    def lines(self):
        return [action.text for _, action in self.actions if isinstance(action, Log)]

    def run(self, seconds):
        end = self.now + seconds
        for _ in range(100_000):
            result_at = self._results[0][0] if self._results else float("inf")
            at = min(result_at, self.routes.wake_at)
            if at > end:
                self.now = end
                return

            self.now = max(self.now, at)
            if result_at == at:
                heapq.heappop(self._results)[2]()
            for action in self.routes.advance(self.now):
                self.actions.append((self.now, action))
                self._carry_out(action)
        pytest.fail("the rules do not come to rest")

    def _carry_out(self, action):
        match action:
            case Probe(route):
                answer = self._answer(route, action.challenge)
                self._later(route, lambda: self.routes.probed(action, answer, self.now))
            case ListRequest(route) if self._answer(route) is None:
                self._later(route, lambda: self.routes.list_failed(route, self.now))
            case ListRequest(route):
                result = self._answer(route), *self._listing(route)
                self._later(route, lambda: self.routes.listed(route, *result, self.now))
            case Lookup(route):
                ips = self.names.get(route.address.host, [])
                self._schedule(0.001, lambda: self.routes.resolved(route, ips, self.now))
            case Leave(route):
                for _ in range(route.waiting):
                    self.routes.ended_waiting(route)

    def _node(self, route):
        address = route.address
        ip = address.ip or self.names.get(address.host, [address.host])[0]
        return self.nodes.get(f"{address.scheme}://{ip}:{address.port}") or Node("", "dead")

    def _later(self, route, function):
        node = self._node(route)
        self._schedule(rules.PROBE_TIMEOUT if node.mode == "frozen" else node.latency, function)

    def _schedule(self, delay, function):
        heapq.heappush(self._results, (self.now + delay, next(self._numbers), function))

    def _version(self, route):
        if self._node(route).mode in ("old", "foreign"):
            return None
        return str([(node.id, node.is_ready) for node in self.nodes.values() if node.is_listed])

    def _answer(self, route, challenge=""):
        node = self._node(route)
        if node.mode in ("dead", "frozen"):
            return None
        if node.mode == "failing":
            return Answer(502)
        if node.mode == "foreign":
            return Answer(proof="guess", broker=node.id)

        proof = f"{challenge}-{route.advertised}"
        return Answer(200, self._version(route), route.receiver or None, node.mode == "unready", proof, node.id)

    def _listing(self, route):
        node = self._node(route)
        challenge = f"c{next(self._numbers)}"
        members = []
        own_ip = ""
        for url, each in self.nodes.items():
            [address] = addresses_of([url])
            own_ip = address.host if each is node else own_ip
            if each.is_listed:
                members.append(Member(each.id, url, address.host, address.port, each.is_ready, f"{challenge}-{url}"))

        listing = Listing(node.id, 6632, 50_000, challenge, tuple(members))
        endpoints = Endpoints("10.9.9.9" if self.is_proxied else own_ip, 6632, 50_001, (own_ip,))
        return listing if node.mode in ("ok", "unready") else None, endpoints


class MockBroker(Server):
    """Answers probes and requests for the list. Other requests go to `serve`, or without it wait for `next`."""

    def __init__(self, cluster, **options):
        super().__init__(self._respond, answers_probes=False, **options)
        self.cluster = cluster
        self.id = f"id{len(cluster)}"
        self.serve = self.succeed
        self.is_frozen = False
        self.is_foreign = False
        self.advertised = None
        cluster.append(self)

    @property
    def served(self):
        return [each for each in self.requests if not each.is_probe and each.target != "/api/v1/brokers"]

    def succeed(self, request, status=200, body=b"{}", headers=None):
        echo = {"Waggle-Peer-Receiver": self.id} if "waggle-peer-receiver" in request.headers else {}
        version = "+".join(broker.id for broker in self.cluster)
        request.reply(status, body, {"Waggle-Brokers": version, **echo, **(headers or {})})

    def _respond(self, request):
        if self.is_frozen:
            return
        if self.is_foreign:
            request.reply(headers={"Waggle-Proof": "guess", "Waggle-Broker": self.id})
        elif request.headers.get("waggle-peer-receiver", self.id) != self.id:
            request.reply(421, {"error": "another broker", "code": "owner_moved"})
        elif request.is_probe:
            proof = request.headers.get("waggle-challenge", "") + self.url
            self.succeed(request, headers={"Waggle-Proof": proof, "Waggle-Broker": self.id})
        elif request.target == "/api/v1/brokers":
            self.succeed(request, body=self._listing(request))
        else:
            (self.serve or self._unanswered.put_nowait)(request)

    def _listing(self, request):
        brokers = [
            {"id": each.id, "url": each.advertised or each.url, "ready": True, "proof": f"K{each.url}"}
            for each in self.cluster
        ]
        client_port = request.writer.get_extra_info("peername")[1]
        return {"self": self.id, "port": self.port, "clientPort": client_port, "challenge": "K", "brokers": brokers}


@contextlib.asynccontextmanager
async def mock_cluster(size, **options):
    cluster = []
    async with contextlib.AsyncExitStack() as stack:
        yield [await stack.enter_async_context(MockBroker(cluster, **options)) for _ in range(size)]


def get(client, **options):
    return client._transport.request("GET", "/x", **{"repeatable": True, **options})


def routes_of(client):
    return list(getattr(client, "_async", client)._transport._monitor._routes.routes)


def is_up(client, name):
    return any(route.address.name == name and route.state is State.UP for route in routes_of(client))


async def learn(client, *brokers):
    """Make a request, and wait until the client uses these brokers."""
    await get(client)
    for broker in brokers:
        await until(partial(is_up, client, getattr(broker, "url", broker)))

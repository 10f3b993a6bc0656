"""The rules of docs/reference/failover.md, as a state machine without IO, a clock or a lock.

Each event takes the time in seconds. The caller runs `Routes.advance` after the result of each action, and when
`Routes.wake_at` has come, which any event may bring forward.
"""

import dataclasses
import functools
import hashlib
from collections.abc import Collection, Iterator, Sequence

from .listing import Endpoints, Listing, Member, parse_ip
from .route import (
    LONG_AGO,
    NEVER,
    Action,
    Address,
    Answer,
    Check,
    Kind,
    Knowledge,
    Leave,
    ListRequest,
    Log,
    Lookup,
    Probe,
    Route,
    State,
)

MAX_ROUTES = 128
"""The limit for resolved and learned routes together."""
PROBE_TIMEOUT = 3.0
PATIENCE = 5.0
"""How long a request that cannot be repeated stays on a silent route, and how recent a response it needs to start."""

_FIRST_PROBE_DELAY = 1.0
_MAX_PROBE_DELAY = 5.0
_MAX_PROBE_DELAY_IF_ABSENT = 30.0
_PROBE_ALL_INTERVAL = 0.2
_PROOF_LIFETIME = 15.0
_DROP_AFTER = 600.0

_LOOKUP_INTERVAL = 30.0
_LIST_INTERVAL = 5.0
_MIN_LIST_INTERVAL = 0.25
_INDIRECT_LIST_INTERVAL = 300.0

_QUIET = 0.7
_REPEAT_AFTER = 0.5
_WITNESSES = 3
_MIN_GRACE = 0.5
_GRACE_FACTOR = 3
# The time before a verdict is counted in steps. If one takes much longer, the process was held, and it does not count.
_GRACE_STEP = 0.1
_HELD_STEP = 0.25

_MAX_REASON = 200


class Routes:
    """The routes of one client."""

    def __init__(self, addresses: Sequence[Address], discovery: bool) -> None:
        self.routes = [Route(Kind.CONFIGURED, each, each, n, State.UP) for n, each in enumerate(addresses)]
        self.known: Knowledge | None = None
        self.wake_at = NEVER

        self._discovery = discovery
        self._configured = len(addresses)
        self._has_begun = False
        self._has_direct = False
        self._asked_at = LONG_AGO
        self._probed_all_at = LONG_AGO

    # The events of requests.

    def choose(
        self,
        now: float,
        affinity: str | None = None,
        prefer: str | None = None,
        pinned: bool = False,
        tried: Collection[Route] = (),
    ) -> Route | None:
        """Return the route for a request's next attempt, or None at the end of its round."""
        if not self._has_begun:
            self._begin(now)

        has_up = any(_is_up(route, now) for route in self.routes)
        if not has_up:
            self._probe_all(now)

        candidates = [route for route in self.routes if _is_usable(route, now) and route not in tried]
        if pinned:
            candidates = [route for route in candidates if route.address.name == prefer]
        elif has_up:
            candidates = [route for route in candidates if route.state is State.UP or _is_kept(route, prefer)]

        if len(candidates) == 1:
            return candidates[0]
        replaced = self._replaced()
        return min(candidates, key=lambda route: _rank(route, route in replaced, affinity, prefer), default=None)

    def is_usable(self, route: Route, now: float) -> bool:
        """Report whether a route that was chosen earlier may still see the token."""
        return _is_usable(route, now)

    def probe_first(self, route: Route, now: float) -> Probe | None:
        """Return the probe that must precede a request that cannot be repeated. `probed_first` must follow."""
        if now - route.responded_at <= PATIENCE or not self._has_several():
            return None
        return _start_probe(route, now)

    def probed_first(self, probe: Probe, answer: Answer | None, now: float) -> bool:
        """Take the result of that probe, and report whether the request may be sent."""
        route = probe.route
        was_up = route.state is State.UP
        self.probed(probe, answer, now)
        self._wake_by(now)

        if answer is None or answer.status >= 500:
            return False
        return _is_up(route, now) if was_up else _is_usable(route, now)

    def began_waiting(self, route: Route, now: float) -> None:
        """Note an attempt. `ended_waiting` must follow."""
        route.waiting += 1
        if route.waiting > 1:
            return

        route.quiet_since = now
        if len(self.routes) > 1:
            self._wake_by(now + _QUIET)

    def ended_waiting(self, route: Route) -> None:
        """Note the end of an attempt, for whatever cause."""
        route.waiting -= 1

    def responded(self, route: Route, now: float, version: str | None = None, receiver: str | None = None) -> None:
        """Note a response of any status, with its headers Waggle-Brokers and Waggle-Peer-Receiver."""
        route.responded_at = now
        route.quiet_since = now
        route.is_responding = True
        route.may_be_old = version is None
        if route.check is not None:
            route.check = None
            self._wake_by(now + _QUIET)

        if receiver == route.receiver:
            _renew_proof(route, now)
        if self._discovery and version is not None and version != route.version:
            route.version = version
            route.wants_list = True
            if not route.address.has_path:
                self._wake_by(max(now, route.list_from))

    def failed(self, route: Route, now: float, reason: str, *, has_responded: bool) -> None:
        """Take down the route of a failed attempt."""
        self._take_down(route, now, reason, is_responding=has_responded)

    def misdirected(self, route: Route, now: float) -> None:
        """Note that another broker than the proven one has refused a request on a learned route."""
        route.proven_until = LONG_AGO
        route.probe_at = now
        self._wake_by(now)

    def suspect(self, route: Route, now: float) -> None:
        """Check a route for silence at once, as when a caller has stopped waiting for it."""
        if route.state is not State.UP or route.check is not None or not self._may_probe():
            return

        route.probe_at = now
        if self._has_several():
            route.check = Check(now)
        self._wake_by(now)

    def inherit(self, known: Knowledge, now: float) -> None:
        """Start from what another process has learned. The routes must prove themselves as usual."""
        origins = [route.origin for route in self.routes if route.origin.url == known.origin]
        if self._discovery and self.known is None and origins:
            self._take(known.listing, origins[0], now)

    # The results of actions.

    def probed(self, probe: Probe, answer: Answer | None, now: float) -> None:
        """Take the response to a probe, or None if it had none."""
        route = probe.route
        route.probes -= 1

        if answer is None or answer.status >= 500:
            if probe.began >= route.down_at:
                route.is_responding = answer is not None
            if route.state is State.DOWN and answer is None:
                route.proven_until = LONG_AGO
        elif route.kind is Kind.LEARNED and not (probe.proof and answer.proof == probe.proof and answer.broker):
            self._take_down(route, now, "it cannot prove that it belongs to the cluster", is_responding=False)
        else:
            self._witness(probe, now)
            self._answered(probe, answer, now)

        if route.state is not State.UP and route.probe_at == NEVER:
            route.probe_delay = min(max(route.probe_delay * 2, _FIRST_PROBE_DELAY), _longest_probe_delay(route))
            route.probe_at = now + route.probe_delay

    def list_failed(self, route: Route, now: float) -> None:
        """Note a request for the list that had no response."""
        route.list_from = now
        self.suspect(route, now)

    def listed(self, route: Route, answer: Answer, listing: Listing | None, endpoints: Endpoints, now: float) -> None:
        """Take the response to a request for the list. `listing` is None unless the response was a valid one."""
        route.list_from = now
        self.responded(route, now, answer.version, answer.receiver)
        if listing is None:
            return

        if route.kind is Kind.LEARNED:
            is_trusted = answer.receiver == route.receiver and _is_usable(route, now)
        else:
            is_trusted = self._identify(route, listing, endpoints, now)
        if is_trusted and listing.members:
            self._take(listing, route.origin, now)

    def resolved(self, configured: Route, ips: Sequence[str], now: float) -> None:
        """Take the addresses of a configured name, in the resolver's order. Without any, the last ones stay."""
        configured.lookup_at = now + _LOOKUP_INTERVAL
        if not ips:
            return

        wanted = [ip for ip in dict.fromkeys(ips) if (":" in ip) == (":" in ips[0])]
        if len(wanted) == 1:
            wanted = []
        present = {route.address.ip: route for route in self._resolved_from(configured)}
        for ip in present.keys() - wanted:
            self._drop(present[ip])

        origin = configured.address
        for ip in wanted:
            configured.advertised = ""  # It now leads to several brokers.
            if ip not in present:
                address = dataclasses.replace(origin, name=f"{origin.name} ({ip})", ip=ip)
                self._add(Route(Kind.RESOLVED, address, origin, configured.position, probe_at=now))

    # The passing of time.

    def advance(self, now: float) -> list[Action]:
        """Return the actions that are due, and set `wake_at`."""
        self.wake_at = NEVER
        covered = self._covered()
        for route in [route for route in self.routes if route.kind is Kind.LEARNED]:
            self._age(route, route in covered, now)

        actions: list[Action] = []
        has_several = self._has_several()
        for route in self.routes:
            actions += self._advance_check(route, has_several, now)

        actions += self._due_probes(now)
        actions += self._due_list_request(now)
        actions += self._due_lookups(now)
        actions += self._due_lines(has_several)
        return actions

    def _begin(self, now: float) -> None:
        self._has_begun = True
        for route in self.routes:
            if self._discovery and route.kind is Kind.CONFIGURED and parse_ip(route.address.host) is None:
                route.lookup_at = now
                self._wake_by(now)

    def _wake_by(self, at: float) -> None:
        self.wake_at = min(self.wake_at, at)

    def _is_due(self, at: float, now: float) -> bool:
        """Report whether a time has come. If it has not, wake then."""
        if at > now:
            self._wake_by(at)
        return at <= now

    def _due_lookups(self, now: float) -> Iterator[Lookup]:
        for route in self.routes:
            if self._is_due(route.lookup_at, now):
                route.lookup_at = NEVER
                yield Lookup(route)

    def _due_lines(self, has_several: bool) -> Iterator[Log]:
        """Report each broker once, however many routes lead to it."""
        for route in self.routes:
            if route.is_reported and route.state is State.UP:
                route.is_reported = False
                yield Log(f"broker is available again: {route.address.name}")

            is_new = has_several and route.state is State.DOWN and not route.is_reported
            if is_new and not any(twin.is_reported for twin in self._twins(route)):
                route.is_reported = True
                yield Log(f"broker is unavailable: {route.address.name}: {route.reason}")

    # The set of routes.

    def _has_several(self) -> bool:
        return len({route.identity for route in self.routes if route.state is not State.UNPROVEN}) > 1

    def _twins(self, route: Route) -> list[Route]:
        """Return the routes to the same broker, including this one."""
        identity = route.identity
        return [other for other in self.routes if other.identity == identity]

    def _resolved_from(self, configured: Route) -> list[Route]:
        return [route for route in self.routes if route.kind is Kind.RESOLVED and route.origin is configured.origin]

    def _replaced(self) -> list[Route]:
        """Return the configured routes that have a resolved one up."""
        resolved = [route for route in self.routes if route.kind is Kind.RESOLVED and route.state is State.UP]
        return [self.routes[route.position] for route in resolved]

    def _covered(self) -> set[Route]:
        """Return the learned routes whose broker is up on a configured or resolved route."""
        served = {
            route.advertised for route in self.routes if route.kind is not Kind.LEARNED and route.state is State.UP
        }
        return {route for route in self.routes if route.kind is Kind.LEARNED and route.advertised in served}

    def _add(self, route: Route) -> None:
        """Add a route if there is room, or if an unlisted one that is not up can make room."""
        if len(self.routes) - self._configured >= MAX_ROUTES:
            spare = [other for other in self.routes if other.kind is Kind.LEARNED and other.state is not State.UP]
            oldest = min(spare, key=lambda other: other.unlisted_since, default=None)
            if oldest is None or oldest.unlisted_since == NEVER:
                return
            self._drop(oldest)
        self.routes.append(route)

    def _drop(self, route: Route) -> None:
        route.is_dropped = True
        self.routes.remove(route)

    def _age(self, route: Route, is_covered: bool, now: float) -> None:
        """Stop using a learned route whose proof has lapsed or that is not needed, and drop one that is long gone."""
        is_spare = is_covered and not route.is_reported
        if route.state is State.UP and (is_spare or self._is_due(route.proven_until, now)):
            route.state = State.UNPROVEN
            route.probe_at = now

        gone_since = max(route.unlisted_since, route.down_at)
        if route.state is not State.UP and self._is_due(gone_since + _DROP_AFTER, now):
            self._drop(route)

    def _take_down(self, route: Route, now: float, reason: str, *, is_responding: bool) -> None:
        route.is_responding = is_responding
        route.is_only_unready = False
        if not is_responding:
            route.proven_until = LONG_AGO
            route.rests_until = LONG_AGO
        if route.state is not State.UP:
            return

        route.state = State.DOWN
        route.down_at = now
        route.reason = reason[:_MAX_REASON]
        route.probe_delay = _MAX_PROBE_DELAY if is_responding else _FIRST_PROBE_DELAY
        if is_responding:
            route.rests_until = now + route.probe_delay
        for twin in self._twins(route):
            if twin is route or twin.state is State.UNPROVEN:
                twin.probe_at = now + route.probe_delay
        if self._may_probe():
            self._wake_by(now)

    # Probes.

    def _may_probe(self) -> bool:
        return len(self.routes) > 1 or self.routes[0].version is not None

    def _probe_all(self, now: float) -> None:
        if not self._may_probe() or now < self._probed_all_at + _PROBE_ALL_INTERVAL:
            return

        self._probed_all_at = now
        for route in self.routes:
            if not (route.is_responding and _is_usable(route, now)):  # Requests can use the others anyway.
                route.probe_at = now
                route.rests_until = LONG_AGO
        self._wake_by(now)

    def _due_probes(self, now: float) -> Iterator[Probe]:
        if not self._may_probe():
            return

        covered = self._covered()
        for route in self.routes:
            is_spare = route.state is State.UNPROVEN and route in covered
            if route.probes == 0 and not is_spare and self._is_due(route.probe_at, now):
                route.probe_at = NEVER
                yield _start_probe(route, now)

    def _answered(self, probe: Probe, answer: Answer, now: float) -> None:
        """Take an answer that has the proof, if the route needs one."""
        route = probe.route
        self.responded(route, now, answer.version)

        if route.member is not None:
            is_alone = not any(_is_up(other, now) for other in self.routes if other is not route)
            if answer.broker != route.member.id and not is_alone:
                route.proven_until = LONG_AGO
                return
            route.receiver = answer.broker or ""
            route.proven_until = now + _PROOF_LIFETIME

        if answer.is_unready:
            if route.state is State.UP and (route.is_direct or route.kind is Kind.LEARNED):
                self._take_down(route, now, "it is not ready", is_responding=True)
                route.is_only_unready = True
        elif probe.began >= route.down_at and now >= route.rests_until:
            route.state = State.UP
            route.probe_at = NEVER
            route.probe_delay = 0.0

    # Silence.

    def _advance_check(self, route: Route, has_several: bool, now: float) -> Iterator[Action]:
        if route.check is not None:
            yield from self._continue_check(route, route.check, now)

        if route.check is None and route.waiting and has_several and self._is_due(route.quiet_since + _QUIET, now):
            route.check = Check(now)
            self._wake_by(now + _REPEAT_AFTER)
            yield _start_probe(route, now)

    def _continue_check(self, route: Route, check: Check, now: float) -> Iterator[Action]:
        if check.repeated_at == NEVER:
            if not self._is_due(check.began + _REPEAT_AFTER, now):
                return
            check.repeated_at = now
            for each in [route, *self._witnesses(route, now)]:
                yield _start_probe(each, now)

        if check.verdict_at == NEVER:
            if self._is_due(check.repeated_at + PROBE_TIMEOUT, now):
                _end_check(route, now)
            return

        step = now - check.seen_at
        check.seen_at = now
        if step > _HELD_STEP:
            check.verdict_at = max(check.verdict_at + step, now + _GRACE_STEP)
        if not self._is_due(check.verdict_at, now):
            self._wake_by(now + _GRACE_STEP)
            return

        for twin in self._twins(route):
            _end_check(twin, now)
            self._take_down(twin, now, "it is silent", is_responding=False)
            yield Leave(twin)

    def _witnesses(self, suspect: Route, now: float) -> list[Route]:
        """Return the routes to other brokers that are most likely to answer."""
        covered = self._covered()
        others = [route for route in self.routes if route.identity != suspect.identity and route not in covered]
        others.sort(key=lambda route: (not _is_up(route, now), route.check is not None, -route.responded_at))
        return others[:_WITNESSES]

    def _witness(self, probe: Probe, now: float) -> None:
        """Start the last stage of the checks for which an answer shows that the client and its network work."""
        grace = max(_MIN_GRACE, _GRACE_FACTOR * (now - probe.began))
        for route in self.routes:
            check = route.check
            if check is None or check.verdict_at != NEVER or route.identity == probe.route.identity:
                continue
            if probe.began >= check.repeated_at:
                check.verdict_at = now + grace
                check.seen_at = now

    # The list of brokers.

    def _due_list_request(self, now: float) -> Iterator[ListRequest]:
        def due_at(route: Route) -> float:
            return max(route.list_from, self._asked_at + (_MIN_LIST_INTERVAL if route.wants_list else _LIST_INTERVAL))

        due = [route for route in self.routes if _can_list(route, now) and self._is_due(due_at(route), now)]
        if not due:
            return

        replaced = self._replaced()
        route = min(
            due, key=lambda each: (not each.wants_list, each.state is State.DOWN or each in replaced, each.asked_at)
        )
        route.wants_list = False
        route.list_from = NEVER
        route.asked_at = now
        self._asked_at = now
        self._wake_by(now + _MIN_LIST_INTERVAL)
        yield ListRequest(route)

    def _identify(self, route: Route, listing: Listing, endpoints: Endpoints, now: float) -> bool:
        """Note which broker a configured or resolved route leads to, and report whether it is direct."""
        own = listing.own
        if own is None and (route.is_direct or _has_same_ports(listing, endpoints)):
            return False

        route.advertised = ""
        route.is_direct = own is not None and _is_direct(listing, own, endpoints)
        if own is None or not route.is_direct:
            route.list_from = now + _INDIRECT_LIST_INTERVAL
            return False

        if route.kind is Kind.RESOLVED or not self._resolved_from(route):
            route.advertised = own.url
        if not self._has_direct:
            self._has_direct = True
            for other in self.routes[: self._configured]:
                if other.responded_at == LONG_AGO:
                    self.suspect(other, now)
        return True

    def _take(self, listing: Listing, origin: Address, now: float) -> None:
        earlier = {member.url: member for member in self.known.listing.members} if self.known else {}
        members = {member.url: member for member in listing.members}
        self.known = Knowledge(origin.url, listing)

        for route in self.routes:
            member = members.get(route.identity)
            if member is not None:
                self._hint(route, member, earlier.get(member.url), listing.challenge, now)
            elif route.advertised:
                route.unlisted_since = min(route.unlisted_since, now)
                self.suspect(route, now)

        taken = {route.advertised if route.kind is Kind.LEARNED else route.origin.url for route in self.routes}
        for member in listing.members:
            if member.url not in taken and member.proof:
                route = Route(Kind.LEARNED, _address_of(member, origin), origin, self._configured, probe_at=now)
                route.advertised = member.url
                route.member = member
                route.challenge = listing.challenge
                self._add(route)
        self._wake_by(now)

    def _hint(self, route: Route, member: Member, earlier: Member | None, challenge: str, now: float) -> None:
        """Apply a broker's entry to one of its routes."""
        route.unlisted_since = NEVER
        is_same = True
        if route.kind is Kind.LEARNED:
            route.member = member
            route.challenge = challenge
            is_same = member.id == route.receiver

        if member.is_ready and is_same:
            _renew_proof(route, now)
        else:
            self.suspect(route, now)

        is_news = earlier is None or (earlier.id, earlier.is_ready) != (member.id, member.is_ready)
        if is_news and member.is_ready and route.state is not State.UP:
            route.probe_at = now
            route.probe_delay = 0.0
            route.rests_until = LONG_AGO


def _is_usable(route: Route, now: float) -> bool:
    """Report whether a route may see the token."""
    return route.state is not State.UNPROVEN and (route.kind is not Kind.LEARNED or now < route.proven_until)


def _is_up(route: Route, now: float) -> bool:
    return route.state is State.UP and _is_usable(route, now)


def _is_kept(route: Route, prefer: str | None) -> bool:
    """Report whether a request stays with the broker that has spooled its queue, and is unready for that reason."""
    return route.is_only_unready and route.is_responding and _is_preferred(route, prefer)


def _is_preferred(route: Route, prefer: str | None) -> bool:
    return prefer in (route.address.name, route.advertised)


def _rank(route: Route, is_replaced: bool, affinity: str | None, prefer: str | None) -> tuple[int, bool, bytes, int]:
    is_preferred = _is_preferred(route, prefer)
    if route.state is State.UP:
        tier = 1 if is_replaced and not is_preferred else 0
    elif _is_kept(route, prefer):
        tier = 0
    else:
        tier = 1 if route.is_responding else 2

    weight = _weight(route.identity, affinity) if affinity else b""
    return tier, not is_preferred, weight, route.position


@functools.lru_cache(maxsize=4096)
def _weight(identity: str, affinity: str) -> bytes:
    """Rendezvous hashing moves only the names of a broker that comes or goes."""
    return hashlib.sha256(ascii((identity, affinity)).encode()).digest()


def _renew_proof(route: Route, now: float) -> None:
    if now < route.proven_until:
        route.proven_until = now + _PROOF_LIFETIME


def _start_probe(route: Route, now: float) -> Probe:
    route.probes += 1
    return Probe(route, now, route.challenge, route.member.proof if route.member else "")


def _longest_probe_delay(route: Route) -> float:
    is_absent = route.unlisted_since != NEVER or route.responded_at == LONG_AGO
    return _MAX_PROBE_DELAY_IF_ABSENT if is_absent else _MAX_PROBE_DELAY


def _end_check(route: Route, now: float) -> None:
    route.check = None
    route.quiet_since = now


def _can_list(route: Route, now: float) -> bool:
    if route.version is None or route.address.has_path:
        return False
    return _is_usable(route, now) and (route.state is State.UP or route.is_responding)


def _has_same_ports(listing: Listing, endpoints: Endpoints) -> bool:
    return (endpoints.remote_port, endpoints.local_port) == (listing.port, listing.client_port)


def _is_direct(listing: Listing, own: Member, endpoints: Endpoints) -> bool:
    remote = parse_ip(endpoints.remote_ip)
    if remote is None:
        return False
    if remote.is_loopback:
        return _has_same_ports(listing, endpoints)
    return endpoints.remote_port == own.port and remote in map(parse_ip, endpoints.own_ips)


def _address_of(member: Member, origin: Address) -> Address:
    """Return the address of a learned route. Under a name with TLS, an IP address needs a certificate for the name."""
    if origin.scheme == "https" and parse_ip(origin.host) is None and parse_ip(member.host) is not None:
        url = f"https://{origin.host}:{member.port}"
        return Address(url, member.url, "https", origin.host, member.port, ip=member.host)
    return Address(member.url, member.url, origin.scheme, member.host, member.port)

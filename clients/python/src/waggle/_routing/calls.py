"""The background requests: probes, requests for the list, and name lookups. None of them raises for a failure."""

import asyncio
import contextlib
import dataclasses
from collections.abc import Mapping

from .._broker import Broker
from .._exchange import Exchange, Response
from .._network import resolver
from ..errors import WaggleError
from .listing import MAX_LIST_BYTES, Endpoints, Listing, parse_ip, parse_listing
from .route import Answer
from .rules import PROBE_TIMEOUT

_PROBE_PATH = "/health/live"
_LIST_PATH = "/api/v1/brokers"
_LOOKUP_TIMEOUT = 10.0


def probe_exchange(challenge: str) -> Exchange:
    """Return a probe, which has no header that says anything about the client."""
    return _exchange(_PROBE_PATH, {"waggle-challenge": challenge} if challenge else {})


async def probe(broker: Broker, challenge: str) -> Answer | None:
    """Return the response to a probe."""
    response = await _send(broker, probe_exchange(challenge))
    return None if response is None else answer_of(response)


async def ask_for_list(broker: Broker, headers: Mapping[str, str]) -> tuple[Answer, Listing | None, Endpoints] | None:
    """Return the response, its list if it has a valid one, and the connection over which it came."""
    exchange = _exchange(_LIST_PATH, headers)
    response = await _send(broker, exchange)
    if response is None or exchange.endpoints is None:
        return None

    listing = None
    if response.status == 200:
        with contextlib.suppress(ValueError):
            listing = parse_listing(response.body, broker.address.scheme)

    endpoints = exchange.endpoints
    own = None if listing is None else listing.own
    remote = parse_ip(endpoints.remote_ip)
    if own is not None and own.port == endpoints.remote_port and remote is not None and not remote.is_loopback:
        endpoints = dataclasses.replace(endpoints, own_ips=tuple(await look_up(own.host)))
    return answer_of(response), listing, endpoints


async def look_up(host: str) -> list[str]:
    """Return the addresses of a host, or none."""
    try:
        return await asyncio.wait_for(resolver.addresses(host), _LOOKUP_TIMEOUT)
    except OSError:
        return []


def _exchange(path: str, headers: Mapping[str, str]) -> Exchange:
    return Exchange("GET", path, dict(headers), max_response_bytes=MAX_LIST_BYTES)


async def _send(broker: Broker, exchange: Exchange) -> Response | None:
    exchange.is_background = True
    try:
        return await broker.send(exchange, PROBE_TIMEOUT)
    except WaggleError:
        return None


def answer_of(response: Response) -> Answer:
    """Return what the rules need of a response."""
    headers = response.headers
    return Answer(
        status=response.status,
        version=headers.get("waggle-brokers"),
        receiver=headers.get("waggle-peer-receiver"),
        is_unready="waggle-unready" in headers,
        proof=headers.get("waggle-proof"),
        broker=headers.get("waggle-broker"),
    )

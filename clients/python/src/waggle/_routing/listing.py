"""The response of GET /api/v1/brokers. It decides where a token goes, so nothing in it is taken on trust."""

import ipaddress
import re
from dataclasses import dataclass
from typing import Any

from .._json import loads

MAX_LIST_BYTES = 1 << 20

_MAX_URL = 300
_LABEL = r"[A-Za-z0-9_-]{1,63}"
_URL = re.compile(
    rf"(https?)://(?:\[([0-9A-Fa-f.]*:[0-9A-Fa-f:.]+)\]|({_LABEL}(?:\.{_LABEL})*\.?)):([1-9][0-9]{{0,4}})"
)
# The system would read such a name as an IP address in another notation.
_NUMERIC_NAME = re.compile(r"(?i)(.*\.)?([0-9]+|0x[0-9a-f]*)\.?")
_HEADER_TEXT = re.compile(r"[!-~]{0,256}")

type IP = ipaddress.IPv4Address | ipaddress.IPv6Address


@dataclass(frozen=True, slots=True)
class Member:
    """A broker in the list."""

    id: str
    url: str
    host: str
    port: int
    is_ready: bool
    proof: str
    """It is empty for a broker that cannot prove itself."""


@dataclass(frozen=True, slots=True)
class Listing:
    """A list of brokers."""

    own_id: str
    """The ID of the broker that gave it."""
    port: int
    client_port: int
    challenge: str
    members: tuple[Member, ...]

    @property
    def own(self) -> Member | None:
        """The entry of the broker that gave the list."""
        return next((member for member in self.members if member.id == self.own_id), None)


@dataclass(frozen=True, slots=True)
class Endpoints:
    """The connection over which a list came, as the client sees it."""

    remote_ip: str
    remote_port: int
    local_port: int
    own_ips: tuple[str, ...] = ()
    """The addresses of the host that the responding broker advertises."""


def parse_listing(body: bytes, scheme: str) -> Listing:
    """Decode a list, without the entries whose URL is not `scheme://host:port`. Raises ValueError."""
    if len(body) > MAX_LIST_BYTES:
        raise ValueError("the list is too large")

    fields = loads(body)
    members: dict[str, Member] = {}
    for entry in _field(fields, "brokers", list):
        member = _parse_member(entry, scheme)
        if member is not None:
            members.setdefault(member.url, member)

    return Listing(
        own_id=_text(fields, "self"),
        port=_field(fields, "port", int),
        client_port=_field(fields, "clientPort", int),
        challenge=_text(fields, "challenge"),
        members=tuple(members.values()),
    )


def parse_ip(host: str) -> IP | None:
    """Return the address that a host is, or None for a name."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def _parse_member(entry: object, scheme: str) -> Member | None:
    broker_id = _text(entry, "id")
    url = _field(entry, "url", str)
    is_ready = _field(entry, "ready", bool)
    proof = _text(entry, "proof")

    parts = _URL.fullmatch(url) if len(url) <= _MAX_URL else None
    if parts is None or parts[1] != scheme or not broker_id:
        return None

    host = parts[2] or parts[3]
    port = int(parts[4])
    if port > 65535 or not _is_host(host):
        return None
    return Member(broker_id, url, host, port, is_ready, proof)


def _is_host(host: str) -> bool:
    address = parse_ip(host)
    if address is None:
        return ":" not in host and not _NUMERIC_NAME.fullmatch(host)
    return not address.is_unspecified


def _text(fields: object, name: str) -> str:
    value: str = _field(fields, name, str)
    if not _HEADER_TEXT.fullmatch(value):
        raise ValueError(f"{name} is not safe in a header")
    return value


def _field(fields: object, name: str, kind: type) -> Any:
    if not isinstance(fields, dict) or type(fields.get(name)) is not kind:
        raise ValueError(f"{name} is missing or has another type")
    return fields[name]

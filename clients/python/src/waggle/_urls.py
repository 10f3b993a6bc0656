"""The URLs that an application gives its client."""

import base64
import ipaddress
import os
import re
import ssl
from collections.abc import Sequence
from urllib.parse import quote, unquote, urlsplit

lazy import certifi

from ._routing.route import Address
from .errors import InvalidRequestError

ESCAPING = "percent-encode special characters in a password: @ as %40, / as %2F, ? as %3F, # as %23, a comma as %2C"

_DEFAULT_PORTS = {"http": 80, "https": 443}


def addresses_of(urls: Sequence[str]) -> list[Address]:
    """Parse a list. An entry with an @ but no scheme may be the rest of the entries before it."""
    is_rest = [isinstance(url, str) and "@" in url and not re.match(r"(?i)\s*https?://", url) for url in urls]
    return [_address_of(url, f"broker {n}" if any(is_rest[n:]) else None) for n, url in enumerate(urls, 1)]


def default_tls(addresses: Sequence[Address]) -> ssl.SSLContext:
    """Return a context for all connections. Loading the certificates is slow, so only an https URL causes it."""
    if not any(address.scheme == "https" for address in addresses):
        return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    file = os.environ.get("SSL_CERT_FILE")
    directory = os.environ.get("SSL_CERT_DIR")
    if directory and not file:
        return ssl.create_default_context(capath=directory)
    return ssl.create_default_context(cafile=file or certifi.where())


def _address_of(text: str, alias: str | None) -> Address:
    """`alias` replaces the URL in responses and errors, if that may be the beginning of a password."""
    try:
        return _parse_url(text, alias)
    except ValueError:  # Its text may quote a password.
        raise InvalidRequestError(
            "a broker URL must look like http://host:6632 or https://host/prefix, without a query or fragment; "
            f"{ESCAPING}"
        ) from None


def _parse_url(text: str, alias: str | None) -> Address:
    if not isinstance(text, str) or not text.strip().isprintable() or "?" in text or "#" in text:
        raise ValueError

    text = text.strip()
    parts = urlsplit(text if "://" in text else f"http://{text}")
    # An "@" in the path is the rest of a password that has a slash.
    if parts.scheme not in _DEFAULT_PORTS or not parts.hostname or parts.port == 0 or "@" in parts.path:
        raise ValueError

    host = parts.hostname
    if not host.isascii() or not all(0 < len(label) < 64 for label in host.split(".")):  # The codec's import is slow.
        host = host.encode("idna").decode()
    if re.fullmatch(r"(\d+\.){3}\d+", host):
        ipaddress.IPv4Address(host)

    authority = f"[{host}]" if ":" in host else host
    port = parts.port or _DEFAULT_PORTS[parts.scheme]
    if port != _DEFAULT_PORTS[parts.scheme]:
        authority += f":{port}"

    path = quote(parts.path.rstrip("/"), safe="/%:!$&'()*+,;=")
    url = f"{parts.scheme}://{authority}{path}"
    has_credentials = parts.username or parts.password
    credentials = unquote(f"{parts.username}:{parts.password or ''}") if has_credentials else ""
    return Address(
        url=url,
        name=alias or url,
        scheme=parts.scheme,
        host=host,
        port=port,
        has_path=bool(path),
        basic_credentials=base64.b64encode(credentials.encode()).decode(),
        is_secret=alias is not None,
    )

"""The URLs that an application gives its client."""

import base64
import re
import ssl
from collections.abc import Sequence

import httpx

from ._routing.route import Address
from .errors import InvalidRequestError

ESCAPING = "percent-encode special characters in a password: @ as %40, / as %2F, ? as %3F, # as %23, a comma as %2C"


def addresses_of(urls: Sequence[str]) -> list[Address]:
    """Parse a list. An entry with an @ but no scheme may be the rest of the entries before it."""
    is_rest = [isinstance(url, str) and "@" in url and not re.match(r"(?i)\s*https?://", url) for url in urls]
    return [_address_of(url, f"broker {n}" if any(is_rest[n:]) else None) for n, url in enumerate(urls, 1)]


def default_tls(addresses: Sequence[Address]) -> ssl.SSLContext:
    """Return a context for all connections. Without one, httpx loads the certificates for each, even a plain one."""
    if any(address.scheme == "https" for address in addresses):
        return httpx.create_ssl_context()
    return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def _address_of(text: str, alias: str | None) -> Address:
    """`alias` replaces the URL in responses and errors, if that may be the beginning of a password."""
    parsed = _parse_url(text)
    url = str(parsed.copy_with(userinfo=b"")).rstrip("/")
    credentials = f"{parsed.username}:{parsed.password}" if parsed.userinfo else ""
    return Address(
        url=url,
        name=alias or url,
        scheme=parsed.scheme,
        host=parsed.raw_host.decode(),
        port=parsed.port or (443 if parsed.scheme == "https" else 80),
        has_path=bool(parsed.raw_path.strip(b"/")),
        basic_credentials=base64.b64encode(credentials.encode()).decode(),
        is_secret=alias is not None,
    )


def _parse_url(text: str) -> httpx.URL:
    """Parse a base URL. The error does not quote it, because it may have a password."""
    problem = InvalidRequestError(
        f"a broker URL must look like http://host:6632 or https://host/prefix, without a query or fragment; {ESCAPING}"
    )
    if not isinstance(text, str):
        raise problem

    text = text.strip()
    try:
        url = httpx.URL(text if "://" in text else f"http://{text}")
        has_address = bool(url.host) and 0 < (80 if url.port is None else url.port) < 65536
    except httpx.InvalidURL, ValueError:
        raise problem from None

    # An "@" in the path is the rest of a password that has a slash.
    if url.scheme not in ("http", "https") or not has_address or "?" in text or "#" in text or b"@" in url.raw_path:
        raise problem
    return url

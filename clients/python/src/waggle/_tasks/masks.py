"""Finds the secrets that Pydantic has replaced with asterisks."""

from collections import abc
from typing import Any

from . import parts

_MASK = "**********"
_PLAIN = frozenset({str, int, float, bool})


def find(sent: Any, received: Any, path: str) -> abc.Iterator[str]:
    """Yield the path of each secret whose receiver gets its mask."""
    if sent is received or type(sent) in _PLAIN:
        return

    if hasattr(sent, "get_secret_value"):
        arrived = received.get_secret_value() if hasattr(received, "get_secret_value") else received
        if arrived != sent.get_secret_value() and arrived in (_MASK, _MASK.encode(), str(sent)):
            yield path
        return

    for step, part, counterpart in parts.pairs(sent, received):
        yield from find(part, counterpart, path + step)

"""A model of the key-value store, whose keys expire on the simulated clock."""

import itertools
import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any

from .._duration import format_time
from .._json import dumps, loads
from .._tasks.api import Row
from ..errors import InvalidRequestError, TooLargeError

_NAMESPACE = re.compile(r"[a-z0-9._-]{1,64}")
_MAX_KEY_BYTES = 512
_MAX_VALUE_BYTES = 64 << 10
_MAX_PAGE = 1000


@dataclass(frozen=True)
class _Entry:
    value: Any
    version: int
    updated_at: datetime
    expires_at: datetime | None


class ModelKV:
    """Responds to the requests of `KV`. Its user provides the locking."""

    def __init__(self, clock: Callable[[], datetime]) -> None:
        self._clock = clock
        self._entries: dict[tuple[str, str], _Entry] = {}
        self._versions = itertools.count(1)

    def apply(self, operation: Row) -> Row:
        """Return the result of one operation."""
        namespace = _check_namespace(operation["ns"])
        if operation["op"] == "getMany":
            entries = {key: self._find(namespace, _check_key(key)) for key in operation["keys"]}
            rows = [_row(key, entry) for key, entry in entries.items() if entry is not None]
            return {"rows": rows, "missing": [key for key, entry in entries.items() if entry is None]}

        key = _check_key(operation["key"])
        entry = self._find(namespace, key)
        reason = _obstacle(operation, entry)
        if reason is None:
            entry = self._write(namespace, key, operation, entry)

        state = {} if entry is None else {"value": entry.value, "version": entry.version}
        return {"key": key, "applied": reason is None, "reason": reason, **state}

    def page(self, request: Row) -> Row:
        """Return a page of a namespace's entries."""
        namespace = _check_namespace(request["namespace"])
        rows = []
        for key in sorted(key for each, key in self._entries if each == namespace):
            entry = self._find(namespace, key)
            if entry is not None and key.startswith(request["prefix"]) and key > request["after"]:
                rows.append(_row(key, entry))

        limit = min(max(request["limit"], 1), _MAX_PAGE)
        return {"rows": rows[:limit], "nextAfter": rows[limit - 1]["key"] if len(rows) > limit else None}

    def _find(self, namespace: str, key: str) -> _Entry | None:
        entry = self._entries.get((namespace, key))
        if entry is not None and entry.expires_at is not None and entry.expires_at <= self._clock():
            return None
        return entry

    def _write(self, namespace: str, key: str, operation: Row, entry: _Entry | None) -> _Entry | None:
        if operation["op"] == "delete":
            return self._entries.pop((namespace, key))

        is_increment = operation["op"] == "incr"
        value = _sum(operation, entry) if is_increment else operation["value"]
        if len(dumps(value).encode()) > _MAX_VALUE_BYTES:
            raise TooLargeError("a value must have at most 64 KiB of JSON", status=413, code="payload_too_large")

        now = self._clock()
        expires_at = now + timedelta(seconds=operation["ttlSeconds"]) if "ttlSeconds" in operation else None
        if is_increment and entry is not None:
            expires_at = entry.expires_at

        self._entries[namespace, key] = _Entry(value, next(self._versions), now, expires_at)
        return self._entries[namespace, key]


def _obstacle(operation: Row, entry: _Entry | None) -> str | None:
    """Return why a write is not applied."""
    expected = 0 if operation["op"] == "putIfAbsent" else operation.get("expect")
    if entry is None and (expected or operation["op"] == "delete"):
        return "absent"
    if entry is not None and expected not in (None, entry.version):
        return "exists" if expected == 0 else "version"
    if operation["op"] != "incr":
        return None

    if entry is not None and type(entry.value) not in (int, float):
        return "type"
    total = _sum(operation, entry)
    return None if operation.get("min", total) <= total <= operation.get("max", total) else "limit"


def _sum(operation: Row, entry: _Entry | None) -> Any:
    """Add as the broker does, where 0.1 and 0.2 give 0.3."""
    value = 0 if entry is None else entry.value
    delta = operation["delta"]
    if isinstance(value, int) and isinstance(delta, int):
        return value + delta
    return loads(str(Decimal(str(value)) + Decimal(str(delta))))


def _row(key: str, entry: _Entry) -> Row:
    return {
        "key": key,
        "value": entry.value,
        "version": entry.version,
        "updatedAt": format_time(entry.updated_at),
        "expiresAt": None if entry.expires_at is None else format_time(entry.expires_at),
    }


def _check_namespace(namespace: str) -> str:
    if not _NAMESPACE.fullmatch(namespace):
        raise InvalidRequestError("a namespace must have up to 64 characters from a-z 0-9 . _ -", status=400)
    return namespace


def _check_key(key: str) -> str:
    if len(key.encode()) > _MAX_KEY_BYTES:
        raise InvalidRequestError(f"a key must have at most {_MAX_KEY_BYTES} bytes", status=400)
    return key

"""The key-value store."""

import math
from collections.abc import Coroutine, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from ._duration import Duration, parse_optional_time, parse_time, seconds
from ._eager import eager
from ._json import dumps
from ._message import check_name
from ._page import Page, read_page
from ._transport import Response
from .errors import InvalidRequestError
lazy from ._client import AsyncClient, Client

_MAX_KEYS_PER_REQUEST = 1024


@dataclass(frozen=True)
class KVEntry:
    """A key and its value."""

    key: str
    """The key within its namespace."""
    value: Any = field(repr=False)
    """The JSON value."""
    version: int
    """For `if_version`. Versions are random, so compare them only for equality."""
    updated_at: datetime
    """When the key was last written."""
    expires_at: datetime | None
    """When the key expires, or None if it does not."""


@dataclass(frozen=True)
class KVResult:
    """The outcome of a write, or of a read in a transaction. It is true if `applied` or `found` is."""

    key: str
    """The key within its namespace."""
    applied: bool
    """Whether a write took effect."""
    found: bool
    """Whether a read found the key."""
    value: Any = field(repr=False)
    """The key's value after the operation, or the deleted value. None if there is none."""
    version: int
    """The version of that value, or 0 if there is none."""
    reason: Literal["exists", "absent", "version", "limit", "type"] | None
    """Why a write was not applied."""

    def __bool__(self) -> bool:
        return self.applied or self.found


def encode_operation(op: str, namespace: str, key: str, **fields: object) -> str:
    """Encode an operation on one key, without the fields that are None. A `value` may be None."""
    present = {name: value for name, value in fields.items() if value is not None or name == "value"}
    return dumps({"op": op, "ns": namespace, "key": check_name(key, "the key"), **present})


def expiry_fields(ttl: Duration | None) -> dict[str, object]:
    """Return the expiry of a write, rounded up to seconds."""
    if ttl is None:
        return {"forever": True}

    whole_seconds = math.ceil(seconds(ttl, "ttl"))
    if whole_seconds == 0:
        raise InvalidRequestError("ttl must be more than 0, or None for a key that does not expire")
    return {"ttlSeconds": whole_seconds}


def read_result(fields: Mapping[str, Any]) -> KVResult:
    """Decode the result of an operation on one key."""
    return KVResult(
        key=fields["key"],
        applied=fields.get("applied", False),
        found=fields.get("found", False),
        value=fields.get("value"),
        version=fields.get("version") or 0,
        reason=fields.get("reason"),
    )


class AsyncKV:
    """One namespace of the key-value store. Get one from `AsyncClient.kv`.

    A write is not repeated once it may have been applied; the error then has `outcome_unknown`.
    """

    def __init__(self, client: AsyncClient, namespace: str) -> None:
        self._client = client
        self.namespace = check_name(namespace, "the namespace")

    async def get(self, key: str) -> KVEntry | None:
        """Return a key's entry, or None if it does not exist."""
        entries = await self.get_many([key])
        return entries.get(key)

    @eager
    def get_many(self, keys: Iterable[str]) -> Coroutine[Any, Any, dict[str, KVEntry]]:
        """Return the entries of the keys that exist. Beyond 1,024 keys or 4 MiB, this takes several snapshots."""
        return self._get_many(_distinct_keys(keys))

    async def _get_many(self, unread: Sequence[str]) -> dict[str, KVEntry]:
        entries: dict[str, KVEntry] = {}
        while unread:
            operation = dumps({"op": "getMany", "ns": self.namespace, "keys": unread[:_MAX_KEYS_PER_REQUEST]})
            response = await self._post("/api/v1/kv", f"[{operation}]", repeatable=True)
            found, missing = response.read(_read_many)
            entries |= found

            rest = [key for key in unread if key not in found and key not in missing]
            if len(rest) == len(unread):
                raise response.malformed()
            unread = rest
        return entries

    async def list(self, prefix: str = "", *, after: str | None = None, limit: int = 100) -> Page[KVEntry]:
        """Return up to `limit` entries, at most 1,000, whose keys have the prefix and come after `after`."""
        body = dumps({"namespace": self.namespace, "prefix": prefix, "after": after or "", "limit": limit})
        response = await self._post("/api/v1/resources/kv/list", body, repeatable=True)
        return response.read(_read_list)

    @eager
    def put(
        self, key: str, value: Any, *, ttl: Duration | None = None, if_version: int | None = None
    ) -> Coroutine[Any, Any, KVResult]:
        """Set a key to a JSON value of up to 64 KiB.

        The key expires after `ttl`, by default never. With `if_version`, it must have that version.
        """
        return self._apply(_encode_put("put", self.namespace, key, value, ttl, if_version))

    @eager
    def put_if_absent(self, key: str, value: Any, *, ttl: Duration | None = None) -> Coroutine[Any, Any, KVResult]:
        """Set a key unless it exists."""
        return self._apply(_encode_put("putIfAbsent", self.namespace, key, value, ttl, None))

    async def increment(
        self,
        key: str,
        delta: float = 1,
        *,
        ttl: Duration | None = None,
        min: float | None = None,
        max: float | None = None,
    ) -> KVResult:
        """Add to a number, unless the sum would be outside `min` and `max`.

        A missing key counts as 0. `ttl` applies only when the key is created.
        """
        return await self._write("incr", key, delta=delta, min=min, max=max, **expiry_fields(ttl))

    async def delete(self, key: str, *, if_version: int | None = None) -> KVResult:
        """Remove a key. With `if_version`, it must have that version."""
        return await self._write("delete", key, expect=if_version)

    async def _write(self, op: str, key: str, **fields: object) -> KVResult:
        return await self._apply(encode_operation(op, self.namespace, key, **fields))

    async def _apply(self, operation: str) -> KVResult:
        response = await self._post("/api/v1/kv", f"[{operation}]", repeatable=False)
        return response.read(lambda body: read_result(body["results"][0]))

    async def _post(self, path: str, body: str, repeatable: bool) -> Response:
        return await self._client._transport.request(
            "POST",
            path,
            body=body,
            affinity=self.namespace,
            repeatable=repeatable,
            has_receipt=not repeatable,
            limited=True,
        )


class KV:
    """The blocking form of AsyncKV. Get one from `Client.kv`."""

    def __init__(self, client: Client, namespace: str) -> None:
        self._client = client
        self.namespace = check_name(namespace, "the namespace")

    def get(self, key: str) -> KVEntry | None:
        """Return a key's entry, or None if it does not exist."""
        return self._client._call(lambda client: client.kv(self.namespace).get(key))

    def get_many(self, keys: Iterable[str]) -> dict[str, KVEntry]:
        """Return the entries of the keys that exist. See AsyncKV.get_many."""
        distinct = _distinct_keys(keys)
        return self._client._call(lambda client: client.kv(self.namespace).get_many(distinct))

    def list(self, prefix: str = "", *, after: str | None = None, limit: int = 100) -> Page[KVEntry]:
        """Return a page of entries. See AsyncKV.list."""
        return self._client._call(lambda client: client.kv(self.namespace).list(prefix, after=after, limit=limit))

    def put(self, key: str, value: Any, *, ttl: Duration | None = None, if_version: int | None = None) -> KVResult:
        """Set a key. See AsyncKV.put."""
        return self._apply(_encode_put("put", self.namespace, key, value, ttl, if_version))

    def put_if_absent(self, key: str, value: Any, *, ttl: Duration | None = None) -> KVResult:
        """Set a key unless it exists."""
        return self._apply(_encode_put("putIfAbsent", self.namespace, key, value, ttl, None))

    def increment(
        self,
        key: str,
        delta: float = 1,
        *,
        ttl: Duration | None = None,
        min: float | None = None,
        max: float | None = None,
    ) -> KVResult:
        """Add to a number. See AsyncKV.increment."""
        return self._client._call(
            lambda client: client.kv(self.namespace).increment(key, delta, ttl=ttl, min=min, max=max)
        )

    def delete(self, key: str, *, if_version: int | None = None) -> KVResult:
        """Remove a key. With `if_version`, it must have that version."""
        return self._client._call(lambda client: client.kv(self.namespace).delete(key, if_version=if_version))

    def _apply(self, operation: str) -> KVResult:
        """Take an encoded operation, because the loop's thread may run after an interrupted call has ended."""
        return self._client._call(lambda client: client.kv(self.namespace)._apply(operation))


def _encode_put(op: str, namespace: str, key: str, value: Any, ttl: Duration | None, if_version: int | None) -> str:
    return encode_operation(op, namespace, key, value=value, expect=if_version, **expiry_fields(ttl))


def _distinct_keys(keys: Iterable[str]) -> list[str]:
    if isinstance(keys, str):
        raise InvalidRequestError("get_many takes a list of keys; use get for one key")
    return list(dict.fromkeys(check_name(key, "the key") for key in keys))


def _read_many(body: Mapping[str, Any]) -> tuple[dict[str, KVEntry], set[str]]:
    result = body["results"][0]
    return {row["key"]: _read_entry(row) for row in result["rows"]}, set(result["missing"])


def _read_list(body: Mapping[str, Any]) -> Page[KVEntry]:
    # This route also shows expired keys that have not been deleted yet.
    rows = [row for row in body["rows"] if not row.get("expired")]
    return read_page({**body, "rows": rows}, "rows", _read_entry)


def _read_entry(fields: Mapping[str, Any]) -> KVEntry:
    return KVEntry(
        key=fields["key"],
        value=fields["value"],
        version=fields["version"],
        updated_at=parse_time(fields["updatedAt"]),
        expires_at=parse_optional_time(fields.get("expiresAt")),
    )

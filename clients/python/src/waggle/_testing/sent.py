"""A message, read back from what a client would send to a broker."""

import base64
import builtins
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .._duration import parse_optional_time
from .._json import dumps


@dataclass(frozen=True, kw_only=True)
class SentMessage:
    """A message that a recording client has accepted."""

    queue: str
    """The name of the queue."""
    data: Any
    """The payload as a handler would receive it, so a dataclass is a dict."""
    bytes: builtins.bytes
    """The encoded payload."""
    key: str | None
    """The key, if it has one."""
    headers: dict[str, str]
    """The headers."""
    schema_version: int | None
    """The version of the payload's format, if it has one."""
    partition: str | None
    """The partition, if one was given or follows from the transaction ID."""
    transaction_id: str
    """The given or generated deduplication key."""
    delay: float | None
    """The delay in seconds, if it has one."""
    deliver_at: datetime | None
    """The time of its delivery, if it has one."""


def read_item(fields: dict[str, Any]) -> SentMessage:
    """Return the message for an item of a push."""
    if "payloadBase64" in fields:
        encoded = base64.b64decode(fields["payloadBase64"])
    else:
        encoded = dumps(fields["payload"]).encode()

    return SentMessage(
        queue=fields["queue"],
        data=fields.get("payload", encoded),
        bytes=encoded,
        key=fields.get("key"),
        headers=fields.get("headers", {}),
        schema_version=fields.get("schemaVersion"),
        partition=fields.get("partition"),
        transaction_id=fields["transactionId"],
        delay=fields["delayMs"] / 1000 if "delayMs" in fields else None,
        deliver_at=parse_optional_time(fields.get("deliverAt")),
    )

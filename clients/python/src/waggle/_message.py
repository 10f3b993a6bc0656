"""Messages to send: their options, their encoding and their results."""

import base64
import os
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime
from typing import Any, Literal, TypedDict

from ._duration import Duration, format_time, milliseconds
from ._json import dumps, utf8
from ._known import check_known
from ._refusal import broker_too_old
from .errors import InvalidRequestError, UnsupportedError

SPREAD_PARTITIONS = 16
"""The number of partitions for messages without a key or partition."""


class Metadata(TypedDict, total=False):
    """The options that every kind of message has. Message describes them."""

    key: str | None
    headers: Mapping[str, str] | None
    schema_version: int | None
    partition: str | None


class SendOptions(Metadata, total=False):
    """The keyword arguments of `send`. Message describes them."""

    transaction_id: str | None
    delay: Duration | None
    deliver_at: datetime | None


@dataclass(frozen=True)
class Message[T = Any]:
    """A payload and its options, for `send_many`. All options are absent by default."""

    data: T = field(repr=False)
    """A JSON value or a dataclass. bytes, bytearray and memoryview are sent as a binary payload."""
    _: KW_ONLY
    key: str | None = None
    """Keeps the message in order with others that have this key. Up to 1,024 bytes."""
    headers: Mapping[str, str] | None = field(default=None, repr=False)
    """Up to 64 headers, of 16 KiB in all."""
    schema_version: int | None = None
    """The version of the payload's format, from 1."""
    partition: str | None = None
    """Selects the partition, instead of the key."""
    transaction_id: str | None = None
    """Replaces the generated ID, so that a repeated send is dropped as a duplicate."""
    delay: Duration | None = None
    """Postpones the delivery by up to 90 days. 0 means no delay."""
    deliver_at: datetime | None = None
    """Postpones the delivery until a time, which must have a time zone."""


@dataclass(frozen=True)
class SendResult:
    """What became of a message. With every status, the message is durable."""

    status: Literal["queued", "duplicate", "buffered", "scheduled"]
    """A "buffered" message is in a broker's spool, and a "scheduled" one waits as a timer."""
    transaction_id: str
    """The given or generated deduplication key."""
    message_id: str
    """The ID that the broker assigned."""
    timer_key: str | None = None
    """The timer of a delayed message, for `client.timers(queue).cancel`."""


@dataclass(slots=True, eq=False)
class Item:
    """An encoded message."""

    json: bytes
    transaction_id: str
    delayed: bool
    binary: bool
    placed: bool
    """Whether a key or a partition says where the message goes."""
    key: str | None = None
    partition: str | None = None

    def place(self, partition: int) -> None:
        """Give the message a partition unless it has one. Retries keep it, because deduplication is per partition."""
        if not self.placed:
            self.json = b'{"partition":"%d",%b' % (partition, self.json[1:])
            self.partition = str(partition)
            self.placed = True

    def place_in(self, partition: str) -> None:
        """Do the same for a partition with any name."""
        if not self.placed:
            self.json = b'{"partition":%b,%b' % (dumps(partition).encode(), self.json[1:])
            self.partition = partition
            self.placed = True


def message_of[T = Any](data: T, options: SendOptions) -> Message[T]:
    """Return the message for the keyword arguments of a send. Raises InvalidRequestError for an unknown one."""
    check_known(options, SendOptions)
    return Message(data, **options)


def encode_item(queue: str, message: Message[Any], generated_id: str | None = None) -> Item:
    """Encode a message as an item of a push. Raises InvalidRequestError.

    `generated_id` replaces the random transaction ID. Unlike the message's own, it does not select the partition.
    """
    transaction_id = generated_id or transaction_id_of(message)
    timing = timing_fields(message)
    if timing.get("delayMs") == 0:
        timing = {}

    fields = {"queue": queue, "transactionId": transaction_id, **metadata_fields(message), **timing}
    json = with_payload(fields, message.data).encode()

    placed = "key" in fields or "partition" in fields
    item = Item(json, transaction_id, delayed=bool(timing), binary=is_binary(message.data), placed=placed)
    item.key = message.key or None
    item.partition = message.partition or None
    if message.transaction_id is not None and not placed:
        item.place(partition_of(transaction_id))
    return item


def transaction_id_of(message: Message[Any]) -> str:
    """Return the message's ID or a new one. A prefix with a counter would repeat itself after a fork."""
    if message.transaction_id is None:
        return os.urandom(16).hex()
    return check_name(message.transaction_id, "transaction_id")


def check_name(value: str, name: str) -> str:
    """Return a value that is text and not empty."""
    if not utf8(value, name):
        raise InvalidRequestError(f"{name} must not be empty")
    return value


def metadata_fields(message: Message[Any]) -> dict[str, object]:
    """Return the request fields for the options in Metadata. The broker checks their sizes."""
    fields: dict[str, object] = {}
    for name, text in (("key", message.key), ("partition", message.partition)):
        if text is not None and utf8(text, name):
            fields[name] = text

    headers = message.headers
    if headers:
        if not isinstance(headers, Mapping) or not all(isinstance(value, str) for value in headers.values()):
            raise InvalidRequestError("headers must map strings to strings")
        fields["headers"] = dict(headers)

    version = message.schema_version
    if version is not None:
        if isinstance(version, bool) or not isinstance(version, int) or not 0 < version < 1 << 32:
            raise InvalidRequestError("schema_version must be an integer from 1 to 4294967295")
        fields["schemaVersion"] = version
    return fields


def timing_fields(message: Message[Any]) -> dict[str, object]:
    """Return the request field for `delay` or `deliver_at`, if there is one."""
    if message.delay is not None and message.deliver_at is not None:
        raise InvalidRequestError("give either delay or deliver_at, not both")

    if message.delay is not None:
        return {"delayMs": milliseconds(message.delay, "delay")}
    if message.deliver_at is not None:
        return {"deliverAt": format_time(message.deliver_at, "deliver_at")}
    return {}


def is_binary(data: object) -> bool:
    """Report whether a payload is sent as bytes."""
    return isinstance(data, bytes | bytearray | memoryview)


def with_payload(fields: Mapping[str, object], data: Any) -> str:
    """Return the JSON object of some fields and a payload, which may use the full nesting depth."""
    if is_binary(data):
        payload = f'"payloadBase64":"{base64.b64encode(bytes(data)).decode()}"'
    else:
        payload = f'"payload":{dumps(data)}'
    return f"{dumps(fields)[:-1]},{payload}}}"


def shown_payload(value: Any, wire: Mapping[str, Any] | None) -> Any:
    """Return the payload for the JSON value that a response shows."""
    if wire and wire.get("encoding") == "base64":
        return base64.b64decode(value["base64"])
    return value


def delay_ignored() -> UnsupportedError:
    """Return the error for a delayed message whose result names no timer."""
    return broker_too_old("it ignored the delay and stored the message, so do not send it again", "delay_ignored")


def partition_of(transaction_id: str) -> int:
    """Return the partition of a message without a key. It is the same in every client and release."""
    return (_murmur2(transaction_id.encode()) & 0x7FFFFFFF) % SPREAD_PARTITIONS


def _murmur2(data: bytes) -> int:
    """Return the 32-bit MurmurHash2 with Kafka's seed."""

    def mix(word: int) -> int:
        return (word * 0x5BD1E995) & 0xFFFFFFFF

    digest = 0x9747B28C ^ len(data)
    tail = len(data) - len(data) % 4
    for start in range(0, tail, 4):
        word = mix(int.from_bytes(data[start : start + 4], "little"))
        digest = mix(digest) ^ mix(word ^ (word >> 24))

    if tail < len(data):
        digest = mix(digest ^ int.from_bytes(data[tail:], "little"))

    digest = mix(digest ^ (digest >> 13))
    return digest ^ (digest >> 15)

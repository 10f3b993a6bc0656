"""The decoder of pop responses in the compact encoding, versions 1 to 3; see docs/reference/compact.md."""

import enum
from dataclasses import dataclass

V1 = "application/vnd.waggle.compact.v1"
V2 = "application/vnd.waggle.compact.v2"
V3 = "application/vnd.waggle.compact.v3"

# The memory of a message apart from its variable parts, and of one header.
_MESSAGE_OVERHEAD = 500
_HEADER_OVERHEAD = 150

# The places of a number's seven-bit groups.
_SHIFTS = tuple(range(0, 70, 7))

# The flags of a wire block.
_ENCODING, _KEY, _HEADERS, _TIMESTAMP, _ATTRIBUTES = 1, 2, 4, 8, 16


class DecodeError(ValueError):
    """The response is truncated or malformed."""


class Encoding(enum.IntEnum):
    """What a payload's bytes are."""

    JSON = 0
    TEXT = 1
    BINARY = 2
    NULL = 3


@dataclass(slots=True)
class Message:
    """A leased message whose payload has not been parsed."""

    partition: str
    partition_id: str
    offset: int | None
    id: str
    transaction_id: str
    created_micros: int
    attempt: int
    schema_version: int
    key: str
    headers: dict[str, str]
    encoding: Encoding
    # The key that orders the message. It need not be text, and an empty one differs from none.
    order_key: bytes | None
    payload: bytes
    # The approximate memory of the message.
    size: int
    # The earlier deliveries that were not failures, such as snoozes.
    uncounted_attempts: int = 0


@dataclass(slots=True)
class Pop:
    """A pop response."""

    # A JSON array, or empty if the request had no acks.
    ack_results: bytes
    delivery: str
    lease_id: str
    group: str
    messages: list[Message]


def decode_pop(body: bytes, version: int) -> Pop:
    """Decode a response. Every step consumes input, so time and memory are linear in its length."""
    try:
        return _read_pop(body, version)
    except IndexError:
        raise DecodeError("the response is truncated") from None


def _read_pop(body: bytes, version: int) -> Pop:
    reader = _Reader(body)
    ack_results = reader.field() if version >= 2 else b""
    delivery = reader.text() if version >= 2 else ""
    pop = Pop(ack_results, delivery or "partition", reader.uuid(), reader.text(), [])
    total = reader.number()

    while reader.position < len(body):
        reader.field()  # the queue
        partition = reader.text()
        partition_id = reader.uuid()
        for _ in range(reader.number()):
            offset = reader.number() if delivery else None
            pop.messages.append(_read_message(reader, version, partition, partition_id, offset))

    if len(pop.messages) != total:
        raise DecodeError(f"the response announces {total} messages and has {len(pop.messages)}")
    return pop


class _Reader:
    def __init__(self, body: bytes) -> None:
        self._body = body
        self.position = 0

    def take(self, length: int) -> bytes:
        start = self.position
        self.position += length
        if self.position > len(self._body):
            raise DecodeError("the response is truncated")
        return self._body[start : self.position]

    def number(self) -> int:
        value = 0
        for shift in _SHIFTS:
            byte = self._body[self.position]
            self.position += 1
            if byte < 0x80:
                return value | byte << shift
            value |= (byte & 0x7F) << shift
        raise DecodeError("a number is longer than ten bytes")

    def field(self) -> bytes:
        length = self.number()
        return self.take(length) if length else b""

    def text(self) -> str:
        return self.field().decode(errors="replace")

    def uuid(self) -> str:
        digits = self.take(16).hex()
        return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"


def _read_message(reader: _Reader, version: int, partition: str, partition_id: str, offset: int | None) -> Message:
    start = reader.position
    message_id = reader.uuid()
    transaction_id = reader.text()
    reader.field()  # the trace ID
    reader.field()  # the producer
    created_micros = reader.number()
    attempt = reader.number()
    schema_version = reader.number()
    key = reader.field()

    headers: dict[str, str] = {}
    while reader.number() == 1:
        name = reader.text()
        headers[name] = reader.text()

    encoding, wire_key = _read_wire(reader) if version >= 2 else (Encoding.JSON, None)
    payload = reader.field()
    uncounted_attempts = reader.number() if version >= 3 else 0

    return Message(
        partition=partition,
        partition_id=partition_id,
        offset=offset,
        id=message_id,
        transaction_id=transaction_id,
        created_micros=created_micros,
        attempt=attempt,
        schema_version=schema_version,
        key=key.decode(errors="replace"),
        headers=headers,
        encoding=encoding,
        order_key=key or wire_key,
        payload=payload,
        size=reader.position - start + _MESSAGE_OVERHEAD + _HEADER_OVERHEAD * len(headers),
        uncounted_attempts=uncounted_attempts,
    )


def _read_wire(reader: _Reader) -> tuple[Encoding, bytes | None]:
    """Return the encoding and the key of a wire block, and skip its other members."""
    flags = reader.number()
    if flags >= 2 * _ATTRIBUTES:
        raise DecodeError("a wire block has an unknown member")

    encoding = Encoding.JSON
    if flags & _ENCODING:
        number = reader.number()
        if number > Encoding.NULL:
            raise DecodeError("a payload has an unknown encoding")
        encoding = Encoding(number)

    key = reader.field() if flags & _KEY else None

    if flags & _HEADERS:
        for _ in range(reader.number()):
            reader.field()
            reader.take(max(reader.number() - 1, 0))

    if flags & _TIMESTAMP:
        reader.number()

    if flags & _ATTRIBUTES:
        # Three fields for each attribute, then the trace header and the dead-letter source.
        for _ in range(3 * reader.number() + 2):
            reader.field()

    return encoding, key

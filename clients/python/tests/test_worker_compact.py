"""The decoder of compact pops, against an encoder that follows docs/reference/compact.md, and the prefetch estimate."""

import os
import random
import time
import uuid

import pytest

from waggle._worker.compact import DecodeError, decode_pop
from waggle._worker.pace import Pace


def number(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + number(value >> 7)


def field(value):
    return number(len(value)) + value


def random_message(rng, version, has_offset):
    offset = rng.getrandbits(63) if has_offset else None
    message_id = uuid.UUID(bytes=rng.randbytes(16))
    key = rng.choice(["", "ké"])
    headers = {f"h{n}": "v" * rng.randrange(200) for n in range(rng.randrange(3))}
    payload = rng.randbytes(rng.randrange(300))

    body = number(offset) if has_offset else b""
    body += message_id.bytes + field(b"id") + field(b"trace") + field(b"") + number(10**15) + number(2) + number(7)
    body += field(key.encode())
    body += b"".join(b"\1" + field(name.encode()) + field(value.encode()) for name, value in headers.items()) + b"\0"

    flags = rng.randrange(32) & ~(2 if key else 0) if version == 2 else 0
    encoding = rng.randint(1, 3) if flags & 1 else 0
    wire_key = rng.randbytes(rng.randrange(3)) if flags & 2 else None
    members = [
        number(encoding),
        field(wire_key or b""),
        b"\2" + field(b"null") + b"\0" + field(b"two") + b"\3ab",
        number(rng.getrandbits(64)),
        b"\1" + field(b"name") + field(b"String") + field(b"v") + field(b"trace") + field(b""),
    ]
    if version == 2:
        body += number(flags) + b"".join(member for bit, member in enumerate(members) if flags >> bit & 1)

    return body + field(payload), (offset, str(message_id), headers, encoding, key.encode() or wire_key, payload)


def random_pop(rng):
    version = rng.choice([1, 2])
    delivery = rng.choice([b"", b"key"]) if version == 2 else b""
    partitions = b""
    expected = []
    for _ in range(rng.randint(1, 3)):
        messages = [random_message(rng, version, bool(delivery)) for _ in range(rng.randint(1, 3))]
        partitions += field(b"q") + field(b"p") + rng.randbytes(16) + number(len(messages))
        partitions += b"".join(body for body, _ in messages)
        expected += [values for _, values in messages]

    head = field(b"[]") + field(delivery) if version == 2 else b""
    return head + rng.randbytes(16) + field(b"g") + number(len(expected)) + partitions, version, expected


def test_random_pops_decode():
    rng = random.Random(1)
    for _ in range(300):
        body, version, expected = random_pop(rng)
        messages = decode_pop(body, version).messages

        assert [(m.offset, m.id, m.headers, m.encoding, m.order_key, m.payload) for m in messages] == expected


def test_every_truncation_is_refused():
    rng = random.Random(2)
    for _ in range(6):
        body, version, _ = random_pop(rng)
        for length in range(len(body)):
            with pytest.raises(DecodeError):
                decode_pop(body[:length], version)


def test_fuzz_mutated_pops():
    seconds = os.environ.get("WAGGLE_FUZZ_SECONDS")
    rng = random.Random(None if seconds else 3)
    deadline = time.monotonic() + float(seconds or 0.1)
    while time.monotonic() < deadline:
        body, version, _ = random_pop(rng)
        for _ in range(rng.randint(1, 4)):
            at = rng.randrange(len(body))
            body = body[:at] + rng.choice([b"", b"\xff" * 9, rng.randbytes(1)]) + body[at + rng.randrange(2) :]

        try:
            pop = decode_pop(body, version)
        except DecodeError:
            continue
        assert sum(len(message.payload) for message in pop.messages) < len(body), body.hex()


def test_prefetch_follows_the_handlers_and_is_bounded():
    slow, fast = Pace(), Pace()
    fast.observe_call(0)
    assert (slow.prefetch(200), fast.prefetch(200)) == (0, 1)

    for _ in range(3000):
        slow.observe_call(0.125)
        fast.observe_call(0)
    assert (slow.prefetch(200), fast.prefetch(200)) == (80, 2000)

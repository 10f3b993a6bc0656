"""The parser of the list of brokers."""

import json
import os
import random
import time

import httpx
import pytest

from waggle._routing.listing import MAX_LIST_BYTES, Listing, Member, parse_listing


def entry(**fields):
    return {"id": "a", "url": "https://10.0.0.1:6632", "ready": True, "proof": "9f", **fields}


def body(*entries, **fields):
    return json.dumps(
        {"self": "a", "port": 1, "clientPort": 2, "challenge": "K", "brokers": entries, **fields}
    ).encode()


@pytest.mark.parametrize(
    "url",
    [
        "http://h:1",
        "https://h",
        "https://h:0",
        "https://h:65536",
        "https://h:1/",
        "https://h:1/path",
        "https://h:1?a",
        "https://h:1#a",
        "https://h:1\n",
        "https://u:p@h:1",
        "https://:1",
        "https://a..b:1",
        "https://h%2f:1",
        "https://hö:1",
        "https://0.0.0.0:1",
        "https://[::]:1",
        "https://[1:2]:1",
        "https://[fe80::1%eth0]:1",
        "https://999.0.0.1:1",
        "https://0x7f000001:1",
        "https://" + "a." * 200 + "b:1",
    ],
    ids=lambda url: url[:24],
)
def test_an_entry_with_another_kind_of_url_is_left_out(url):
    listing = parse_listing(body(entry(id="b", url=url), entry()), "https")
    assert listing.members == (listing.own,)


@pytest.mark.parametrize(
    "text",
    [
        b"<html>",
        b"[]",
        body(brokers=None),
        body(port="1"),
        body(clientPort=True),
        body(challenge="K\r\nA: b"),
        body(challenge="K" * 257),
        body(entry(id="a b")),
        body(entry(ready="yes")),
        body("entry"),
        body(padding=" " * MAX_LIST_BYTES),
    ],
    ids=range(11),
)
def test_a_malformed_list_is_refused(text):
    with pytest.raises(ValueError):
        parse_listing(text, "https")


def random_members(rng):
    members = []
    for n in range(rng.randrange(6)):
        host = rng.choice([f"10.0.{rng.randrange(256)}.{n}", f"fd00::{n:x}", f"waggle-{n}.mq_1.svc", f"b{n}."])
        port = rng.randrange(1, 65536)
        url = f"http://[{host}]:{port}" if ":" in host else f"http://{host}:{port}"
        members.append(Member(f"id{n}", url, host, port, rng.random() < 0.5, rng.randbytes(rng.randrange(9)).hex()))
    return tuple(members)


def encode(members):
    return body(*(entry(id=each.id, url=each.url, ready=each.is_ready, proof=each.proof, new=1) for each in members))


def test_random_lists_survive_a_round_trip():
    rng = random.Random(8)
    for _ in range(300):
        members = random_members(rng)
        assert parse_listing(encode(members + members), "http") == Listing("a", 1, 2, "K", members)


def test_fuzz_lists():
    rng = random.Random(8)
    end = time.monotonic() + float(os.environ.get("WAGGLE_FUZZ_SECONDS", "0.2"))
    while time.monotonic() < end:
        text = bytearray(encode(random_members(rng)))
        for _ in range(rng.randrange(4)):
            at = rng.randrange(len(text))
            text[at : at + rng.randrange(3)] = bytes(rng.choices(b'@/:.[]%#?\\"0x9a \xc3', k=rng.randrange(3)))

        try:
            listing = parse_listing(bytes(text), "http")
        except ValueError:
            continue
        for member in listing.members:
            url = httpx.URL(member.url)
            assert (url.scheme, url.userinfo, url.raw_path) == ("http", b"", b"/")
            assert (url.raw_host.decode().lower(), url.port or 80) == (member.host.lower(), member.port)

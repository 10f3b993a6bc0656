"""No part of a password is shown, however it was mistyped."""

import itertools
import re
import traceback

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from scripted import Server, refusing_url

from waggle import AsyncClient, WaggleError
from waggle._inbox.conninfo import check_conninfo, hiding_password
from waggle.inbox import AsyncInboxWorker

WORDS = re.compile("4711|toast|quince")
DELIMITERS = ["@", "/", "?", "#", "%", ":", ",", " ", "\\", "[", "://", "'", "&", "="]
PASSWORDS = [
    form.format(*pair)
    for pair in itertools.product(DELIMITERS, repeat=2)
    for form in ("4711{}toast{}quince", "toast{}quince{}4711")
]


def shown(error):
    """Return the texts of the error and of the causes that a traceback would print."""
    lines = traceback.format_exception(error)
    return "".join(line for line in lines if not line.startswith(" "))


async def test_no_part_of_a_brokers_password_is_shown(monkeypatch):
    async def unreachable(network, limit):
        raise OSError(f"cannot reach {network._address.url}")

    monkeypatch.setattr("waggle._network.Network.connect", unreachable)
    for password in PASSWORDS:
        with pytest.raises(WaggleError) as caught:
            async with AsyncClient(f"http://app:{password}@broker.test") as client:
                await client._transport.request("GET", "/x", repeatable=True, rounds=1)
        assert not WORDS.search(shown(caught.value)), password


async def test_a_list_that_may_be_one_url_still_works():
    async with (
        Server(lambda request: request.reply()) as server,
        AsyncClient(f"{server.url},a:b@127.0.0.1:1") as client,
    ):
        assert (await client._transport.request("GET", "/x", repeatable=True)).status == 200


@pytest.mark.parametrize(
    "form",
    [
        "postgres://app:{}@db.test/shop",
        "postgres://db.test/shop?password={}",
        "postgres://db.test:1?password={}",
        "host=db.test password={} dbname=shop",
        "host=db.test user= password={}",
    ],
)
def test_no_part_of_a_databases_password_is_shown(form):
    for password in PASSWORDS:
        conninfo = form.format(password)
        with pytest.raises((WaggleError, psycopg.Error)) as caught:
            check_conninfo(conninfo)
            with hiding_password(conninfo):  # the error has whatever libpq or the server could quote
                raise psycopg.OperationalError(str(conninfo_to_dict(conninfo) | {"password": ""}))
        assert not WORDS.search(shown(caught.value)), conninfo


def test_unusual_connection_strings_stay_valid():
    for conninfo in ["postgres://db/a@b/c", "postgres://db/shop?user=me@corp", "host=@abstract,/run/a@b port=1,2"]:
        check_conninfo(conninfo)


async def test_an_inbox_worker_says_how_to_escape_a_password():
    with refusing_url() as url:
        address = url.removeprefix("http://")
        for password in ["toast@quince", f"toast@{address}/quince"]:
            with pytest.raises(WaggleError, match="@ as %40") as caught:
                worker = AsyncInboxWorker(f"postgres://app:{password}@{address}/shop", "s", print, handle_signals=False)
                await worker.run()
            assert "quince" not in shown(caught.value)

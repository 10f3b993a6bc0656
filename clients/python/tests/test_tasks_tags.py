"""Tags, job lists and the idempotency key."""

import asyncio
import contextlib
import dataclasses
import itertools
import json
import random
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qs, urlsplit

import pytest
from apps import chores
from scripted import Server
from tasks_support import WAIT, python, working

from waggle import Client, InvalidRequestError, UnavailableError, UnsupportedError
from waggle._handle.ref import JobRef
from waggle._tags import check_tags, encode_tags, tags_of, with_inherited
from waggle.tasks import App, current_job
from waggle.testing import TaskHarness, run_handler

FIRST = "0194f6a0-0000-7000-8000-000000000001"
OTHER = "0194f6a0-0000-7000-8000-000000000002"


def own_tags() -> dict[str, str]:
    return current_job().tags


def charge(order: int, note: str = "") -> tuple[int, str]:
    return order, note


@pytest.fixture(params=["brokers", "harness"])
def app(request, name):
    with contextlib.ExitStack() as stack:
        if request.param == "harness":
            app = App(name)
            stack.enter_context(TaskHarness(app))
        else:
            app = App(name, stack.enter_context(Client(request.getfixturevalue("urls"))))
        yield app


def running(app):
    """Run a worker, unless a harness runs the jobs."""
    return working(app) if app.client._async._transport.has_brokers else contextlib.nullcontext()


def test_the_header_is_compact_sorted_and_unescaped():
    assert encode_tags(check_tags({"z": 7, "é": '<"\\>', "a": ""})) == '{"a":"","z":"7","é":"<\\"\\\\>"}'


@pytest.mark.parametrize(
    ("tags", "problem"),
    [
        (["order"], "tags must map"),
        ({1: "a"}, "must be a str"),
        ({"": "a"}, "must not be empty"),
        ({"a=b": "c"}, "'a=b'"),
        ({"a\x85": "c"}, "control characters"),
        ({"a": "b\n"}, "control characters"),
        ({"a": "\ud800"}, "surrogate"),
        ({"a": True}, "not bool"),
        ({"a": 1.5}, "not float"),
        (dict.fromkeys("abcdefghijklmnopq", ""), "limited to 16"),
        ({"a": "é" * 508 + "x"}, "1024 bytes"),
    ],
)
def test_bad_tags_are_refused(tags, problem):
    with pytest.raises(InvalidRequestError, match=problem):
        App("shop").task(own_tags).options(tags=tags)


def test_any_header_gives_valid_tags_or_none():
    for header in (
        "",
        "null",
        "[]",
        '{"a":1}',
        '{"a":null}',
        '{"a=":"b"}',
        '{"a":"\\n"}',
        '{"a":"\\ud800"}',
        "[" * 999,
    ):
        assert tags_of({"waggle-tags": header}) == {}

    chance = random.Random(1)
    for _ in range(2000):
        names = ("".join(chance.choices('ab"\\é ', k=chance.randint(1, 3))) for _ in range(chance.randint(1, 16)))
        tags = {name: name[::-1] + "=" for name in names}
        header = encode_tags(tags)
        assert tags_of({"waggle-tags": header}) == tags

        place = chance.randrange(len(header))
        damaged = tags_of({"waggle-tags": header[:place] + chance.choice('"\\{}:,=\n1') + header[place + 1 :]})
        assert check_tags(damaged) == damaged


def test_inherited_tags_are_added_in_order_if_they_fit():
    own = dict.fromkeys("abcdefghijklmno", "own")
    assert with_inherited(own, {"z": "1", "y": "2", "a": "3"}) == own | {"y": "2"}

    full = check_tags({"a": "é" * 508})
    assert with_inherited(full, {"b": ""}) == full
    assert with_inherited({"z": "x" * 600}, {"a": "x" * 600, "b": "2"}).keys() == {"b", "z"}


def test_what_a_handler_submits_inherits_its_tags(app):
    leaf = app.task(own_tags)

    @app.task
    def plain() -> list[dict[str, str]]:
        handles = [
            leaf.submit(),
            leaf.options(unique="u", tags={"step": 2}).submit(),
            leaf.options(headers=current_job().headers, tags={"more": "x"}).submit(),
            app.flow(leaf.options(tags={"step": 3}).job()).submit(),
        ]
        return [handle.result(WAIT) for handle in handles]

    @app.task
    async def concurrent() -> list[dict[str, str]]:
        handles = await asyncio.gather(
            leaf.submit_async(), asyncio.to_thread(leaf.submit), app.flow(leaf.job()).submit_async()
        )
        return [await handle.result_async(WAIT) for handle in handles]

    tags = {"order": "7", "step": "1"}
    with running(app):
        results = plain.options(tags=tags).submit().result(WAIT)
        assert results == [tags, tags | {"step": "2"}, tags | {"more": "x"}, tags | {"step": "3"}]
        assert concurrent.options(tags={"order": 8}).submit().result(WAIT) == [{"order": "8"}] * 3
        assert (leaf.submit().result(WAIT), plain.submit().result(WAIT)[0]) == ({}, {})


def test_a_child_process_passes_tags_on_and_knows_its_key(urls, name):
    with Client(urls) as client, python("-m", "waggle.tasks", "chores:app", "--processes", "1", CHORES_APP=name):
        tasks = chores.define(App(name, client))
        parent = tasks.relay.options(tags={"order": 7}).submit(1)
        tags, key, child = parent.result(WAIT)
        assert (tags, key) == ({"order": "7"}, parent._ref.id)
        assert tasks.relay.handle(child).result(WAIT)[0] == tags


@pytest.mark.parametrize(
    ("transaction_id", "header", "key"),
    [
        ("plain", FIRST, "own"),
        (f"plain:first-id:{FIRST}", None, "own"),
        ("dlq:1", None, "own"),
        ("dlq:1", FIRST, FIRST),
        (f"dlq:1:first-id:{FIRST}:replay-of:a", OTHER, FIRST),
        (f"dlq:1:replay-of:a:first-id:{OTHER}", FIRST, FIRST),
    ],
)
def test_only_a_replayed_copy_has_another_key_than_its_id(transaction_id, header, key):
    def handler(job):
        job.set_result(dataclasses.replace(job, id="own").idempotency_key)

    headers = {"waggle-first-id": header} if header else {}
    assert run_handler(handler, {}, transaction_id=transaction_id, headers=headers).result == key


def test_the_key_is_the_same_in_every_attempt(app):
    keys = []

    @app.task(backoff=0)
    def flaky():
        keys.append(current_job().idempotency_key)
        assert current_job().attempt == 2

    with running(app):
        flaky.submit().result(WAIT)
        flaky.submit().result(WAIT)
    assert keys[0] == keys[1] != keys[2] == keys[3]


def test_jobs_are_found_by_each_filter(app):
    task = app.task(charge)
    failing = app.task(name="failing", retries=0)(lambda order: 1 / 0)
    with running(app):
        task.options(tags={"order": 1, "shop": "a&b=é"}, key="k").submit(1, "gift").result(WAIT)
        failing.options(tags={"order": 2}).submit(2).wait(WAIT)
    task.options(tags={"order": 1}, priority="low").submit(3)
    task.options(tags={"order": 1}, delay=3600).submit(4)

    def orders(**filters):
        return [job.arguments["order"] for job in app.jobs(**filters)]

    assert orders() == orders(since=3600) == [4, 3, 2, 1]
    assert orders(task=task) == orders(task="charge") == orders(tags={"order": 1}) == [4, 3, 1]
    assert orders(tags={"order": "1", "shop": "a&b=é"}) == orders(contains="gift") == [1]
    assert [orders(state=state) for state in ("completed", "failed", "queued", "delayed")] == [[1], [2], [3], [4]]
    assert orders(since=datetime.now(UTC) + timedelta(days=1)) == []

    delayed, queued, failed, completed = app.jobs()
    assert (completed.task, completed.key, completed.tags) == ("charge", "k", {"order": "1", "shop": "a&b=é"})
    assert completed.handle.result(WAIT) == (1, "gift")
    assert "ZeroDivisionError" in failed.last_error
    assert (queued.priority, queued.handle.cancel()) == ("low", "cancelled")
    assert delayed.due_at > delayed.created_at + timedelta(minutes=59)
    assert delayed.handle.cancel() == "cancelled"


def test_bad_filters_are_refused_before_the_iteration():
    app = App("shop")
    mistakes = {
        "unknown option": {"tag": {"a": "b"}},
        "state must be one of queued": {"state": "done"},
        "tags must map": {"tags": "order=1"},
        "contains must be a str": {"contains": 7},
        "since must be a datetime with a time zone": {"since": datetime(2030, 1, 1)},
        "since must be a number": {"since": "2h"},
        "without spaces": {"task": "a b"},
        "not a task of the app": {"task": App("other").task(charge)},
    }
    for (problem, filters), method in itertools.product(mistakes.items(), (app.jobs, app.jobs_async)):
        with pytest.raises(InvalidRequestError, match=problem):
            method(**filters)


def page(ids, after):
    fields = {
        "queue": "shop.low",
        "priority": "low",
        "task": "t",
        "state": "ready",
        "createdAt": "2030-01-01T00:00:00Z",
    }
    rows = [{"job": JobRef("shop.low", "tasks", id=id).encode(), "id": id, **fields} for id in ids]
    return json.dumps({"rows": rows, "truncated": after is not None, "nextAfter": after}).encode()


async def test_a_list_reads_pages_lazily_and_past_empty_ones():
    responses = [(200, page("ab", "1")), (503, b"{}"), (200, page("", "2")), (200, page("c", None))]
    async with Server(lambda request: request.reply(*responses.pop(0))) as server:
        with Client(server.url) as client:
            app = App("shop", client)
            jobs = app.jobs_async(tags={"a": 1, "b": "x=y"})
            assert [(await anext(jobs)).id, (await anext(jobs)).id, len(server.requests)] == ["a", "b", 1]
            assert [job.id async for job in jobs] == ["c"]

            queries = [parse_qs(urlsplit(request.target).query) for request in server.requests]
            assert [query.pop("after", None) for query in queries] == [None, ["1"], ["1"], ["2"]]
            assert queries == [{"app": ["shop"], "tag": ["a=1", "b=x=y"]}] * 4

            responses += [(200, page("", "1")), (200, page("a", "2")), (200, page("", "2"))]
            with pytest.raises(UnavailableError, match="unusable response"):
                await asyncio.to_thread(list, app.jobs())

            responses.append((404, {"code": "no_such_route"}))
            with pytest.raises(UnsupportedError, match=r"job lists; upgrade all brokers to 0\.7\.0"):
                await anext(app.jobs_async())

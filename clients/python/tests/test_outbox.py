import os
import subprocess
import sys
import time
import uuid
from urllib.parse import quote

import httpx
import psycopg
import pytest
from psycopg.rows import dict_row
from psycopg_pool import ConnectionPool

import waggle
from waggle.errors import InvalidRequestError, TooLargeError
from waggle.outbox import AsyncOutbox, Outbox, OutboxMessage


@pytest.fixture
def tx(database_url):
    with psycopg.connect(database_url, row_factory=dict_row, cursor_factory=psycopg.ClientCursor) as connection:
        yield connection
        connection.rollback()


def receive(url, queue, count):
    messages = []
    deadline = time.monotonic() + 60
    while len(messages) < count:
        assert time.monotonic() < deadline
        query = "batch=1000&autoAck=true&wait=true&timeout=1000"
        response = httpx.get(f"{url}/api/v1/pop/queue/{quote(queue)}?{query}", timeout=30).raise_for_status()
        messages += response.json()["messages"] if response.content else []
    return messages


def test_delivers_what_commits_exactly_and_in_order(tx, urls, name):
    queue = f"{name} '\"$1%s\\"
    outbox = Outbox(queue)
    outbox.send(tx, "rolled back", key="NULL")
    tx.rollback()

    data = {"big": 2**63 + 1, "text": '\0"\\{,}é'}
    given = uuid.uuid4()
    outbox.send(tx, data, key="NULL", headers={'a"': "é\\"}, schema_version=2**32 - 1, transaction_id=given)
    ids = outbox.send_many(tx, (OutboxMessage(index, key="NULL") for index in range(200)))
    assert outbox.send_many(tx, []) == []
    tx.commit()

    first, *rest = receive(urls[0], queue, 201)
    assert (first["data"], first["key"], first["headers"]) == (data, "NULL", {'a"': "é\\"})
    assert (first["schemaVersion"], first["transactionId"]) == (2**32 - 1, str(given))
    assert [(message["data"], message["transactionId"]) for message in rest] == list(enumerate(ids))


async def test_async_outbox_delivers_a_message_at_the_limits(database_url, urls, name):
    queue = name.ljust(1024, "q")
    headers = {str(index + 10): "x" * 254 for index in range(64)}
    async with await psycopg.AsyncConnection.connect(database_url, autocommit=True) as tx:
        with pytest.raises(InvalidRequestError, match="not in a transaction"):
            await AsyncOutbox(queue).send(tx, 0)
        with pytest.raises(InvalidRequestError, match=r"not psycopg\.AsyncConnection"):
            Outbox(queue).send(tx, 0)
        async with tx.transaction():
            sent = await AsyncOutbox(queue).send(tx, 1, key="é" * 512, headers=headers)

    [message] = receive(urls[0], queue, 1)
    assert (message["data"], message["transactionId"], message["headers"]) == (1, sent, headers)


def test_refusals_leave_the_transaction_usable(tx, name):
    outbox = Outbox(name)
    invalid = [
        OutboxMessage(1, key="é" * 513),
        OutboxMessage(1, key="a\0"),
        OutboxMessage(1, key="\ud800"),
        OutboxMessage(1, key=7),
        OutboxMessage(1, headers={str(index): "" for index in range(65)}),
        OutboxMessage(1, headers={"a": "x" * (16 << 10)}),
        OutboxMessage(1, headers={"a": 1}),
        OutboxMessage(1, headers={"\0": ""}),
        OutboxMessage(1, schema_version=0),
        OutboxMessage(1, schema_version=True),
        OutboxMessage(1, schema_version=2**32),
        OutboxMessage(1, transaction_id="order-1"),
        OutboxMessage(b"binary"),
        OutboxMessage(float("nan")),
        {"data": 1},
    ]
    for message in invalid:
        with pytest.raises(InvalidRequestError):
            outbox.send_many(tx, [OutboxMessage(1), message])
    with pytest.raises(TooLargeError):
        outbox.send(tx, "é" * (8 << 20))
    with pytest.raises(TooLargeError):
        outbox.send_many(tx, [OutboxMessage("x" * (13 << 20))] * 5)

    assert tx.execute("select from waggle.outbox where topic = %s", [name]).rowcount == 0


def test_prepares_no_statement_because_a_pooler_may_not_support_it(tx, name):
    tx.prepare_threshold = 0
    Outbox(name).send(tx, 1)
    assert tx.execute("select from pg_prepared_statements").rowcount == 0


def test_refuses_a_pool(database_url, name):
    with pytest.raises(InvalidRequestError, match=r"not psycopg_pool\..*ConnectionPool"):
        Outbox(name).send(ConnectionPool(database_url, open=False), 1)


def test_checks_its_names_and_uses_its_schema(tx, name):
    for queue in ["", "a\n", "é" * 513, None]:
        with pytest.raises(InvalidRequestError):
            Outbox(queue)
    for schema in ['a"b', "Orders", "public", "pg_temp", "a" * 31, "a\n"]:
        with pytest.raises(InvalidRequestError):
            Outbox("q", schema=schema)

    schema = name[:30]
    tx.execute(f"create schema {schema}; create table {schema}.outbox (like waggle.outbox including all)")
    Outbox("q", schema=schema).send(tx, None)
    rows = tx.execute(f"select key, payload::text, headers, schema_version from {schema}.outbox").fetchall()
    assert rows == [{"key": None, "payload": "null", "headers": None, "schema_version": None}]


def test_the_package_imports_without_psycopg():
    program = "import sys; sys.modules['psycopg'] = None; import waggle.outbox, waggle.testing"
    environment = os.environ | {"PYTHONPATH": os.path.dirname(waggle.__path__[0])}
    assert subprocess.run([sys.executable, "-c", program], env=environment).returncode == 0

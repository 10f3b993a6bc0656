"""The outbox in each library's transaction. All messages share a key, so a stray one would arrive before the last."""

import os

import psycopg
import pytest
from sqlalchemy import NullPool, create_engine, make_url
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from waggle import Client, InvalidRequestError
from waggle.outbox import AsyncOutbox, Outbox
from waggle.tasks import App

DATABASE = os.environ["WAGGLE_TEST_BROKER_DATABASE"]
DATA = {"text": "'\"\\{,} %s :p1 $1 é", "big": 2**63 + 1}

OPENERS = {
    "connection": lambda engine: engine.connect(),
    "session": Session,
    "scoped": lambda engine: scoped_session(sessionmaker(engine)),
}
ASYNC_SESSIONS = {
    "session": AsyncSession,
    "scoped": lambda engine: async_scoped_session(async_sessionmaker(engine), lambda: 0),
}


def url_for(driver):
    return make_url(DATABASE).set(drivername=f"postgresql+{driver}", query={})


def check_commit_and_rollback(host, tx):
    outbox = Outbox(host.queue)
    outbox.send(tx, "rolled back", key="NULL")
    tx.rollback()

    outbox.send_many(tx, [])
    outbox.send(tx, DATA, key="NULL", headers={"a": "b"}, schema_version=2)
    tx.commit()
    tx.close()
    assert host.receive_until(DATA) == [DATA]


async def check_async_commit_and_rollback(host, tx):
    outbox = AsyncOutbox(host.queue)
    await outbox.send(tx, "rolled back", key="NULL")
    await tx.rollback()

    await outbox.send_many(tx, [])
    await outbox.send(tx, DATA, key="NULL", headers={"a": "b"}, schema_version=2)
    await tx.commit()
    await tx.close()
    assert host.receive_until(DATA) == [DATA]


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_django(host, driver):
    host.start("django_outbox.py", driver, DATA["text"])
    host.wait()

    assert host.events("driver") == [driver]
    assert "transaction.atomic()" in host.events("refused")[0]
    assert host.receive_until(DATA["text"]) == [DATA["text"]]


def test_psycopg(host):
    check_commit_and_rollback(host, psycopg.connect(DATABASE))


async def test_async_psycopg(host):
    await check_async_commit_and_rollback(host, await psycopg.AsyncConnection.connect(DATABASE))


@pytest.mark.parametrize("kind", OPENERS)
@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_sqlalchemy(host, driver, kind):
    engine = create_engine(url_for(driver), poolclass=NullPool)
    with engine.execution_options(isolation_level="AUTOCOMMIT").begin() as tx:
        with pytest.raises(InvalidRequestError, match="AUTOCOMMIT"):
            Outbox(host.queue).send(tx, 1)

    check_commit_and_rollback(host, OPENERS[kind](engine))


@pytest.mark.parametrize("kind", ["connection", *ASYNC_SESSIONS])
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
async def test_async_sqlalchemy(host, driver, kind):
    engine = create_async_engine(url_for(driver), poolclass=NullPool)
    async with engine.execution_options(isolation_level="AUTOCOMMIT").begin() as tx:
        with pytest.raises(InvalidRequestError, match="AUTOCOMMIT"):
            await AsyncOutbox(host.queue).send(tx, 1)

    tx = await engine.connect() if kind == "connection" else ASYNC_SESSIONS[kind](engine)
    await check_async_commit_and_rollback(host, tx)


@pytest.mark.parametrize("kind", ASYNC_SESSIONS)
def test_a_blocking_submit_with_an_async_session_names_submit_async(host, kind):
    session = ASYNC_SESSIONS[kind](create_async_engine(url_for("psycopg"), poolclass=NullPool))
    with Client(os.environ["WAGGLE_TEST_BROKERS"]) as client:
        task = App(host.queue, client).task(name="idle")(lambda: None)
        with pytest.raises(InvalidRequestError, match="await submit_async"):
            task.options(transaction=session).submit()


def test_an_engine_and_another_database_are_refused():
    engine = create_engine("sqlite://", poolclass=NullPool)
    with pytest.raises(InvalidRequestError, match=r"not sqlalchemy.*Engine"):
        Outbox("q").send(engine, 1)
    with engine.begin() as tx, pytest.raises(InvalidRequestError, match="leads to sqlite"):
        Outbox("q").send(tx, 1)

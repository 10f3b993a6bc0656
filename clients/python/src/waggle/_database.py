"""Runs a statement in a transaction of Django, SQLAlchemy or psycopg.

None of them is imported here. The application has loaded the library whose object it passes.
"""

import re
import sys
from typing import Any, NamedTuple

from .errors import InvalidRequestError

_PARAMETER = re.compile(r"\$(\d+)")


class Statement(NamedTuple):
    """SQL that uses each of $1, $2 and so on once and in order, and their values."""

    text: str
    values: list[object]


def execute(tx: Any, statement: Statement) -> None:
    """Run the statement. Raises InvalidRequestError beforehand if it would commit on its own."""
    if _is(tx, "psycopg", "Connection"):
        _check_psycopg(tx)
        with sys.modules["psycopg"].RawCursor(tx) as cursor:
            cursor.execute(*statement, prepare=False)
    elif _is(tx, "sqlalchemy.orm", "Session", "scoped_session"):
        _execute_sqlalchemy(tx, tx.connection(), statement)
    elif _is(tx, "sqlalchemy.engine", "Connection"):
        _execute_sqlalchemy(tx, tx, statement)
    elif hasattr(tx, "in_atomic_block"):  # django.db.connection is a proxy
        _execute_django(tx, statement)
    else:
        raise InvalidRequestError(
            "Outbox needs the Django connection, SQLAlchemy Session or Connection, or psycopg.Connection that runs "
            f"your transaction, not {_type_name(tx)}; in asyncio, use AsyncOutbox"
        )


async def execute_async(tx: Any, statement: Statement) -> None:
    """Do the same in asyncio."""
    if _is(tx, "psycopg", "AsyncConnection"):
        _check_psycopg(tx)
        async with sys.modules["psycopg"].AsyncRawCursor(tx) as cursor:
            await cursor.execute(*statement, prepare=False)
    elif _is(tx, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection"):
        await tx.run_sync(execute, statement)
    elif _is(tx, "sqlalchemy.ext.asyncio", "async_scoped_session"):
        await tx().run_sync(execute, statement)
    else:
        raise InvalidRequestError(
            "AsyncOutbox needs the SQLAlchemy AsyncSession or AsyncConnection, or psycopg.AsyncConnection that runs "
            f"your transaction, not {_type_name(tx)}; in blocking code, use Outbox"
        )


def is_async(tx: object) -> bool:
    """Report whether a transaction is one for `execute_async`."""
    return _is(tx, "psycopg", "AsyncConnection") or _is(
        tx, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection", "async_scoped_session"
    )


def is_blocking(tx: object) -> bool:
    """Report whether a transaction is one for `execute`."""
    is_sqlalchemy = _is(tx, "sqlalchemy.orm", "Session", "scoped_session") or _is(tx, "sqlalchemy.engine", "Connection")
    return is_sqlalchemy or _is(tx, "psycopg", "Connection") or hasattr(tx, "in_atomic_block")


def _check_psycopg(connection: Any) -> None:
    if connection.autocommit and connection.info.transaction_status.name == "IDLE":
        raise InvalidRequestError("the connection is not in a transaction; send inside connection.transaction()")


def _execute_django(connection: Any, statement: Statement) -> None:
    _check_vendor(connection.vendor)
    if connection.get_autocommit():
        raise InvalidRequestError("the connection is not in a transaction; send inside transaction.atomic()")

    with connection.cursor() as cursor:
        cursor.execute(_PARAMETER.sub("%s", statement.text), statement.values)


def _execute_sqlalchemy(tx: Any, connection: Any, statement: Statement) -> None:
    _check_vendor(connection.dialect.name)
    if connection.connection.dbapi_connection.autocommit:
        raise InvalidRequestError("the connection is not in a transaction; use another isolation level than AUTOCOMMIT")

    text = sys.modules["sqlalchemy"].text(_PARAMETER.sub(r":p\1", statement.text))
    tx.execute(text, {f"p{number}": value for number, value in enumerate(statement.values, 1)})


def _check_vendor(vendor: str) -> None:
    if vendor != "postgresql":
        raise InvalidRequestError(f"the connection leads to {vendor}; pass one to waggle's PostgreSQL database")


def _is(value: object, module: str, *classes: str) -> bool:
    library = sys.modules.get(module)
    return any(isinstance(value, getattr(library, name, ())) for name in classes)


def _type_name(value: object) -> str:
    return f"{type(value).__module__}.{type(value).__name__}"

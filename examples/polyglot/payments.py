"""A stand-in for a payment provider, which keeps its payments in the file payments.db."""

import sqlite3
from contextlib import closing

UNLUCKY_ORDER = 1234


def charge(order: int, cents: int, idempotency_key: str) -> int:
    """Take a payment unless one has this key already, and return its number.

    For UNLUCKY_ORDER, the provider takes the money and then loses its response.
    """
    with closing(sqlite3.connect("payments.db", timeout=30)) as database, database:
        database.execute("create table if not exists payment (number integer primary key, key text unique, cents)")
        insert = "insert or ignore into payment (key, cents) values (?, ?)"
        is_new = database.execute(insert, (idempotency_key, cents)).rowcount == 1
        found = database.execute("select number from payment where key = ?", (idempotency_key,))
        number = int(found.fetchone()[0])

    if not is_new:
        print(f"order {order}: already paid", flush=True)
        return number

    print(f"order {order}: took {cents} cents", flush=True)
    if order == UNLUCKY_ORDER:
        raise TimeoutError("the payment provider did not respond")
    return number

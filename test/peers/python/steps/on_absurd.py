"""Jobs of three empty steps on Absurd."""

import threading
from collections.abc import Callable

import psycopg
from absurd_sdk import Absurd, TaskContext
from absurdctl import BUNDLED_SCHEMA_SQL

QUEUE = "bench"
POLL_SECONDS = 0.05
# The handlers of one client share its connection, so a process has several clients with one handler each.
# More of them than this are slower on two cores.
MAX_CLIENTS = 4
# A client claims this many jobs at a time.
CLAIM = 32


def nothing() -> None:
    """Be an empty step."""


def prepare(url: str, handlers: int) -> None:
    """Create the schema, as `absurdctl init` does with psql, and the queue."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(BUNDLED_SCHEMA_SQL)
        Absurd(connection, QUEUE).create_queue()


def work(url: str, handlers: int, report: Callable[[], None]) -> None:
    """Run jobs until the process is killed."""

    def three_steps(order: int, context: TaskContext) -> int:
        context.step("first", nothing)
        context.step("second", nothing)
        context.step("third", nothing)
        report()
        return order

    options = {"concurrency": 1, "batch_size": CLAIM, "poll_interval": POLL_SECONDS}
    for _ in range(min(handlers, MAX_CLIENTS)):
        client = Absurd(url, QUEUE)
        client.register_task("three_steps")(three_steps)
        threading.Thread(target=client.start_worker, kwargs=options).start()

    report()
    threading.Event().wait()


def connect(url: str) -> Callable[[range], None]:
    """Return a function that submits jobs in one transaction."""
    connection = psycopg.connect(url, autocommit=True)
    client = Absurd(connection, QUEUE)

    def submit(orders: range) -> None:
        with connection.transaction():
            for order in orders:
                client.spawn("three_steps", order, queue=QUEUE)

    return submit

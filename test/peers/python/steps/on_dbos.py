"""Jobs of three empty steps on DBOS. It exports no traces or logs, and has no key for Conductor."""

import os
import threading
from collections.abc import Callable

import sqlalchemy
from dbos import DBOS, DBOSClient

QUEUE = "bench"
# The default of a second would start only one job per handler and second.
POLL_SECONDS = 0.02


def launch(url: str, handlers: int) -> None:
    """Start DBOS with a connection for each handler, and some for its own threads."""
    DBOS(
        config={
            "name": "bench",
            "application_version": "1",
            "executor_id": str(os.getpid()),
            "system_database_url": url,
            "sys_db_pool_size": handlers + 4,
            "enable_otlp": False,
            "log_level": "ERROR",
        }
    )
    DBOS.launch()


def prepare(url: str, handlers: int) -> None:
    """Create the schema and the queue."""
    launch(url, handlers)
    DBOS.register_queue(QUEUE, worker_concurrency=handlers, polling_interval_sec=POLL_SECONDS)
    DBOS.destroy()


def work(url: str, handlers: int, report: Callable[[], None]) -> None:
    """Run jobs until the process is killed."""

    @DBOS.step()
    def nothing() -> None:
        pass

    @DBOS.workflow(name="three_steps")
    def three_steps(order: int) -> int:
        nothing()
        nothing()
        nothing()
        report()
        return order

    launch(url, handlers)
    report()
    threading.Event().wait()


def connect(url: str) -> Callable[[range], None]:
    """Return a function that submits jobs in one transaction."""
    engine = sqlalchemy.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))
    client = DBOSClient(system_database_url=url, application_name="bench")

    def submit(orders: range) -> None:
        with engine.begin() as transaction:
            for order in orders:
                client.enqueue_in_transaction(transaction, {"queue_name": QUEUE, "workflow_name": "three_steps"}, order)

    return submit

"""Processes the rows of an inbox table. Needs psycopg.

A handler's writes commit together with the completion of its row, so they take effect exactly once. Rows of one
aggregate run in order. A handler that raises is rolled back and retried, and `DeadLetter` makes the row dead at once.
`Snooze` uses no attempt.
"""

import contextlib
from collections.abc import Awaitable
from typing import Any

from psycopg import AsyncConnection, Connection

from ._inbox.claim import InboxMessage
from ._inbox.driver import AsyncDriver, BlockingDriver
from ._inbox.worker import BaseInboxWorker
from ._loop import LoopThread

__all__ = ["AsyncInboxWorker", "InboxMessage", "InboxWorker"]


class AsyncInboxWorker(BaseInboxWorker[AsyncConnection[Any], Awaitable[object]]):
    """Runs an async handler for each row of a source. If a claim is lost, the handler's task is cancelled."""

    _driver_class = AsyncDriver

    async def run(self) -> None:
        """Work until `stop`, a signal or a cancellation, and then stop gracefully.

        It raises if the table cannot be used at the start, or if the pool is closed. Later outages are logged.
        """
        with self._signals():
            async with contextlib.aclosing(LoopThread()) as thread:
                await self._start(thread).supervise(self.stop)


class InboxWorker(BaseInboxWorker[Connection[Any], object]):
    """Runs a plain function in a thread for each row of a source. If a claim is lost, `message.cancelled` is set."""

    _driver_class = BlockingDriver

    def run(self) -> None:
        """Block until `stop` or a signal, and then stop gracefully.

        It raises if the table cannot be used at the start, or if the pool is closed. Later outages are logged.
        """
        with self._signals(), contextlib.closing(LoopThread()) as thread:
            self._start(thread).supervise_blocking(self.stop)

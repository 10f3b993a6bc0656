"""Sends whose callers have been interrupted, and which a broker may still store. Later sends must follow them."""

import asyncio
from collections.abc import Callable, Collection
from functools import partial
from typing import Any


class Waiter(asyncio.Future[None]):
    """A future that reports its cancellation at once. The caller's next send could come before a done callback."""

    on_cancel: Callable[[], None]

    def cancel(self, msg: Any = None) -> bool:
        """See Future."""
        is_cancelled = super().cancel(msg)
        if is_cancelled:
            self.on_cancel()
        return is_cancelled


class Stragglers:
    """Has a future for each such send, which is done when the send has ended."""

    def __init__(self) -> None:
        self.queues_of: dict[asyncio.Future[Any], Collection[str]] = {}

    def add(self, ended: asyncio.Future[Any], queues: Collection[str]) -> None:
        """Note a send to these queues."""
        self.queues_of[ended] = queues
        ended.add_done_callback(self.queues_of.pop)

    async def watch(self, task: asyncio.Task[Any], queues: Collection[str]) -> None:
        """Wait for the task of a send, and add it if this wait is interrupted."""
        waiter = Waiter()
        waiter.on_cancel = partial(self.add, task, queues)

        def wake(_: object) -> None:
            if not task.cancelled():
                task.exception()  # asyncio would log one that has no caller.
            if not waiter.done():
                waiter.set_result(None)

        try:
            task.add_done_callback(wake)
            await waiter
        finally:
            waiter.cancel()

    async def wait(self, queues: Collection[str]) -> None:
        """Wait until none is left for these queues."""
        while ahead := [ended for ended, theirs in self.queues_of.items() if any(name in theirs for name in queues)]:
            await asyncio.wait(ahead)

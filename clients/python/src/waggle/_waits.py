"""Tells a worker that one of its handlers waits for a job or flow, which may need the slot that the handler holds."""

import contextlib
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from typing import Protocol, TypeAlias


class Awaited(Protocol):
    """What a handler waits for. It can be pickled, and its string describes it in the log."""

    def may_use(self, queue: str, group: str) -> bool:
        """Report whether it may need a worker of this queue and group."""

    def includes(self, message_id: str, transaction_id: str, headers: Mapping[str, str]) -> bool:
        """Report whether a job is the awaited one, or a part of it."""


WaitListener: TypeAlias = Callable[[Awaited], None]

_listener: ContextVar[WaitListener | None] = ContextVar("waggle.wait_listener", default=None)


@contextlib.contextmanager
def waits_reported_to(listener: WaitListener) -> Iterator[None]:
    """Report the waits of this context, and of the copies that are made of it meanwhile."""
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)


def announce_wait(awaited: Awaited) -> None:
    """Report a wait that begins. Outside a handler, this does nothing."""
    listener = _listener.get()
    if listener is not None:
        listener(awaited)

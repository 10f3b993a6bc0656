"""The messages of one job in a Model."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from .._json import dumps
from .._tasks.api import Row
from ..errors import ConflictError

_MAX_UNREAD = 1000


@dataclass(eq=False)
class ModelMessage:
    """A message that no wait has taken."""

    topic: str
    value: Any
    size: int
    stored_at: float
    number: int


class Mailbox:
    """The unread messages in the order of their arrival, and the IDs of all."""

    def __init__(self) -> None:
        self.size = 0
        self._unread: list[ModelMessage] = []
        self._ids: set[str] = set()

    def knows(self, message_id: str) -> bool:
        """Report whether a message with this ID has been stored."""
        return message_id in self._ids

    def add(self, request: Row, now: float, free_bytes: int) -> None:
        """Store a message, or raise ConflictError."""
        size = len(dumps(request["value"]).encode())
        if len(self._unread) >= _MAX_UNREAD or size > free_bytes:
            problem = f"a job has at most {_MAX_UNREAD} unread messages, and 32 MiB of values; let it receive some"
            raise ConflictError(problem, status=409, code="mailbox_full")

        self._unread.append(ModelMessage(request["topic"], request["value"], size, now, len(self._ids)))
        self._ids.add(request["id"])
        self.size += size

    def oldest(self, topics: Sequence[str]) -> ModelMessage | None:
        """Return the oldest unread message on these topics."""
        return next((message for message in self._unread if message.topic in topics), None)

    def take(self, message: ModelMessage) -> Row:
        """Mark a message as read, and return the value of its wait."""
        self._unread.remove(message)
        self.size -= message.size
        return {"topic": message.topic, "value": message.value}

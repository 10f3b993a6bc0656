"""The messages between the worker command and one of its children; see `child`."""

import pickle
import select
from multiprocessing.connection import Connection
from typing import Any


class Channel:
    """One end of a pipe. Connection's own `send` and `poll` build a pickler and a selector for each call."""

    def __init__(self, connection: Connection[Any, Any]) -> None:
        """Under gevent, call this after its patches."""
        self._connection = connection
        self._poller = select.poll()
        self._poller.register(connection.fileno(), select.POLLIN)

    def send(self, message: object) -> None:
        """Send a message. Raises OSError."""
        self._connection.send_bytes(pickle.dumps(message))

    def receive(self, limit: float | None = None) -> Any:
        """Return the next message, or None after `limit` seconds. Raises EOFError or OSError."""
        # Under gevent, `recv` alone would block all greenlets.
        if self._poller.poll(None if limit is None else limit * 1000):
            return self._connection.recv()
        return None

    def close(self) -> None:
        """Close this end."""
        self._connection.close()

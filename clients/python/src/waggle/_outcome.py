"""Finds out whether a key-value write or a transaction was applied, although its response was lost."""

import contextlib
import os
import time

from ._exchange import Exchange, Response
from ._json import loads

OUTCOME_PATH = "/api/v1/outcome"

# Brokers keep a response for ten minutes, so a later "not-applied" could be about one that has expired.
_BELIEVE_FOR = 300.0


class Receipt:
    """The ID of one attempt, under which a broker stores its response."""

    def __init__(self) -> None:
        self._headers = {"waggle-request-id": os.urandom(16).hex()}
        # The monotonic clock may stand still while the machine sleeps, and the other may be set back.
        self._began = time.monotonic()
        self._began_by_wall = time.time()

    def mark(self, exchange: Exchange) -> Exchange:
        """Return a copy of an exchange with the ID."""
        return exchange.with_headers(self._headers)

    def is_applied(self, response: Response) -> bool | None:
        """Read the response of OUTCOME_PATH. None means that the outcome stays unknown."""
        outcome = response.status, response.headers.get("waggle-outcome")
        if outcome == (200, "applied"):
            return True

        age = max(time.monotonic() - self._began, time.time() - self._began_by_wall)
        if outcome == (204, "not-applied") and age <= _BELIEVE_FOR:
            return False
        return None


def reports_unknown_outcome(response: Response) -> bool:
    """Report whether a successful response is that of a transaction whose commit the broker could not confirm."""
    if b"outcome_unknown" not in response.body:
        return False

    with contextlib.suppress(ValueError):
        body = loads(response.body)
        return isinstance(body, dict) and body.get("cause") == "outcome_unknown"
    return False

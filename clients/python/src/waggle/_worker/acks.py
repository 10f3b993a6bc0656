"""The queue of acks that no broker has confirmed yet."""

import logging
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from .._reports import is_large
from .api import Ack, AckFailure
from .compact import Message
from .lease import Lease, Run
from .options import Options, retry_delay
from .outcome import Rejection, error_text

MAX_ACKS_PER_REQUEST = 2000
# Bounds the variable parts of one request, in characters.
_MAX_TEXT_PER_REQUEST = 128 << 10


@dataclass(slots=True)
class PendingAck:
    """An ack and what depends on its result."""

    ack: Ack
    run: Run
    # 1, plus the later messages of the run that a negative ack returns.
    covers: int
    # The run's count when the ack was queued. A later transaction makes the ack needless.
    transactions: int
    # Whether its result needs a request of its own.
    is_large: bool


class Acks:
    """Collects outcomes into requests. One request is in flight at a time, which keeps a run's acks in order."""

    def __init__(self, options: Options, on_settled: Callable[[Lease, int], None]) -> None:
        self.pending: deque[PendingAck] = deque()
        self.in_flight = False
        # When the queue last stopped being empty, and when it may next be sent after a failure.
        self.waiting_since = 0.0
        self.retry_at = 0.0
        # Cleared when a stop has run out of time.
        self.may_retry = True

        self._options = options
        self._on_settled = on_settled
        self._failures = 0

    def complete(self, run: Run, result: str | None) -> None:
        """Complete the run's first message."""
        ack = _completion(run, run.messages.popleft(), result)
        self._release_withheld(run)

        # A broker restarts a partition's count of failures only if a completion arrives together with the failure.
        if self._options.delivery == "partition" and run.messages:
            run.withheld = ack
        else:
            self._add(run, ack, 1)

    def skip(self, run: Run) -> None:
        """Drop the run's first message, which a transaction has acknowledged."""
        run.messages.popleft()
        covered = 1 if run.withheld is None else 2
        run.withheld = None

        if self._options.delivery == "partition":
            run.transactions += 1
        self._on_settled(run.lease, covered)

    def reject(self, run: Run, rejection: Rejection, result: str | None = None) -> None:
        """End the run with a negative ack of its first message."""
        self._release_withheld(run)

        ack = _completion(run, run.messages[0], result if rejection.status == "dlq" else None)
        ack["status"] = rejection.status
        ack["delayMs"] = round(rejection.delay * 1000)
        if rejection.is_default_delay:
            ack["preferQueueBackoff"] = True
        if rejection.retry_limit is not None:
            ack["retryLimit"] = rejection.retry_limit
        if rejection.error:
            ack["error"] = rejection.error
        if not rejection.is_attempt or self._options.delivery == "partition":
            ack["sequential"] = True

        self._add(run, ack, len(run.messages))
        run.messages.clear()

    def take(self) -> list[PendingAck]:
        """Return the acks for the next request. `finish` must follow."""
        taken: list[PendingAck] = []
        text = 0
        while self.pending and len(taken) < MAX_ACKS_PER_REQUEST and text < _MAX_TEXT_PER_REQUEST:
            if taken and (taken[0].is_large or self.pending[0].is_large):
                break

            pending = self.pending.popleft()
            text += len(pending.ack["transactionId"]) + len(pending.ack.get("error", ""))
            text += len(pending.ack.get("result", ""))
            taken.append(pending)

        self.in_flight = True
        return taken

    def finish(self, sent: list[PendingAck], failures: list[AckFailure | None]) -> None:
        """Take in the results of a request. An ack that failed temporarily is retried while its lease lasts."""
        again: list[PendingAck] = []
        dropped = 0
        cause = ""

        for pending, failure in zip(sent, failures, strict=True):
            if failure is not None and pending.transactions == pending.run.transactions:
                cause = failure.text or cause
                if failure.is_invalid and pending.is_large:
                    again.append(_without_result(pending, failure.text))
                    continue
                if failure.temporary and self.may_retry and pending.run.lease.is_held():
                    again.append(pending)
                    continue
                pending.run.refused = True
                dropped += bool(failure.text)
            self._on_settled(pending.run.lease, pending.covers)

        if dropped:
            self._options.log(logging.WARNING, "%d acks failed; their jobs may be delivered again: %s", dropped, cause)
        elif again:
            self._options.log(logging.WARNING, "%d acks failed; retrying: %s", len(again), cause)

        self.in_flight = False
        self.pending.extendleft(reversed(again))
        self._failures = self._failures + 1 if again else 0
        if again:
            self.retry_at = time.monotonic() + retry_delay(self._failures, longest=1)

    def _release_withheld(self, run: Run) -> None:
        if run.withheld is not None:
            self._add(run, run.withheld, 1)
            run.withheld = None

    def _add(self, run: Run, ack: Ack, covers: int) -> None:
        if not self.pending:
            self.waiting_since = time.monotonic()
        self.pending.append(PendingAck(ack, run, covers, run.transactions, is_large(ack.get("result", ""))))


def _without_result(refused: PendingAck, reason: str) -> PendingAck:
    """Dead-letter a job whose result the broker refuses, because a retry would return the same."""
    ack = refused.ack.copy()
    del ack["result"]
    ack["status"] = "dlq"
    ack.setdefault("error", error_text(f"the handler's result cannot be stored: {reason}"))

    refused.run.refused = True  # A negative ack returns the run's later messages.
    return PendingAck(ack, refused.run, refused.covers, refused.transactions, is_large=False)


def _completion(run: Run, message: Message, result: str | None) -> Ack:
    ack: Ack = {
        "transactionId": message.transaction_id,
        "partitionId": message.partition_id,
        "leaseId": run.lease.id,
        "status": "completed",
    }
    if message.offset is not None:
        ack["offset"] = message.offset
    if result is not None:
        ack["result"] = result
    return ack

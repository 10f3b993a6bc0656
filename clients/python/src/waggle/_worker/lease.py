"""A lease, its renewal, and the runs into which its messages are divided."""

import asyncio
import itertools
import logging
import time
from collections import deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass

from .._exchange import Response
from .._mailbox import Mailbox
from .._reports import Reports
from ..errors import WaggleError
from .api import Ack, Api, Renewal, describe
from .compact import Message, Pop
from .options import Options
from .progress import UnsentProgress

# Progress brings a renewal forward, to this many seconds after the pop or the previous renewal.
_PROGRESS_INTERVAL = 0.5


class Lease:
    """The hold on the messages of one pop. It is renewed until all of them are settled, or it is lost."""

    def __init__(
        self,
        api: Api,
        options: Options,
        pop: Pop,
        sent: float,
        on_lost: Callable[[Lease], None],
        on_cancelled: Callable[[Lease], None],
        mailbox: Mailbox,
    ) -> None:
        self.id = pop.lease_id
        self.group = pop.group
        self.received = time.monotonic()
        # The number of messages whose ack is still to be sent or confirmed.
        self.open = len(pop.messages)

        self._api = api
        self._options = options
        self._on_lost = on_lost
        self._on_cancelled = on_cancelled
        self._mailbox = mailbox
        self._loop = asyncio.get_running_loop()
        self._trusted_until = 0.0
        self._expiry: asyncio.TimerHandle | None = None
        self._cancelled: set[tuple[str, int | None]] = set()
        self._progress = UnsentProgress()

        # Either the timer waits, or the task renews. Most leases end before they need a task.
        self._timer: asyncio.TimerHandle | None = None
        self._renewal: asyncio.Task[None] | None = None
        self._renew_at = sent + options.lease / 4
        self._progress_at = self.received + _PROGRESS_INTERVAL
        self._schedule_renewal()
        self._trust(sent)

    def is_held(self) -> bool:
        """Report whether the lease certainly lasts. It reads the clock, because a paused process runs no timers."""
        return time.monotonic() < self._trusted_until

    def is_cancelled(self, message: Message) -> bool:
        """Report whether a renewal has named the message as cancelled. This is safe in any thread."""
        return (message.partition_id, message.offset) in self._cancelled

    def announce_progress(self, reports: Reports) -> None:
        """See Listener."""
        self._mailbox.post(self._queue_progress, reports)

    def announce_cancellation(self, reports: Reports) -> None:
        """See Listener."""
        self._mailbox.post(self._cancel, reports)

    def committed(self, response: Response) -> None:
        """See Listener."""
        self._mailbox.post(self._api.log_warnings, response)

    def close(self) -> None:
        """Stop the renewal."""
        self._trusted_until = 0
        for pending in (self._timer, self._renewal, self._expiry):
            if pending is not None:
                pending.cancel()

    def _trust(self, sent: float) -> None:
        """Count the lease from when its request was sent, since the response may have been delayed for any time."""
        self._trusted_until = sent + 0.9 * self._options.lease
        if self._expiry is not None:
            self._expiry.cancel()
        self._expiry = self._loop.call_later(self._trusted_until - time.monotonic(), self._lose)

    def _lose(self) -> None:
        self.close()
        self._on_lost(self)

    def _cancel(self, reports: Reports) -> None:
        self._cancelled.add((reports.partition_id, reports.offset))
        self._on_cancelled(self)

    def _queue_progress(self, reports: Reports) -> None:
        if reports.offset is None:
            self._api.warn_once("progress", "it needs key or message delivery")
            return

        self._progress.add([reports])
        if self._renewal is None and self.is_held():
            self._schedule_renewal()

    def _schedule_renewal(self) -> None:
        due = min(self._renew_at, self._progress_at) if self._progress else self._renew_at
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._loop.call_later(due - time.monotonic(), self._start_renewal)

    def _start_renewal(self) -> None:
        self._renewal = self._loop.create_task(self._renew())

    async def _renew(self) -> None:
        sent, renewed = await self._extend()
        if not self._trusted_until:  # closed while the response was being read
            return
        if not renewed:
            self._lose()
            return

        self._trust(sent)
        self._renewal = None
        self._renew_at = sent + self._options.lease / 4
        self._progress_at = sent + _PROGRESS_INTERVAL
        self._schedule_renewal()

        if renewed.cancelled:
            self._cancelled |= renewed.cancelled
            self._on_cancelled(self)

    async def _extend(self) -> tuple[float, Renewal | None]:
        """Repeat the request until a broker responds. Return when it was sent, and the response."""
        progress = self._progress.take()
        while True:
            sent = time.monotonic()
            try:
                return sent, await self._api.extend(self.id, progress.values())
            except Exception as error:
                self._options.log(logging.WARNING, "lease not renewed; retrying: %s", describe(error))
                if isinstance(error, WaggleError) and error.retryable:
                    self._progress.add(progress)

            progress = {}  # It may be why the request failed, and must not cost the lease.
            await asyncio.sleep(min(self._options.lease / 10, 1))


@dataclass(eq=False, slots=True)
class Run:
    """Messages of one lease that one slot handles in order."""

    lease: Lease
    # What only one handler of the process may work on at a time: a key, a partition or a message.
    subject: Hashable
    # The messages that have no outcome yet.
    messages: deque[Message]
    # The bytes that count against max_bytes until the run frees its slot.
    charge: int = 0
    # Set if an ack failed or had no effect. The lease may no longer hold the key, which therefore must not move on.
    refused: bool = False
    # With partition delivery, the ack of the last completed message if it is withheld; see Acks.complete.
    withheld: Ack | None = None
    # With partition delivery, how many transactions have acked one of its messages, and with it all earlier ones.
    transactions: int = 0
    # The message that is handed back with the later ones instead of started; see _first_deferred.
    deferred: Message | None = None


def split_into_runs(options: Options, lease: Lease, messages: list[Message]) -> list[Run]:
    """Return a run for each partition, or for each key and each message that has no order."""
    runs: dict[Hashable, Run] = {}
    for message in messages:
        within_partition: bytes | int | None
        if options.delivery == "partition":
            within_partition = None
        elif options.delivery == "key" and message.order_key is not None:
            within_partition = message.order_key
        else:
            within_partition = message.offset

        subject = (options.group, message.partition_id, within_partition)
        run = runs.get(subject)
        if run is None:
            run = runs[subject] = Run(lease, subject, deque())

        run.messages.append(message)
        # One huge message counts as half of the limit, so that it cannot stop the other slots on its own.
        run.charge = min(run.charge + message.size, options.max_bytes // 2)

    if options.delivery == "partition":
        for run in runs.values():
            run.deferred = _first_deferred(run.messages)
    return list(runs.values())


def _first_deferred(messages: deque[Message]) -> Message | None:
    """Return the message after the first one whose transaction ID occurs again.

    A partition's ack names only that ID, so if it were repeated or overtaken, it would settle another message. Handing
    back ends the lease together with it.
    """
    last = {message.transaction_id: message for message in messages}
    for message, following in itertools.pairwise(messages):
        if last[message.transaction_id] is not message:
            return following
    return None

"""What the queues of a pool have in common."""

from collections.abc import Callable
from dataclasses import dataclass, field

from .._remote import Mailbox
from .handlers import Runner
from .pace import Pace


@dataclass(slots=True)
class Shared:
    """The part of a scheduler that its engines and their slots use."""

    runner: Runner
    # Has the scheduler do whatever has become due.
    changed: Callable[[], None]
    # Stops all queues, and has `run` raise the error.
    fail: Callable[[BaseException], None]
    # Brings the results of handlers and the requests to stop, in the order in which they happened.
    mailbox: Mailbox = field(default_factory=Mailbox)
    pace: Pace = field(default_factory=Pace)
    # The occupied slots of all queues.
    running: int = 0
    may_prefetch: bool = True

    def prefetch(self, slots: int) -> int:
        """Return how many jobs to fetch for this many slots before they are free."""
        return self.pace.prefetch(slots) if self.may_prefetch else 0

"""What the queues of a pool have in common."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from .._mailbox import Mailbox
from .._waits import Awaited
from .handlers import Runner
from .options import Options
from .pace import Pace


@dataclass(slots=True)
class Shared:
    """The part of a scheduler that its engines and their slots use."""

    runner: Runner
    concurrency: int
    queues: Sequence[Options]
    # Has the scheduler do whatever has become due.
    changed: Callable[[], None]
    # Stops all queues, and has `run` raise the error.
    fail: Callable[[BaseException], None]
    # Brings the results of handlers and the requests to stop, in the order in which they happened.
    mailbox: Mailbox = field(default_factory=Mailbox)
    pace: Pace = field(default_factory=Pace)
    # The slots of all queues that hold a job, and those of them whose handlers wait for a job or flow.
    occupied: int = 0
    blocked: int = 0
    may_prefetch: bool = True

    @property
    def running(self) -> int:
        """The slots that count against the concurrency."""
        return self.occupied - self.runner.lending.lent(self.blocked, self.concurrency)

    def may_serve(self, awaited: Awaited) -> bool:
        """Report whether a job or flow may need one of these slots."""
        return any(awaited.may_use(options.queue, options.group) for options in self.queues)

    def prefetch(self, slots: int) -> int:
        """Return how many jobs to fetch for this many slots before they are free."""
        return self.pace.prefetch(slots) if self.may_prefetch else 0

"""How a transaction tells a worker that it acks one of the worker's jobs. The suspension of a job does the same.

`commit()` calls `begin` before its request, and then either `settle` or `abort`. The worker may read the fields
in another thread, `pending` first.
"""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass
class Settlement:
    """What transactions have done with a job. A worker keeps one in the job's `_settlement` attribute."""

    pending: int = 0
    """The number of commits in flight."""
    settled: bool = False
    """Whether a commit has acked the job."""
    ends_run: bool = False
    """Whether the lease may or may not hold the later messages of its run, so that the worker must hand them back."""
    on_change: Callable[[], None] | None = None
    """Tells a worker in another process."""


def begin(job: object) -> None:
    """Record that a commit with the job's ack is about to be sent."""
    _add_pending(_of(job), 1)


def settle(job: object, *, ends_run: bool = False) -> None:
    """Record that the commit has acked the job."""
    settlement = _of(job)
    settlement.ends_run = ends_run
    settlement.settled = True
    _add_pending(settlement, -1)


def abort(job: object) -> None:
    """Record that the commit has failed or was cancelled."""
    _add_pending(_of(job), -1)


def is_settled(job: object) -> bool:
    """Report whether a commit has acked the job."""
    return _of(job).settled


def _add_pending(settlement: Settlement, change: int) -> None:
    settlement.pending += change
    if settlement.on_change is not None:
        settlement.on_change()


def _of(job: object) -> Settlement:
    return getattr(job, "_settlement", None) or Settlement()

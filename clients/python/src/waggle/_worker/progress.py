"""The progress that waits for a lease's next renewal."""

from collections.abc import Iterable

from .._json import dumps, with_member
from .._reports import Reports

# The brokers' limit for one renewal, and the characters at which a renewal is full.
_MAX_ENTRIES = 1000
_MAX_TEXT = 128 << 10


class UnsentProgress:
    """The jobs with new progress, oldest first, so that those that do not fit into one renewal lead the next."""

    def __init__(self) -> None:
        self._jobs: dict[Reports, None] = {}

    def __bool__(self) -> bool:
        return bool(self._jobs)

    def add(self, jobs: Iterable[Reports]) -> None:
        """Queue the jobs that are not queued."""
        self._jobs.update(dict.fromkeys(jobs))

    def take(self) -> dict[Reports, str]:
        """Return the encoded entries for one renewal. Jobs whose handlers have ended are dropped."""
        entries: dict[Reports, str] = {}
        text = 0
        while self._jobs and len(entries) < _MAX_ENTRIES and text < _MAX_TEXT:
            job = next(iter(self._jobs))
            del self._jobs[job]
            if job.listener is None:
                continue

            place = dumps({"partitionId": job.partition_id, "offset": job.offset})
            entries[job] = with_member(place, "value", job.take_progress())
            text += len(entries[job])
        return entries

"""The names by which brokers route jobs to the workers of their task. All languages derive the same ones."""

import base64
import hashlib
import os
from collections.abc import Collection, Mapping, Sequence

from .._json import dumps
from .task_limits import TaskLimit

MAX_TASKS = 1000
"""The most tasks of an app that a worker can name. One with more receives every task."""
VALUE_PARTITIONS = 64
"""The number of partitions over which the values of a task are spread."""
TOKEN_BYTES = 8
"""The size of the token that stands for one value in the name of its own partition."""

_DIGEST_LENGTH = 6
_NO_TASKS = "-" * _DIGEST_LENGTH
# The jobs with one value that a process sends before the value gets a partition of its own.
_BULK_JOBS = 500
_MAX_COUNTS = 10_000

type Place = int | bytes | None
"""One of a task's partitions: a number that values share, the token of one value, or None if the task has only one."""


class Spread:
    """Chooses the partitions of one app's jobs by their values. Threads that race may miscount, which is harmless."""

    def __init__(self) -> None:
        # Keeps readers of the database from testing guesses at a value. The app's declaration replaces it.
        self.salt = os.urandom(16).hex()
        # By the hash of the task and the values, which can be large.
        self._counts: dict[int, int] = {}

    def place(self, task: str, limits: Sequence[TaskLimit], arguments: Mapping[str, object]) -> Place:
        """Count a job, and return where it belongs. Call it once for each submit, because retries must not move."""
        values = [limit.value_in(arguments) for limit in limits if limit.numbers.by is not None]
        if not values:
            return None

        text = "\n".join(value if isinstance(value, str) else dumps(value) for value in values)
        # The encoding of the job refuses a lone surrogate, with a better message.
        digest = hashlib.sha256((self.salt + text).encode(errors="replace")).digest()
        if self._count(hash((task, text))) > _BULK_JOBS:
            return digest[:TOKEN_BYTES]
        return digest[0] % VALUE_PARTITIONS

    def _count(self, key: int) -> int:
        if key not in self._counts and len(self._counts) >= _MAX_COUNTS:
            self._counts.clear()

        count = self._counts.get(key, 0) + 1
        self._counts[key] = count
        return count


def digests_of(names: Collection[str]) -> str | None:
    """Return the parameter `taskDigests` for a worker that runs these tasks, or None if there are too many."""
    if len(names) > MAX_TASKS:
        return None
    return "".join(sorted(map(_digest, names))) or _NO_TASKS


def task_partition(task: str, place: Place) -> str:
    """Return a partition for a task's jobs without a key.

    Brokers do not read it while the task is held, nor that of one value while one of its jobs is held.
    """
    if isinstance(place, bytes):
        return f"task={place.hex()}:{task}"
    return f"task:{task}" if place is None else f"task.{place}:{task}"


def _digest(name: str) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(name.encode()).digest()).decode()[:_DIGEST_LENGTH]

"""The names by which brokers route jobs to the workers of their task. All languages derive the same ones."""

import base64
import hashlib
from collections.abc import Collection, Mapping

from .._json import dumps
from .limit import Limit

MAX_TASKS = 1000
"""The most tasks of an app that a worker can name. One with more receives every task."""

_DIGEST_LENGTH = 6
_NO_TASKS = "-" * _DIGEST_LENGTH
_VALUE_PARTITIONS = 64


def digests_of(names: Collection[str]) -> str | None:
    """Return the parameter `taskDigests` for a worker that runs these tasks, or None if there are too many."""
    if len(names) > MAX_TASKS:
        return None
    return "".join(sorted(map(_digest, names))) or _NO_TASKS


def value_number(limit: Limit | None, arguments: Mapping[str, object]) -> int | None:
    """Return which of its task's partitions a job belongs in, or None if the task has only one."""
    if limit is None or limit.by is None:
        return None

    value = arguments.get(limit.by)
    text = value if isinstance(value, str) else dumps(value)
    # The encoding of the job refuses a lone surrogate, with a better message.
    return hashlib.sha256(text.encode(errors="replace")).digest()[0] % _VALUE_PARTITIONS


def task_partition(task: str, number: int | None) -> str:
    """Return the partition for a task's jobs without a key. Brokers do not read it while the task is held."""
    return f"task:{task}" if number is None else f"task.{number}:{task}"


def _digest(name: str) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(name.encode()).digest()).decode()[:_DIGEST_LENGTH]

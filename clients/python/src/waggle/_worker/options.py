"""The options of a worker, and their validation."""

import logging
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal

from .._duration import seconds
from .._group import QUEUE_MODE
from ..errors import InvalidRequestError
from .delay import MAX_DELAY
from .job import Job

Delivery = Literal["key", "message", "partition"]
Backoff = Callable[[int], float | timedelta]

_MAX_WEIGHT = 1_000_000


@dataclass(frozen=True, slots=True)
class JobRules:
    """What can differ among the jobs of one queue. None means no timeout, or the queue's setting."""

    timeout: float | None = None
    backoff: Backoff | None = None
    retry_limit: int | None = None


class Options:
    """Validated options, with durations in seconds. `workers.BaseWorker` and `pools.BasePool` describe them."""

    job_class: type[Any] | None = None
    """The subclass of Job that the handler gets, if any."""

    def __init__(
        self,
        queue: str,
        handler: Callable[[Any], object],
        *,
        group: str | None = None,
        delivery: Delivery = "key",
        concurrency: int = 16,
        max_bytes: int = 64 << 20,
        lease: float | timedelta = 30,
        handler_timeout: float | timedelta | None = None,
        stop_timeout: float | timedelta = 30,
        backoff: Backoff | None = None,
        skip_existing: bool = False,
        topics: Sequence[str] | None = None,
        filter: str | None = None,
        replace_filter: bool = False,
        logger: logging.Logger | None = None,
        priority: int = 0,
        weight: int = 1,
    ) -> None:
        check_concurrency(concurrency)
        _require(callable(handler), "the handler must be a function that takes a job")
        _require(isinstance(priority, int), "priority must be an integer")
        _require(isinstance(weight, int) and 1 <= weight <= _MAX_WEIGHT, "weight must be an integer from 1 to 1000000")
        _require(isinstance(queue, str) and queue != "", "queue must be the name of a queue")
        _require(group is None or isinstance(group, str), "group must be a string")
        _require(delivery in ("key", "message", "partition"), 'delivery must be "key", "message" or "partition"')
        _require(isinstance(max_bytes, int) and max_bytes > 0, "max_bytes must be a positive integer")
        _require(backoff is None or callable(backoff), "backoff must be a function from the attempt to a delay")
        _require(filter is None or isinstance(filter, str), "filter must be a string")
        _require(isinstance(replace_filter, bool), "replace_filter must be True or False")
        _require(not isinstance(topics, str), 'topics must be a list of patterns, such as ["orders.*"]')

        lease = seconds(lease, "lease")
        _require(1 <= lease <= MAX_DELAY and lease % 1 == 0, "lease must be whole seconds, from 1 second to 24 hours")

        stop_timeout = seconds(stop_timeout, "stop_timeout")

        if handler_timeout is not None:
            handler_timeout = seconds(handler_timeout, "handler_timeout")
            _require(handler_timeout > 0, "handler_timeout must be positive, or None for no timeout")

        self.queue = queue
        self.handler = handler
        self.priority = priority
        self.weight = weight
        self.group = group or QUEUE_MODE
        self.delivery = delivery
        self.concurrency = concurrency
        self.max_bytes = max_bytes
        self.lease = int(lease)
        self._rules = JobRules(handler_timeout, backoff)
        self.stop_timeout = stop_timeout
        self.subscription_mode = "new" if skip_existing else "all"
        self.topics = list(topics or ())
        self.filter = filter or ""
        self.replace_filter = replace_filter
        self.logger = logger or logging.getLogger("waggle")
        # Only a worker for tasks changes these: the tasks that a pop asks for, and whether the pool may lease jobs
        # before it has slots for them.
        self.task_digests: str | None = None
        self.may_prefetch = True

        _require(all(isinstance(topic, str) for topic in self.topics), "topics must be strings")

    def rules_for(self, headers: Mapping[str, str]) -> JobRules:
        """Return the rules for a job with these headers. Only a worker for tasks tells jobs apart."""
        return self._rules

    def abandoned(self, job: Job[Any]) -> None:
        """Learn of a job whose handler ignores its cancellation. Only a worker for tasks acts on it."""

    def log(self, level: int, message: str, *args: object, error: BaseException | None = None) -> None:
        """Log a message with the worker's queue and group, and the traceback of `error`."""
        self.logger.log(level, "queue %r, group %r: " + message, self.queue, self.group, *args, exc_info=error)


def check_concurrency(concurrency: int) -> None:
    """Raise unless the value can be a number of slots."""
    _require(isinstance(concurrency, int) and concurrency > 0, "concurrency must be a positive integer")


def default_backoff(attempt: int) -> float:
    """Double from 1 second to 5 minutes, less up to a quarter of jitter."""
    delay = min(2.0 ** min(attempt - 1, 9), 300)
    return delay * random.uniform(0.75, 1)


def retry_delay(failures: int, longest: float) -> float:
    """Return the wait after consecutive failures of a request. It doubles from 100 ms, with jitter."""
    delay = min(0.1 * 2.0 ** min(failures - 1, 10), longest)
    return delay * random.uniform(0.7, 1)


def _require(condition: bool, message: str) -> None:
    if not condition:
        raise InvalidRequestError(message)

"""Producers and workers for waggle, a message broker on PostgreSQL."""

from ._client import AsyncClient, Client
from ._duration import Duration
from ._group import GroupSettings
from ._handle.handles import AsyncJobHandle, JobHandle
from ._handle.status import CancelState, JobAttempt, JobState, JobStatus, JobStep
from ._handle.wait import WaitTimeoutError
from ._message import Message, SendOptions, SendResult
from ._page import Page
from ._queue import AsyncQueue, Queue, QueueOptions
from ._worker.job import DeadLetter, HandlerTimeoutError, Job, JobCancelledError, RetryAfter, Snooze
from .errors import (
    ClosedError,
    ConflictError,
    DeliveryMismatchError,
    DuplicateError,
    FilterConflictError,
    ForbiddenError,
    InvalidRequestError,
    LeaseLostError,
    NotFoundError,
    OrderLostError,
    PreconditionError,
    QueueFullError,
    TooLargeError,
    UnauthorizedError,
    UnavailableError,
    UnsupportedError,
    WaggleError,
)
lazy from ._kv import KV, AsyncKV, KVEntry, KVResult
lazy from ._schedules import AsyncSchedules, Schedule, ScheduleOptions, Schedules
lazy from ._timers import AsyncTimers, Timer, TimerResult, Timers
lazy from ._transaction import AsyncTransaction, Transaction, TransactionResult
lazy from ._worker.pools import AsyncWorkerPool, WorkerPool
lazy from ._worker.workers import AsyncWorker, Worker

__all__ = [
    "KV",
    "AsyncClient",
    "AsyncJobHandle",
    "AsyncKV",
    "AsyncQueue",
    "AsyncSchedules",
    "AsyncTimers",
    "AsyncTransaction",
    "AsyncWorker",
    "AsyncWorkerPool",
    "CancelState",
    "Client",
    "ClosedError",
    "ConflictError",
    "DeadLetter",
    "DeliveryMismatchError",
    "DuplicateError",
    "Duration",
    "FilterConflictError",
    "ForbiddenError",
    "GroupSettings",
    "HandlerTimeoutError",
    "InvalidRequestError",
    "Job",
    "JobAttempt",
    "JobCancelledError",
    "JobHandle",
    "JobState",
    "JobStatus",
    "JobStep",
    "KVEntry",
    "KVResult",
    "LeaseLostError",
    "Message",
    "NotFoundError",
    "OrderLostError",
    "Page",
    "PreconditionError",
    "Queue",
    "QueueFullError",
    "QueueOptions",
    "RetryAfter",
    "Schedule",
    "ScheduleOptions",
    "Schedules",
    "SendOptions",
    "SendResult",
    "Snooze",
    "Timer",
    "TimerResult",
    "Timers",
    "TooLargeError",
    "Transaction",
    "TransactionResult",
    "UnauthorizedError",
    "UnavailableError",
    "UnsupportedError",
    "WaggleError",
    "WaitTimeoutError",
    "Worker",
    "WorkerPool",
]

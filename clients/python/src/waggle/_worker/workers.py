"""The public worker classes."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
import logging
from collections.abc import Awaitable, Callable, Sequence
from datetime import timedelta
from typing import Any, Generic, TypeVar

from .._client import AsyncClient, Client
from ..errors import ClosedError, InvalidRequestError
from .api import Api
from .engine import Engine
from .handlers import NEEDS_ASYNC, NEEDS_PLAIN, Runner, TaskRunner, ThreadRunner
from .job import Job
from .options import Backoff, Delivery, Options
from .signals import on_stop_signal

_Client = TypeVar("_Client")
_Result = TypeVar("_Result")


class BaseWorker(Generic[_Client, _Result]):
    """What AsyncWorker and Worker share."""

    def __init__(
        self,
        client: _Client,
        queue: str,
        handler: Callable[[Job[Any]], _Result],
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
        logger: logging.Logger | None = None,
        handle_signals: bool = True,
    ) -> None:
        """Check the options. Nothing is sent before `run`. Durations are seconds or timedeltas.

        Args:
            client: The connection to the brokers. It must stay open until `run` returns.
            queue: The queue to consume.
            handler: Called for each job. Returning completes the job, and an exception retries it with back-off; see
                also RetryAfter, Snooze and DeadLetter.
            group: The consumer group. Each group receives every job. The default is queue mode, one unnamed group.
            delivery: What stays in order: each "key" (the default), each "partition", or nothing with "message". A new
                group takes this mode, and an existing one must have it.
            concurrency: How many handlers may run at once. The default is 16.
            max_bytes: The worker stops popping while its jobs exceed this size. The default is 64 MiB.
            lease: How long the jobs of a crashed worker wait, in whole seconds. The default is 30.
            handler_timeout: When a handler is cancelled. It is abandoned 5 seconds later. The default is never.
            stop_timeout: How long running handlers may continue after a stop. The default is 30 seconds.
            backoff: Returns the delay after a failed attempt, counted from 1. The default doubles from 1 second to
                5 minutes, with jitter. The queue's retryLimit decides when the job is dead-lettered.
            skip_existing: Starts a new group at the end of the queue. By default it starts at the oldest job.
            topics: Patterns of which a job's waggle-topic header must match one. By default the group keeps its own.
            filter: An RFC 9535 expression that a job must satisfy, such as "@.payload.amount > 100". Like `topics`, it
                is stored in the group and applies to all its workers.
            logger: Receives failures and retries. The default is the logger "waggle".
            handle_signals: Whether SIGINT and SIGTERM stop a worker that runs in the main thread. A second signal
                cancels the running handlers. The default is True.
        """
        self._client = client
        self._handler = handler
        self._handle_signals = handle_signals
        self._options = Options(
            queue=queue,
            group=group,
            delivery=delivery,
            concurrency=concurrency,
            max_bytes=max_bytes,
            lease=lease,
            handler_timeout=handler_timeout,
            stop_timeout=stop_timeout,
            backoff=backoff,
            skip_existing=skip_existing,
            topics=topics,
            filter=filter,
            logger=logger,
        )
        self._stop_requested = False
        self._signalled = False
        self._active: tuple[asyncio.AbstractEventLoop, Engine] | None = None

        if not callable(handler):
            raise InvalidRequestError("the handler must be a function that takes a job")
        self._check_kinds()

    def stop(self) -> None:
        """Begin a graceful stop, at whose end `run` returns. A stopped worker cannot be started again.

        It does not block, and may be called repeatedly, from any thread, handler or signal handler.
        """
        self._stop_requested = True
        self._tell(Engine.stop)

    def _check_kinds(self) -> None:
        """Raise if the client or the handler is for the other form."""

    def _tell(self, action: Callable[[Engine], None]) -> None:
        active = self._active
        if active is not None:
            loop, engine = active
            with contextlib.suppress(RuntimeError):  # the loop has just been closed
                loop.call_soon_threadsafe(action, engine)

    def _signals(self) -> contextlib.AbstractContextManager[None]:
        return on_stop_signal(self._on_signal) if self._handle_signals else contextlib.nullcontext()

    def _on_signal(self) -> None:
        if self._signalled:
            self._tell(Engine.abort)
        self._signalled = True
        self.stop()

    async def _run(self, client: AsyncClient, runner: Runner) -> None:
        if self._active is not None:
            raise InvalidRequestError("the worker is already running; create another one, or raise its concurrency")

        engine = Engine(Api(client._transport, self._options), self._options, runner)
        self._active = (asyncio.get_running_loop(), engine)
        try:
            # Checked after the assignment, so that a concurrent stop() is seen here or reaches the engine.
            if not self._stop_requested:
                await engine.run()
        finally:
            self._active = None


class AsyncWorker(BaseWorker[AsyncClient, Awaitable[object]]):
    """Consumes a queue with a coroutine function, each call in its own task. Delivery is at least once."""

    async def run(self) -> None:
        """Work until `stop`, a signal or a cancellation, and then stop gracefully.

        Outages are logged and outlasted. It raises only for a refusal that cannot pass, such as a missing role or a
        DeliveryMismatchError. A cancellation is raised again once the stop is complete.
        """
        with self._signals():
            await self._run(self._client, TaskRunner(self._handler))

    def _check_kinds(self) -> None:
        if not isinstance(self._client, AsyncClient):
            raise InvalidRequestError("AsyncWorker needs an AsyncClient; use Worker with a Client")
        if inspect.isasyncgenfunction(self._handler):
            raise InvalidRequestError(NEEDS_ASYNC + ", and it must not yield")


class Worker(BaseWorker[Client, object]):
    """Consumes a queue with a plain function, called in up to `concurrency` threads. Delivery is at least once."""

    def run(self) -> None:
        """Block until `stop` or a signal, and then stop gracefully.

        Outages are logged and outlasted. It raises only for a refusal that cannot pass, such as a missing role or a
        DeliveryMismatchError.
        """
        context = contextvars.copy_context()

        async def work() -> None:
            await self._run(self._client._async, ThreadRunner(self._handler, context))

        with self._signals():
            future = self._client._loop.submit(work)
            try:
                future.result()
            except concurrent.futures.CancelledError:
                raise ClosedError("the client is closed") from None
            except (KeyboardInterrupt, SystemExit):  # from the application's own signal handler
                self.stop()
                concurrent.futures.wait([future])
                raise

    def _check_kinds(self) -> None:
        if not isinstance(self._client, Client):
            raise InvalidRequestError("Worker needs a Client; use AsyncWorker with an AsyncClient")
        if inspect.iscoroutinefunction(self._handler):
            raise InvalidRequestError(NEEDS_PLAIN)

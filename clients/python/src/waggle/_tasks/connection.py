"""An app's way to the brokers."""

import asyncio
import copy
import logging
import os
import time
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from .._client import AsyncClient, Client
from .._deadline import Deadline
from .._duration import Duration
from .._handle.ref import JobRef
from .._producer import RETRY_FOR
from .._routing.route import Knowledge
from .._transport import Transport
from ..errors import InvalidRequestError, WaggleError
from ..outbox import OutboxMessage
from . import api
from .job_outbox import JobOutbox
from .routing import Spread

DECLARE_WAIT = 3.0
"""The seconds after the start of a declaration at which plain submits go on without it."""
DECLARE_PAUSE = 1.0
"""The seconds between a declaration that was unavailable and the next."""


class Connection:
    """All that an app does outside its process. The test harness replaces it."""

    sequential_grace: float | None = None
    """Replaces the time for which a sequential handler waits for stored steps that it has left out."""
    is_simulated = False
    """Whether time passes only between runs, so that a run must not wait for a short pause or a message."""

    def __init__(self, client: Client | None, schema: str, outbox: str | None = None, discovery: bool = True) -> None:
        self._discovery = discovery
        self._outbox = JobOutbox(schema, outbox)
        # There are no locks, because another thread could hold one at a fork. The first client in the list counts.
        self._clients = [] if client is None else [client]
        self._inherited: Knowledge | None = None
        self._declarations: dict[tuple[AsyncClient, str], Declaration] = {}
        self._spreads: dict[str, Spread] = {}

    @property
    def client(self) -> Client:
        """The given client, or one from the environment at its first use."""
        if not self._clients:
            client = client_from_environment(self._discovery)
            client._async._transport.inherit(self._inherited)
            self._clients.append(client)
        return self._clients[0]

    def inherit(self, known: Knowledge | None) -> None:
        """Have the client start from the brokers that the parent process knows."""
        self._inherited = known
        for client in self._clients:
            client._async._transport.inherit(known)

    def call[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Run a coroutine function on the client's loop, and block until it ends."""
        return self.client._call(function)

    async def call_async[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Do the same from any event loop."""
        task = self.client._submit(function)
        try:
            await task.wait()
        finally:
            task.cancel()
        return task.client_result()

    def declaration(self, client: AsyncClient, app: str) -> Declaration:
        """Return a client's declaration of an app. Use it on the client's loop."""
        key = (client, app)
        if key not in self._declarations:
            self._declarations[key] = Declaration(client._transport, app, self.spread(app))
        return self._declarations[key]

    def spread(self, app: str) -> Spread:
        """Return what chooses the partitions of an app's jobs. Any thread may use it."""
        return self._spreads.get(app) or self._spreads.setdefault(app, Spread())

    def insert(self, transaction: object, queue: str, message: OutboxMessage[Any], delay: Duration | None) -> None:
        """Write a job to the outbox."""
        self._outbox.insert(transaction, queue, message, delay)

    async def insert_async(
        self, transaction: object, queue: str, message: OutboxMessage[Any], delay: Duration | None
    ) -> None:
        """Do the same in asyncio."""
        await self._outbox.insert_async(transaction, queue, message, delay)

    def now(self) -> datetime:
        """Return the time, which the test harness simulates."""
        return datetime.now(UTC)

    def before_wait(self, subject: JobRef | str, timeout: Duration | None) -> None:
        """Let the test harness run a job, or the flow with this ID. With real brokers, workers do that."""

    async def before_wait_async(self, subject: JobRef | str, timeout: Duration | None) -> None:
        """Do the same in asyncio."""


class Declaration:
    """Declares an app once for all submits of a process, and passes the salt of its partitions to `spread`."""

    def __init__(self, transport: Transport, app: str, spread: Spread) -> None:
        self._transport = transport
        self._app = app
        self._spread = spread
        self._is_done = False
        self._request: asyncio.Task[WaggleError | None] | None = None
        self._retry_at = 0.0
        self._wait_until = 0.0
        self._is_unavailable = False
        # Submits leave `attempt` in the order of their arrival, which is that of their key.
        self._turn = asyncio.Lock()
        self._waiting = 0

    async def attempt(self, deadline: Deadline) -> None:
        """Declare the app, but go on in an outage, in which a push can still be spooled. Raises a refusal."""
        if self._is_done and not self._waiting:
            return

        request = self._shared_request()
        self._waiting += 1
        try:
            with deadline.enforced(may_store=False):
                async with self._turn:
                    remaining = self._wait_until - time.monotonic()
                    if remaining > 0 and not request.done():
                        await asyncio.wait([request], timeout=remaining)
        finally:
            self._waiting -= 1

        error = request.result() if request.done() else None
        if error is not None and not error.retryable:
            raise copy.copy(error)

    async def require(self, deadline: Deadline) -> None:
        """Declare the app, and retry for as long as a send does."""
        retry_until = time.monotonic() + deadline.retry_for(RETRY_FOR)
        with deadline.enforced(may_store=False):
            while not self._is_done:
                error = await asyncio.shield(self._shared_request())
                if error is None:
                    break
                if not error.retryable or time.monotonic() >= retry_until:
                    raise copy.copy(error)

                deadline.last_failure = error
                await asyncio.sleep(DECLARE_PAUSE)
        deadline.last_failure = None

    def _shared_request(self) -> asyncio.Task[WaggleError | None]:
        now = time.monotonic()
        if self._request is None or (self._request.done() and not self._is_done and now >= self._retry_at):
            self._request = asyncio.create_task(self._declare())
            # Once an outage is known, it delays no further submit.
            self._wait_until = now if self._is_unavailable else now + DECLARE_WAIT
        return self._request

    async def _declare(self) -> WaggleError | None:
        try:
            self._spread.salt = await api.declare(self._transport, self._app)
        except WaggleError as error:
            error.outcome_unknown = False  # No job has been sent.
            if error.retryable and not self._is_unavailable:
                logging.getLogger("waggle").warning("app %r is not declared yet; retrying: %s", self._app, error)
            self._is_unavailable = error.retryable
            self._retry_at = time.monotonic() + DECLARE_PAUSE if error.retryable else 0
            return error

        self._is_done = True
        return None


def check_discovery(discovery: object, has_client: bool) -> bool:
    """Return the option of an app. Raises InvalidRequestError."""
    if not isinstance(discovery, bool):
        raise InvalidRequestError("discovery must be True or False")
    if has_client and not discovery:
        raise InvalidRequestError("discovery does not change a given client; pass discovery=False to that Client")
    return discovery


def client_from_environment(discovery: bool = True) -> Client:
    """Return a client for the variables of the command line."""
    if os.environ.get("WAGGLE_NO_DISCOVERY", "").lower() in ("true", "1"):
        discovery = False

    urls = os.environ.get("WAGGLE_URL") or None
    tenant = os.environ.get("WAGGLE_TENANT") or None
    token = os.environ.get("WAGGLE_TOKEN") or None
    token_file = os.environ.get("WAGGLE_TOKEN_FILE")
    if token or not token_file:
        return Client(urls, token=token, tenant=tenant, discovery=discovery)

    path = Path(token_file).absolute()
    if not os.access(path, os.R_OK):
        raise InvalidRequestError("the file in WAGGLE_TOKEN_FILE cannot be read; check its path and permissions")
    return Client(urls, token=path.read_text, tenant=tenant, discovery=discovery)

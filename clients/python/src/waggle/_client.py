"""The entry points: AsyncClient for asyncio, and Client for blocking code."""

import functools
import weakref
from collections.abc import Awaitable, Callable, Sequence
from ssl import SSLContext  # gevent may later replace it with a subclass
from typing import Any

from ._deadline import check_send_timeout
from ._duration import Duration, seconds
from ._handle.handles import AsyncJobHandle, JobHandle
from ._handle.ref import parse_ref
from ._loop import Loop
from ._producer import Producer
from ._queue import AsyncQueue, Queue
from ._remote import RemoteTask
from ._token import TokenFunction, TokenSource
from ._transport import Transport
from .errors import InvalidRequestError
lazy from ._kv import KV, AsyncKV
lazy from ._schedules import AsyncSchedules, Schedules
lazy from ._timers import AsyncTimers, Timers
lazy from ._transaction import AsyncTransaction, Transaction

DEFAULT_URL = "http://127.0.0.1:6632"


class AsyncClient:
    """A client for asyncio. Share one among the tasks of an event loop. It connects at the first request.

    Args:
        urls: The brokers' base URLs, as a list or separated by commas. The default is http://127.0.0.1:6632.
        token: A bearer token, or a plain or async function that returns one. The function is called before the first
            request and after a 401. A plain one runs in a thread. The default is no token.
        tenant: The tenant's ID, for brokers that run with tenancy. The default is none.
        timeout: The limit for one attempt of a request, including its response. The default is 30 s.
        tls: The certificates and settings for https URLs. The default trusts SSL_CERT_FILE, or else
            SSL_CERT_DIR, or else the certificates of certifi.
        send_timeout: The limit for a whole send or submit, which then raises UnavailableError with the code
            "send_timeout". By default it is retried for a minute, and its last attempt may take longer.
        discovery: Whether to learn the cluster's other brokers, and to count each address of a name as a broker. The
            default is True. A client behind a proxy or load balancer never goes round it.
    """

    def __init__(
        self,
        urls: str | Sequence[str] | None = None,
        *,
        token: str | TokenFunction | None = None,
        tenant: str | None = None,
        timeout: Duration = 30.0,
        tls: SSLContext | None = None,
        send_timeout: Duration | None = None,
        discovery: bool = True,
    ) -> None:
        if urls is None:
            urls = DEFAULT_URL
        if not urls:
            raise InvalidRequestError("urls is empty; give the URL of at least one broker")
        if tls is not None and not isinstance(tls, SSLContext):
            raise InvalidRequestError("tls must be an ssl.SSLContext, such as ssl.create_default_context(cafile=...)")
        if not isinstance(discovery, bool):
            raise InvalidRequestError("discovery must be True or False")

        timeout = seconds(timeout, "timeout")
        if timeout == 0:
            raise InvalidRequestError("timeout must be more than 0")

        urls = urls.split(",") if isinstance(urls, str) else list(urls)
        self._transport = Transport(urls, TokenSource(token, timeout), tenant, timeout, tls, discovery)
        self._producer = Producer(self._transport, check_send_timeout(send_timeout))

    def queue(self, name: str) -> AsyncQueue[Any]:
        """Return a queue to send to. All sends of this client to one queue share their requests and their order."""
        return AsyncQueue(self, name)

    def job(self, handle: str) -> AsyncJobHandle:
        """Restore a job's handle from its string, without a request. Raises InvalidRequestError for other text."""
        return AsyncJobHandle(self, parse_ref(handle))

    def transaction(self) -> AsyncTransaction:
        """Start a transaction. Nothing is sent before its `commit`."""
        return AsyncTransaction(self)

    def kv(self, namespace: str) -> AsyncKV:
        """Return a namespace of the key-value store. Its name has up to 64 characters from `a-z 0-9 . _ -`."""
        return AsyncKV(self, namespace)

    def timers(self, queue: str) -> AsyncTimers:
        """Return the timers of a queue."""
        return AsyncTimers(self, queue)

    @property
    def schedules(self) -> AsyncSchedules:
        """The cron schedules."""
        return AsyncSchedules(self)

    async def aclose(self) -> None:
        """Wait for the sends that have begun, then close the connections. Other requests fail with ClosedError.

        In an outage, the wait lasts as long as the sends are retried. Cancelling it fails them with ClosedError.
        """
        try:
            await self._producer.drain()
        finally:
            await self._producer.stop()
            await self._transport.aclose()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


class Client:
    """A blocking client, with the arguments of AsyncClient. Share one among threads. It also works after a fork."""

    # The host and port of the broker, if there is only one.
    _server: tuple[str, int] | None = None

    def __init__(
        self,
        urls: str | Sequence[str] | None = None,
        *,
        token: str | TokenFunction | None = None,
        tenant: str | None = None,
        timeout: Duration = 30.0,
        tls: SSLContext | None = None,
        send_timeout: Duration | None = None,
        discovery: bool = True,
    ) -> None:
        if urls and not isinstance(urls, str):
            urls = tuple(urls)  # A forked child reads them again.
        create = functools.partial(
            AsyncClient,
            urls,
            token=token,
            tenant=tenant,
            timeout=timeout,
            tls=tls,
            send_timeout=send_timeout,
            discovery=discovery,
        )
        self._loop = Loop(_Successors(create))
        self._server = _only_server(self._async._transport)

        # A client that is dropped without close() must not leave its thread behind.
        finalizer = weakref.finalize(self, self._loop.close, wait=False)
        finalizer.atexit = False  # The application's exit handlers may still send.

    def queue(self, name: str) -> Queue[Any]:
        """Return a queue to send to. All sends of this client to one queue share their requests and their order."""
        return Queue(self, name)

    def job(self, handle: str) -> JobHandle:
        """Restore a job's handle from its string, without a request. Raises InvalidRequestError for other text."""
        return JobHandle(self, parse_ref(handle))

    def transaction(self) -> Transaction:
        """Start a transaction. Nothing is sent before its `commit`."""
        return Transaction(self)

    def kv(self, namespace: str) -> KV:
        """Return a namespace of the key-value store. Its name has up to 64 characters from `a-z 0-9 . _ -`."""
        return KV(self, namespace)

    def timers(self, queue: str) -> Timers:
        """Return the timers of a queue."""
        return Timers(self, queue)

    @property
    def schedules(self) -> Schedules:
        """The cron schedules."""
        return Schedules(self)

    def close(self) -> None:
        """Close the client as AsyncClient.aclose does, and end its thread."""
        self._loop.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def _async(self) -> AsyncClient:
        return self._loop.client

    def _submit[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> RemoteTask[T]:
        return self._loop.submit(functools.partial(function, self._async))

    def _call[T](self, function: Callable[[AsyncClient], Awaitable[T]]) -> T:
        return self._loop.call(functools.partial(function, self._async))


class _Successors:
    """Creates the AsyncClient of each process. That of a forked child starts from the brokers that its parent knows."""

    def __init__(self, create: Callable[[], AsyncClient]) -> None:
        self._create = create
        self._latest: AsyncClient | None = None

    def __call__(self) -> AsyncClient:
        client = self._create()
        if self._latest is not None:
            client._transport.inherit(self._latest._transport.known)
        self._latest = client
        return client


def _only_server(transport: Transport) -> tuple[str, int] | None:
    if len(transport.addresses) != 1:
        return None

    [address] = transport.addresses
    return address.host, address.port

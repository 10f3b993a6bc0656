"""The worker's requests, and the checks of their responses."""

import asyncio
import contextlib
import logging
import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import Any, TypedDict

from .._exchange import Progress
from .._group import group_path
from .._json import dumps, dumps_fields, loads, with_member
from .._refusal import broker_too_old, is_unreadable_reason, printable
from .._transport import Response, Transport, error_of_response, is_retryable_reason, path_segment
from ..errors import (
    ClosedError,
    DeliveryMismatchError,
    ForbiddenError,
    InvalidRequestError,
    NotFoundError,
    TooLargeError,
    UnauthorizedError,
    UnavailableError,
    UnsupportedError,
    WaggleError,
)
from . import compact
from .filters import Filter
from .options import Options

_ACCEPT = {"accept": f"{compact.V1}, {compact.V2}, {compact.V3}, application/json"}
_FILTER_VERSION = "waggle-filter-version"
_VERSIONS = {compact.V1: 1, compact.V2: 2, compact.V3: 3}
# The wait at a broker that cannot end a long poll. It is short, because a stop waits for it.
_SHORT_POLL = 0.5
_LONGEST_REQUEST = 15.0
# Exceeds the time that a broker takes to look for live consumers.
_JOIN_TIMEOUT = 20.0


class Ack(TypedDict, total=False):
    """An item of an ack request."""

    transactionId: str
    partitionId: str
    leaseId: str
    offset: int
    status: str
    delayMs: int
    preferQueueBackoff: bool
    retryLimit: int
    error: str
    sequential: bool
    # JSON text.
    result: str


@dataclass(frozen=True, slots=True)
class Renewal:
    """The response to the extension of a lease that still holds messages."""

    # The partition IDs and offsets of those that have been cancelled.
    cancelled: set[tuple[str, int | None]]


@dataclass(frozen=True, slots=True)
class AckFailure:
    """Why an ack was not applied. The text is empty if its message was already settled."""

    text: str
    temporary: bool = False
    # Whether the broker has refused the content of the request.
    is_invalid: bool = False


@dataclass(frozen=True, slots=True)
class PopRequest:
    """The parameters that vary among a worker's pops."""

    batch: int
    max_bytes: int
    wait: bool
    partitions: int | None = None
    per_key: int | None = None
    # Used only if the pop carries no acks.
    progress: Progress = field(default_factory=Progress)


@dataclass(slots=True)
class Exchange:
    """The outcome of a request with acks, a pop or both."""

    # One entry for each ack, which is None if the ack was applied.
    ack_failures: list[AckFailure | None]
    # None if there were no messages.
    pop: compact.Pop | None = None
    pop_error: Exception | None = None
    # From when the lease of a long poll counts.
    leased_at: float | None = None

    @staticmethod
    def failed(error: Exception, acks: int, pop: PopRequest | None) -> Exchange:
        """Return the outcome of a request that failed as a whole."""
        # Either part may be why a combined request failed. Both are then repeated, each on its own.
        hopeless = pop is None and (is_permanent(error) or isinstance(error, TooLargeError))
        is_invalid = isinstance(error, InvalidRequestError | TooLargeError | UnsupportedError)
        failure = AckFailure(describe(error), temporary=not hopeless, is_invalid=is_invalid)
        return Exchange([failure] * acks, pop_error=None if acks else error)


def is_permanent(error: Exception) -> bool:
    """Report whether only a change of configuration can end the failure."""
    if not isinstance(error, WaggleError) or error.retryable or error.reason == "tenant_limit":
        return False
    if error.status == 501:  # a proxy's, since brokers never give it on the worker's routes
        return False
    if isinstance(error, UnauthorizedError):
        return "Token has expired" not in str(error)
    return isinstance(
        error, ClosedError | DeliveryMismatchError | ForbiddenError | InvalidRequestError | UnsupportedError
    )


def describe(error: Exception) -> str:
    """Return text for the log. That of a foreign exception could quote a response."""
    return str(error) if isinstance(error, WaggleError) else type(error).__name__


class Api:
    """Makes one round through the brokers for each request. The callers retry."""

    def __init__(self, transport: Transport, options: Options) -> None:
        self._transport = transport
        self._options = options
        self._timeout = min(transport.timeout, _LONGEST_REQUEST)
        self._poll = min(options.lease / 3, _SHORT_POLL)
        self._pop_path = f"/api/v1/pop/queue/{path_segment(options.queue)}"
        self._group_path = group_path(options.queue, options.group)
        self._warned: set[str] = set()
        # The version of the group's filter in the last pop, or empty without a filter. The event is set at a change.
        self.filter_version = ""
        self.filter_changed = asyncio.Event()

    async def exchange(self, acks: list[Ack], pop: PopRequest | None) -> Exchange:
        """Send acks, a pop or both. Failures are in the result."""
        try:
            if pop is None:
                return Exchange(await self._ack(acks))
            if acks:
                return await self._ack_and_pop(acks, pop)
            if pop.wait:
                return await self._long_poll(pop)
            return await self._pop(pop)
        except Exception as error:
            return Exchange.failed(error, len(acks), pop)

    async def extend(self, lease_id: str, progress: Collection[str]) -> Renewal | None:
        """Renew a lease, and send encoded entries of progress. Return None if the broker refuses."""
        body = dumps({"seconds": self._options.lease})
        if progress:
            body = with_member(body, "progress", f"[{','.join(progress)}]")

        path = f"/api/v1/lease/{lease_id}/extend"
        timeout = min(max(self._options.lease / 4, 1), self._timeout)
        response = await self._request("POST", path, body, timeout=timeout)

        with self._reading(response):
            result = response.json()
            if result["leaseId"] != lease_id or not isinstance(result["success"], bool):
                raise response.malformed()
            if not result["success"]:
                return None
            return Renewal({(job["partitionId"], job["offset"]) for job in result.get("cancelled") or ()})

    def log_warnings(self, response: Response) -> None:
        """Log that a broker has dropped a result or progress."""
        for warning in response.warnings:
            for name in ("result", "progress"):
                if f'field "{name}"' in warning:
                    self.warn_once(name, printable(warning))

    def warn_once(self, name: str, cause: str) -> None:
        """Log why the "result" or "progress" of a job was dropped, unless that has happened before."""
        if name not in self._warned:
            self._warned.add(name)
            self._options.log(logging.WARNING, "a job's %s was not stored; see configure_group: %s", name, cause)

    async def stored_filter(self) -> Filter:
        """Return the group's topics and filter."""
        response = await self._request("GET", self._group_path, message_route=False)
        return response.read(Filter.read)

    async def announce_filter(self) -> tuple[Filter, set[Filter]]:
        """Record the worker's filter. Return that of the group, and those of its workers."""
        options = self._options
        response = await self._request(
            "POST",
            "/api/v1/resources/worker-filters",
            dumps({"topics": options.topics, "filter": options.filter}),
            query={"queue": options.queue, "group": options.group},
            message_route=False,
        )
        return response.read(lambda body: (Filter.read(body["stored"]), set(map(Filter.read, body["workers"]))))

    async def join(self) -> bool:
        """Join the group with the worker's filter. Return False if the broker or the database is too old for that."""
        options = self._options
        join = {
            "replace": options.replace_filter,
            "subscriptionMode": options.subscription_mode,
            "delivery": options.delivery,
        }
        try:
            response = await self._request(
                "POST",
                "/api/v1/resources/worker-filters",
                dumps({"topics": options.topics, "filter": options.filter, "join": join}),
                query={"queue": options.queue, "group": options.group},
                timeout=_JOIN_TIMEOUT,
                message_route=False,
            )
        except (NotFoundError, UnsupportedError) as error:  # brokers up to 0.7.0 take it for an announcement
            if error.code == "no_such_route":
                raise broker_too_old("it cannot serve this worker") from None
            return False
        return response.read(lambda body: "joined" in body)

    async def store_filter(self) -> None:
        """Set the group's topics and filter. The delivery mode is left to the first pop, which never changes it."""
        options = self._options
        body = {"subscriptionMode": options.subscription_mode, "topics": options.topics, "filter": options.filter}
        try:
            response = await self._request("PUT", self._group_path, dumps(body))
        except UnavailableError as error:
            if error.status != 409:
                raise
            # This route has more conflicts than the message routes, whose rules tell a proxy's refusals apart.
            response = await self._request("PUT", self._group_path, dumps(body), message_route=False)

        stored = response.read(Filter.read)
        if (options.topics and not stored.topics) or (options.filter and not stored.expression):
            raise broker_too_old("it ignored the topics and the filter")

    async def _ack(self, acks: list[Ack]) -> list[AckFailure | None]:
        body = _with_acks({"consumerGroup": self._options.group}, acks)
        response = await self._request("POST", "/api/v1/ack/batch", body)
        with self._reading(response):
            return self._ack_failures(response, response.json(), len(acks))

    async def _long_poll(self, pop: PopRequest) -> Exchange:
        pop.progress.is_long_poll = True
        exchange = await self._pop(pop)
        if exchange.pop is not None:
            exchange.leased_at = await self._confirm_if_late(exchange.pop.lease_id, pop.progress.leased_at)
        return exchange

    async def _confirm_if_late(self, lease_id: str, start: float) -> float:
        """Return from when the lease of a long poll counts.

        If most of it may have passed since `start`, as after a delayed or replayed response, it is renewed first. A
        refusal makes it count as expired.
        """
        now = time.monotonic()
        if now - start <= self._options.lease / 2:
            return start

        try:
            renewed = await self.extend(lease_id, ())
        except WaggleError:
            return start
        return now if renewed else now - self._options.lease

    async def _pop(self, pop: PopRequest) -> Exchange:
        timeout = self._timeout + self._poll
        response = await self._request(
            "GET", self._pop_path, query=self._parameters(pop), timeout=timeout, pops=True, progress=pop.progress
        )
        if response.status == 204:
            return Exchange([])

        with self._reading(response):
            decoded = _decode_compact(response)
            if decoded is not None:
                return await self._accept([], decoded)
            return await self._refuse_json(response, [], response.json())

    async def _ack_and_pop(self, acks: list[Ack], pop: PopRequest) -> Exchange:
        parameters = {"queue": self._options.queue, **self._parameters(pop)}
        body = _with_acks({"consumerGroup": self._options.group, "pop": parameters}, acks)
        response = await self._request("POST", "/api/v1/ack/batch", body, pops=True)
        with self._reading(response):
            return await self._read_acks_and_pop(response, len(acks))

    async def _read_acks_and_pop(self, response: Response, acks: int) -> Exchange:
        decoded = _decode_compact(response)
        if decoded is not None:
            return await self._accept(self._ack_failures(response, loads(decoded.ack_results), acks), decoded)

        content = response.json()
        if not isinstance(content, dict):
            failures = self._ack_failures(response, content, acks)
            return Exchange(failures, pop_error=broker_too_old("it applied the acks, and ignored their pop"))

        failures = self._ack_failures(response, content.get("results"), acks)
        if pop_error := content.get("popError"):
            if pop_error["status"] >= 500 and not is_unreadable_reason(pop_error.get("reason")):
                self._transport.take_down(response.url, "a pop failed with a server error")
            return Exchange(failures, pop_error=error_of_response(pop_error["status"], dumps(pop_error)))
        if content.get("pop"):
            return await self._refuse_json(response, failures, content["pop"])
        return Exchange(failures)

    async def _accept(self, failures: list[AckFailure | None], pop: compact.Pop) -> Exchange:
        """Check the echo. An older broker leases whole partitions, where an ack would complete unfinished jobs."""
        if not pop.messages:
            return Exchange(failures)
        if pop.delivery == self._options.delivery:
            return Exchange(failures, pop)

        leased = [(message.partition_id, message.transaction_id, message.offset) for message in pop.messages]
        await self._hand_back(pop.lease_id, leased)
        problem = f"it ignored the request for {self._options.delivery} delivery"
        return Exchange(failures, pop_error=broker_too_old(problem))

    async def _refuse_json(self, response: Response, failures: list[AckFailure | None], pop: Any) -> Exchange:
        """Hand back the messages of a pop in JSON, which a broker sends if a proxy has removed the Accept header."""
        if not isinstance(pop, dict) or not isinstance(pop.get("messages"), list):
            raise response.malformed()
        if not pop["messages"]:
            return Exchange(failures)

        leased = [
            (message["partitionId"], message["transactionId"], message.get("offset") if pop.get("delivery") else None)
            for message in pop["messages"]
        ]
        await self._hand_back(pop["leaseId"], leased)
        problem = "the broker ignores the compact encoding; upgrade it, or let the proxy pass the Accept header"
        return Exchange(failures, pop_error=UnsupportedError(problem))

    async def _hand_back(self, lease_id: str, leased: list[tuple[str, str, int | None]]) -> None:
        """End a lease without completing a message. Without offsets, a partition's first ack returns all of it."""
        acks: dict[tuple[str, int | None], Ack] = {}
        for partition_id, transaction_id, offset in leased:
            ack = Ack(transactionId=transaction_id, partitionId=partition_id, leaseId=lease_id)
            ack.update({"status": "retry", "delayMs": 0, "sequential": True})
            if offset is not None:
                ack["offset"] = offset
            acks.setdefault((partition_id, offset), ack)

        with contextlib.suppress(WaggleError):  # the messages then return when the lease expires
            await self._ack(list(acks.values()))

    @contextlib.contextmanager
    def _reading(self, response: Response) -> Iterator[None]:
        """If the response turns out not to be a broker's, say so, and have the next request prefer another URL."""
        try:
            yield
        except UnavailableError, LookupError, TypeError, ValueError:
            self._transport.take_down(response.url, "its response is not a broker's")
            raise response.malformed() from None

    def _ack_failures(self, response: Response, results: Any, count: int) -> list[AckFailure | None]:
        if not isinstance(results, list) or len(results) != count:
            raise response.malformed()

        failures: list[AckFailure | None] = []
        for result in results:
            if not isinstance(result, dict) or not isinstance(result.get("success"), bool):
                raise response.malformed()

            if not result["success"]:
                reason = result.get("reason")
                text = printable(str(result.get("error") or "")) or "rejected"
                failures.append(AckFailure(text, temporary=bool(reason) and is_retryable_reason(reason)))
            elif result.get("noop") and self._options.delivery != "partition":
                failures.append(AckFailure(""))
            else:
                failures.append(None)
        return failures

    def _parameters(self, pop: PopRequest) -> dict[str, str | int]:
        options = self._options
        parameters: dict[str, str | int | None] = {
            "consumerGroup": options.group,
            "subscriptionMode": options.subscription_mode,
            "delivery": None if options.delivery == "partition" else options.delivery,
            "leaseSeconds": options.lease,
            "batch": pop.batch,
            "maxBytes": pop.max_bytes,
            "partitions": pop.partitions,
            "perKey": pop.per_key,
            "taskDigests": options.task_digests,
            "wait": pop.wait,
            "timeout": round(self._poll * 1000) if pop.wait else None,
        }
        return {name: value for name, value in parameters.items() if value is not None}

    async def _request(
        self,
        method: str,
        path: str,
        body: str | None = None,
        *,
        query: dict[str, str | int] | None = None,
        timeout: float | None = None,
        pops: bool = False,
        message_route: bool = True,
        progress: Progress | None = None,
    ) -> Response:
        response = await self._transport.request(
            method,
            path,
            query=query,
            body=body,
            headers=self._pop_headers() if pops else None,
            timeout=timeout or self._timeout,
            affinity=self._options.queue,
            repeatable=True,
            message_route=message_route,
            rounds=1,
            progress=progress,
        )
        self.log_warnings(response)
        if pops:
            self._note_filter_version(response)
        return response

    def _pop_headers(self) -> dict[str, str]:
        """Name the known version of the filter, so that a broker ends a long poll when it changes."""
        return {**_ACCEPT, _FILTER_VERSION: self.filter_version} if self.filter_version else _ACCEPT

    def _note_filter_version(self, response: Response) -> None:
        version = response.headers.get(_FILTER_VERSION, "")
        if version != self.filter_version:
            self.filter_version = version
            self.filter_changed.set()


def _with_acks(fields: dict[str, object], acks: list[Ack]) -> str:
    """Encode a request. Acks without results take one call of the encoder, which is much faster."""
    if not any("result" in ack for ack in acks):
        return dumps_fields({**fields, "acknowledgments": acks})
    return with_member(dumps(fields), "acknowledgments", f"[{','.join(map(_encode_ack, acks))}]")


def _encode_ack(ack: Ack) -> str:
    fields = ack.copy()
    result = fields.pop("result", None)
    return with_member(dumps_fields(fields), "result", result)


def _decode_compact(response: Response) -> compact.Pop | None:
    """Decode the response, unless it is in another encoding."""
    media_type = response.headers.get("content-type", "").partition(";")[0].strip()
    if media_type not in _VERSIONS:
        return None
    return compact.decode_pop(response.body, _VERSIONS[media_type])

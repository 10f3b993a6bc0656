"""Schedules: messages that are sent at every tick of a cron expression."""

from collections.abc import Coroutine, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, Unpack

from ._duration import parse_optional_time
from ._eager import eager
from ._known import check_known
from ._message import Message, Metadata, is_binary, metadata_fields, shown_payload, with_payload
from ._page import Page, read_page
from ._timers import TimerResult, read_result
from ._transport import path_segment
from .errors import NotFoundError
lazy from ._client import AsyncClient, Client


class ScheduleOptions(Metadata, total=False):
    """The optional keyword arguments of `schedules.put`."""

    data: Any
    """The payload, of up to 64 KiB. Default {}."""
    timezone: str
    """The IANA name of the expression's time zone. Default "UTC"."""
    catch_up: Literal["last", "all", "none"]
    """Which missed ticks fire after an outage. Default "last"."""
    paused: bool
    """True stops the ticks, and False resumes them. By default, a paused schedule stays paused."""


@dataclass(frozen=True)
class Schedule:
    """A stored schedule. In a list, it has no payload or metadata."""

    name: str
    """Identifies the schedule."""
    cron: str
    """Five fields as in crontab, or a descriptor such as "@daily" or "@every 30s"."""
    timezone: str
    """The IANA name of the expression's time zone."""
    catch_up: Literal["last", "all", "none"]
    """Which missed ticks fire after an outage."""
    paused: bool
    """Whether the ticks are stopped."""
    queue: str
    """The queue that receives the messages."""
    partition: str | None
    """The messages' partition, unless their key selects it."""
    data: Any = field(repr=False)
    """The payload."""
    key: str | None
    """The messages' key."""
    headers: Mapping[str, str] = field(repr=False)
    """The messages' headers."""
    schema_version: int | None
    """The messages' schema version."""
    next_at: datetime | None
    """The time of the next tick."""
    last_at: datetime | None
    """The time of the last tick."""
    failed_ticks: int
    """The number of ticks that are dead or still retried."""
    last_error: str | None
    """Why the schedule does not fire, if it does not."""
    paused_reason: str | None = None
    """Why a broker has paused it, as when no worker declares it any more."""


class AsyncSchedules:
    """The schedules of a cluster. Get them from `AsyncClient.schedules`."""

    def __init__(self, client: AsyncClient) -> None:
        self._transport = client._transport

    @eager
    def put(
        self, name: str, *, cron: str, queue: str, **options: Unpack[ScheduleOptions]
    ) -> Coroutine[Any, Any, Schedule]:
        """Create or replace a schedule. It is safe to call this at every start of an application."""
        return self._put(name, _encode(cron, queue, options), is_binary(options.get("data")))

    async def _put(self, name: str, body: str, binary: bool) -> Schedule:
        if binary:
            await self._transport.require_binary_support()
        response = await self._transport.request("PUT", _path(name), body=body, repeatable=True, limited=True)
        return response.read(_read_schedule)

    async def get(self, name: str) -> Schedule | None:
        """Return a schedule, or None if it does not exist."""
        try:
            response = await self._transport.request("GET", _path(name), repeatable=True, limited=True)
        except NotFoundError as error:
            if error.code == "schedule_not_found":  # Any other 404 is a proxy's.
                return None
            raise
        return response.read(_read_schedule)

    async def list(self, *, after: str | None = None) -> Page[Schedule]:
        """Return a page of the schedules whose names come after `after`."""
        response = await self._transport.request(
            "GET", "/api/v1/schedules", query={"after": after}, repeatable=True, limited=True
        )
        return response.read(lambda fields: read_page(fields, "schedules", _read_schedule))

    async def delete(self, name: str) -> bool:
        """Remove a schedule, and return whether this request found it."""
        response = await self._transport.request("DELETE", _path(name), repeatable=True, limited=True)
        return response.read(lambda fields: bool(fields["deleted"]))

    async def run(self, name: str) -> TimerResult:
        """Send the schedule's message once, in addition to its ticks. Raises NotFoundError for an unknown name."""
        response = await self._transport.request("POST", f"{_path(name)}/run", repeatable=False, limited=True)
        return response.read(read_result)


class Schedules:
    """The blocking form of AsyncSchedules. Get them from `Client.schedules`."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def put(self, name: str, *, cron: str, queue: str, **options: Unpack[ScheduleOptions]) -> Schedule:
        """Create or replace a schedule. It is safe to call this at every start of an application."""
        body = _encode(cron, queue, options)
        return self._client._call(lambda client: client.schedules._put(name, body, is_binary(options.get("data"))))

    def get(self, name: str) -> Schedule | None:
        """Return a schedule, or None if it does not exist."""
        return self._client._call(lambda client: client.schedules.get(name))

    def list(self, *, after: str | None = None) -> Page[Schedule]:
        """Return a page of the schedules whose names come after `after`."""
        return self._client._call(lambda client: client.schedules.list(after=after))

    def delete(self, name: str) -> bool:
        """Remove a schedule, and return whether this request found it."""
        return self._client._call(lambda client: client.schedules.delete(name))

    def run(self, name: str) -> TimerResult:
        """Send the schedule's message once, in addition to its ticks. Raises NotFoundError for an unknown name."""
        return self._client._call(lambda client: client.schedules.run(name))


def _encode(cron: str, queue: str, options: ScheduleOptions) -> str:
    check_known(options, ScheduleOptions)

    message: Message[Any] = Message(
        options.get("data", {}),
        key=options.get("key"),
        headers=options.get("headers"),
        schema_version=options.get("schema_version"),
        partition=options.get("partition"),
    )
    fields = {
        "cron": cron,
        "queue": queue,
        "timezone": options.get("timezone", "UTC"),
        "catchUp": options.get("catch_up", "last"),
        **metadata_fields(message),
    }
    if "paused" in options:
        fields["paused"] = options["paused"]
    return with_payload(fields, message.data)


def _path(name: str) -> str:
    return f"/api/v1/schedules/{path_segment(name)}"


def _read_schedule(fields: Mapping[str, Any]) -> Schedule:
    return Schedule(
        name=fields["name"],
        cron=fields["cron"],
        timezone=fields["timezone"],
        catch_up=fields["catchUp"],
        paused=fields["paused"],
        paused_reason=fields.get("pausedReason") or None,
        queue=fields["queue"],
        partition=fields.get("partition") or None,
        data=shown_payload(fields["payload"], fields.get("wire")) if "payload" in fields else None,
        key=fields.get("key"),
        headers=fields.get("headers") or {},
        schema_version=fields.get("schemaVersion"),
        next_at=parse_optional_time(fields.get("nextAt")),
        last_at=parse_optional_time(fields.get("lastAt")),
        failed_ticks=fields.get("failedTicks") or 0,
        last_error=fields.get("lastError"),
    )

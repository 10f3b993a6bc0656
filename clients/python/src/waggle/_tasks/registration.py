"""Tells the brokers which tasks a worker runs, and their limits."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from functools import partial

from .._json import dumps
from .._mailbox import Mailbox
from .._refusal import printable
from .._transport import Response, Transport
from ..errors import InvalidRequestError, NotFoundError, UnsupportedError, WaggleError
from . import api
from .routing import MAX_TASKS, digests_of
lazy from .app import App
lazy from .task import Definition

# All in seconds: the time between renewals until a broker names one, its bounds, and the wait for the last request.
_DEFAULT_INTERVAL = 20.0
_MIN_INTERVAL = 1.0
_MAX_INTERVAL = 300.0
_STOP_TIMEOUT = 1.0
_MAX_WARNINGS = 2 * MAX_TASKS

# The fields of `limit`, which is all that a broker of release 0.7.0 knows, and its response to `limits`.
_PLAIN_FIELDS = {"concurrency", "rate", "by"}
_LIMITS_UNKNOWN = '"limits" is not a field'


class Registration:
    """One worker's presence in one app. It belongs to the client's event loop.

    `on_stated` receives the tasks whose limits the brokers have, which the worker may then ask for.
    """

    def __init__(
        self, transport: Transport, app: App, worker_id: str, on_stated: Callable[[list[Definition]], None]
    ) -> None:
        self._transport = transport
        self._app = app
        self._worker_id = worker_id
        self._on_stated = on_stated
        # Brokers pause a task's schedule once no live worker names it.
        self._schedule_digests = digests_of([task.name for task in app._definitions() if task.cron is not None])
        self._interval = _DEFAULT_INTERVAL
        self._stated: list[Definition] = []
        self._has_begun = asyncio.Event()
        # Whether a broker has accepted a request, and so must learn of the stop.
        self._is_known = False
        self._warnings: set[str] = set()

    async def state_tasks(self) -> None:
        """State the tasks and their limits. Raises UnsupportedError if the brokers cannot enforce a limit."""
        tasks = self._app._runnable()
        await self._register(tasks, {})

        self._stated = tasks
        self._on_stated(tasks)
        self._has_begun.set()

    async def renew_forever(self) -> None:
        """Keep the worker present, and state the tasks again when another is defined. No failure ends this."""
        await self._has_begun.wait()
        defined = asyncio.Event()
        listener = partial(Mailbox().post, defined.set)
        self._app._on_define.append(listener)
        try:
            while True:
                defined.clear()
                is_stated = await self._state_new_tasks()
                if await _wait(defined, self._interval if is_stated else _MIN_INTERVAL):
                    continue

                with self._outlasting("the worker's registration was not renewed"):
                    await self._register(self._stated, {"renew": True})
        finally:
            self._app._on_define.remove(listener)

    async def end(self) -> None:
        """Say that the worker has stopped. After a failure, its presence expires."""
        if self._is_known:
            with contextlib.suppress(WaggleError):
                await self._register(self._stated, {"renew": True, "stopped": True})

    async def _state_new_tasks(self) -> bool:
        """Report whether all tasks are stated."""
        with self._outlasting("the worker cannot run the tasks that were defined after its start"):
            if self._app._runnable() != self._stated:
                await self.state_tasks()
            return True
        return False

    @contextlib.contextmanager
    def _outlasting(self, consequence: str) -> Iterator[None]:
        try:
            yield
        except WaggleError as error:
            if not error.retryable:  # The pops report an outage.
                self._warn_once(f"{consequence}: {error}")

    async def _register(self, definitions: list[Definition], flags: dict[str, bool]) -> None:
        if len(definitions) > MAX_TASKS:
            definitions = [task for task in definitions if task.limits]

        try:
            response = await self._post_for_any_release(definitions, flags)
        except (UnsupportedError, NotFoundError) as error:
            limited = [task for task in definitions if task.limits]
            if limited:
                raise _limits_unsupported(limited, error) from None
            return

        warnings, interval = response.read(_read_response)
        self._is_known = True
        self._interval = min(max(interval, _MIN_INTERVAL), _MAX_INTERVAL)
        for warning in warnings:
            self._warn_once(printable(str(warning)))

    async def _post_for_any_release(self, definitions: list[Definition], flags: dict[str, bool]) -> Response:
        """A broker of release 0.7.0 gets the limits without their defaults, if it lacks nothing else."""
        try:
            return await self._post([_task_fields(task) for task in definitions], flags)
        except InvalidRequestError as error:
            if error.status != 400 or _LIMITS_UNKNOWN not in str(error):
                raise
            if any(map(_needs_shared_limits, definitions)):
                raise UnsupportedError(str(error), status=error.status, code=error.code) from None

        return await self._post([_task_fields(task, with_defaults=False) for task in definitions], flags)

    async def _post(self, tasks: list[api.Row], flags: dict[str, bool]) -> Response:
        body = dumps({"app": self._app.name, "worker": self._worker_id, "tasks": tasks, **flags})
        query = {"scheduleDigests": self._schedule_digests}  # Release 0.7.0 would refuse it in the body.
        return await api.request(
            self._transport, "POST", "tasks/register", query=query, body=body, limited=False, rounds=1
        )

    def _warn_once(self, warning: str) -> None:
        if warning not in self._warnings and len(self._warnings) < _MAX_WARNINGS:
            self._warnings.add(warning)
            logging.getLogger("waggle").warning("app %r: %s", self._app.name, warning)


@contextlib.asynccontextmanager
async def renewed(registrations: Sequence[Registration]) -> AsyncIterator[None]:
    """Renew the registrations during the block, and end them after it."""
    renewals = [asyncio.create_task(each.renew_forever()) for each in registrations]
    try:
        yield
    finally:
        for renewal in renewals:
            renewal.cancel()

        endings = [asyncio.create_task(each.end()) for each in registrations]
        try:
            await asyncio.wait([*renewals, *endings], timeout=_STOP_TIMEOUT)
        finally:
            for ending in endings:
                ending.cancel()


async def _wait(event: asyncio.Event, timeout: float) -> bool:
    """Report whether the event is set in time."""
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(event.wait(), timeout)
    return event.is_set()


def _task_fields(task: Definition, *, with_defaults: bool = True) -> api.Row:
    limits = [limit.fields() for limit in task.limits]
    if not with_defaults:
        for limit in limits:
            limit.pop("default", None)

    if not limits:
        return {"name": task.name}
    if len(limits) == 1 and limits[0].keys() <= _PLAIN_FIELDS:
        return {"name": task.name, "limit": limits[0]}
    return {"name": task.name, "limits": limits}


def _needs_shared_limits(task: Definition) -> bool:
    return "limits" in _task_fields(task, with_defaults=False)


def _read_response(fields: api.Row) -> tuple[list[object], float]:
    interval = fields["renewMs"] / 1000 if fields.get("renewMs") else _DEFAULT_INTERVAL
    return list(fields.get("warnings") or ()), interval


def _limits_unsupported(limited: list[Definition], cause: WaggleError) -> UnsupportedError:
    newer = [task for task in limited if _needs_shared_limits(task)]
    if newer:
        problem = f"the task {newer[0].name!r} has a named limit, several limits, per or burst"
    else:
        problem = f"the task {limited[0].name!r} has a limit"

    return UnsupportedError(
        f"{problem}, which the brokers cannot enforce yet; "
        f"upgrade every broker to {'0.8.0' if newer else '0.7.0'} or later, then run `waggle migrate finalize`",
        status=cause.status,
        code=cause.code,
    )

"""Tells the brokers which tasks a worker runs, and their limits."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Sequence
from typing import TYPE_CHECKING

from .._json import dumps
from .._refusal import printable
from .._transport import Transport
from ..errors import NotFoundError, UnsupportedError, WaggleError
from . import api
from .limit import limit_fields
from .routing import MAX_TASKS

if TYPE_CHECKING:
    from .app import App

# All in seconds: the time between renewals until a broker names one, its bounds, and the wait for the last request.
_DEFAULT_INTERVAL = 20.0
_MIN_INTERVAL = 1.0
_MAX_INTERVAL = 300.0
_STOP_TIMEOUT = 1.0
_MAX_WARNINGS = 2 * MAX_TASKS


class Registration:
    """One worker's presence in one app. It belongs to the client's event loop."""

    def __init__(self, transport: Transport, app: App, worker_id: str) -> None:
        self._transport = transport
        self._app = app
        self._worker_id = worker_id
        self._interval = _DEFAULT_INTERVAL
        self._has_begun = asyncio.Event()
        # Whether a broker has accepted a request, and so must learn of the stop.
        self._is_known = False
        self._warnings: set[str] = set()

    async def begin(self) -> None:
        """State the tasks and their limits. Raises UnsupportedError if the brokers cannot enforce a limit."""
        await self._register({})
        self._has_begun.set()

    async def renew_forever(self) -> None:
        """Keep the worker present. No failure ends this."""
        await self._has_begun.wait()
        while True:
            await asyncio.sleep(self._interval)
            try:
                await self._register({"renew": True})
            except WaggleError as error:
                if not error.retryable:  # The pops report an outage.
                    self._warn_once(f"the worker's registration was not renewed: {error}")

    async def end(self) -> None:
        """Say that the worker has stopped. After a failure, its presence expires."""
        if self._is_known:
            with contextlib.suppress(WaggleError):
                await self._register({"renew": True, "stopped": True})

    async def _register(self, flags: dict[str, bool]) -> None:
        tasks = self._task_fields()
        body = dumps({"app": self._app.name, "worker": self._worker_id, "tasks": tasks, **flags})
        try:
            response = await api.request(self._transport, "POST", "tasks/register", body=body, limited=False, rounds=1)
        except (UnsupportedError, NotFoundError) as error:
            limited = [task["name"] for task in tasks if "limit" in task]
            if limited:
                raise _limits_unsupported(limited[0], error) from None
            return

        warnings, interval = response.read(_read_response)
        self._is_known = True
        self._interval = min(max(interval, _MIN_INTERVAL), _MAX_INTERVAL)
        for warning in warnings:
            self._warn_once(printable(str(warning)))

    def _task_fields(self) -> list[api.Row]:
        tasks = self._app._runnable()
        if len(tasks) > MAX_TASKS:
            tasks = [task for task in tasks if task.limit is not None]

        rows = []
        for task in tasks:
            row: api.Row = {"name": task.name}
            if task.limit is not None:
                row["limit"] = limit_fields(task.limit)
            rows.append(row)
        return rows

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


def _read_response(fields: api.Row) -> tuple[list[object], float]:
    interval = fields["renewMs"] / 1000 if fields.get("renewMs") else _DEFAULT_INTERVAL
    return list(fields.get("warnings") or ()), interval


def _limits_unsupported(task: str, cause: WaggleError) -> UnsupportedError:
    return UnsupportedError(
        f"the task {task!r} has a limit, which the brokers cannot enforce yet; "
        "upgrade every broker to 0.7.0 or later, then run `waggle migrate finalize`",
        status=cause.status,
        code=cause.code,
    )

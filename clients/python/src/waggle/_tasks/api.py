"""The requests of the task and flow routes. All of them are safe to repeat."""

import asyncio
import logging
import time
from collections.abc import Mapping, Sequence
from typing import Any

from .._deadline import Deadline
from .._json import dumps
from .._producer import RETRY_FOR
from .._refusal import printable
from .._transport import Response, Transport
from .._worker.options import retry_delay
from ..errors import UnsupportedError, WaggleError
lazy from .._client import AsyncClient

Row = dict[str, Any]

PAGE_SIZE = 1000

_UNSUPPORTED = (
    "the broker does not support tasks and flows; "
    "upgrade all brokers to 0.6.0 or later, then run `waggle migrate finalize`"
)


async def request(transport: Transport, method: str, route: str, *, limited: bool = True, **options: Any) -> Response:
    """Make a request, with the options of `Transport.request`."""
    try:
        return await transport.request(method, f"/api/v1/{route}", repeatable=True, limited=limited, **options)
    except WaggleError as error:
        if error.status == 405 or error.code in ("no_such_route", "migration_required"):
            raise UnsupportedError(_UNSUPPORTED, status=error.status, code=error.code) from None
        raise


async def request_with_retries(
    transport: Transport, method: str, route: str, *, retry_for: float = RETRY_FOR, **options: Any
) -> Response:
    """Make a request, and retry temporary failures for some seconds. The default is that of a send."""
    deadline = time.monotonic() + retry_for
    failures = 0
    unknown = False
    while True:
        try:
            return await request(transport, method, route, rounds=1, **options)
        except WaggleError as error:
            failures += 1
            unknown |= error.outcome_unknown
            pause = max(retry_delay(failures, longest=2), error.retry_after or 0)
            if not error.retryable or time.monotonic() + pause >= deadline:
                error.outcome_unknown = unknown and method != "GET"
                raise

        await asyncio.sleep(pause)


async def submit(transport: Transport, route: str, body: str, deadline: Deadline, **options: Any) -> Response:
    """Make the request that stores a job or flow, with retries until the deadline of its send."""
    retry_for = deadline.retry_for(RETRY_FOR)
    with deadline.enforced(may_store=True):
        return await request_with_retries(transport, "POST", route, body=body, retry_for=retry_for, **options)


async def post(
    client: AsyncClient, route: str, body: str, send_timeout: float | None, unsupported: str, **options: Any
) -> Response:
    """Make another write with the retries of a send. `unsupported` is the error for brokers that lack the route."""
    try:
        return await submit(client._transport, route, body, client._producer.deadline(send_timeout), **options)
    except UnsupportedError as error:
        raise UnsupportedError(unsupported, status=error.status, code=error.code) from None


async def declare(transport: Transport, app: str, schedules: Sequence[Mapping[str, object]] = ()) -> str:
    """Create an app's queues and schedules, log the broker's warnings, and return the salt of its partitions."""
    fields = {"app": app, "schedules": schedules} if schedules else {"app": app}
    response = await request(transport, "POST", "tasks/declare", body=dumps(fields), rounds=1)
    for warning in response.read(lambda body: list(body.get("warnings") or ())):
        logging.getLogger("waggle").warning("app %r: %s", app, printable(str(warning)))
    return response.read(lambda body: str(body.get("partitionSalt") or ""))


async def read_rows(transport: Transport, route: str, query: Row, retry_for: float = RETRY_FOR) -> list[Row]:
    """Return all pages of a flow's jobs."""
    rows: list[Row] = []
    query = {**query, "limit": PAGE_SIZE}
    while True:
        response = await request_with_retries(transport, "GET", route, query=query, retry_for=retry_for)
        page, after = response.read(_read_page)
        rows += page
        if after is None:
            return rows
        if after == query.get("after"):
            raise response.malformed()
        query["after"] = after


def _read_page(body: Row) -> tuple[list[Row], object]:
    return list(body["rows"] or ()), body["nextAfter"] if body["truncated"] else None

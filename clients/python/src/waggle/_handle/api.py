"""The requests about one job."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .._duration import milliseconds
from .._group import group_path
from .._json import dumps
from .._refusal import broker_too_old
from .._transport import Response, Transport
from ..errors import WaggleError
from .ref import JobRef
from .status import CancelState, JobStatus, read_status

POLL_INTERVAL = 0.5
"""The shortest time between two requests of one call, in seconds."""
SPOOL_WAIT = 30.0
"""The seconds for which `status` and `cancel` wait for the replay of a spooled job."""


async def status(
    transport: Transport, ref: JobRef, *, with_steps: bool = False, with_result: bool = False
) -> JobStatus:
    """Return the job's status now. It leaves out a large result, unless `with_result` is true."""
    query = {**ref.request_fields(), "details": with_steps or None}
    response = await _request_after_replay(transport, ref, "GET", "status", query=query)
    found = response.read(_read_status)
    if with_result and found.result_omitted:
        return await poll(transport, ref, 0, with_steps=with_steps)
    return found


async def cancel(transport: Transport, ref: JobRef) -> CancelState:
    """Cancel the job."""
    body = ref.request_fields()
    query = {"messageId": body.pop("messageId")} if ref.message_id else None
    response = await _request_after_replay(transport, ref, "POST", "cancel", query=query, body=dumps(body))
    state: CancelState = response.read(lambda fields: fields["state"])
    return state


async def poll(transport: Transport, ref: JobRef, wait: float, *, with_steps: bool = False) -> JobStatus:
    """Return the status once it is final, or after at most `wait` seconds. The caller limits and retries its polls."""
    query: dict[str, str | int] = {**ref.request_fields(), "wait": wait > 0, "timeout": milliseconds(wait)}
    if with_steps:
        query["details"] = True
    request = partial(_request, transport, ref, "GET", "status", timeout=transport.timeout + wait, rounds=1)
    status = (await request(query=query)).read(_read_status)
    if status.result_omitted:  # Only a wait has a large result.
        status = (await request(query=query | {"wait": True})).read(_read_status)
    return status


def may_be_in_spool(ref: JobRef, error: WaggleError) -> bool:
    """Report whether the replay of a spool can end the failure."""
    return ref.spooled and error.code == "message_not_found"


async def after_replay(ref: JobRef, request: Callable[[], Awaitable[Response]]) -> Response:
    """Repeat a request while its job may still be in a spool."""
    deadline = time.monotonic() + SPOOL_WAIT
    while True:
        try:
            return await request()
        except WaggleError as error:
            if not may_be_in_spool(ref, error) or time.monotonic() >= deadline:
                raise

        await asyncio.sleep(POLL_INTERVAL)


async def _request_after_replay(transport: Transport, ref: JobRef, method: str, route: str, **options: Any) -> Response:
    return await after_replay(ref, lambda: _request(transport, ref, method, route, limited=True, **options))


async def _request(transport: Transport, ref: JobRef, method: str, route: str, **options: Any) -> Response:
    path = f"{group_path(ref.queue, ref.group)}/messages/{route}"
    try:
        return await transport.request(method, path, affinity=ref.queue, repeatable=True, **options)
    except WaggleError as error:
        if error.status == 405:
            raise broker_too_old("it cannot cancel jobs") from None
        raise


def _read_status(fields: dict[str, Any]) -> JobStatus:
    if not fields.get("state"):
        raise broker_too_old("it does not know the status of jobs")
    return read_status(fields)

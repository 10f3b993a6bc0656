"""The requests that reach waiting jobs from outside: signals, messages and the search for a job.

Each function checks and encodes in the caller's thread, and returns a request for the client's thread.
"""

import uuid
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .._client import AsyncClient
from .._handle import api as job_api
from .._handle.ref import JobRef, parse_ref
from .._json import dumps, utf8, with_member
from .._reports import is_large
from .._tasks import api
from ..errors import InvalidRequestError
from . import values

type Request[T] = Callable[[AsyncClient], Awaitable[T]]

_MAX_ID_BYTES = 256


def signal(app: str, name: str, value: object, send_timeout: float | None) -> Request[bool]:
    """Send a signal, and report whether it is the first."""
    values.check_name(name)
    text = _encode(value)
    body = with_member(dumps({"app": app, "name": name, "requestId": str(uuid.uuid4())}), "value", text)
    problem = f"a large signal {values.NEEDS_WORKFLOWS}" if is_large(text) else values.NEEDS_STEPS

    async def request(client: AsyncClient) -> bool:
        response = await api.post(client, "tasks/signal", body, send_timeout, problem)
        return not response.read(lambda fields: bool(fields["duplicate"]))

    return request


def forget_signal(app: str, name: str, send_timeout: float | None) -> Request[bool]:
    """Remove a signal, and report whether there was one."""
    values.check_name(name)
    body = dumps({"app": app, "name": name})

    async def request(client: AsyncClient) -> bool:
        problem = f"forget_signal {values.NEEDS_WORKFLOWS}"
        response = await api.post(client, "tasks/signal/forget", body, send_timeout, problem)
        return response.read(lambda fields: bool(fields["forgotten"]))

    return request


def message(ref: JobRef, topic: str, value: object, message_id: str | None) -> Request[bool]:
    """Send a message to a job, and report whether it is new."""
    values.check_topic(topic)
    if message_id is not None and not 0 < len(utf8(message_id, "id")) <= _MAX_ID_BYTES:
        raise InvalidRequestError(f"id must have 1 to {_MAX_ID_BYTES} bytes")

    fields = {"job": ref.encode(), "topic": topic, "id": message_id or str(uuid.uuid4())}
    body = with_member(dumps(fields), "value", _encode(value))

    async def request(client: AsyncClient) -> bool:
        problem = f"send {values.NEEDS_WORKFLOWS}"
        post = partial(api.post, client, "tasks/send", body, None, problem, affinity=ref.queue)
        response = await job_api.after_replay(ref, post)
        # A random ID is known only if this request was repeated.
        return not response.read(lambda fields: bool(fields["duplicate"])) or message_id is None

    return request


def find(app: str, task: str, unique: str, send_timeout: float | None) -> Request[JobRef | None]:
    """Return the unfinished job of a task that has a unique value."""
    if not utf8(unique, "unique"):
        raise InvalidRequestError("unique must not be empty")
    body = dumps({"app": app, "task": task, "unique": unique})

    async def request(client: AsyncClient) -> JobRef | None:
        response = await api.post(client, "tasks/find", body, send_timeout, f"find {values.NEEDS_WORKFLOWS}")
        return response.read(lambda fields: None if fields["job"] is None else parse_ref(fields["job"]))

    return request


def _encode(value: object) -> str:
    """The type that the waiting job declares is not known here, so any form of the value will do."""
    return values.encode(Any, value, "value", only_declared=True)

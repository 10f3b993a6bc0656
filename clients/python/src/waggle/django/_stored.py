"""Names a job by the ID of a TaskResult, and reads it back from the brokers."""

import hashlib
import re
import uuid
from dataclasses import dataclass
from typing import Any

from .._client import AsyncClient
from .._handle import api as job_api
from .._handle.ref import JobRef
from .._handle.status import JobStatus
from .._json import dumps
from .._message import partition_of
from .._tasks import api
from .._tasks.options import GROUP, TASK_HEADER, WEIGHTS
from .._transport import Transport
from ..errors import NotFoundError

# Django promises IDs of fewer than 64 characters, which is too few for a job handle.
QUEUE_NAME = re.compile(r"[A-Za-z0-9_.-]{1,29}")
_ID = re.compile(rf"([0-9a-f]{{32}})([hnl])-({QUEUE_NAME.pattern})")
_PRIORITIES = {priority[0]: priority for priority in WEIGHTS}


@dataclass(frozen=True)
class ResultId:
    """What locates a job. A worker can derive it from the job too."""

    transaction_id: str
    priority: str
    queue_name: str

    @staticmethod
    def parse(text: str) -> "ResultId | None":
        """Read the string form."""
        match = _ID.fullmatch(text)
        if match is None:
            return None
        return ResultId(str(uuid.UUID(match[1])), _PRIORITIES[match[2]], match[3])

    @property
    def partition(self) -> str:
        """The partition to which the job is sent."""
        return str(partition_of(self.transaction_id))

    def __str__(self) -> str:
        return f"{self.transaction_id.replace('-', '')}{self.priority[0]}-{self.queue_name}"


@dataclass(frozen=True)
class StoredJob:
    """A job with its message."""

    status: JobStatus
    task: str
    payload: dict[str, Any]


async def read_job(client: AsyncClient, app: str, result_id: ResultId) -> StoredJob | None:
    """Return a job, or None if its message or its outcome is not stored."""
    queue = f"{app}.{result_id.priority}"
    ref = JobRef(queue, GROUP, partition=result_id.partition, transaction_id=result_id.transaction_id)
    try:
        status = await job_api.status(client._transport, ref)
        if status.offset is None:
            timer = await client.timers(queue).get(_timer_key(result_id))
            if timer is not None:
                return StoredJob(status, timer.headers.get(TASK_HEADER, ""), timer.data)
            status = await job_api.status(client._transport, ref)  # The timer may just have fired.
    except NotFoundError:
        return None

    if status.offset is None or status.state == "settled":
        return None
    return await _fetch(client._transport, queue, status)


async def _fetch(transport: Transport, queue: str, status: JobStatus) -> StoredJob | None:
    entry = {"queue": queue, "partition": status.partition, "offset": status.offset, "maxBytes": 1}
    response = await api.request(transport, "POST", "fetch", body=dumps({"entries": [entry]}))
    for record in response.read(lambda body: body["entries"][0].get("records") or ()):
        if record["offset"] == status.offset:
            return StoredJob(status, record.get("headers", {}).get(TASK_HEADER, ""), record["payload"])
    return None


def _timer_key(result_id: ResultId) -> str:
    """Return the key of a delayed push. Stored timers depend on the broker's formula, so it never changes."""
    text = f"false {len(result_id.partition)} {result_id.partition}{result_id.transaction_id}"
    return "push:" + hashlib.sha256(text.encode()).hexdigest()[:32]

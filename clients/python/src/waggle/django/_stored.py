"""Names a job by the ID of a TaskResult, and reads it back from the brokers."""

import hashlib
import re
import uuid
from collections.abc import Iterable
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
from .._tasks.routing import TOKEN_BYTES, VALUE_PARTITIONS, Place, task_partition
from .._transport import Transport
from ..errors import NotFoundError

# Django promises IDs of fewer than 64 characters, which is too few for a job handle.
QUEUE_NAME = re.compile(r"[A-Za-z0-9_.-]{1,29}")
_ID = re.compile(rf"([0-9a-f]{{32}})([hnl])-({QUEUE_NAME.pattern})")
_PRIORITIES = {priority[0]: priority for priority in WEIGHTS}

# The ID of a limited task's job is a UUID of version 8. It begins with a hash of the task and the partition's number.
# For one value's own partition, that number is beyond the shared ones, and two more bytes complete a short token.
# The other 66 bits stay random.
_LIMITED_VERSION = 8
_TASK_HASH_BYTES = 4
_NO_NUMBER = 0xFF
_TOKEN_NUMBERS = 128
_TOKEN_POSITIONS = (_TASK_HASH_BYTES, 5, 7)


def limited_transaction_id(task: str, place: Place) -> str:
    """Return a new transaction ID that leads to one of a task's own partitions."""
    fields = bytearray(uuid.uuid4().bytes)
    fields[:_TASK_HASH_BYTES] = _task_hash(task)
    if isinstance(place, bytes):
        token = (VALUE_PARTITIONS + place[0] % _TOKEN_NUMBERS, place[1], place[2])
        for position, byte in zip(_TOKEN_POSITIONS, token, strict=True):
            fields[position] = byte
    else:
        fields[_TASK_HASH_BYTES] = _NO_NUMBER if place is None else place

    fields[6] = _LIMITED_VERSION << 4 | fields[6] & 0x0F
    return str(uuid.UUID(bytes=bytes(fields)))


@dataclass(frozen=True)
class ResultId:
    """What locates a job. A worker can derive it from the job too."""

    transaction_id: str
    priority: str
    queue_name: str

    @staticmethod
    def parse(text: str) -> ResultId | None:
        """Read the string form."""
        match = _ID.fullmatch(text)
        if match is None:
            return None
        return ResultId(str(uuid.UUID(match[1])), _PRIORITIES[match[2]], match[3])

    def partition(self, tasks: Iterable[str]) -> str | None:
        """Return the partition to which the job is sent, or None if that belongs to a task other than these.

        The jobs of tasks without a limit stay in shared partitions, where release 0.6.0 also finds their results.
        """
        identifier = uuid.UUID(self.transaction_id)
        if identifier.version != _LIMITED_VERSION:
            return str(partition_of(self.transaction_id))

        for task in tasks:
            if identifier.bytes.startswith(_task_hash(task)):
                return task_partition(task, _place_in(identifier))
        return None

    def __str__(self) -> str:
        return f"{self.transaction_id.replace('-', '')}{self.priority[0]}-{self.queue_name}"


@dataclass(frozen=True)
class StoredJob:
    """A job with its message."""

    status: JobStatus
    task: str
    payload: dict[str, Any]


async def read_job(client: AsyncClient, app: str, result_id: ResultId, partition: str) -> StoredJob | None:
    """Return a job, or None if its message or its outcome is not stored."""
    queue = f"{app}.{result_id.priority}"
    ref = JobRef(queue, GROUP, partition=partition, transaction_id=result_id.transaction_id)
    try:
        status = await job_api.status(client._transport, ref, with_result=True)
        if status.offset is None:
            timer = await client.timers(queue).get(_timer_key(partition, result_id.transaction_id))
            if timer is not None:
                return StoredJob(status, timer.headers.get(TASK_HEADER, ""), timer.data)
            status = await job_api.status(client._transport, ref, with_result=True)  # The timer may just have fired.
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


def _place_in(identifier: uuid.UUID) -> Place:
    number = identifier.bytes[_TASK_HASH_BYTES]
    if number == _NO_NUMBER:
        return None
    if number < VALUE_PARTITIONS:
        return number
    return bytes(identifier.bytes[position] for position in _TOKEN_POSITIONS).ljust(TOKEN_BYTES, b"\0")


def _task_hash(task: str) -> bytes:
    return hashlib.sha256(task.encode()).digest()[:_TASK_HASH_BYTES]


def _timer_key(partition: str, transaction_id: str) -> str:
    """Return the key of a delayed push. Stored timers depend on the broker's formula, so it never changes."""
    text = f"false {len(partition.encode())} {partition}{transaction_id}"
    return "push:" + hashlib.sha256(text.encode()).hexdigest()[:32]

"""Batches: one follow-up job when a number of jobs are done. The clients of all languages can share a batch.

Flows supersede batches, which remain for existing programs.

The counter `<name>/left` expires at the timeout, and the follow-up waits as a timer that is due a little later. Each
job's ack commits with a step of the counter, and the last step makes the timer due at once. No step succeeds after the
expiry, so the timer is never scheduled again after it has fired.
"""

import math

from ._client import AsyncClient, Client
from ._duration import Duration, seconds
from ._message import check_name
from ._transaction import Ackable, AsyncTransaction, Transaction
from ._worker.outcome import error_text
from .errors import DuplicateError, InvalidRequestError, PreconditionError

_NAMESPACE = "batch"
_DAY = 24 * 60 * 60
# The seconds between the counter's expiry and the timer, which are more than any transaction takes.
_TIMER_MARGIN = 15


def original_id(job: Ackable) -> str:
    """Return the transaction ID that a job shares with its replayed copies.

    The header counts only on a copy, because a handler may pass its headers on to other jobs.
    """
    if not job.transaction_id.startswith("dlq:"):
        return job.transaction_id

    headers: dict[str, str] = getattr(job, "headers", {})
    suffix = job.transaction_id.partition(":replay-of:")[2]  # The broker uses this if the headers have no room.
    return suffix or headers.get("waggle-replay-of") or job.transaction_id


class AsyncBatch:
    """Sends `{"batch": name, "timedOut": False}` to a queue, exactly once, when all jobs of a batch are done.

    Superseded by flows, which also pass results on: in new code, use `waggle.tasks.App.flow`. Batches keep working.

    Args:
        client: The client for its requests.
        name: Identifies the batch among all processes. Use a name only once.
        follow_up_queue: Receives the follow-up. All users of the batch must name the same queue.
    """

    def __init__(self, client: AsyncClient, name: str, follow_up_queue: str) -> None:
        if not isinstance(client, AsyncClient):
            raise InvalidRequestError("AsyncBatch needs an AsyncClient; use Batch with a Client")

        self._client = client
        self.name = check_name(name, "the batch name")
        self.follow_up_queue = check_name(follow_up_queue, "follow_up_queue")
        self._counter = f"{name}/left"

    async def start(self, total: int, *, timeout: Duration = _DAY, transaction: AsyncTransaction | None = None) -> bool:
        """Start the batch before its jobs can run. Return False, and change nothing, if it has been started.

        Args:
            total: The number of jobs. With 0, the follow-up is sent at once.
            timeout: If jobs are left after this time, the follow-up has `"timedOut": True`. The default is 24 hours.
            transaction: Is committed together with the start. It usually holds the sends of the jobs.
        """
        return await self._start(total, timeout, transaction)

    async def finish(self, job: Ackable) -> None:
        """Complete a job and count it, in one transaction. A job that runs again is not counted twice."""
        await self._settle(job, None)

    async def fail(self, job: Ackable, error: BaseException | str) -> None:
        """Dead-letter a job and count it, also in the key `<name>/failed` of the namespace `batch`."""
        await self._settle(job, error_text(error))

    async def _start(self, total: int, timeout: Duration, transaction: AsyncTransaction | Transaction | None) -> bool:
        if isinstance(total, bool) or not isinstance(total, int) or total < 0:
            raise InvalidRequestError("total must be an integer of 0 or more")
        ttl = math.ceil(seconds(timeout, "timeout"))
        if ttl == 0:
            raise InvalidRequestError("timeout must be more than 0")

        start = self._client.transaction()
        start.kv_put_if_absent(_NAMESPACE, self._counter, total, ttl=ttl, required=True)
        self._schedule_follow_up(start, delay=ttl + _TIMER_MARGIN if total else 0)

        try:
            await (start.commit() if transaction is None else start._commit_with(transaction))
        except PreconditionError as error:
            if error.index:
                error.index -= 1  # It counts the operations of the caller's transaction.
                raise
            return False
        except DuplicateError:  # A repeated start can fail on its sends first.
            if await self._client.kv(_NAMESPACE).get(self._counter) is None:
                raise
            return False
        return True

    async def _settle(self, job: Ackable, error: str | None) -> None:
        if not await self._count(job, error):
            await self._client.transaction()._add_ack(job, error).commit()

    async def _count(self, job: Ackable, error: str | None) -> bool:
        """Commit the ack with a step. Return False if the batch has ended, or has counted the job before."""
        counter = await self._client.kv(_NAMESPACE).get(self._counter)
        if counter is None or counter.expires_at is None:
            return False

        # The other keys outlive the counter. Both times are the database's, so this machine's clock does not matter.
        ttl = (counter.expires_at - counter.updated_at).total_seconds() + _DAY
        for is_last in (False, True):
            try:
                await self._step(job, error, ttl, is_last).commit()
                return True
            except PreconditionError as refusal:
                if refusal.kv_reason == "exists":
                    return False
                if refusal.kv_reason != "limit":
                    raise
        return False

    def _step(self, job: Ackable, error: str | None, ttl: float, is_last: bool) -> AsyncTransaction:
        step = self._client.transaction()._add_ack(job, error)
        step.kv_put_if_absent(_NAMESPACE, f"{self.name}/job/{original_id(job)}", True, ttl=ttl, required=True)

        if is_last:
            step.kv_increment(_NAMESPACE, self._counter, -1, ttl=ttl, min=0, max=0, required=True)
            self._schedule_follow_up(step, delay=0)
        else:
            step.kv_increment(_NAMESPACE, self._counter, -1, ttl=ttl, min=1, required=True)

        if error is not None:
            step.kv_increment(_NAMESPACE, f"{self.name}/failed", ttl=ttl)
        return step

    def _schedule_follow_up(self, transaction: AsyncTransaction, delay: int) -> None:
        payload = {"batch": self.name, "timedOut": delay > 0}
        transaction.schedule_timer(self.follow_up_queue, f"batch:{self.name}", payload, delay=delay)


class Batch:
    """The blocking form of AsyncBatch. Superseded by flows: in new code, use `waggle.tasks.App.flow`."""

    def __init__(self, client: Client, name: str, follow_up_queue: str) -> None:
        if not isinstance(client, Client):
            raise InvalidRequestError("Batch needs a Client; use AsyncBatch with an AsyncClient")

        self._client = client
        self.name = check_name(name, "the batch name")
        self.follow_up_queue = check_name(follow_up_queue, "follow_up_queue")

    def start(self, total: int, *, timeout: Duration = _DAY, transaction: Transaction | None = None) -> bool:
        """Start the batch. Return False if it has been started. See AsyncBatch.start."""
        return self._client._call(lambda client: self._on(client)._start(total, timeout, transaction))

    def finish(self, job: Ackable) -> None:
        """Complete a job and count it. See AsyncBatch.finish."""
        self._client._call(lambda client: self._on(client).finish(job))

    def fail(self, job: Ackable, error: BaseException | str) -> None:
        """Dead-letter a job and count it. See AsyncBatch.fail."""
        text = error_text(error)  # Here, because it runs the application's code.
        self._client._call(lambda client: self._on(client).fail(job, text))

    def _on(self, client: AsyncClient) -> AsyncBatch:
        return AsyncBatch(client, self.name, self.follow_up_queue)

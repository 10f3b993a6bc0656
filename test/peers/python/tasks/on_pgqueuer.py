"""An empty task on PgQueuer, with asyncpg, uvloop and durable tables."""

import asyncio
import os

import asyncpg
import starts
import uvloop
from pgqueuer import Job, Queries, QueueManager

URL = os.environ["BENCH_URL"]
TASK = "empty"
# Commits that notify take turns in PostgreSQL, so more connections are no faster.
SENDER_CONNECTIONS = 2
# The worker claims this many jobs with one statement, and completes as many with another.
BATCH = 500

new_event_loop = uvloop.new_event_loop

# The sender's idle connections. asyncpg's pool would add a round trip to each submit, to reset the connection.
_idle: asyncio.LifoQueue[Queries] = asyncio.LifoQueue()


async def _open() -> Queries:
    return Queries.from_asyncpg_connection(await asyncpg.connect(URL))


async def connect() -> None:
    """Create the schema, and open the sender's connections."""
    queries = await _open()
    await queries.install()

    _idle.put_nowait(queries)
    while _idle.qsize() < SENDER_CONNECTIONS:
        _idle.put_nowait(await _open())


async def submit_async(job: int) -> None:
    """Store one job."""
    queries = await _idle.get()
    await queries.enqueue(TASK, b"%d" % job)
    _idle.put_nowait(queries)


async def submit_many(jobs: range) -> None:
    """Store the jobs with one statement."""
    queries = await _idle.get()
    await queries.enqueue([TASK] * len(jobs), [b"%d" % job for job in jobs], [0] * len(jobs))
    _idle.put_nowait(queries)


async def work(handlers: int) -> None:
    """Run jobs until the process is ended."""
    manager = QueueManager(await _open())
    # max_concurrent_tasks would also limit the jobs that are claimed ahead, which the other systems do not.
    slots = asyncio.Semaphore(handlers)

    @manager.entrypoint(TASK)
    async def empty(job: Job) -> None:
        async with slots:
            starts.record(int(job.payload or b""))

    await manager.run(batch_size=BATCH, max_concurrent_tasks=0)

"""An empty task on Celery with Redis. The worker is `python -m celery worker`."""

import os
import warnings

import starts
from celery import Celery
from celery.exceptions import SecurityWarning

# A benchmark in a container may well run as root.
warnings.simplefilter("ignore", SecurityWarning)

app = Celery("bench", broker=os.environ["BENCH_URL"])
app.conf.update(
    # As on waggle, a job outlives the worker or the child process that runs it.
    task_acks_late=True,
    task_reject_on_worker_lost=True,
    task_ignore_result=True,
    worker_prefetch_multiplier=128,
    worker_disable_rate_limits=True,
    worker_enable_remote_control=False,
    # One connection for each concurrent submitter.
    broker_pool_limit=64,
)


@app.task(name="empty")
def empty(job: int) -> None:
    """Only note the start."""
    starts.record(job)


submit = empty.delay


async def submit_many(jobs: range) -> None:
    """Store the jobs in one pipeline."""
    with app.producer_or_acquire() as producer, producer.batch():
        for job in jobs:
            empty.apply_async((job,), producer=producer)

"""Sends a job, shows its progress and waits for its result.

Usage: python report.py [QUEUE]. The broker is WAGGLE_URL, or the local one.
"""

import asyncio
import os
import sys
from typing import TypedDict

from waggle import AsyncClient, AsyncWorker, Job


class Report(TypedDict):
    """The payload of a job."""

    name: str
    pages: int


async def render(job: Job[Report]) -> None:
    """Simulate slow work. Cancelling the job would cancel this task."""
    pages = job.data["pages"]
    for page in range(1, pages + 1):
        job.progress(f"page {page} of {pages}")
        await asyncio.sleep(0.5)

    job.set_result({"file": f"{job.data['name']}.pdf"})


async def main(queue: str) -> None:
    """Run both sides. The worker would usually be another process."""
    async with AsyncClient(os.environ.get("WAGGLE_URL")) as client:
        reports = client.queue(queue)
        await reports.configure_group("renderers", delivery="key", history_seconds=3600)

        worker = AsyncWorker(client, queue, render, group="renderers", handle_signals=False)
        running = asyncio.create_task(worker.run())
        try:
            handle = await reports.submit(Report(name="sales", pages=3), group="renderers")
            status = await handle.wait(timeout=60, on_progress=print)
            print(status.state, status.result)
        finally:
            worker.stop()
            await running


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1] if len(sys.argv) > 1 else "reports"))

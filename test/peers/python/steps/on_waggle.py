"""Jobs of three empty steps on waggle, with default settings."""

import asyncio
from collections.abc import Callable

from waggle import Client
from waggle.tasks import App, current_job


async def nothing() -> None:
    """Be an empty step."""


def prepare(url: str, handlers: int) -> None:
    """Do nothing, because the broker creates the schema and the app its queues."""


def work(url: str, handlers: int, report: Callable[[], None]) -> None:
    """Run jobs until the process is killed."""
    app = App("bench", Client(url))

    @app.task
    async def three_steps(order: int) -> int:
        job = current_job()
        await job.step_async("first", nothing)
        await job.step_async("second", nothing)
        await job.step_async("third", nothing)
        report()
        return order

    report()
    app.worker(concurrency=handlers).run()


def connect(url: str) -> Callable[[range], None]:
    """Return a function that submits jobs concurrently, so that they share requests."""
    app = App("bench", Client(url))

    @app.external_task
    def three_steps(order: int) -> int:
        raise NotImplementedError

    async def submit(orders: range) -> None:
        await asyncio.gather(*(three_steps.submit_async(order) for order in orders))

    return lambda orders: asyncio.run(submit(orders))

import asyncio
import os
from typing import TypedDict

from waggle import AsyncClient, AsyncWorker, Job


class Email(TypedDict):
    to: str
    subject: str


async def main() -> None:
    async def send_email(job: Job[Email]) -> None:
        print("sending", job.data["subject"], "to", job.data["to"])
        worker.stop()  # without this, the worker runs until SIGINT or SIGTERM

    async with AsyncClient(os.environ.get("WAGGLE_URL", "http://127.0.0.1:6632")) as client:
        await client.queue("emails").send(Email(to="ana@example.com", subject="Welcome"), key="ana")

        worker = AsyncWorker(client, "emails", send_email, group="mailers", concurrency=50)
        await worker.run()


asyncio.run(main())

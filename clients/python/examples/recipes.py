"""The recipes of docs/guides/jobs.md, which says how to run them."""

import argparse
import asyncio
import os
import time
from typing import TypedDict

from waggle import AsyncClient, AsyncWorker, AsyncWorkerPool, Job, Message


class Signup(TypedDict):
    """A new user."""

    user: str
    plan: str


async def limits(client: AsyncClient) -> None:
    """Limit the rate and the concurrency of a whole group."""
    calls = client.queue("calls")
    await calls.send_many([Message(n) for n in range(8)])

    start = time.monotonic()
    await calls.configure_group("crm", delivery="message", rate_per_second=4, max_in_flight=2)

    async def call(_: Job[int]) -> None:
        print(f"calling after {time.monotonic() - start:.2f}s")
        await asyncio.sleep(0.2)  # The work.

    await AsyncWorker(client, "calls", call, group="crm", delivery="message").run()


async def groups(client: AsyncClient) -> None:
    """Deliver each event to two groups, one of which has a filter."""
    for signup in (Signup(user="ada", plan="free"), Signup(user="bob", plan="team")):
        await client.queue("signups").send(signup, key=signup["user"])

    async def welcome(job: Job[Signup]) -> None:
        print("welcome got", job.data["user"])

    async def sell(job: Job[Signup]) -> None:
        print("sales got", job.data["user"])

    pool = AsyncWorkerPool(client)
    pool.serve("signups", welcome, group="welcome")
    pool.serve("signups", sell, group="sales", filter='@.payload.plan == "team"')
    await pool.run()


RECIPES = {"limits": limits, "groups": groups}


async def main() -> None:
    """Run the recipe that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recipe", choices=RECIPES)
    recipe = RECIPES[parser.parse_args().recipe]

    async with AsyncClient(os.environ.get("WAGGLE_URL", "http://127.0.0.1:6632")) as client:
        await recipe(client)


if __name__ == "__main__":
    asyncio.run(main())

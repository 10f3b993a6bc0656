"""The recipes of docs/guides/recipes.md, which says how to run them."""

import argparse
import asyncio
import os
import time
from datetime import timedelta
from typing import TypedDict

from waggle import AsyncBatch, AsyncClient, AsyncWorker, AsyncWorkerPool, Job, Message, PreconditionError


class Signup(TypedDict):
    """A new user."""

    user: str
    plan: str


class Page(TypedDict):
    """A page to scan."""

    book: str
    number: int


class BatchEnd(TypedDict):
    """The follow-up job of a batch."""

    batch: str
    timedOut: bool


async def retries(client: AsyncClient) -> None:
    """Fail a job until it is dead-lettered. The queue and the worker have their default settings."""
    start = time.monotonic()
    await client.queue("payouts").send("payout 7")

    async def pay(job: Job[str]) -> None:
        print(f"attempt {job.attempt} after {time.monotonic() - start:.2f}s")
        raise ConnectionError("the bank is down")

    await AsyncWorker(client, "payouts", pay, group="bank").run()


async def delay(client: AsyncClient) -> None:
    """Deliver a job a second after it was sent."""
    start = time.monotonic()
    await client.queue("cart-reminders").send("cart 7", delay=timedelta(seconds=1))

    async def remind(job: Job[str]) -> None:
        print(f"reminder for {job.data} after {time.monotonic() - start:.2f}s")

    await AsyncWorker(client, "cart-reminders", remind, group="mailer", delivery="message").run()


async def cancel(client: AsyncClient) -> None:
    """Move a delayed job, and then cancel it."""
    timers = client.timers("cart-reminders")
    for hours in (1, 2):
        result = await timers.schedule("cart-8", "cart 8", delay=timedelta(hours=hours))
        print(result.status)
    print("cancelled" if await timers.cancel("cart-8") else "absent")


async def unique(client: AsyncClient) -> None:
    """Send one transaction ID three times."""
    for key in ("ada", "ada", "bob"):
        result = await client.queue("invoices").send(42, key=key, transaction_id="invoice-42")
        print(f"invoice-42 with key {key}: {result.status}")


async def request_reindex(client: AsyncClient, account: str) -> None:
    """Add a job for the account, unless one is waiting to start."""
    transaction = client.transaction()
    transaction.send("reindex", account, key=account)
    transaction.kv_put_if_absent("reindex-pending", account, None, ttl=timedelta(hours=1), required=True)
    try:
        await transaction.commit()
    except PreconditionError:
        print("already pending:", account)


async def pending(client: AsyncClient) -> None:
    """Turn a burst of requests into one job."""
    for _ in range(3):
        await request_reindex(client, "acme")

    async def reindex(job: Job[str]) -> None:
        # Delete the marker first, so that a change made during the work gets a job of its own.
        await client.kv("reindex-pending").delete(job.data)
        print("reindexing", job.data)

    await AsyncWorker(client, "reindex", reindex, group="indexer").run()


async def priorities(client: AsyncClient) -> None:
    """Serve an urgent queue before one with older jobs."""
    for queue in ("newsletters", "resets"):
        await client.queue(queue).send_many([Message(queue) for _ in range(3)])

    async def send(job: Job[str]) -> None:
        print("sending one of the", job.data)
        await asyncio.sleep(0.1)  # The work.

    pool = AsyncWorkerPool(client, concurrency=1)
    pool.serve("resets", send, group="mailer", delivery="message", priority=1)
    pool.serve("newsletters", send, group="mailer", delivery="message")
    await pool.run()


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


async def split(client: AsyncClient) -> None:
    """Split a job into smaller ones."""
    await client.queue("albums").send(["a.jpg", "b.jpg", "c.jpg"])

    async def split_album(album: Job[list[str]]) -> None:
        jobs = [Message(photo, transaction_id=f"{album.transaction_id}/{i}") for i, photo in enumerate(album.data)]
        await client.queue("photos").send_many(jobs)

    async def resize(photo: Job[str]) -> None:
        print("resizing", photo.data)

    pool = AsyncWorkerPool(client)
    pool.serve("albums", split_album, delivery="message")
    pool.serve("photos", resize, delivery="message")
    await pool.run()


async def after_all_jobs(client: AsyncClient) -> None:
    """Run a follow-up job after three others."""
    sends = client.transaction()
    for number in (1, 2, 3):
        sends.send("pages", Page(book="book-7", number=number))
    await AsyncBatch(client, "book-7", "books").start(3, transaction=sends, timeout=timedelta(hours=1))

    async def scan(job: Job[Page]) -> None:
        batch = AsyncBatch(client, job.data["book"], "books")
        if job.data["number"] == 2:
            await batch.fail(job, "the page is torn")
        else:
            print("scanned page", job.data["number"])
            await batch.finish(job)

    async def bind(job: Job[BatchEnd]) -> None:
        book = job.data["batch"]
        failed = await client.kv("batch").get(f"{book}/failed")
        timed_out = "true" if job.data["timedOut"] else "false"
        print(f"binding {book}: {failed.value if failed else 0} failed, timed out: {timed_out}")

    pool = AsyncWorkerPool(client)
    pool.serve("pages", scan, delivery="message")
    pool.serve("books", bind, delivery="message")
    await pool.run()


RECIPES = {
    "retries": retries,
    "delay": delay,
    "cancel": cancel,
    "unique": unique,
    "pending": pending,
    "priorities": priorities,
    "limits": limits,
    "groups": groups,
    "split": split,
    "batch": after_all_jobs,
}


async def main() -> None:
    """Run the recipe that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recipe", choices=RECIPES)
    recipe = RECIPES[parser.parse_args().recipe]

    async with AsyncClient(os.environ.get("WAGGLE_URL", "http://127.0.0.1:6632")) as client:
        await recipe(client)


if __name__ == "__main__":
    asyncio.run(main())

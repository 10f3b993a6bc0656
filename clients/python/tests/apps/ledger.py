"""Tasks that use Django's ORM on PostgreSQL. As a program, this module is a worker in asyncio."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import django
from asgiref.sync import sync_to_async
from django.db import connection
from django.tasks import task

from waggle.tasks import App

django.setup()

app = App(os.environ["LEDGER_APP"])
loops = []
own_thread = ThreadPoolExecutor(1)
cursor_is = SimpleNamespace(open=asyncio.Event(), needed=asyncio.Event())


def backend_pid():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        return cursor.fetchone()[0]


@app.task(retries=0)
def plain():
    return backend_pid()


@app.task(retries=0)
async def awaited():
    return await sync_to_async(backend_pid)()


@app.task(retries=0)
def hidden():
    return awaited()


@app.task(retries=0)
async def threaded():
    return await asyncio.get_running_loop().run_in_executor(own_thread, backend_pid)


@app.task(retries=0)
async def stream():
    """Keep a cursor across other jobs, as `aiterator` does."""
    cursor = await sync_to_async(lambda: connection.chunked_cursor())()
    await sync_to_async(lambda: cursor.execute("select 7"))()
    cursor_is.open.set()
    await cursor_is.needed.wait()
    return await sync_to_async(lambda: cursor.fetchone()[0])()


@app.task(retries=0)
async def interleave():
    await cursor_is.open.wait()


@app.task(retries=0)
async def resume():
    cursor_is.needed.set()


@task
async def django_task():
    if asyncio.get_running_loop() not in loops:
        loops.append(asyncio.get_running_loop())
    return [len(loops), await sync_to_async(backend_pid)()]


if __name__ == "__main__":
    asyncio.run(app.worker(concurrency=1).run_async())

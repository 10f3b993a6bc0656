import asyncio
import contextlib
import os

from fastapi import FastAPI
from observe import QUEUE, URL, changes_since, host_state, leftover_threads, report

from waggle import AsyncClient, AsyncWorker

client = AsyncClient(URL)
stopping = asyncio.Event()


async def handle(job):
    report("started", job.data)
    if job.data.startswith("slow"):
        await stopping.wait()
        await asyncio.sleep(0.1)
    await client.queue(QUEUE + "-results").send(job.data)
    report("ended", job.data)


@contextlib.asynccontextmanager
async def lifespan(app):
    before = host_state()
    async with client:
        await client.kv(QUEUE).get("connected")
        worker = AsyncWorker(client, QUEUE, handle, concurrency=2, handle_signals=os.environ["SIGNALS"] == "both")
        running = asyncio.create_task(worker.run())
        report("ready")
        yield
        worker.stop()
        stopping.set()
        await running
    report("changed", changes_since(before) + leftover_threads())


app = FastAPI(lifespan=lifespan)


@app.get("/send/{job}")
async def send(job: str):
    result = await client.queue(QUEUE).send(job)
    return {"status": result.status}

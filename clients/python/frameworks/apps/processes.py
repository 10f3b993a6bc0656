"""processes.py METHOD: sends from a parent and its pool, and works the jobs in two processes until SIGTERM."""

import asyncio
import multiprocessing
import sys
import time

from observe import QUEUE, URL, report

from waggle import AsyncClient, AsyncWorker, Client, Worker

client = Client(URL)


def send(number):
    client.queue(QUEUE).send(number)


def process(job, started, together):
    together.wait(60)  # so that each worker takes half of the jobs
    started.release()
    time.sleep(0.1)
    report("ended", job.data)


def work(*shared):
    Worker(client, QUEUE, lambda job: process(job, *shared), concurrency=1).run()


def work_async(*shared):
    async def handle(job):
        process(job, *shared)

    async def run():
        async with AsyncClient(URL) as own:
            await AsyncWorker(own, QUEUE, handle, concurrency=1).run()

    asyncio.run(run())


def main():
    context = multiprocessing.get_context(sys.argv[1])
    send(0)
    with context.Pool(2) as pool:
        pool.map(send, range(1, 9))
    send(9)

    started = context.Semaphore(0)
    together = context.Barrier(2)
    workers = [context.Process(target=target, args=(started, together)) for target in (work, work_async)]
    for worker in workers:
        worker.start()
    for _ in range(10):
        started.acquire()

    for worker in workers:
        worker.terminate()
    for worker in workers:
        worker.join()
    report("exit codes", [worker.exitcode for worker in workers])


if __name__ == "__main__":
    main()

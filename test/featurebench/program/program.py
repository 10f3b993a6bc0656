"""The Python column of test/featurebench, which describes its arguments."""

import base64
import itertools
import os
import queue
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

from waggle import Job, Worker
from waggle.tasks import App, Outcomes, current_job

NAMESPACE = "bench"
PAGE_SIZE = 100

app = App("python")


@app.task
def echo(name: str) -> str:
    return name


@app.task
def three_steps(name: str) -> str:
    job = current_job()
    first = job.step("a", lambda: name + "a")
    second = job.step("b", lambda: first + "b")
    return job.step("c", lambda: second + "c")


@app.task
def wait(name: str) -> str:
    return current_job().wait_for(name, timeout=3600, type=str)


@app.task
def double(n: int) -> int:
    return 2 * n


@app.task
def total(doubled: Outcomes[int]) -> int:
    return sum(doubled.results())


@app.task
def mark(name: str) -> None:
    app.client.kv(NAMESPACE).increment(name)


def expect(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"the outcome is {got!r:.100}, and should be {want!r:.100}")


def resume(text: str) -> None:
    name, handle = text.split()
    app.signal(name, name)
    expect(wait.handle(handle).result(), name)


def run_flow(size: int, _name: str) -> None:
    flow = app.flow(double.job(n) for n in range(size)).then(total.job())
    expect(flow.submit().result(), size * (size - 1))


def list_jobs(_name: str) -> None:
    page = itertools.islice(app.jobs(), PAGE_SIZE)
    expect([job.task for job in page], ["echo"] * PAGE_SIZE)


def get(key: str) -> None:
    entry = app.client.kv(NAMESPACE).get(key)
    expect(entry and entry.value, 1)


def transact(name: str) -> None:
    transaction = app.client.transaction()
    transaction.send("python.invoices", {"name": name}, key="k")
    transaction.kv_increment(NAMESPACE, name)
    committed = transaction.commit()
    expect((len(committed.sends), committed.kv[0].value), (1, 1))


CALLS: dict[str, Callable[[str], None]] = {
    "result": lambda name: expect(echo.submit(name).result(), name),
    "unique": lambda name: expect(echo.options(unique=name).submit(name).result(), name),
    "delayed": lambda name: expect(echo.options(delay=0.05).submit(name).result(), name),
    "steps": lambda name: expect(three_steps.submit(name).result(), name + "abc"),
    "signal": resume,
    "flow-10": partial(run_flow, 10),
    "flow-1000": partial(run_flow, 1000),
    "list": list_jobs,
    "kv-get": get,
    "kv-put": lambda key: expect(app.client.kv(NAMESPACE).put(key, 1).value, 1),
    "kv-increment": lambda key: expect(app.client.kv(NAMESPACE).increment(key).value, 1),
    "transaction": transact,
}


def measure(inputs: list[str], call: Callable[[str], None]) -> None:
    for text in inputs:
        began = time.perf_counter()
        call(text)
        print((time.perf_counter() - began) * 1000)


def measure_outbox(inputs: list[str]) -> None:
    import psycopg  # here, so that the other rows do not pay for it

    def write(name: str) -> None:
        with connection.transaction():
            mark.options(transaction=connection).submit(name)

    with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
        measure(inputs, write)


def measure_bodies(size: int, inputs: list[str]) -> None:
    """Send random texts to a worker in this process, which starts beside the first send."""
    text = base64.b64encode(os.urandom(size * 3 // 4)).decode()
    bodies = app.client.queue("python.bodies")
    received = queue.SimpleQueue[dict[str, str]]()

    def receive(job: Job[dict[str, str]]) -> None:
        received.put(job.data)

    def send_and_receive(name: str) -> None:
        sent = {"name": name, "text": text}
        bodies.send(sent, key="k")
        expect(received.get(), sent)

    worker = Worker(app.client, "python.bodies", receive, group="bench")
    working = threading.Thread(target=worker.run, daemon=True)
    working.start()
    measure(inputs, send_and_receive)
    worker.stop()
    working.join()


def main(row: str, inputs: list[str]) -> None:
    if row == "outbox":
        measure_outbox(inputs)
    elif row.startswith("body-"):
        measure_bodies(int(row.removeprefix("body-")), inputs)
    elif row != "start":
        measure(inputs, CALLS[row])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])

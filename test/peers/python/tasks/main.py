"""One process of the benchmark of tasks: `main.py MODULE sender` or `main.py MODULE worker HANDLERS`.

A sender writes an empty line once it is ready. It then reads orders, and writes a receipt for each; see
../../taskrun.go. A worker reports through starts.py. The variable BENCH_URL has the address of the server.

A system's module has `submit` for blocking calls, `submit_async` for async ones, or both. It also has `submit_many`,
and may have `connect`, `work` and `new_event_loop`.
"""

import asyncio
import importlib
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from types import ModuleType

# The number of jobs in a call of submit_many.
BATCH = 100


class Order:
    """Jobs that the harness has asked for, which concurrent submitters share."""

    def __init__(self, line: str) -> None:
        fields = json.loads(line)
        self.mode: str = fields["mode"]
        self.submitters: int = fields["submitters"]
        self.interval: int = fields["intervalNanos"]
        self.jobs = range(fields["first"], fields["first"] + fields["count"])
        self.submits: list[int] = []
        self.start = time.monotonic_ns()

    def shares(self) -> list[range]:
        """Return the jobs of each submitter."""
        return [self.jobs[submitter :: self.submitters] for submitter in range(self.submitters)]

    def pace(self) -> None:
        """Block until the next submit is due, and note the time. Nothing else in the sender has work meanwhile."""
        due = self.start + len(self.submits) * self.interval
        time.sleep(max(due - time.monotonic_ns(), 0) / 1e9)
        self.submits.append(time.monotonic_ns())

    def receipt(self) -> str:
        """Return the line that ends the order."""
        return json.dumps({"elapsedNanos": time.monotonic_ns() - self.start, "submitNanos": self.submits})


def submit_in_threads(system: ModuleType, order: Order) -> None:
    """Run the order with a thread for each submitter."""

    def submit_each(jobs: range) -> None:
        for job in jobs:
            if order.interval:
                order.pace()
            system.submit(job)

    with ThreadPoolExecutor(order.submitters) as threads:
        list(threads.map(submit_each, order.shares()))


async def submit_in_tasks(system: ModuleType, order: Order) -> None:
    """Run the order with an asyncio task for each submitter."""

    async def submit_each(jobs: range) -> None:
        for job in jobs:
            if order.interval:
                order.pace()
            await system.submit_async(job)

    await asyncio.gather(*map(submit_each, order.shares()))


async def submit_in_bulk(system: ModuleType, order: Order) -> None:
    """Run the order one batch at a time."""
    for start in range(0, len(order.jobs), BATCH):
        await system.submit_many(order.jobs[start : start + BATCH])


def send(system: ModuleType, runner: asyncio.Runner) -> None:
    """Run orders until the input ends."""
    if hasattr(system, "connect"):
        runner.run(system.connect())
    print(flush=True)

    for line in sys.stdin:
        order = Order(line)
        match order.mode:
            case "blocking":
                submit_in_threads(system, order)
            case "async":
                runner.run(submit_in_tasks(system, order))
            case "bulk":
                runner.run(submit_in_bulk(system, order))
        print(order.receipt(), flush=True)


def main() -> None:
    """Run the role that the arguments name."""
    module, role, *handlers = sys.argv[1:]
    system = importlib.import_module(module)

    with asyncio.Runner(loop_factory=getattr(system, "new_event_loop", None)) as runner:
        if role == "worker":
            runner.run(system.work(int(handlers[0])))
        else:
            send(system, runner)


if __name__ == "__main__":
    main()

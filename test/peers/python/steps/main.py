"""One process of the benchmark of steps: `main.py SYSTEM ROLE URL HANDLERS`. See ../../steps.go.

The role `prepare` creates the schema and the queue, and exits. The others write a line feed once they are ready.
A `sender` then reads one number per line, and submits that many jobs. A `worker` writes a line feed for each job.
"""

import importlib
import os
import sys

# Every system gets this many submits at a time, and may store them in one commit.
BATCH = 100


def report() -> None:
    """Write the line feed that says that the process is ready, or that a handler is about to return."""
    os.write(sys.stdout.fileno(), b"\n")


def main() -> None:
    """Run the role that the arguments name."""
    name, role, url, handlers = sys.argv[1:]
    system = importlib.import_module(f"on_{name}")

    if role == "prepare":
        system.prepare(url, int(handlers))
        return

    if role == "worker":
        system.work(url, int(handlers), report)
        return

    submit = system.connect(url)
    report()
    for line in sys.stdin:
        orders = range(int(line))
        for start in range(0, len(orders), BATCH):
            submit(orders[start : start + BATCH])


if __name__ == "__main__":
    main()

"""Reports the starts of handlers to the harness, in batches, so that a job costs no system call."""

import collections
import json
import os
import threading
import time

REPORT_SECONDS = 0.1
# The children of a worker share its output. A line of this many starts stays below PIPE_BUF, and so in one piece.
STARTS_PER_LINE = 100
# Celery replaces sys.stdout.
OUTPUT = 1

_starts: collections.deque[tuple[int, int]] = collections.deque()


def record(job: int) -> None:
    """Note that the handler of the job has started."""
    _starts.append((job, time.monotonic_ns()))


def _report() -> None:
    while True:
        time.sleep(REPORT_SECONDS)
        while count := min(len(_starts), STARTS_PER_LINE):
            line = json.dumps([_starts.popleft() for _ in range(count)])
            os.write(OUTPUT, f"{line}\n".encode())


def _start_reporter() -> None:
    threading.Thread(target=_report, daemon=True).start()


_start_reporter()
os.register_at_fork(after_in_child=_start_reporter)

"""What a handler reports of its job: a result, which goes with the ack, and progress, which goes with a renewal.

Both are encoded and checked in the handler, because a broker refuses a whole request for one bad value.
"""

from dataclasses import dataclass
from typing import Protocol

from ._exchange import Response
from ._json import dumps
from .errors import TooLargeError

MAX_RESULT_BYTES = 4 << 20
LARGE_VALUE_BYTES = 64 << 10
"""A larger value needs brokers of release 0.8.0, and gets a request of its own."""
MAX_PROGRESS_BYTES = 4 << 10
# The brokers' limit of 512 levels also counts those of the request around the value.
_MAX_DEPTH = 500


class Listener(Protocol):
    """The worker's side of the reports. Its methods are called in any thread, and do not block."""

    def announce_progress(self, reports: Reports) -> None:
        """Have `take_progress` called soon."""

    def announce_cancellation(self, reports: Reports) -> None:
        """Cancel the handler, because one of its own requests has found that the job is cancelled."""

    def committed(self, response: Response) -> None:
        """Receive the response to a transaction that has acknowledged the job with its result."""


@dataclass(eq=False, slots=True)
class Reports:
    """The JSON texts of one job, which keeps them in its `_reports` attribute."""

    partition_id: str = ""
    offset: int | None = None
    listener: Listener | None = None
    """Set while the worker waits for the handler."""
    result: str | None = None
    is_worker_stopping: bool = False
    """Set by the worker, so that a run does not go on with what a later one can do."""

    # There is no lock: the handler writes the value and then reads the flag, and the worker does the reverse.
    _progress: str = "null"
    _is_announced: bool = False

    def set_result(self, value: object) -> None:
        """Replace the result. None removes it."""
        self.result = None if value is None else encode_report(value, "the result", MAX_RESULT_BYTES)

    def set_progress(self, value: object) -> None:
        """Replace the progress. The listener hears of it once, however often it changes before it is taken."""
        self._progress = encode_report(value, "the progress", MAX_PROGRESS_BYTES)

        listener = self.listener
        if listener is not None and not self._is_announced:
            self._is_announced = True
            listener.announce_progress(self)

    def report_cancellation(self) -> None:
        """Tell the worker that the job is cancelled, as its next renewal would."""
        listener = self.listener
        if listener is not None:
            listener.announce_cancellation(self)

    def take_progress(self) -> str:
        """Return the latest progress."""
        self._is_announced = False
        return self._progress


def reports_of(job: object) -> Reports:
    """Return the reports of a Job, or empty ones for anything else that can be acknowledged."""
    reports = getattr(job, "_reports", None)
    return reports if isinstance(reports, Reports) else Reports()


def is_large(text: str) -> bool:
    """Report whether JSON text exceeds LARGE_VALUE_BYTES."""
    return len(text) > LARGE_VALUE_BYTES // 4 and len(text.encode()) > LARGE_VALUE_BYTES


def encode_report(value: object, name: str, limit: int) -> str:
    """Return JSON text of at most `limit` bytes, or raise an error that begins with `name`."""
    text = dumps(value, max_depth=_MAX_DEPTH)
    size = len(text.encode())
    if size > limit:
        raise TooLargeError(
            f"{name} has {size} bytes of JSON, and the limit is {limit}; store it elsewhere and report a reference"
        )
    return text

"""Tests an application's sends and handlers without a broker.

Give the application a RecordingClient, and assert on its `sent()`. Pass a handler and a payload to `run_handler`, and
assert on the outcome. Run the tasks and flows of an app inside a TaskHarness.
"""

from ._testing.handler import HandlerOutcome, JobOptions, run_async_handler, run_handler
from ._testing.harness import TaskHarness
from ._testing.recording import AsyncRecordingClient, RecordingClient
from ._testing.sent import SentMessage

__all__ = [
    "AsyncRecordingClient",
    "HandlerOutcome",
    "JobOptions",
    "RecordingClient",
    "SentMessage",
    "TaskHarness",
    "run_async_handler",
    "run_handler",
]

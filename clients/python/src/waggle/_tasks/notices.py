"""Warnings that every job of a task could cause."""

import logging
import time

INTERVAL = 60.0
"""The seconds after which a warning is repeated."""
MAX_PER_INTERVAL = 20


class Notices:
    """Logs a limited number of different warnings about one task. Threads that race may repeat one."""

    def __init__(self, task: str, *, repeats: bool = True) -> None:
        self._task = task
        self._repeats = repeats
        self._since = 0.0
        self._logged: set[str] = set()

    def warn(self, text: str) -> None:
        """Log the text, unless it or too many others were logged in this interval, which is endless without repeats."""
        now = time.monotonic()
        if not self._logged or (self._repeats and now - self._since >= INTERVAL):
            self._since = now
            self._logged = set()
        if text in self._logged or len(self._logged) >= MAX_PER_INTERVAL:
            return

        self._logged.add(text)
        logging.getLogger("waggle").warning("task %r: %s", self._task, text)

"""What a run knows of the steps and waits that its job has stored.

A timer can cancel a receive just as its request takes a message. That message is *returned*: the next receive on its
topic gets it, and stores a step `NAME#message` that refers to it.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from .._handle.status import JobStep
from . import failures
from .call import WAIT_KINDS, Call, with_suffix


class History:
    """The read of one run, and what its responses have added. Each access to its collections is an atomic operation."""

    def __init__(self) -> None:
        self.is_loaded = False
        # Whether the brokers support undos, messages, overlapping waits and large values.
        self.has_workflows = False

        self._read: dict[str, JobStep] = {}
        # The waits that have begun, are not abandoned, and whose outcome the run has not got.
        self._pending: dict[str, None] = {}
        self._abandoned: set[str] = set()
        # The topic and value that each receive has taken, and those of them that are returned, oldest first.
        self._messages: dict[str, Any] = {}
        self._returned: dict[str, Any] = {}

    def load(self, steps: Sequence[JobStep], has_workflows: bool) -> None:
        """Take the steps of earlier runs."""
        self._read = {step.name: step for step in steps}
        for step in steps:
            self.note(step)
        self.has_workflows = has_workflows
        self.is_loaded = True

    def note(self, step: JobStep) -> None:
        """Take what a name holds now."""
        if step.kind in WAIT_KINDS:
            self._note_wait(step)
            return

        replaced = replaced_by(step)
        if replaced is None:
            return

        self._abandoned.add(replaced)
        self._pending.pop(replaced, None)
        if step.kind == "step":
            self._messages[step.name] = self._messages[step.value["from"]]
            self._returned.pop(step.value["from"], None)
        elif replaced in self._messages:
            self._returned[replaced] = self._messages[replaced]

    def keep(self, patch: JobStep) -> None:
        """Take an answer of `patched`, which the handler may ask for again."""
        self._read = self._read | {patch.name: patch}

    def loaded(self, call: Call) -> JobStep | None:
        """Return what an earlier run has stored for a call."""
        return self._read.get(call.marker) or self._read.get(call.key)

    def named(self, name: str) -> JobStep | None:
        """Return what an earlier run has stored under a name."""
        return self._read.get(name)

    def names_after(self, name: str) -> list[str]:
        """Return the names that earlier runs have stored after this one, without the pauses of steps."""
        names = [step.name for step in self._read.values() if step.kind != "retry"]
        return names[names.index(name) + 1 :]

    def latest_first(self) -> Iterator[JobStep]:
        """Yield the outcomes and waits of earlier runs, without abandoned ones, which may end at any time."""
        for step in reversed(self._read.values()):
            if step.kind != "patch" and step.name not in self._abandoned:
                yield step

    def pending_beside(self, name: str) -> list[str]:
        """Return the other waits whose outcome comes after the one with this name."""
        return [other for other in list(self._pending) if other != name] if self.has_workflows else []

    def message(self, name: str) -> Any:
        """Return the topic and value that a receive has got."""
        return self._messages[name]

    def returned_message(self, topics: Sequence[str]) -> str | None:
        """Return the name that holds the oldest returned message on these topics."""
        return next((name for name, message in self._returned.copy().items() if message["topic"] in topics), None)

    def _note_wait(self, step: JobStep) -> None:
        if step.state == "waiting":
            self._pending[step.name] = None
            return

        self._pending.pop(step.name, None)
        if step.kind == "receive" and step.state == "completed":
            self._messages[step.name] = step.value


def returned_key(key: str) -> str:
    """Return the name under which a receive stores that it has got a returned message."""
    return with_suffix(key, "message")


def replaced_by(step: JobStep) -> str | None:
    """Return the name whose outcome no longer counts because of this step."""
    key = failures.abandoned_key(step) if step.kind in ("error", "step") else None
    return key if key is None or step.kind == "error" or step.name == returned_key(key) else None

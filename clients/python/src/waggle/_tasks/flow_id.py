"""The IDs of the flows that a handler submits.

An ID comes from the handler's job and the flow's content, so a retry repeats it only for the same work. Jobs outlive
releases, so this derivation must not change; see docs/reference/task-routes.md.
"""

import hashlib
import itertools
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from .._json import dumps
from .._worker.job import Job, original_id

# Not the nil UUID, which brokers up to 0.7.0 give to every job of a flow.
_UUID = re.compile(r"(?![0-]+$)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
# Keeps the query of a submit short.
_MAX_HEADER_NAMES = 16


@dataclass(frozen=True)
class DerivedId:
    """The ID of a handler's flow."""

    id: str
    content: str
    """The digest of the flow's content."""
    origin: dict[str, str | int]
    """The query with which a broker finds the flow if release 0.6.0 has submitted it. It is empty within a step."""


class FlowIds:
    """Counts the flows of one attempt, or of one of its steps. Each operation is atomic, so threads can share it."""

    def __init__(self, job: Job[Any], step: str | None = None) -> None:
        self._job = job
        self._step = step
        self._by_name: dict[str, Iterator[int]] = {}
        self._by_content: dict[str, Iterator[int]] = {}
        self._unconfirmed: dict[str, list[DerivedId]] = {}

    def next(self, name: str, description: object) -> DerivedId:
        """Return the ID for a flow with this name, whose work the JSON value describes."""
        content = _digest(_sorted_json(description))
        try:
            return self._unconfirmed.get(content, []).pop(0)
        except IndexError:
            pass

        parent = self._parent()
        earlier = next(self._by_name.setdefault(name, itertools.count()))
        equal = next(self._by_content.setdefault(content, itertools.count()))
        if self._step is not None:
            return DerivedId(_digest(f"{parent}\nstep:{self._step}\n{content}\n{equal}"), content, {})

        flow_id = _digest(f"{parent}\nflow\n{content}\n{equal}")
        return DerivedId(flow_id, content, {"parent": parent, "earlier": earlier, "equal": equal})

    def keep(self, failed: DerivedId) -> None:
        """Make the next submit of an equal flow repeat a failed one, which may have started it."""
        self._unconfirmed.setdefault(failed.content, []).append(failed)

    def _parent(self) -> str:
        identity = original_id(self._job)
        if not _UUID.fullmatch(identity) and not identity.startswith("schedule:"):
            identity = self._job.id  # A transaction ID that the sender chose may be used again for another job.
        return f"{self._job.queue}\n{identity}"


def work_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Leave out the headers that can differ between attempts if a handler passes its own on."""
    return {
        name: value
        for name, value in headers.items()
        if not name.startswith("waggle-") and name not in ("traceparent", "tracestate")
    }


def header_names(of_jobs: Iterable[Mapping[str, str]]) -> str:
    """List the headers that count as content, for the query of a submit."""
    names = {name for headers in of_jobs for name in work_headers(headers)}
    return "\n".join(sorted(names)[:_MAX_HEADER_NAMES])


def _sorted_json(value: object) -> str:
    plain = json.loads(dumps(value))
    return json.dumps(plain, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()

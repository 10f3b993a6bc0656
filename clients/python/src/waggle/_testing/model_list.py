"""The job list of a Model."""

from .._duration import format_time, parse_time
from .._tags import tags_of
from .._tasks.api import Row
from .._tasks.job_list import STATE_GROUPS
from .._tasks.options import TASK_HEADER
from .model import Model, ModelJob

_LISTED_FIRST = ("delayed", "suspended")


def list_jobs(model: Model, query: Row) -> Row:
    """Return all jobs that match in one page: delayed and suspended ones by due time, then the others newest first."""
    jobs = [job for job in model.jobs.values() if _matches(model, job, query)]
    delayed = sorted((job for job in jobs if model.state_of(job) in _LISTED_FIRST), key=lambda job: job.due)
    others = sorted((job for job in jobs if model.state_of(job) not in _LISTED_FIRST), key=lambda job: job.arrival)
    return {"rows": [_row(model, job) for job in [*delayed, *reversed(others)]], "truncated": False}


def _matches(model: Model, job: ModelJob, query: Row) -> bool:
    message = job.message
    task = message.headers.get(TASK_HEADER)
    if task is None or message.queue.rpartition(".")[0] != query["app"] or query["task"] not in (None, task):
        return False

    state = query["state"]
    if state is not None and model.state_of(job) not in STATE_GROUPS.get(state, (state,)):
        return False

    at = job.ended_at if state in ("failed", "dead_lettered") else _created(model, job)
    if query["since"] is not None and model.time_at(at) < parse_time(query["since"]):
        return False

    tags = {_trim_tag(*tag) for tag in tags_of(message.headers).items()}
    wanted = {_trim_tag(*tag.split("=", 1)) for tag in query["tag"]}
    return wanted <= tags and (query["contains"] or "").encode() in message.bytes


def _trim_tag(name: str, value: str) -> tuple[str, str]:
    return name.strip(" "), value.strip(" ")


def _created(model: Model, job: ModelJob) -> float:
    return job.arrival if job.arrival <= model.now else job.arrival - (job.message.delay or 0)


def _row(model: Model, job: ModelJob) -> Row:
    message = job.message
    state = model.state_of(job)
    return {
        "job": job.ref.encode(),
        "id": job.id,
        "queue": message.queue,
        "priority": message.queue.rpartition(".")[2],
        "task": message.headers[TASK_HEADER],
        "state": state,
        "createdAt": format_time(model.time_at(_created(model, job))),
        "tags": tags_of(message.headers),
        "arguments": message.data,
        "key": message.key,
        "attempt": len(job.attempts) + (job.running is not None),
        "dueAt": format_time(model.time_at(job.due)) if state in ("delayed", "retry_wait", "suspended") else None,
        "flow": None if job.flow is None else job.flow.request["id"],
        "lastError": next((error for _, error in reversed(job.attempts) if error), None),
    }

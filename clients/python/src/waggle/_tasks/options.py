"""The options of tasks and of their sends, and the names that all languages share."""

from collections.abc import Mapping
from typing import Literal, TypedDict

from .._deadline import check_send_timeout
from .._duration import Duration, seconds
from .._json import utf8
from .._known import check_known
from .._message import Message, metadata_fields
from .._tags import Tags, check_tags
from .._worker.options import Backoff, JobRules
from ..errors import InvalidRequestError
from .task_limits import Limits

Priority = Literal["high", "normal", "low"]

GROUP = "tasks"
TASK_HEADER = "waggle-task"
FLOW_HEADER = "waggle-flow"
WEIGHTS: dict[Priority, int] = {"high": 16, "normal": 4, "low": 1}
DEFAULT_TIMEOUT = 600.0
FROM_A_JOB = "submit a plain job in the transaction, and let its handler make this submit"
"""The remedy for what the outbox cannot send."""

_MAX_NAME_BYTES = 120
_MAX_UNIQUE_BYTES = 1024
_MAX_RETRIES = 2**31 - 1
_MAX_DELAY = 90 * 86400


class TaskOptions(TypedDict, total=False):
    """The keyword arguments of `App.task`."""

    name: str
    """Identifies the task in every language. The default is the function's name."""
    retries: int | None
    """The failures that are retried. The default is the queue's limit, which an app sets to 19."""
    backoff: Duration | Backoff | None
    """The delay after a failure, or a function from the failed attempt to it. The default is the queue's back-off."""
    timeout: Duration | None
    """When an attempt is cancelled and fails. The default is 10 minutes, and None means never."""
    priority: Priority
    """The priority of its jobs, unless a send sets one. Default "normal"."""
    limit: Limits | None
    """Bounds its jobs over all workers, which store it at their start: a Limit, one from `App.limit`, or a list of up
    to four. A job starts when all have room."""
    cron: str | None
    """Runs the task without arguments on this schedule, which a worker stores at its start."""
    timezone: str | None
    """The IANA time zone of `cron`. The default is UTC."""
    catch_up: Literal["last", "all", "none"] | None
    """Which ticks run after workers or brokers were down. With "last", a tick is skipped while the job of the previous
    one has not started. "all" runs every tick, and "none" is "last" without the tick that brokers have missed. The
    default is the stored policy, or "last" for a new schedule."""
    overlap: bool
    """False makes each job of `cron` wait until the previous one has ended, including its retries. Default True."""
    ignore_unknown_args: bool
    """True drops the arguments and fields that the function does not declare. By default they fail the attempt."""


class SubmitOptions(TypedDict, total=False):
    """The keyword arguments of `Task.options`. All are absent by default."""

    key: str | None
    """Keeps the job in order with others that have this key and priority."""
    delay: Duration | None
    """Postpones the job by up to 90 days."""
    priority: Priority | None
    """Replaces the task's priority."""
    unique: str | None
    """While a job of this task and value is unfinished, `submit` returns its handle. Up to 1,024 bytes."""
    debounce: Duration | None
    """With `unique`, starts the job this long after the last submit, with the last arguments."""
    headers: Mapping[str, str] | None
    """Further headers of the job."""
    tags: Tags | None
    """Up to 16 names and values within 1 KiB, by which `App.jobs` finds the job. Jobs that it submits inherit them."""
    transaction: object
    """Sends the job only if this database transaction commits. `waggle.outbox` lists the supported libraries. With
    `delay`, the job stays in the outbox until it is due, and cannot be found or cancelled before."""
    send_timeout: Duration | None
    """Replaces the app's limit for the submit."""


def check_name(name: str, kind: str) -> str:
    """Return a valid name of an app, task or limit."""
    size = len(utf8(name, f"the {kind} name"))
    if not 0 < size <= _MAX_NAME_BYTES or " " in name or not name.isprintable():
        raise InvalidRequestError(
            f"the {kind} name {name!r} must have 1 to {_MAX_NAME_BYTES} bytes, without spaces or control characters"
        )
    return name


def check_task_options(options: TaskOptions) -> None:
    """Raise InvalidRequestError for options that `rules_of` does not cover."""
    check_known(options, TaskOptions)
    _check_priority(options.get("priority", "normal"))
    for name in ("timezone", "catch_up", "overlap"):
        if options.get(name) is not None and options.get("cron") is None:
            raise InvalidRequestError(f"{name} applies to a schedule; also set cron")
    if options.get("catch_up") not in (None, "last", "all", "none"):
        raise InvalidRequestError('catch_up must be "last", "all" or "none"')
    for name in ("overlap", "ignore_unknown_args"):
        if not isinstance(options.get(name, True), bool):
            raise InvalidRequestError(f"{name} must be True or False")


def check_external_options(options: TaskOptions) -> None:
    """Raise InvalidRequestError for an option that only the program with the task's handler can apply."""
    for name in ("retries", "backoff", "timeout", "ignore_unknown_args"):
        if name in options:
            raise InvalidRequestError(f"{name} has no effect on an external task; set it in the program that runs it")


def schedule_fields(options: TaskOptions) -> dict[str, str | bool]:
    """Return the optional fields of a task's schedule. Defaults are left out, because 0.6.0 refuses newer fields."""
    fields: dict[str, str | bool | None] = {
        "timezone": options.get("timezone"),
        "catchUp": options.get("catch_up"),
        "noOverlap": not options.get("overlap", True),
    }
    return {name: value for name, value in fields.items() if value}


def rules_of(options: TaskOptions) -> JobRules:
    """Check and return the options that a worker enforces."""
    retries = options.get("retries")
    if retries is not None and (type(retries) is not int or not 0 <= retries <= _MAX_RETRIES):
        raise InvalidRequestError(f"retries must be an integer from 0 to {_MAX_RETRIES}")

    given = options.get("timeout", DEFAULT_TIMEOUT)
    timeout = None if given is None else seconds(given, "timeout")
    if timeout == 0:
        raise InvalidRequestError("timeout must be positive, or None for no timeout")

    backoff = options.get("backoff")
    if backoff is None or callable(backoff):
        return JobRules(timeout, backoff, retries)

    delay = seconds(backoff, "backoff")
    return JobRules(timeout, lambda _: delay, retries)


def check_submit_options(options: SubmitOptions) -> None:
    """Raise InvalidRequestError for a bad value or combination."""
    check_known(options, SubmitOptions)
    check_send_timeout(options.get("send_timeout"))
    metadata_fields(Message(None, key=options.get("key"), headers=options.get("headers")))
    check_tags(options.get("tags"))
    if options.get("priority") is not None:
        _check_priority(options["priority"])

    for name, duration in (("delay", options.get("delay")), ("debounce", options.get("debounce"))):
        if duration is not None and seconds(duration, name) > _MAX_DELAY:
            raise InvalidRequestError(f"{name} must be at most 90 days")

    unique = options.get("unique")
    if unique is not None and not 0 < len(utf8(unique, "unique")) <= _MAX_UNIQUE_BYTES:
        raise InvalidRequestError(f"unique must have 1 to {_MAX_UNIQUE_BYTES} bytes")

    if options.get("transaction") is not None:
        refuse(options, "in a transaction", "debounce", "unique", remedy=FROM_A_JOB)

    debounce = options.get("debounce")
    if debounce is not None:
        refuse(options, "with debounce", "delay")
        if unique is None or seconds(debounce) == 0:
            raise InvalidRequestError("debounce must be positive, and needs unique to say which submits it combines")


def refuse(options: SubmitOptions, where: str, *names: str, remedy: str = "remove the option") -> None:
    """Raise InvalidRequestError if one of these options is set."""
    for name in names:
        if options.get(name) is not None:
            raise InvalidRequestError(f"{name} cannot be used {where}; {remedy}")


def _check_priority(priority: object) -> None:
    if not isinstance(priority, str) or priority not in WEIGHTS:
        raise InvalidRequestError('priority must be "high", "normal" or "low"')

import asyncio
import json
import os
import threading
from pathlib import Path

from django.db import connection
from django.dispatch import receiver
from django.tasks import signals, task

from waggle import DeadLetter
from waggle.tasks import current_job

events = []


class OutOfStock(Exception):
    pass


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def record(task_result, **_):
    events.append((task_result.id, task_result.status))


@task
def add(a, b):
    with connection.cursor() as cursor:
        return cursor.execute("select %s + %s", [a, b]).fetchone()[0]


@task(queue_name="mail", priority=10)
async def greet(name):
    return f"hello {name}"


@task(takes_context=True)
def retried(context):
    if context.attempt == 1:
        raise ValueError("first")

    own = context.task_result.id
    return [own, retried.get_result(own).status, [status for id, status in events if id == own]]


@task
def order():
    raise OutOfStock("no tea")


@receiver(signals.task_finished)
def write_down(task_result, **_):
    """Tell the test what a receiver in any process has seen."""
    errors = [error.exception_class.__name__ for error in task_result.errors]
    times = [task_result.started_at, task_result.last_attempted_at, task_result.finished_at]
    with open(Path(os.environ["STORE_SIGNALS"]) / task_result.id, "a") as file:
        print(json.dumps([task_result.status, errors, None not in times and times == sorted(times)]), file=file)


@task
def echo(*args, **kwargs):
    return [args, kwargs]


@task
def unstorable(kind):
    return {"large": "x" * (4 << 20), "object": object(), "nan": float("nan")}[kind]


@task(takes_context=True)
def second_attempt(context):
    if context.attempt == 1:
        raise OutOfStock("no tea")

    own = context.task_result
    return [
        [
            each.started_at.isoformat(),
            each.last_attempted_at.isoformat(),
            each.finished_at,
            each.attempts,
            [error.exception_class_path for error in each.errors],
        ]
        for each in (own, second_attempt.get_result(own.id))
    ]


@task(backend="hasty")
def stuck():
    threading.Event().wait()


@task(backend="hasty")
async def stuck_async():
    await asyncio.Event().wait()


@task(backend="hasty")
def crash():
    os._exit(3)


release = threading.Event()


@task(backend="hasty")
def late():
    release.wait()


@task(takes_context=True, priority=1)
def sync(context, order, customer=None):
    return current_job().partition


@task
def waiter(signal):
    try:
        return current_job().wait_for(signal)
    except BaseException:
        return "caught"


@task
async def async_waiter(signal):
    return await current_job().wait_for_async(signal)


@task
def undone():
    """Its undo run returns, because the step is gone."""
    job = current_job()
    job.step("open", list)
    if job.undoing:
        return "caught"
    job.step("charge", list, undo=print)
    raise DeadLetter

from django.db import connection
from django.dispatch import receiver
from django.tasks import signals, task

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

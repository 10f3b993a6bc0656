"""The worker command for `django.tasks`."""

import os
from functools import partial

import django
from django.tasks import task_backends

from .._tasks import command
from .._tasks.app import App
from ..errors import InvalidRequestError
from ._backend import WaggleBackend


def main() -> None:
    """Run `python -m waggle.django`."""
    parser = command.new_parser("waggle.django")
    parser.add_argument("--settings", metavar="MODULE", help="Django's settings (default: DJANGO_SETTINGS_MODULE)")
    parser.add_argument("--backend", metavar="ALIAS", default="default", help="the entry of TASKS (default: default)")
    parser.add_argument("--queue", action="append", help="a queue to work; may be repeated (default: all QUEUES)")
    arguments = parser.parse_args()

    if arguments.settings:
        os.environ["DJANGO_SETTINGS_MODULE"] = arguments.settings
    if not os.environ.get("DJANGO_SETTINGS_MODULE"):
        parser.error("Django's settings are unknown; pass --settings, or set DJANGO_SETTINGS_MODULE")

    load = partial(_load, arguments.backend, arguments.queue)
    command.run(parser, arguments, load, os.environ["DJANGO_SETTINGS_MODULE"])


def _load(alias: str, queues: list[str] | None) -> list[App]:
    django.setup()
    backend = task_backends[alias] if alias in task_backends else None
    if not isinstance(backend, WaggleBackend):
        raise InvalidRequestError(f"TASKS[{alias!r}] is not a waggle.django.WaggleBackend; select one with --backend")
    if not queues and not backend.queues:
        raise InvalidRequestError("QUEUES is empty; name the worker's queues with --queue")
    return backend._worker_apps(sorted(set(queues or backend.queues)))

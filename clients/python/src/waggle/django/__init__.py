"""A backend for `django.tasks`, which needs Django 6 or later.

    TASKS = {"default": {"BACKEND": "waggle.django.WaggleBackend", "OPTIONS": {"APP": "shop"}}}

Run its worker with `python -m waggle.django --settings MODULE`.
"""

from ._backend import WaggleBackend

__all__ = ["WaggleBackend"]

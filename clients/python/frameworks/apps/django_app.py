import contextlib
import os
import sys

import jobs
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.http import JsonResponse
from django.urls import path


def send(request, job):
    response = JsonResponse(jobs.send(job))

    # Django refuses a query if it sees a running event loop. Tornado's worker calls views on its own.
    if "tornado" not in sys.argv:
        # If Django is loaded before gevent patches, all greenlets would share django.db.connection.
        with contextlib.closing(connections.create_connection("default")) as connection, connection.cursor() as cursor:
            cursor.execute("select 1")
    return response


os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
urlpatterns = [path("send/<job>", send)]
wsgi = get_wsgi_application()
asgi = get_asgi_application()

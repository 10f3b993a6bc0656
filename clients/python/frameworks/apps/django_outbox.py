"""django_outbox.py DRIVER PAYLOAD: commits that payload and no other."""

import os
import sys

from django.db import connection, transaction
from observe import QUEUE, report

from waggle import InvalidRequestError
from waggle.outbox import Outbox

os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
if sys.argv[1] == "psycopg2":
    sys.modules["psycopg"] = None  # Django prefers it
report("driver", connection.Database.__name__)

outbox = Outbox(QUEUE)
try:
    outbox.send(connection, "outside a transaction", key="k")
except InvalidRequestError as error:
    report("refused", str(error))

with transaction.atomic():
    outbox.send(connection, "rolled back", key="k")
    transaction.set_rollback(True)

with transaction.atomic():
    with transaction.atomic():
        outbox.send(connection, "rolled back to a savepoint", key="k")
        transaction.set_rollback(True)
    outbox.send_many(connection, [])
    outbox.send(connection, sys.argv[2], key="k", headers={"a": "b"}, schema_version=2)

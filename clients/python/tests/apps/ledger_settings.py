import os

from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(os.environ["LEDGER_DATABASE"])
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": options.pop("dbname"),
        "OPTIONS": options,
        "CONN_MAX_AGE": int(os.environ["LEDGER_MAX_AGE"]),
    }
}
TASKS = {
    "default": {
        "BACKEND": "waggle.django.WaggleBackend",
        "OPTIONS": {"APP": os.environ["LEDGER_APP"], "IMPORTS": ["ledger"], "RETRIES": 0},
    }
}

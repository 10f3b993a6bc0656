import os

INSTALLED_APPS = ["store"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
TASKS = {
    "default": {
        "BACKEND": "waggle.django.WaggleBackend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": {"APP": os.environ["STORE_APP"], "RETRIES": 1, "BACKOFF": 0},
    },
    "hasty": {
        "BACKEND": "waggle.django.WaggleBackend",
        "OPTIONS": {"APP": os.environ["STORE_APP"] + "-hasty", "RETRIES": 0, "TIMEOUT": 0.5},
    },
}

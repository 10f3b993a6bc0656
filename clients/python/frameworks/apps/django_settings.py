from urllib.parse import urlsplit

import observe

database = urlsplit(observe.DATABASE)

ALLOWED_HOSTS = ["127.0.0.1"]
DEBUG_PROPAGATE_EXCEPTIONS = True
ROOT_URLCONF = "django_app"
SECRET_KEY = "test"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": database.hostname,
        "PORT": database.port,
        "NAME": database.path[1:],
        "USER": database.username,
        "PASSWORD": database.password,
    }
}

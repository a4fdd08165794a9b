import os

SECRET_KEY = "only-for-this-example"
ALLOWED_HOSTS = ["127.0.0.1", "localhost", "testserver"]
ROOT_URLCONF = "urls"
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "triagemq.django"]
EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": os.environ.get("DATABASE", "db.sqlite3"),
        "OPTIONS": {"transaction_mode": "IMMEDIATE"},
    }
}

# The variable TRIAGEMQ_AMQP has the cluster's URL.
TASKS = {
    "default": {
        "BACKEND": "triagemq.django.Backend",
        "QUEUES": ["welcome"],
        "OPTIONS": {"on_commit": True},  # Otherwise, a worker could look for the user too early.
    }
}

import os

SECRET_KEY = "test"
INSTALLED_APPS = ["triagemq.django", "store"]
ROOT_URLCONF = "store.urls"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["DATABASE"]}}
TASKS = {
    "default": {
        "BACKEND": "triagemq.django.Backend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": {"attempts": 2, "backoff": 0.01, "imports": ["store.listed"]},
    },
    "immediate": {"BACKEND": "django.tasks.backends.immediate.ImmediateBackend"},
}

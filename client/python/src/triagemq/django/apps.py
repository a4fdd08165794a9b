"""The entry for INSTALLED_APPS, which provides the management command."""

from django.apps import AppConfig


class TriageMQConfig(AppConfig):  # type: ignore[misc]
    name = "triagemq.django"
    label = "triagemq"
    verbose_name = "TriageMQ"

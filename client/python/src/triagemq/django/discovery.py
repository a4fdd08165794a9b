"""Finds a project's tasks, without importing anything that a job names."""

import importlib
import pkgutil
import sys
from collections.abc import Iterable

from django.apps import apps
from django.conf import settings
from django.tasks import Task
from django.utils.module_loading import module_has_submodule


def find_tasks(imports: Iterable[str]) -> list[Task]:
    """Imports the usual modules and the given ones, and returns the tasks of all loaded modules."""
    if urls := getattr(settings, "ROOT_URLCONF", None):
        importlib.import_module(urls)  # The views import the tasks that they enqueue.
    for config in apps.get_app_configs():
        for name in ("tasks", "jobs"):
            if module_has_submodule(config.module, name):
                _import_package(f"{config.name}.{name}")
    for name in imports:
        _import_package(name)
    namespaces = [getattr(module, "__dict__", {}) for module in list(sys.modules.values())]
    values = [value for namespace in namespaces for value in list(namespace.values())]
    return [value for value in values if issubclass(type(value), Task)]  # Lazy objects stay lazy.


def _import_package(name: str) -> None:
    module = importlib.import_module(name)
    for child in pkgutil.iter_modules(getattr(module, "__path__", [])):
        if not child.name.startswith(("test_", "__")) and child.name not in ("tests", "conftest"):
            _import_package(f"{name}.{child.name}")

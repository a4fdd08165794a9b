"""Sets up Django for pytest. In a larger project, the plugin pytest-django does this."""

import django
import pytest
from django.core.management import call_command
from django.test.utils import setup_test_environment


@pytest.fixture(scope="session", autouse=True)
def project(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DJANGO_SETTINGS_MODULE", "settings")
        patch.setenv("DATABASE", str(tmp_path_factory.mktemp("database") / "db.sqlite3"))
        django.setup()
    setup_test_environment()
    call_command("migrate", verbosity=0, skip_checks=False)

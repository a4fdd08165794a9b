"""Creates the outbox table in each database that has a relay, if the routers allow it."""

from importlib import resources
from typing import Any

from django.db import migrations


class CreateOutbox(migrations.RunSQL):  # type: ignore[misc]
    """Chooses the SQL for the database. Unlike RunPython, it also works with sqlmigrate."""

    def __init__(self) -> None:
        super().__init__(sql=self.noop, reverse_sql=self.noop)

    def database_forwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        if sql := _schema(schema_editor):
            migrations.RunSQL(sql).database_forwards(app_label, schema_editor, *states)

    def database_backwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        if _schema(schema_editor):
            drop = migrations.RunSQL("DROP TABLE IF EXISTS triagemq_outbox")
            drop.database_forwards(app_label, schema_editor, *states)


def _schema(schema_editor: Any) -> str:
    file = resources.files(__package__) / f"{schema_editor.connection.vendor}.sql"
    return file.read_text() if file.is_file() else ""


class Migration(migrations.Migration):  # type: ignore[misc]
    operations = (CreateOutbox(),)

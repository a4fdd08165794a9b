"""The worker's log formats."""

import json
import logging
from datetime import UTC, datetime

_STANDARD_FIELDS = {*vars(logging.makeLogRecord({})), "message", "asctime"}


class _JSONFormatter(logging.Formatter):
    """Writes one object per line, including the fields that a caller has passed as `extra`."""

    def format(self, record: logging.LogRecord) -> str:
        entry = {
            name: value for name, value in vars(record).items() if name not in _STANDARD_FIELDS
        }
        if record.exc_info:
            entry["exception"] = self.formatException(record.exc_info)
        standard = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        }
        return json.dumps(standard | entry | standard, default=str)


def configure(log_format: str | None, level: str | None) -> None:
    """Logs to standard error. An application's own setup stays, unless a flag overrides it."""
    root = logging.getLogger()
    if log_format or not root.handlers:
        handler = logging.StreamHandler()
        text = logging.Formatter("%(asctime)s %(levelname)-7s %(name)s: %(message)s")
        handler.setFormatter(_JSONFormatter() if log_format == "json" else text)
        logging.basicConfig(handlers=[handler], level=logging.INFO, force=True)
        logging.captureWarnings(True)
    # By default, an application's dictConfig disables the loggers that were created before it.
    for name in ("triagemq", "triagemq.job"):
        logging.getLogger(name).disabled = False
    if level:
        root.setLevel(level.upper())
        logging.getLogger("triagemq").setLevel(level.upper())

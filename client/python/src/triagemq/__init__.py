"""Background jobs for TriageMQ. Start reading at `App` and `Worker`.

A definition turns a call into a `PreparedJob`, which the App passes through its middleware to a
`Sender`. The default sender talks to the cluster from one background thread. A worker has its own
connection, and runs each delivery as an `Attempt` on another thread.
"""

from .app import App
from .definition import Event, JobDefinition
from .durations import Backoff, Duration
from .errors import (
    BulkError,
    Canceled,
    ConfigurationError,
    Error,
    InvalidJob,
    JobFailed,
    JobNotFound,
    NotSent,
    Refused,
    Reject,
    RetryAfter,
    Snooze,
    Unknown,
    WorkerStuck,
)
from .job import BatchOutcome, Cursor, Job
from .middleware import Middleware
from .prepared import Options, PreparedJob
from .ref import JobRef
from .sender import Sender, Status
from .worker import Worker

__version__ = "0.7.0"

__all__ = [
    "App",
    "Backoff",
    "BatchOutcome",
    "BulkError",
    "Canceled",
    "ConfigurationError",
    "Cursor",
    "Duration",
    "Error",
    "Event",
    "InvalidJob",
    "Job",
    "JobDefinition",
    "JobFailed",
    "JobNotFound",
    "JobRef",
    "Middleware",
    "NotSent",
    "Options",
    "PreparedJob",
    "Refused",
    "Reject",
    "RetryAfter",
    "Sender",
    "Snooze",
    "Status",
    "Unknown",
    "Worker",
    "WorkerStuck",
]

"""The boundary between an App and the cluster."""

from concurrent.futures import Future
from dataclasses import dataclass
from typing import Protocol

from .prepared import PreparedJob


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """The broker's view of one job. docs/jobs/status.md describes the fields."""

    id: str
    queue: str
    state: str
    type: str = ""
    finished: bool = False
    attempt: int = 0
    progress: str = ""
    result: str = ""
    """The result as JSON. `JobRef.result` decodes it."""
    result_cut: bool = False
    error: str = ""
    stack_trace: str = ""
    error_cut: bool = False
    reason: str = ""
    went_to: str = ""
    replaced_by: str = ""
    records: bool = True
    note: str = ""


class Sender(Protocol):
    """Carries out the requests of an App. Tests can replace `App.sender`.

    No method but `close` blocks, so that each serves both threads and coroutines. A future fails
    with an `Error` at the latest after `timeout` seconds. A caller that gives up cancels it.
    """

    def send(self, job: PreparedJob, timeout: float) -> Future[None]:
        """Stores a job or an event. Jobs are stored in the order of the calls."""

    def status(self, queue: str, job_id: str, wait: float, timeout: float) -> Future[Status]:
        """Reads a job. It first waits up to `wait` seconds for the job's end."""

    def cancel(self, queue: str, job_id: str, timeout: float) -> Future[None]:
        """Cancels a job, or fails with JobNotFound."""

    def close(self) -> None:
        """Closes any connections. A later request opens new ones."""

"""Code that runs around enqueues and attempts."""

from collections.abc import AsyncIterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    nullcontext,
)

from .job import Job
from .prepared import PreparedJob


class Middleware:
    """The base class for `App.use`. Override any method, usually with `@contextmanager`.

    The same context manager serves blocking and async code, so it should not block for long. The
    middleware that was added first is the outermost.
    """

    def enqueue(self, job: PreparedJob) -> AbstractContextManager[object]:
        """Surrounds the sending of one job or event, up to its confirm.

        It may change `job.headers`, or raise an exception to keep the job from being sent. It sees
        the error of a failed enqueue, but cannot suppress it. In a bulk enqueue, the blocks of many
        jobs are open at once, each with its own copy of the context variables.
        """
        return nullcontext()

    def attempt(self, job: Job) -> AbstractContextManager[object]:
        """Surrounds one call of a handler, in the handler's thread or task.

        It sees the handler's exception, and may replace it, for example with Reject.
        """
        return nullcontext()

    def aattempt(self, job: Job) -> AbstractAsyncContextManager[object]:
        """Replaces `attempt` for async handlers. Override it only if you need to await."""
        return _as_async(self.attempt(job))


@asynccontextmanager
async def _as_async(block: AbstractContextManager[object]) -> AsyncIterator[None]:
    with block:
        yield

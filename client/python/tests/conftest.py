"""All tests share one node, so each test uses its own queues."""

import re
import uuid

import pytest

from triagemq.testing import start_node


@pytest.fixture(scope="session")
def node():
    with start_node() as started:
        yield started


@pytest.fixture
def queue(request):
    """The name of a queue that does not exist yet."""
    test = re.sub(r"\W+", "-", request.node.name)[:60]
    return f"{test}-{uuid.uuid4().hex[:8]}"

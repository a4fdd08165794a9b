"""Fixtures that pytest loads automatically when the package is installed."""

from collections.abc import Iterator

import pytest

from ._node import Node, start_node


@pytest.fixture(scope="session")
def triagemq_node() -> Iterator[Node]:
    """A real TriageMQ node that all tests of the session share."""
    with start_node() as node:
        yield node


@pytest.fixture
def triagemq_url(triagemq_node: Node) -> Iterator[str]:
    """The URL of an empty virtual host on the shared node, which is deleted after the test."""
    with triagemq_node.virtual_host() as url:
        yield url

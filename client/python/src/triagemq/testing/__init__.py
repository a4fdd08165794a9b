"""Tools for testing an application's jobs."""

from ._node import Node, start_node

__all__ = ["Node", "start_node"]

"""Tools for testing an application's jobs, either without a server or on a real node."""

from ._node import Node, start_node
from ._recorder import NeedsBroker, Recorder
from ._worker import connect, run_worker

__all__ = ["NeedsBroker", "Node", "Recorder", "connect", "run_worker", "start_node"]

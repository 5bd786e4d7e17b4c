"""The start of a graph's process."""

from nodedb.child_process import ChildProcess
from nodedb.vectors.message import MESSAGE_BYTES_MAX


def start_graph() -> ChildProcess:
    """Start one. Raises OSError."""
    return ChildProcess("nodedb.vectors.worker.serving", MESSAGE_BYTES_MAX)

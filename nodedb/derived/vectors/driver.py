"""Starts the process of a vector graph."""

from nodedb.derived.vectors.message import MESSAGE_BYTES_MAX
from nodedb.runtime.workers.process import ChildProcess


def start_graph() -> ChildProcess:
    """Start one. Raises OSError."""
    return ChildProcess("nodedb.derived.vectors.worker.serving", MESSAGE_BYTES_MAX)

"""The start of a graph's process."""

from nodedb.derived.vectors.message import MESSAGE_BYTES_MAX
from nodedb.runtime.workers.process import ChildProcess


def start_graph() -> ChildProcess:
    """Start one. Raises OSError."""
    return ChildProcess("nodedb.derived.vectors.worker.serving", MESSAGE_BYTES_MAX)

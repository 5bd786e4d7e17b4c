"""The start of a worker's process."""

from nodedb.child_process import ChildProcess
from nodedb.columns.message import MESSAGE_BYTES_MAX


def start_worker() -> ChildProcess:
    """Start one. Raises OSError."""
    return ChildProcess("nodedb.columns.worker.serving", MESSAGE_BYTES_MAX)

"""Starts the process of a column worker."""

from nodedb.derived.columns.message import MESSAGE_BYTES_MAX
from nodedb.runtime.workers.process import ChildProcess


def start_worker() -> ChildProcess:
    """Start one. Raises OSError."""
    return ChildProcess("nodedb.derived.columns.worker.serving", MESSAGE_BYTES_MAX)

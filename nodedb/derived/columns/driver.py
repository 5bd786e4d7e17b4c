"""Starts the process of a column worker."""

from nodedb.derived.columns.message import MESSAGE_BYTES_MAX
from nodedb.runtime.workers.process import ChildProcess


def start_worker() -> ChildProcess:
    """Start one. Raises OSError."""
    # What these libraries would reserve counts against the RLIMIT_DATA that the worker inherits.
    return ChildProcess(
        "nodedb.derived.columns.worker.serving",
        MESSAGE_BYTES_MAX,
        OPENBLAS_NUM_THREADS="1",
        MIMALLOC_ARENA_RESERVE="64MiB",
    )

"""What a process has read from its data file's disk since it started."""

from dataclasses import dataclass


@dataclass(slots=True)
class ReadCounts:
    """A *read* is one request to the disk, for one page or for several neighbours."""

    reads: int = 0
    """Those that threads have finished, for any purpose."""
    byte_count: int = 0
    read_seconds: float = 0.0
    """The sum of their durations. Its growth in a second is the mean number of reads in flight."""
    wait_seconds: float = 0.0
    """The sum of the times for which statements, requests and log entries have waited for them."""
    preloaded_bytes: int = 0
    """The part of ``byte_count`` that was read because the whole file fits into memory."""
    unowned_bytes: int = 0
    """What was read for no session's statement, here or for this process at a leader."""
    faults: int = 0
    """The major faults of the event loop: reads that nothing had fetched."""
    iteration_faults_max: int = 0
    """An upper bound for the major faults in one iteration of the loop."""

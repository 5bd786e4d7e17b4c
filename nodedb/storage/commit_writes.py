"""What one commit of the engine asks of the disk.

LMDB does not tell which pages a transaction has changed. It writes them in its commit, with one
call for each run of neighbours, so the system's counters of the calling thread show both the pages
and the writes. A network disk limits the latter.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.runtime.clock import SystemClock
from nodedb.runtime.system.files import thread_writes

if TYPE_CHECKING:
    from collections.abc import Callable

WRITE_BYTES_MAX: Final = 256 * 1024
"""Network disks count a longer write as several."""
_now: Final = SystemClock().monotonic


class CommitWrites(NamedTuple):
    """The writes of a commit, their bytes, and when they began by the monotonic clock."""

    write_count: int
    byte_count: int
    began_at: float


NO_WRITES: Final = CommitWrites(0, 0, 0.0)


def count_writes(commit: Callable[[], None]) -> CommitWrites | None:
    """Make a commit and return what it has written, or None if the system does not count that."""
    began_at, before = _now(), thread_writes()
    commit()
    after = thread_writes()
    if before is None or after is None:
        return None
    byte_count = after[1] - before[1]
    count = max(after[0] - before[0], byte_count // WRITE_BYTES_MAX)
    return CommitWrites(count, byte_count, began_at)

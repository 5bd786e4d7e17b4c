"""Statistics of the engine's commits, which monitoring tools know as checkpoints."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.group import DataGroup
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.kv.replication.replica import Replica
    from nodedb.storage.commit_writes import CommitWrites
    from nodedb.storage.files.writeback import Writeback


class EngineCommits:
    """The counters of one process. They decide nothing, so they use the system's clock."""

    def __init__(self) -> None:
        self._clock = SystemClock()
        self.timed_count = 0
        """The commits that their interval triggered, as opposed to the amount of changes."""
        self.byte_count = 0
        """The bytes of the changes, as opposed to those of their pages."""
        self.write_count = 0
        self.written_bytes = 0
        self.full_count = 0
        """How often entries had to wait for a commit, because the engine was full."""
        self.seconds = 0.0
        self.writeback_seconds = 0.0
        """Further time in which pages were written back gradually and nothing waited."""
        self.last_us = 0
        self.timestamp = 0
        """The timestamp of the newest transaction that the last commit made durable."""
        self._begun: tuple[float, int, Writeback | None] | None = None
        """The start time, newest timestamp and writeback of the commit in progress."""

    def begin(
        self, byte_count: int, replicas: Iterable[Replica], writeback: Writeback | None
    ) -> None:
        """Count a commit of ``byte_count`` bytes of changes, and end the previous one."""
        self.end()
        self.byte_count += byte_count
        machines = [replica.machine for replica in replicas]
        timestamps = [each.last_timestamp for each in machines if isinstance(each, DataGroup)]
        self._begun = self._clock.monotonic(), max([self.timestamp, *timestamps]), writeback

    def count_writes(self, writes: CommitWrites | None) -> None:
        """Add what a commit has written."""
        if writes is not None:
            self.write_count += writes.write_count
            self.written_bytes += writes.byte_count

    @property
    def is_under_way(self) -> bool:
        """Whether a commit has begun, and has not been ended."""
        return self._begun is not None

    def end(self) -> None:
        """Note that the last one is on the disk."""
        if self._begun is not None:
            (started, self.timestamp, writeback), self._begun = self._begun, None
            taken = 0.0 if writeback is None else writeback.taken_seconds
            self.writeback_seconds += taken
            self.seconds += self._clock.monotonic() - started - taken
            self.last_us = self._clock.wall_us()

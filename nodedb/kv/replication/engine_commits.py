"""What is counted of the engine's commits, which monitors know as checkpoints."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.group import DataGroup
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.kv.replication.replica import Replica
    from nodedb.storage.writeback import Writeback


class EngineCommits:
    """Those of one process. Nothing is decided by the times, so they are the system's."""

    def __init__(self) -> None:
        self._clock = SystemClock()
        self.timed_count = 0
        """Those that came with their interval, and not for the amount of changes."""
        self.byte_count = 0
        self.seconds = 0.0
        self.writeback_seconds = 0.0
        """Besides those: pages were written little by little, and nobody waited."""
        self.last_us = 0
        self.timestamp = 0
        """Of the newest transaction that the last one has made durable."""
        self._begun: tuple[float, int, Writeback | None] | None = None
        """Of the one that is on its way to the disk: beginning, newest timestamp, writeback."""

    def begin(
        self, byte_count: int, replicas: Iterable[Replica], writeback: Writeback | None
    ) -> None:
        """Count a commit of so many bytes of changes; the one before is over."""
        self.end()
        self.byte_count += byte_count
        machines = [replica.machine for replica in replicas]
        timestamps = [each.last_timestamp for each in machines if isinstance(each, DataGroup)]
        self._begun = self._clock.monotonic(), max([self.timestamp, *timestamps]), writeback

    def end(self) -> None:
        """Note that the last one is on the disk."""
        if self._begun is not None:
            (started, self.timestamp, writeback), self._begun = self._begun, None
            taken = 0.0 if writeback is None else writeback.taken_seconds
            self.writeback_seconds += taken
            self.seconds += self._clock.monotonic() - started - taken
            self.last_us = self._clock.wall_us()

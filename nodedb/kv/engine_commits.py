"""What is counted of the engine's commits, which monitors know as checkpoints."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.clock import SystemClock
from nodedb.kv.group import DataGroup

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.kv.replica import Replica


class EngineCommits:
    """Those of one process. Nothing is decided by the times, so they are the system's."""

    def __init__(self) -> None:
        self._clock = SystemClock()
        self.timed_count = 0
        """Those that came with their interval, and not for the amount of changes."""
        self.byte_count = 0
        self.seconds = 0.0
        self.last_us = 0
        self.timestamp = 0
        """Of the newest transaction that the last one has made durable."""

    @contextmanager
    def counting(self, byte_count: int, replicas: Iterable[Replica]) -> Iterator[None]:
        """Count the commit within a block, of so many bytes of changes."""
        started = self._clock.monotonic()
        yield
        self.seconds += self._clock.monotonic() - started
        self.last_us = self._clock.wall_us()
        self.byte_count += byte_count
        for replica in replicas:
            if isinstance(replica.machine, DataGroup):
                self.timestamp = max(self.timestamp, replica.machine.last_timestamp)

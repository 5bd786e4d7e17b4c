"""The node's clocks. Code that needs the time is given one, so simulation can pass its own."""

import time
from collections.abc import Callable
from functools import partial
from typing import Final, Protocol

from cluster.metadata.time_line import TimeLine
from nodedb.runtime.system.clocks import SINCE_BOOT

POSTGRES_EPOCH_US: Final = 946_684_800_000_000
"""2000-01-01 00:00:00 UTC in microseconds since the Unix epoch: zero of SQL timestamps."""


class Clock(Protocol):
    """A wall clock that may step, and a monotonic one that does not."""

    def wall_us(self) -> int:
        """Microseconds since the Unix epoch."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary start."""


class SystemClock:
    """The machine's clocks."""

    def wall_us(self) -> int:
        """Microseconds since the Unix epoch."""
        return time.time_ns() // 1000

    # Asked twice for each statement: the function itself, for a frame around it costs more than it.
    monotonic = staticmethod(time.monotonic)


class FaultClock:
    """A clock whose wall time a test may set, for nodes started with ``--fault-injection``."""

    def __init__(self, real: Clock) -> None:
        self._real = real
        self.offset_us = 0

    def wall_us(self) -> int:
        """Microseconds since the Unix epoch, and the offset."""
        return self._real.wall_us() + self.offset_us

    def monotonic(self) -> float:
        """Seconds since an arbitrary start."""
        return self._real.monotonic()


class LineClock:
    """The clock that timestamps are made by: the real one, or the line after it was ahead."""

    wall_us: Callable[[], int]
    monotonic: Callable[[], float]

    def __init__(self, real: Clock) -> None:
        self._real = real
        self.monotonic = real.monotonic
        self.follow(TimeLine())

    def follow(self, line: TimeLine) -> None:
        """Go on along a line; where that is over the real clock is asked, at no cost."""
        self.line = line
        is_over = line.is_over(self._real.wall_us() // 1000)
        self.wall_us = self._real.wall_us if is_over else self._on_line

    def _on_line(self) -> int:
        return self.line.at(self._real.wall_us() // 1000) * 1000


boot_seconds: Final[Callable[[], float]] = partial(time.clock_gettime, SINCE_BOOT)
"""Seconds since the machine started, those included in which it slept.

What leases are counted by: a clock that stood still during sleep would make them too long
(PROTOCOL rule 37).
"""


thread_seconds: Final[Callable[[], float]] = time.thread_time
"""The processor time that the calling thread has used."""


def processor_seconds() -> float:
    """Return the processor time that this process has used, all threads together."""
    return time.process_time()


def sql_timestamp(wall_us: int) -> int:
    """Turn Unix microseconds into a SQL timestamptz datum."""
    return wall_us - POSTGRES_EPOCH_US

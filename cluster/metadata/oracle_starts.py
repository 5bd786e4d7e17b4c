"""Where a time of the clock lies among the timestamps of an oracle that began ahead of the clock.

A new oracle begins at the end of its predecessor's window, some seconds ahead. Until the clock has
caught up, its timestamps advance at a sixteenth of the clock's pace, so each millisecond still has
timestamps of its own. The metadata group remembers such *starts* for AS OF SYSTEM TIME.

All times here are those of ``cluster.metadata.time_line``.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.metadata.oracle import OracleStart, pack_timestamp, physical_ms
from cluster.metadata.settings import ORACLE_STARTS
from cluster.metadata.time_line import TimeLine, TimeLineStep, read_time_line

if TYPE_CHECKING:
    from cluster.metadata.state import ClusterState

STARTS_MAX: Final = 48
"""So many fit into a setting."""


class OracleStarts(NamedTuple):
    """The newest ones, in the order of the clock."""

    starts: tuple[OracleStart, ...] = ()

    def knows(self, clock_ms: int) -> bool:
        """Tell whether no start that matters for a time can have been forgotten."""
        return len(self.starts) < STARTS_MAX or clock_ms >= self.starts[0].clock_ms

    def timestamp(self, taken: int) -> int:
        """Return the place of a packed timestamp whose milliseconds are a clock's."""
        clock_ms, limit = physical_ms(taken), None
        for start in reversed(self.starts):
            if clock_ms >= start.clock_ms:
                placed = max(taken, start.place(clock_ms))
                return placed if limit is None else min(placed, limit)
            limit = pack_timestamp(start.first_ms)  # What lies above, a later oracle has given.
        return taken

    def are_over(self, clock_ms: int) -> bool:
        """Tell whether a time and all later ones are their own places."""
        return not self.starts or clock_ms >= self.starts[-1].caught_up_ms

    def with_start(self, start: OracleStart) -> OracleStarts:
        """Return them after one more; those in the future of its clock are dropped."""
        earlier = (each for each in self.starts if each.clock_ms < start.clock_ms)
        return OracleStarts((*earlier, start)[-STARTS_MAX:])

    def text(self) -> str:
        """Return them as the setting's value, which is written like a time line."""
        return TimeLine(tuple(TimeLineStep(*each) for each in self.starts)).text()


def read_oracle_starts(text: str) -> OracleStarts:
    """Read the setting's value; what another release wrote otherwise counts for nothing."""
    return OracleStarts(tuple(OracleStart(*step) for step in read_time_line(text).steps))


def oracle_starts_of(cluster: ClusterState) -> OracleStarts:
    """Return what the cluster knows of its oracles."""
    return _read_last(cluster.setting(ORACLE_STARTS) or "")


_read_last: Final = lru_cache(maxsize=1)(read_oracle_starts)

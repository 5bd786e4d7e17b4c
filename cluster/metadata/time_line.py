"""Where the timestamps' own time stood when, after a clock that was ahead had been set right.

Timestamps never go back. When the oracle's clock does, by more than a moment, they go on from the
highest one given, at half the pace of the clock, until it has caught up: so a time ago is still a
place among them. Each such *step* is remembered in the metadata group, for any node that turns a
time of a clock into a timestamp (AS OF SYSTEM TIME, the age at which versions are collected).

What the wrong clock said while it was ahead nobody knows afterwards: times before a step are taken
as they are, and rows from then show as written at the step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.metadata.oracle import COUNTER_MASK, pack_timestamp, physical_ms
from cluster.metadata.settings import TIMESTAMPS_AHEAD

if TYPE_CHECKING:
    from cluster.metadata.state import ClusterState

STEPS_MAX: Final = 8


class TimeLineStep(NamedTuple):
    """From ``clock_ms`` on the timestamps went on from ``line_ms``, which is later."""

    clock_ms: int
    line_ms: int


class TimeLine(NamedTuple):
    """The newest steps, in the order of the clock."""

    steps: tuple[TimeLineStep, ...] = ()

    def at(self, clock_ms: int) -> int:
        """Return where the timestamps' time stands at a time of the clock. Never falls with it."""
        for step in reversed(self.steps):
            if clock_ms >= step.clock_ms:
                return max(clock_ms, step.line_ms + (clock_ms - step.clock_ms) // 2)
        return clock_ms

    def timestamp(self, taken: int) -> int:
        """Return the same of a packed timestamp whose milliseconds are a clock's."""
        clock_ms = physical_ms(taken)
        line_ms = self.at(clock_ms)
        return taken if line_ms == clock_ms else pack_timestamp(line_ms, taken & COUNTER_MASK)

    def is_over(self, clock_ms: int) -> bool:
        """Tell whether clock and timestamps agree, from now on."""
        return self.at(clock_ms) == clock_ms and all(s.clock_ms <= clock_ms for s in self.steps)

    def stepped(self, clock_ms: int, line_ms: int) -> TimeLine:
        """Return the line after the clock was found behind: steps of its future never were."""
        steps = (
            *(step for step in self.steps if step.clock_ms < clock_ms),
            TimeLineStep(clock_ms, line_ms),
        )
        return TimeLine(steps[-STEPS_MAX:])

    def text(self) -> str:
        """Return it as the setting's value."""
        return " ".join(f"{clock_ms}+{line_ms - clock_ms}" for clock_ms, line_ms in self.steps)


def read_time_line(text: str) -> TimeLine:
    """Read the setting's value; what another release wrote otherwise counts for nothing."""
    steps = []
    for item in text.split():
        clock_ms, _, lead_ms = item.partition("+")
        if not (clock_ms.isdecimal() and lead_ms.isdecimal()):
            return TimeLine()
        steps.append(TimeLineStep(int(clock_ms), int(clock_ms) + int(lead_ms)))
    return TimeLine(tuple(sorted(steps)))


def time_line_of(cluster: ClusterState) -> TimeLine:
    """Return what the cluster knows of its clocks."""
    return read_time_line(cluster.setting(TIMESTAMPS_AHEAD) or "")

"""Which processes are fit to lead. Pure.

A process judges itself, and reports to the others for as long as it has something to say. Reports
need neither its disk nor the metadata leader, since either may be what is wrong. It is *unfit* if

* its log flushes are slow, and much slower than those of most other machines;
* its disk has not answered at all for seconds; or
* it has known no metadata leader for seconds, and so gets no timestamps.

A verdict is preceded by a time of *doubt*, in which the process keeps what it leads and is given
nothing. Trouble that all processes share puts all in doubt, so nobody finds a successor.

An unfit process still votes, and leads the groups that have no fit voter. Fitness is never needed
for safety. Placement asks ``is_unfit`` before any preference, and ``may_take`` before a hand-over.
"""

from __future__ import annotations

import enum
import math
from statistics import median_high
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.membership.hand_over_back_off import HandOverBackOff

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

SLOW_MS: Final = 100
"""A disk that flushes faster is never called slow, whatever the other disks do."""
SLOWER_FACTOR: Final = 3
DISK_DOUBT_SECONDS: Final = 2.0
"""Long enough for the other machines to measure their disks and report."""
RECOVERY_SECONDS: Final = 10.0
"""A slow disk must be at most half as slow as the limit for this long."""
REACH_DOUBT_SECONDS: Final = 4.0
"""Longer than an election, or the search for a detour, takes."""
REPEAT_SECONDS: Final = 1.0
REPORT_SECONDS: Final = 5.0
"""A report that is not repeated is forgotten after this long."""


class FitnessVerdict(enum.IntEnum):
    """What a process thinks of its disk, or of its reach to the metadata leader."""

    FINE = 0
    IN_DOUBT = 1
    UNFIT = 2
    STALLED = 3


FINE: Final = FitnessVerdict.FINE
IN_DOUBT: Final = FitnessVerdict.IN_DOUBT
UNFIT: Final = FitnessVerdict.UNFIT
STALLED: Final = FitnessVerdict.STALLED


class FitnessReport(msgspec.Struct, frozen=True, array_like=True):
    """What a process says of itself. The defaults are those of one that says nothing."""

    node_id: int
    disk: FitnessVerdict = FINE
    reach: FitnessVerdict = FINE
    flush_ms: int = 0
    """How long its flushes take, or its stall has lasted; 0 if it is too short to matter."""
    directory: str = ""
    """Its store, if the disk is unfit."""

    @property
    def disk_trouble(self) -> str:
        """What is wrong with the disk, in words that go on from the node's name; or ""."""
        if self.disk is STALLED:
            return f"has a stalled disk: {self.directory} (silent for {self.flush_ms // 1000} s)"
        if self.disk is UNFIT:
            took = f"a flush takes {self.flush_ms} ms" if self.flush_ms else "it is recovering"
            return f"has a slow disk: {self.directory} ({took})"
        return ""

    @property
    def trouble(self) -> str:
        """Why it should not lead, in such words; or ""."""
        return self.disk_trouble or ("cannot reach the metadata leader" * (self.reach is UNFIT))


encode_report: Final = msgspec.msgpack.Encoder().encode
decode_report: Final = msgspec.msgpack.Decoder(FitnessReport).decode


class FitnessBoard:
    """The newest reports that one process has, its own included."""

    def __init__(self) -> None:
        self.reports: dict[int, FitnessReport] = {}
        self.back_off = HandOverBackOff()
        self.is_draining: Callable[[int], bool] = lambda _node_id: False
        """Tells whether a process is about to stop. It is fit, but is given nothing."""
        self._heard_at: dict[int, float] = {}

    def take(self, report: FitnessReport, now: float) -> None:
        """Note a report."""
        self.reports[report.node_id], self._heard_at[report.node_id] = report, now

    def expire(self, now: float) -> None:
        """Forget the reports that were not repeated."""
        for node_id in [n for n, at in self._heard_at.items() if now - at > REPORT_SECONDS]:
            del self.reports[node_id], self._heard_at[node_id]

    def of(self, node_id: int) -> FitnessReport:
        """Return what a process has last said."""
        return self.reports.get(node_id) or FitnessReport(node_id)

    def unfit(self) -> list[int]:
        """Return the processes that should not lead."""
        return [node_id for node_id in sorted(self.reports) if self.is_unfit(node_id)]

    def is_unfit(self, node_id: int) -> bool:
        """Tell whether others should lead instead of a process."""
        report = self.reports.get(node_id)
        return report is not None and max(report.disk, report.reach) >= UNFIT

    def may_take(self, group_id: int, node_id: int, now: float) -> bool:
        """Tell whether a process is beyond doubt, and has not just failed to take this group."""
        report = self.of(node_id)
        is_fine = report.disk is FINE and report.reach is FINE and not self.is_draining(node_id)
        return is_fine and not self.back_off.waits(group_id, node_id, now)

    @property
    def is_disk_in_doubt(self) -> bool:
        """Tell whether some process needs fresh flush times to compare its own with."""
        return any(report.disk is IN_DOUBT for report in self.reports.values())

    def usual_flush_ms(self, machines: Iterable[Iterable[int]]) -> float:
        """Return a flush time that most of some machines keep to, each given by its processes."""
        times = [max(self.of(node_id).flush_ms for node_id in each) for each in machines]
        return median_high(times) if times else math.inf


class FitnessJudge:
    """One process's verdicts on itself."""

    def __init__(self, node_id: int, directory: str) -> None:
        self.report = FitnessReport(node_id)
        self._directory = directory
        self._slow_since: float | None = None
        self._unfit_until = -math.inf
        self._leaderless_since: float | None = None
        self._sent = self.report
        self._sent_at = -math.inf

    def on_stall(self, now: float) -> None:
        """Note that the disk has just come back from a stall. It has to prove itself anew."""
        self._unfit_until = now + RECOVERY_SECONDS

    def judge(
        self, flush_seconds: Sequence[float], usual_ms: float, now: float, *, knows_leader: bool
    ) -> None:
        """Renew ``report``.

        ``flush_seconds`` has the last few flushes, the newest last. ``usual_ms`` is what the other
        machines need.
        """
        own_ms = median_high(flush_seconds) * 1000
        disk = self._judge_disk(own_ms, max(SLOW_MS, SLOWER_FACTOR * usual_ms), now)
        # A single slow flush proves nothing against this process, but may clear another one.
        told_ms = round(max(own_ms, flush_seconds[-1] * 1000))
        self.report = FitnessReport(
            self.report.node_id,
            disk,
            self._judge_reach(now, knows_leader=knows_leader),
            told_ms if SLOWER_FACTOR * told_ms >= SLOW_MS else 0,
            self._directory if disk is UNFIT else "",
        )

    def _judge_disk(self, own_ms: float, limit_ms: float, now: float) -> FitnessVerdict:
        if own_ms < limit_ms:
            self._slow_since = None
        elif self._slow_since is None:
            self._slow_since = now
        is_proven = self._slow_since is not None and now - self._slow_since >= DISK_DOUBT_SECONDS
        if is_proven or (now < self._unfit_until and 2 * own_ms >= limit_ms):
            self._unfit_until = now + RECOVERY_SECONDS
        if now < self._unfit_until:
            return UNFIT
        return FINE if self._slow_since is None else IN_DOUBT

    def _judge_reach(self, now: float, *, knows_leader: bool) -> FitnessVerdict:
        if knows_leader:
            self._leaderless_since = None
            return FINE
        if self._leaderless_since is None:
            self._leaderless_since = now
        return UNFIT if now - self._leaderless_since >= REACH_DOUBT_SECONDS else IN_DOUBT

    def news(self, now: float) -> FitnessReport | None:
        """Return the report if it is to be sent now: it has changed, or must not be forgotten."""
        is_silent = self.report == FitnessReport(self.report.node_id)
        if self.report == self._sent and (is_silent or now - self._sent_at < REPEAT_SECONDS):
            return None
        self._sent, self._sent_at = self.report, now
        return self.report

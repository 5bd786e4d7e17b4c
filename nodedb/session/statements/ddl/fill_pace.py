"""Keeps a fill from outrunning replicas, replication slots and disks (PROTOCOL rule 140).

A commit needs only a majority, and waits for no slot. Hours of them at full speed would leave a
slow replica behind the log's start, and make a slot exceed ``max_slot_wal_keep_size``.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Final

from cluster.metadata.slots import needed_above
from nodedb.kv.replication.log_retention import no_space
from nodedb.runtime.timers import pause_for
from nodedb.session.statements.admin.node_reports import peer_reports
from nodedb.session.statements.admin.range_rows import report_load
from sql.errors import DiskFull

if TYPE_CHECKING:
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.context import NodeContext
    from nodedb.session.context.reports import LoadReport

LOOK_SECONDS: Final = 0.25
STALLED_SECONDS: Final = 5.0
"""A replica that applies nothing for so long is not waited for until it does again."""
SLOT_SECONDS: Final = 60.0
"""For so long a fill waits until slots have read some of a journal that is nearly full."""
JOURNAL_SHARE: Final = 0.75
JOURNAL_STEPS: Final = 16
"""A journal is looked at at least so often while it grows to its limit."""
WAITING_FOR_REPLICAS: Final = "waiting for replicas"
WAITING_FOR_SLOTS: Final = "waiting for replication slots"


class FillPace:
    """The pace of one fill. Unless it ``writes_rows``, nothing of it enters a journal."""

    step_bytes = 16 << 20
    """All processes are asked after so many bytes. A replica may lag by up to twice as many."""

    def __init__(self, node: NodeContext, progress: BuildCounters, *, writes_rows: bool) -> None:
        self._node = node
        self._progress = progress
        self._writes_rows = writes_rows
        self._byte_count = 0
        self._due: dict[int, int] = {}
        """By group, the highest applied index one step ago."""
        self._seen: dict[tuple[int, int], tuple[int, float]] = {}
        """By process and group, the applied index of a lagging replica and since when it is so."""

    async def after(self, byte_count: int, interrupts: Interrupts) -> None:
        """Wait until the next batch may follow one of this size. Raises DiskFull (53100)."""
        node, progress, limit = self._node, self._progress, self._journal_limit()
        node.ensure_free_space()
        self._byte_count += byte_count
        if self._byte_count < min(self.step_bytes, limit / JOURNAL_STEPS):
            return
        phase, deadline = progress.phase, node.clock.monotonic() + SLOT_SECONDS
        while True:
            reports = [await report_load(node), *await peer_reports(node, "load", interrupts, ())]
            _require_space(reports)
            logs = [log for report in reports for log in report.logs]
            # The leader's journal counts, and no replica has applied more.
            leading = {log.group_id: log for log in sorted(logs)}.values()
            if any(log.journal_bytes > JOURNAL_SHARE * self._journal_limit() for log in leading):
                if node.clock.monotonic() > deadline:
                    raise _journal_is_full()
                progress.begin_phase(WAITING_FOR_SLOTS)
            elif self._has_laggard(reports):
                progress.begin_phase(WAITING_FOR_REPLICAS)
            else:
                break
            await pause_for(node.timers, interrupts, LOOK_SECONDS)
        progress.begin_phase(phase)
        self._byte_count, self._due = 0, {log.group_id: log.applied_index for log in leading}

    def _journal_limit(self) -> float:
        if not self._writes_rows or needed_above(self._node.metadata.cluster) is None:
            return inf
        limit = self._node.slots.setting("max_slot_wal_keep_size") << 20
        return inf if limit < 0 else limit

    def _has_laggard(self, reports: list[LoadReport]) -> bool:
        now, is_found = self._node.clock.monotonic(), False
        for report in reports:
            for group_id, index, _ in report.logs:
                if index < self._due.get(group_id, 0):
                    replica = report.node_id, group_id
                    if replica not in self._seen or self._seen[replica][0] != index:
                        self._seen[replica] = index, now
                    is_found |= now - self._seen[replica][1] < STALLED_SECONDS
        return is_found


def _require_space(reports: list[LoadReport]) -> None:
    for report in reports:
        if report.store_use.taken_bytes and report.store_use.left_bytes < FillPace.step_bytes:
            raise no_space(f"Node {report.node_id} has no space for more of the new storage.")


def _journal_is_full() -> DiskFull:
    return DiskFull(
        "could not fill the new storage: no space left in the journal of the replication slots",
        detail="A slot is not being read, and would be lost.",
        hint='Have its consumer catch up, drop it, or raise "max_slot_wal_keep_size".',
    )

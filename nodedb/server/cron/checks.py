"""The background check: every ``check_interval`` the metadata leader checks the whole cluster.

One process walks over one group after the other, so no process spends more than
``check_cpu_percent`` of a core on it. The times follow from the clock and the cluster's id, so they
need no stored state and survive restarts. A process that has had a replica replaced also compares
that group again, until its replicas are equal.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from zlib import crc32

from cluster.metadata.settings import value_of
from nodedb.derived.checks.pace import CheckPace
from nodedb.runtime.errors import StorageError
from nodedb.runtime.held_up import WorkKind
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts
from sql.errors import AdminShutdown, QueryCanceled, SqlError

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext

LOOK_SECONDS: Final = 30.0
WARM_UP_SECONDS: Final = 600.0
"""A process that has just started begins no check, unless the interval is shorter than this."""
PATIENCE_SECONDS: Final = 60.0
_CHECKING: Final = WorkKind(
    "check", "nodedb_internal.checks has the reason. Remove it, and run CHECK CLUSTER."
)


class BackgroundChecks:
    """The rounds of one process."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._interrupts = Interrupts()
        self._pace = CheckPace(
            node.clock,
            node.timers,
            self._interrupts,
            lambda: self._setting("check_cpu_percent") / 100,
            PATIENCE_SECONDS,
        )
        self._started = node.clock.monotonic()
        self._interval = self._setting("check_interval")
        self._period = self._current_period()
        """The last period whose check has begun, here or elsewhere."""
        self._task = SupervisedTask(
            node.timers,
            "background check",
            self._round,
            expected=(SqlError, StorageError),
        )
        self._pace.on_step = self._task.note_progress

    def run(self) -> None:
        """Begin with the rounds."""
        self._node.metadata.on_cluster_change.append(lambda _: self._follow_interval())
        self._look_later()

    def stop(self) -> None:
        """End a check amid its work, and begin no other."""
        self._task.stop()
        self._interrupts.interrupt(AdminShutdown("the node stops"))

    def _setting(self, name: str) -> float:
        return value_of(name, self._node.metadata.cluster.setting(name))

    def _follow_interval(self) -> None:
        if (interval := self._setting("check_interval")) != self._interval:
            self._interval = interval
            self._period = self._current_period()
            self._look_later()
            if self._task.is_in_round and not interval:
                self._interrupts.interrupt(QueryCanceled("check_interval was set to 0"))

    def _current_period(self) -> int:
        if not self._interval:
            return 0
        offset = crc32(self._node.cluster.cluster_id.encode())
        return int((self._node.clock.wall_us() / 1e6 + offset) // self._interval)

    def _look_later(self) -> None:
        self._task.period = min(self._interval or LOOK_SECONDS, LOOK_SECONDS)
        self._task.reschedule()

    async def _round(self) -> None:
        node = self._node
        self._interrupts.clear()
        period, is_due = self._current_period(), False
        if not node.transactions.leader_term:
            self._period = period
        elif node.clock.monotonic() - self._started >= min(self._interval, WARM_UP_SECONDS):
            is_due, self._period = period != self._period, period
        if (is_due or node.checker.unconfirmed) and not node.is_draining:
            await self._check(is_whole=is_due)
        held_up = node.timers.supervisor.held_up
        incomplete = [each.subject for each in node.checker.last_results() if not each.is_complete]
        held_up.keep_only(_CHECKING, incomplete if self._interval else ())
        for subject in incomplete if is_due else ():
            held_up.note(_CHECKING, subject, "its last checks were incomplete")

    async def _check(self, *, is_whole: bool) -> None:
        checker = self._node.checker
        checker.unconfirmed.intersection_update(checker.group_ids())
        group_ids = checker.group_ids() if is_whole else sorted(checker.unconfirmed)
        await checker.check_groups(group_ids, self._pace)
        if is_whole and self._node.transactions.epoch:
            await checker.check_indexes(self._pace)

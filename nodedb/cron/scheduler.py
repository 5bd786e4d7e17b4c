"""The scheduler of the node that leads: it sleeps until a run is due, or has ended.

Each time of a schedule takes effect once, by two commits (docs/adr/0051). The first moves the
schedule's position past the time and leaves a claim. The second is the run's own, and takes the
claim away. So whoever leads runs what is claimed, and claims what lies behind the position.

That needs a true reading of both. A new leader has all commits of earlier ones. Within a term, a
commit whose outcome is unknown may yet take effect; so before reading again another commit is sent
through the same log, behind which nothing is left in doubt.

Without schedules there is no timer and no round.
"""

from __future__ import annotations

import logging
from collections import Counter
from typing import TYPE_CHECKING, Final

from nodedb.catalog.cron_times import SECOND_US
from nodedb.clock import sql_timestamp
from nodedb.cron.rounds import SchedulingRound
from nodedb.cron.run import ScheduledRun
from nodedb.errors import LeaderChanged, StorageError
from nodedb.txn import run_records
from nodedb.waiter import Interrupts, Runner
from sql.errors import QueryCanceled, SqlError

if TYPE_CHECKING:
    from nodedb.schedule import Timer
    from nodedb.session.manager import SessionManager
    from nodedb.txn.transaction import Transaction
    from sql.catalog.schedules import CronSchedule

RETRY_SECONDS: Final = 0.5
SLEEP_SECONDS_MAX: Final = 30.0
"""The wall clock may be set meanwhile."""
_LOGGER: Final = logging.getLogger("nodedb.cron")


class Scheduler:
    """Works between ``resume`` and ``stop``. ``counts`` are this node's ended runs by status."""

    def __init__(self, node: SessionManager) -> None:
        self.counts: Counter[str] = Counter()
        self.runs: dict[int, ScheduledRun] = {}
        self._node = node
        self._known: dict[int, CronSchedule] = {}
        self._to_trim: set[int] = set()
        self._timer: Timer | None = None
        self._is_leading = False
        self._is_in_round = False
        self._is_woken = False
        self._is_in_doubt = False
        node.metadata.on_catalog_change.append(lambda _: self._follow_catalog())

    def resume(self) -> None:
        """Go on where the last leader has left off."""
        self._is_leading = True
        self._known = dict(self._node.metadata.schedules)
        self._to_trim = set(self._known)
        if self._known or self.runs or run_records.positions(self._node.transactions.group):
            self._wake()

    def stop(self) -> None:
        """Leave everything to the next leader."""
        self._is_leading = False
        self._sleep(None)
        for run in self.runs.values():
            run.abort(LeaderChanged())

    def _follow_catalog(self) -> None:
        schedules = self._node.metadata.schedules
        if self._is_leading and schedules != self._known:
            self._to_trim |= {s.id for s in schedules.values() if s != self._known.get(s.id)}
            self._known = dict(schedules)
            self._wake()

    def _wake(self) -> None:
        self._is_woken = True
        if not self._is_in_round:
            self._sleep(0)

    def _sleep(self, seconds: float | None) -> None:
        """Have the next round begin in a while; None: when something wakes it."""
        if self._timer is not None:
            self._timer.cancel()
        if seconds is not None and self._is_leading:
            self._timer = self._node.schedule.later(seconds, self._begin_round)

    def _begin_round(self) -> None:
        if not self._node.is_draining:
            self._is_in_round, self._is_woken = True, False
            Runner(self._round(), self._end_round).step()

    def _end_round(self, error: BaseException | None) -> None:
        self._is_in_round = False
        if error is not None:
            if not isinstance(error, (SqlError, StorageError)):
                _LOGGER.error("scheduling failed", exc_info=error)
            self._is_in_doubt = True
            self._sleep(RETRY_SECONDS)
        elif self._is_woken:
            self._sleep(0)

    async def _round(self) -> None:
        node, manager = self._node, self._node.transactions
        ended = {run_id: run for run_id, run in self.runs.items() if run.has_ended}
        # It belongs to the term in which it begins, and with it all that is read for it.
        transaction = manager.begin(node.take_process_id(), Interrupts())
        try:
            if self._is_in_doubt or any(run.error for run in ended.values()):
                await self._end_doubt(transaction.process_id)
            await self._settle()
            planned = SchedulingRound(node, transaction)
            planned.plan(self.runs, ended)
            for schedule_id in sorted(self._to_trim & self._known.keys()):
                planned.trim(schedule_id, self._known[schedule_id].history_max)
            self._to_trim.clear()
            if transaction.writes:
                self._is_woken = True  # A round takes one step of each schedule.
                await self._commit(transaction)
            manager.check_leader_term(transaction)
        finally:
            manager.rollback(transaction)
        self._count(planned, ended)
        self._carry_out(planned)

    async def _end_doubt(self, process_id: int) -> None:
        manager = self._node.transactions
        transaction = manager.begin(process_id, Interrupts())
        try:
            run_records.write_position(transaction, 0, None)  # No schedule has this id.
            await self._commit(transaction)
        finally:
            manager.rollback(transaction)
        self._is_in_doubt = False

    async def _settle(self) -> None:
        """Wait until this node's replica has all that has committed."""
        leadership = self._node.executor_leadership
        while not leadership.may_serve:
            if not self._is_leading:
                raise LeaderChanged
            await leadership.changed()
        await self._node.transactions.settle(*run_records.RUN_RECORDS)

    async def _commit(self, transaction: Transaction) -> None:
        manager = self._node.transactions
        await manager.timestamps.ready(transaction.interrupts)
        await manager.commit(transaction)

    def _count(self, planned: SchedulingRound, ended: dict[int, ScheduledRun]) -> None:
        """Forget the runs that are over, and count them."""
        records = {record.run_id: record for record in planned.ended}
        again = {record.run_id for _, record in planned.to_start}
        for run_id, run in ended.items():
            del self.runs[run_id]
            if run.record.status == "succeeded" and run_id not in again:
                records.setdefault(run_id, run.record)
        for record in records.values():
            self.counts[record.status] += 1
            self._to_trim.add(record.schedule_id)
            self._is_woken = True
            if record.status == "failed" and (schedule := self._known.get(record.schedule_id)):
                _LOGGER.warning('run %d of schedule "%s" failed', record.run_id, schedule.name)

    def _carry_out(self, planned: SchedulingRound) -> None:
        for run in self.runs.values():
            if run.schedule.id not in self._known:
                run.abort(QueryCanceled("canceling run because its schedule was dropped"))
        for schedule, record in planned.to_start:
            run = self.runs[record.run_id] = ScheduledRun(self._node, schedule, record)
            run.start(self._wake)
        now = sql_timestamp(self._node.clock.wall_us())
        waits = [max(time - now, 0) / SECOND_US + 0.001 for time in planned.coming_times]
        self._sleep(min([*waits, SLEEP_SECONDS_MAX]) if self._known else None)

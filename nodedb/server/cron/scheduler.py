"""The scheduler of the node that leads: it sleeps until a run is due, or has ended.

Each time of a schedule takes effect once, by two commits (docs/adr/0051). The first moves the
schedule's position past the time and leaves a claim. The second is the run's own, and takes the
claim away. So the leader runs what is claimed, and claims what lies behind the position.

That needs a true reading of both. A new leader has all commits of earlier ones. Within a term, a
commit whose outcome is unknown may yet take effect; so before reading again another commit is sent
through the same log, behind which nothing is left in doubt.

Under distributed coordination a run belongs to its process's epoch, and goes on when the lead
moves. So a new leader first asks all live processes for their runs, and leaves those claims alone.
It asks again in each round until they have ended. A process that is left in doubt ends its epoch.

Without schedules there is no timer and no round.
"""

from __future__ import annotations

import logging
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.transport.methods import SCHEDULER_REST
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.errors import LeaderChanged, StorageError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts
from nodedb.server.cron import message
from nodedb.server.cron.backups import BackupScheduler
from nodedb.server.cron.places import COMMON_PLACES
from nodedb.server.cron.rounds import SchedulingRound
from nodedb.server.cron.run import ScheduledRun
from nodedb.txn import run_records
from sql.catalog.options.ceilings import SCHEDULE_RUNS
from sql.catalog.options.cron_times import SECOND_US
from sql.errors import QueryCanceled, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.manager import SessionManager
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptors.schedules import CronSchedule

RETRY_SECONDS: Final = 0.5
ASKING_SECONDS: Final = 0.5
"""How often the leader asks for the runs that an earlier one has begun."""
TELLING_SECONDS: Final = 4 * ASKING_SECONDS
"""A drain waits so long for the leader to record a failure."""
SLEEP_SECONDS_MAX: Final = 30.0
"""The wall clock may be set meanwhile."""
_ALERT: Final = "NodedbSchedulePlacesFull"
_LOGGER: Final = logging.getLogger("nodedb.cron")


class Scheduler:
    """Works between ``resume`` and ``stop``. ``counts`` are this node's ended runs by status."""

    def __init__(self, node: SessionManager) -> None:
        self.counts: Counter[str] = Counter()
        self.runs: dict[int, ScheduledRun] = {}
        self.on_count: list[Callable[[], None]] = []
        """Called when ``running_count`` may have changed."""
        self.backups = BackupScheduler(node, lambda: self.is_leading)
        self._node = node
        self._known: dict[int, CronSchedule] = {}
        self._known_ceilings = node.ceilings.all
        self._to_trim: set[int] = set()
        self._task = SupervisedTask(
            node.timers, "schedules", self._try_round, expected=(SqlError, StorageError)
        )
        self.is_leading = False
        self._is_woken = False
        self._is_in_doubt = False
        self._unknown_in = 0
        """The epoch in which a commit may still be on its way."""
        self._stop_count = 0
        self._is_alone = False
        """No other process's scheduler commits anything."""
        self._settled: list[message.AttemptId] = []
        """The ended attempts that other processes may forget."""
        node.metadata.on_catalog_change.append(lambda _: self._follow_catalog())

    def resume(self) -> None:
        """Go on where the last leader has left off."""
        self.is_leading = True
        self.backups.follow()
        self._known = dict(self._node.metadata.schedules)
        self._to_trim = set(self._known)
        if self._known or self.runs or run_records.positions(self._node.transactions.group):
            self._wake()

    def step_down(self) -> None:
        """Leave the coming runs to the next leader, and let those under way go on."""
        self.is_leading = self._is_alone = False
        self._stop_count += 1
        self.backups.stop()
        self._node.health.alerts.end(_ALERT)

    def abort_runs(self) -> None:
        """End the runs under way, so that the leader begins them again."""
        for run in self.runs.values():
            run.abort(LeaderChanged())

    def stop(self) -> None:
        """Leave everything to the next leader."""
        self.step_down()
        self.abort_runs()

    @property
    def running_count(self) -> int:
        """How many runs are under way in this process."""
        return sum(not run.has_ended for run in self.runs.values())

    @property
    def unfinished_count(self) -> int:
        """How many a drain waits for. A failed run that no leader hears of would begin again."""
        since = self._node.clock.monotonic() - TELLING_SECONDS
        recent = (run.report() for run in self.runs.values() if run.ended_at > since)
        return self.running_count + sum(r.error is not None and not r.is_passing for r in recent)

    async def rest(self, node_id: int, _epoch: int, payload: bytes) -> bytes:
        """Report this process's runs to another leader, once nothing else here can commit."""
        node = self._node
        if node_id == node.node_id or node.liveness is None:
            return b""
        is_unknown = not node.liveness.has_ended(self._unknown_in)
        if is_unknown and self._unknown_in == node.liveness.epoch and not self.is_leading:
            node.liveness.give_up()
        if self.is_leading or self._task.is_in_round or is_unknown:
            return message.encode(None)
        self._forget(message.questions.decode(payload))
        return message.encode([run.report() for run in self.runs.values()])

    def _forget(self, ended: list[message.AttemptId]) -> None:
        for run_id, attempts in ended:
            if run_id in self.runs and self.runs[run_id].record.attempts == attempts:
                del self.runs[run_id]

    async def _runs_elsewhere(self) -> list[message.RunReport] | None:
        """Ask the other processes for their runs; None if one of them cannot tell yet."""
        answers = await self._node.transactions.coordination.coordinators.order_coordinators(
            SCHEDULER_REST, message.encode(self._settled), Interrupts(), _no_others
        )
        found = [message.answers.decode(each) for each in answers if each]
        return None if None in found else [report for each in found for report in each or ()]

    def _abort_dropped(self) -> None:
        for run in self.runs.values():
            if run.schedule.id not in self._node.metadata.schedules:
                run.abort(QueryCanceled("canceling run because its schedule was dropped"))

    def _follow_catalog(self) -> None:
        schedules = self._node.metadata.schedules
        before, self._known_ceilings = self._known_ceilings, self._node.ceilings.all
        has_new_ceilings = bool(schedules) and before != self._known_ceilings
        if self.is_leading and (schedules != self._known or has_new_ceilings):
            self._to_trim |= {s.id for s in schedules.values() if s != self._known.get(s.id)}
            self._known = dict(schedules)
            self._wake()
        elif self.runs and not self.is_leading:
            self._node.timers.soon(self._abort_dropped)

    def _wake(self) -> None:
        self._is_woken = True
        if self.is_leading and not self._task.is_in_round:
            self._task.reschedule(0)

    async def _try_round(self) -> None:
        if not self.is_leading or self._node.is_draining:
            return
        self._is_woken = False
        try:
            await self._round()
        except Exception as error:
            self._note_unknown(error)
            self._is_in_doubt = True
            self._task.reschedule(RETRY_SECONDS)
            raise
        if self._is_woken:
            self._task.reschedule(0)

    def _end_run(self, run: ScheduledRun) -> None:
        self._note_unknown(run.error)
        self._tell_count()
        self._wake()

    def _tell_count(self) -> None:
        for listener in self.on_count:
            listener()

    def _note_unknown(self, error: BaseException | None) -> None:
        if isinstance(error, StatementCompletionUnknown):
            self._unknown_in = self._node.transactions.epoch

    async def _round(self) -> None:
        node, manager = self._node, self._node.transactions
        reports = [run.report() for run in self.runs.values()]
        # It belongs to the term in which it begins, and with it all that is read for it.
        transaction = manager.begin(node.sessions.take_process_id(), Interrupts())
        stop_count = self._stop_count
        try:
            if not self._is_alone:
                elsewhere = await self._runs_elsewhere()
                self._check_leading(stop_count)
                if elsewhere is None:
                    self._task.reschedule(ASKING_SECONDS)
                    return
                self._is_alone = not elsewhere
                reports += elsewhere
            if self._is_in_doubt or any(each.error is not None for each in reports):
                await self._end_doubt(transaction.process_id)
            await self._settle()
            self._check_leading(stop_count)
            planned = SchedulingRound(node, transaction)
            planned.plan(reports)
            for schedule_id in sorted(self._to_trim & self._known.keys()):
                planned.trim(schedule_id, self._known[schedule_id].history_max)
            self._to_trim.clear()
            if transaction.buffer.writes:
                self._is_woken = True  # A round takes one step of each schedule.
                await self._commit(transaction)
            manager.check_epoch(transaction)
            self._check_leading(stop_count)
        finally:
            manager.rollback(transaction)
        self._count(planned, [each for each in reports if each.has_ended])
        self._carry_out(planned)
        self._warn_if_full()

    def _warn_if_full(self) -> None:
        if len(self.runs) < COMMON_PLACES:
            self._node.health.alerts.end(_ALERT)
            return
        [(database, count)] = Counter(r.record.database for r in self.runs.values()).most_common(1)
        self._node.health.alerts.hold(
            _ALERT,
            "",
            f'schedules fill all {COMMON_PLACES} common places: {count} run in "{database}"',
            f"Further runs may be late. Give the schedules a timeout, or set {SCHEDULE_RUNS}.",
        )

    def _check_leading(self, stop_count: int) -> None:
        if self._stop_count != stop_count:
            raise LeaderChanged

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
        leadership = self._node.leadership
        while not leadership.may_serve:
            if not self.is_leading:
                raise LeaderChanged
            await leadership.changed()
        await self._node.transactions.settle(*run_records.RUN_RECORDS)

    async def _commit(self, transaction: Transaction) -> None:
        manager = self._node.transactions
        if manager.timestamps.is_ahead:
            await manager.timestamps.ready(transaction.interrupts)
        await manager.commit(transaction)

    def _count(self, planned: SchedulingRound, ended: list[message.RunReport]) -> None:
        """Forget the runs that are over, and count them."""
        records = {record.run_id: record for record in planned.ended}
        again = {record.run_id for _, record in planned.to_start}
        self._settled = [run.attempt_id for run in ended]
        self._forget(self._settled)
        for run in ended:
            run_id = run.record.run_id
            if run.record.status == "succeeded" and run_id not in again:
                records.setdefault(run_id, run.record)
        for record in records.values():
            self.counts[record.status] += 1
            self._to_trim.add(record.schedule_id)
            self._is_woken = True
            if record.status == "failed" and (schedule := self._known.get(record.schedule_id)):
                _LOGGER.warning('run %d of schedule "%s" failed', record.run_id, schedule.name)

    def _carry_out(self, planned: SchedulingRound) -> None:
        self._abort_dropped()
        for schedule, record in planned.to_start:
            run = self.runs[record.run_id] = ScheduledRun(self._node, schedule, record)
            run.start(partial(self._end_run, run))
        self._tell_count()
        now = sql_timestamp(self._node.clock.wall_us())
        waits = [max(time - now, 0) / SECOND_US + 0.001 for time in planned.coming_times]
        if not self._is_alone:
            waits.append(ASKING_SECONDS)
        if self._known or waits:
            self._task.reschedule(min([*waits, SLEEP_SECONDS_MAX]))


async def _no_others() -> bytes:
    """Do nothing: where one process coordinates, no other can be running schedules."""
    return b""

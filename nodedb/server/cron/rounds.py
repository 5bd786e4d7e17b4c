"""One scheduling round: it records the runs that have ended, and claims those that are due.

It reads and writes in one event-loop iteration, into a transaction that the scheduler commits
before it begins any of the runs.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.runtime.clock import sql_timestamp
from nodedb.server.cron.places import has_place
from nodedb.server.cron.policy import due_times
from nodedb.txn import run_records
from nodedb.txn.run_records import CronRun, RunStatus, SchedulePosition
from sql.access import acl
from sql.catalog.descriptor import Database
from sql.catalog.options.cron_times import time_after

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.server.cron.message import RunReport
    from nodedb.session.context.context import NodeContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptors.schedules import CronSchedule

ATTEMPTS_MAX: Final = 20
"""Of one run. They are counted durably, so one that takes its node down is given up too."""
TEXT_CHARACTERS_MAX: Final = 1000
"""Of a command and a message in the history."""


class SchedulingRound:
    """``to_start`` are the runs it has claimed, ``ended`` those it has put into the history."""

    def __init__(self, node: NodeContext, transaction: Transaction) -> None:
        self.to_start: list[tuple[CronSchedule, CronRun]] = []
        self.ended: list[CronRun] = []
        self.coming_times: list[int] = []
        self._node = node
        self._transaction = transaction
        self._group = node.transactions.group
        self._schedules = node.metadata.schedules
        self._now = sql_timestamp(node.clock.wall_us())
        self._run_id = run_records.last_run_id(self._group)
        self._running: list[CronSchedule] = []

    def plan(self, reports: Sequence[RunReport]) -> None:
        """Decide everything, given all processes' runs. Of an ended one no commit is under way."""
        running = {each.record.run_id for each in reports if not each.has_ended}
        by_attempt = {each.attempt_id: each for each in reports}
        claims = run_records.claims(self._group)
        for claim in claims:
            if claim.run_id not in running:
                self._resolve(claim, by_attempt.get((claim.run_id, claim.attempts)))
            elif claim.schedule_id in self._schedules:
                self._running.append(self._schedules[claim.schedule_id])
        positions = run_records.positions(self._group)
        for schedule_id in sorted(positions.keys() - self._schedules.keys()):
            if all(claim.schedule_id != schedule_id for claim in claims):
                self.trim(schedule_id, 0)
                run_records.write_position(self._transaction, schedule_id, None)
        waiting = []
        for schedule in self._schedules.values():
            is_active = schedule.is_enabled and self._home(schedule).allow_connections
            timing = schedule.cron, schedule.time_zone, is_active
            position = positions.get(schedule.id)
            if position is None or position.timing != timing:
                position = SchedulePosition(self._now, timing)
                run_records.write_position(self._transaction, schedule.id, position)
            due = time_after(schedule.cron, schedule.time_zone, position.through)
            if is_active and due is not None:
                waiting.append((due, schedule.id, position))
        for due, schedule_id, position in sorted(waiting):
            if due > self._now:
                self.coming_times.append(due)
            elif has_place(self._schedules[schedule_id], self._running, self._node.ceilings):
                self._advance(self._schedules[schedule_id], position)

    def trim(self, schedule_id: int, kept: int) -> None:
        """Forget all of a schedule's history but the newest runs."""
        for record in islice(run_records.history(self._group, schedule_id), kept, None):
            run_records.delete_run(self._transaction, schedule_id, record.run_id)

    def _resolve(self, claim: CronRun, run: RunReport | None) -> None:
        """End a claim that nobody works on, or have it tried again."""
        schedule = self._schedules.get(claim.schedule_id)
        if run is not None and run.error is None:
            self._end(run.record, "succeeded", run.record.message or "")  # It had no last commit.
        elif run is not None and not run.is_passing:
            self._end(run.record, "failed", f"ERROR:  {run.error}")
        elif claim.has_committed:
            self._end(claim, "failed", "interrupted after it had committed a transaction")
        elif claim.attempts >= ATTEMPTS_MAX:
            reason = "its node was lost" if run is None else run.error
            self._end(claim, "failed", f"given up after {claim.attempts} attempts: {reason}")
        elif schedule is None:
            self._end(claim, "failed", "its schedule was dropped")
        else:
            self._claim(schedule, claim)

    def _advance(self, schedule: CronSchedule, position: SchedulePosition) -> None:
        running = sum(each.id == schedule.id for each in self._running)
        due = due_times(schedule, through=position.through, now=self._now, running=running)
        if due is None:
            return
        self._run_id += 1
        run_records.write_last_run_id(self._transaction, self._run_id)
        position = replace(position, through=due.through)
        run_records.write_position(self._transaction, schedule.id, position)
        record = CronRun(schedule_id=schedule.id, run_id=self._run_id, scheduled_at=due.first)
        if due.skipped_because:
            self._end(record, "skipped", due.skipped_because)
        else:
            self._claim(schedule, record)

    def _claim(self, schedule: CronSchedule, record: CronRun) -> None:
        record = replace(
            record,
            attempts=record.attempts + 1,
            started_at=self._now,
            node_id=self._node.node_id,
            database=schedule.target or self._home(schedule).name,
            user=acl.role_name(self._node.metadata.catalog, schedule.owner),
            command=schedule.command[:TEXT_CHARACTERS_MAX],
        )
        run_records.write_run(self._transaction, record)
        self._running.append(schedule)
        self.to_start.append((schedule, record))

    def _end(self, record: CronRun, status: RunStatus, message: str) -> None:
        message = message[:TEXT_CHARACTERS_MAX]
        record = replace(record, status=status, ended_at=self._now, message=message)
        run_records.write_run(self._transaction, record)
        self.ended.append(record)

    def _home(self, schedule: CronSchedule) -> Database:
        database = self._node.metadata.catalog.get(schedule.database_id)
        assert isinstance(database, Database), schedule
        return database

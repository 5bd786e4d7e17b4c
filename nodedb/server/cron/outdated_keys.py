"""Renews the indexes and tables that a change of keys has outdated (ADR 0134, ADR 0164).

Every process sets aside the indexes that it finds outdated, and the leader renews them. Each
database has its own task, which takes one table at a time in a session that ``pg_stat_activity``
shows. What a renewal finds is an alert, and the table is looked at again until it is mended.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster import features
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.health.mending import ROWS_ALERT, mending_action
from nodedb.runtime.held_up import WorkKind
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.cron.own_session import own_session
from nodedb.session.context.cluster_version import has_feature
from nodedb.session.execution.differing_inputs import KeyRenewalRuns
from nodedb.session.statements.admin.node_reports import peer_reports
from nodedb.session.statements.ddl.quiet_moments import STALL_MS, QuietMoments
from nodedb.session.statements.ddl.renewal.steps import (
    RewriteTries,
    TableRenewal,
    slows_writers,
)
from nodedb.session.statements.ddl.renewal.survey import needs_survey
from nodedb.txn.giving_way import GaveWay, giving_way
from sql.ast.deparse_names import quote_identifier
from sql.catalog.derived import derived
from sql.catalog.descriptor import Database, Table
from sql.catalog.key_versions.input_records import InputRecords, definitions_for
from sql.catalog.key_versions.key_changes import (
    KEY_VERSION,
    computes_alike,
    has_outdated_primary_key,
    rebuild_reason,
)
from sql.errors import AdminShutdown, LockNotAvailable, ObjectNotInPrerequisiteState, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.runtime.supervised import OnEnd, Work
    from nodedb.session.manager import SessionManager
    from nodedb.session.session import Session
    from nodedb.session.statements.ddl.renewal.findings import RenewalFinding
    from sql.catalog.snapshot import CatalogSnapshot

ROUND_SECONDS: Final = 1.0
STARTS_MAX: Final = 4
"""So many databases are renewed at once, not counting those that take long."""
ASIDES_MAX: Final = 16
"""So many more may set indexes aside, because writers wait for that."""
LONG_SECONDS: Final = 60.0
DOUBLINGS_MAX: Final = 4
"""So many failures double the pause, and the wait for the lock to set an index aside."""
REST_SECONDS: Final = 3.0
REST_SECONDS_MAX: Final = 3600.0
REST_FACTOR: Final = 20
"""A table with findings rests for this multiple of the time that they took."""
_SETTINGS: Final = {
    "application_name": "nodedb renewal",
    "default_transaction_read_only": "off",
    "DateStyle": "ISO",
    "extra_float_digits": "1",
}
_RENEWING: Final = WorkKind(
    "renew the keys of",
    "It keeps trying, and queries scan the table meanwhile. Pause the long transactions or the DDL "
    "on that table, or run REINDEX TABLE.",
)
_CACHE_KEY: Final = "needs_no_renewal"
_LOGGER: Final = logging.getLogger("nodedb.schema_change")


class _Outdated(NamedTuple):
    table: Table
    needs_setting_aside: bool


def _work_on(catalog: CatalogSnapshot, table: Table) -> _Outdated | None:
    """Return what is to be done now. A "nothing" is kept, for all tables are asked after DDL."""
    basis = (definitions_for(catalog, table),)  # In a tuple, because it may be None.
    if table.__dict__.get(_CACHE_KEY) == basis:
        return None
    records = InputRecords(catalog, table)
    if records.set_aside() is not table:
        return _Outdated(table, needs_setting_aside=True)
    if (
        any(rebuild_reason(table, each) for each in table.indexes)
        or needs_survey(catalog, table)
        or has_outdated_primary_key(table)
    ):
        return _Outdated(table, needs_setting_aside=False)
    table.__dict__[_CACHE_KEY] = basis
    return None


def _outdated_tables(catalog: CatalogSnapshot) -> dict[int, list[_Outdated]]:
    """Return them by database. One that takes no connections waits, as that of a restore does."""
    found: dict[int, list[_Outdated]] = {}
    for table in catalog.all(Table):
        if work := _work_on(catalog, table):
            database = catalog.get(catalog.database_of(table))
            is_open = isinstance(database, Database) and database.allow_connections
            if is_open and not table.temporary_session and table.foreign is None:
                found.setdefault(catalog.database_of(table), []).append(work)
    for tables in found.values():
        tables.sort(key=lambda w: not any(slows_writers(w.table, i) for i in w.table.indexes))
    return found


class OutdatedKeys:
    """The rounds of one process."""

    def __init__(self, node: SessionManager, is_leading: Callable[[], bool]) -> None:
        self._node = node
        self._is_leading = is_leading
        self._databases: dict[int, _DatabaseRenewal] = {}
        self._task = SupervisedTask(node.timers, "outdated keys", self._round, period=ROUND_SECONDS)

    def run(self) -> None:
        """Begin the rounds."""
        self._node.attached.ensure(KeyRenewalRuns)
        self._task.schedule(0)

    def _round(self) -> None:
        node = self._node
        outdated: dict[int, list[_Outdated]] = {}
        if not node.is_draining:
            outdated = derived(node.metadata.catalog, "outdated tables", _outdated_tables)
        if not outdated and not self._databases:
            return
        is_leading = self._is_leading() and has_feature(
            node, features.everything_up_to(KEY_VERSION)
        )
        for database_id in sorted(outdated.keys() - self._databases.keys()):
            self._databases[database_id] = _DatabaseRenewal(node, database_id)
        places = STARTS_MAX - sum(each.has_just_begun for each in self._databases.values())
        for database_id, each in sorted(self._databases.items(), key=lambda d: d[1].began_at):
            tables = [
                t for t in outdated.get(database_id, ()) if is_leading or t.needs_setting_aside
            ]
            places -= each.follow(tables, is_leading=is_leading, places=places)
            if database_id not in outdated and not each.task.is_in_round:
                self._databases.pop(database_id).task.stop()


@dataclass
class _Attempts:
    """What a process remembers of one table."""

    emptied: set[int] = field(default_factory=set)
    rewrites: RewriteTries = field(default_factory=RewriteTries)
    moments: QuietMoments = field(default_factory=QuietMoments)
    subject: str = ""
    due_at: float = 0.0
    failures: int = 0
    alert_count: int = 0


class _DatabaseRenewal:
    def __init__(self, node: SessionManager, database_id: int) -> None:
        self._node = node
        self._database_id = database_id
        self._tables: dict[int, _Attempts] = {}
        self._to_set_aside: set[int] = set()
        self._is_leading = False
        self._may_renew = False
        self._session: Session | None = None
        self._held_up = node.timers.supervisor.held_up
        self.began_at = 0.0
        self.task = SupervisedTask(
            node.timers,
            "key renewal",
            self._round,
            subject=f"database {self._name_of(database_id)}",
            expected=(SqlError,),
            drive=self._drive,
        )

    @property
    def has_just_begun(self) -> bool:
        return self.task.is_in_round and self._node.clock.monotonic() < self.began_at + LONG_SECONDS

    def follow(self, tables: list[_Outdated], *, is_leading: bool, places: int) -> bool:
        """Take note of the tables that are left; tell whether a round has begun for them."""
        self._is_leading = is_leading
        if self._node.is_draining and self._session is not None:
            self._session.interrupt(AdminShutdown("the node is shutting down"))
        if self.task.is_in_round:
            return False
        for table_id in self._tables.keys() - {table.id for table, _ in tables}:
            self._show(table_id, ())
        self._tables = {t.id: self._tables.get(t.id) or _Attempts() for t, _ in tables}
        self._to_set_aside = {each.table.id for each in tables if each.needs_setting_aside}
        self._may_renew = places > 0
        due = self._due() if self._may_renew else self._to_set_aside.intersection(self._due())
        if not due or places <= -ASIDES_MAX:
            return False
        self.task.run_now()
        return True

    def _due(self) -> list[int]:
        now = self._node.clock.monotonic()
        return [table_id for table_id, each in self._tables.items() if each.due_at <= now]

    def _name_of(self, object_id: int) -> str:
        found = self._node.metadata.catalog.get(object_id)
        return "" if found is None else found.name

    def _drive(self, work: Work, on_end: OnEnd) -> None:
        FiberRunner(work, on_end).step()

    async def _round(self) -> None:
        clock = self._node.clock
        self.began_at = clock.monotonic()
        for table_id in filter(self._to_set_aside.__contains__, self._due()):
            await self._attempt(table_id)
        for table_id in self._due() if self._may_renew and self._is_leading else ():
            await self._attempt(table_id)
        if pauses := [each.due_at for each in self._tables.values() if each.failures]:
            self.task.schedule(max(0.0, min(pauses) - clock.monotonic()))

    async def _attempt(self, table_id: int) -> None:
        """Set a table aside, or else renew it."""
        clock = self._node.clock
        attempts, began = self._tables[table_id], clock.monotonic()
        doubling = 1 << min(attempts.failures, DOUBLINGS_MAX)
        attempts.failures += 1
        rest = REST_SECONDS * doubling
        with self.task.isolated():
            if not self._node.is_draining:
                self._show(table_id, await self._renew(table_id))
            attempts.failures = 0
            rest = max(REST_SECONDS, REST_FACTOR * (clock.monotonic() - began))
            if table_id in self._to_set_aside:
                self._to_set_aside.remove(table_id)
                rest = 0.0
        attempts.due_at = clock.monotonic() + min(rest, REST_SECONDS_MAX)

    async def _renew(self, table_id: int) -> list[RenewalFinding]:
        if (table := self._node.metadata.catalog.table(table_id)) is None:
            return []
        database, past = self._name_of(self._database_id), self._tables[table_id]
        try:
            async with own_session(self._node, database, _SETTINGS) as self._session:
                return await self._renew_in(self._session, table, past)
        except (GaveWay, LockNotAvailable) as error:
            name = f"{database}.{self._name_of(table.schema_id)}.{table.name}"
            past.subject = past.subject or f"table {name}"
            self._held_up.note(_RENEWING, past.subject, error.message)
            raise
        finally:
            self._session = None

    async def _renew_in(
        self, session: Session, table: Table, past: _Attempts
    ) -> list[RenewalFinding]:
        renewal = TableRenewal(
            session.context, table.id, past.moments, partial(self._pace, session)
        )
        session.request.begin(f"REINDEX TABLE CONCURRENTLY {quote_identifier(table.name)}")
        if table.id in self._to_set_aside:
            await renewal.set_aside(STALL_MS << min(past.failures - 1, DOUBLINGS_MAX))
        elif self._is_leading:
            require = partial(self._require_same_keys, session, table)
            with giving_way(self._node.transactions, session.context.interrupts):
                await renewal.run(past.emptied, past.rewrites, require)
            if not renewal.findings:
                database = self._name_of(self._database_id)
                _LOGGER.info("renewed the keys of table %r in database %r", table.name, database)
        return renewal.findings

    async def _pace(self, session: Session) -> None:
        self.task.note_progress()
        await session.context.checkpoint()

    async def _require_same_keys(self, session: Session, table: Table) -> None:
        """Raise 55000 while a running node would write entries that this one cannot find."""
        reports = await peer_reports(self._node, "health", session.context.interrupts, ())
        if not all(computes_alike(report.key_rules, table) for report in reports):
            raise ObjectNotInPrerequisiteState(
                "nodes run different releases of nodedb or of a library"
            )

    def _show(self, table_id: int, findings: Sequence[RenewalFinding]) -> None:
        alerts, attempts = self._node.health.alerts, self._tables[table_id]
        database = self._name_of(self._database_id)
        self._held_up.clear(_RENEWING, attempts.subject)
        for number, each in enumerate(findings):
            summary = f"in database {database}, {each.summary}"
            action = mending_action(each.advice, database, each.statement)
            alerts.hold(ROWS_ALERT, f"{table_id}/{number}", summary, action)
        for number in range(len(findings), attempts.alert_count):
            alerts.end(ROWS_ALERT, f"{table_id}/{number}")
        attempts.alert_count = len(findings)

"""Automatic ANALYZE of tables that have changed much, as PostgreSQL's autovacuum does it.

Every ``autovacuum_naptime`` the node that leads the data looks at what was written to each table
since its statistics were gathered. Tables beyond their threshold are sampled one after the other
(``nodedb.kv.estimates.sampling``), in small steps with pauses, where their rows are, without a lock
or a snapshot: nobody waits for it, and nothing is kept for it. What was found is committed
together, for each change of the catalog has every statement planned anew. Tables that are locked or
altered at that moment are left for the next round.

Each change also goes through the metadata group's log. So a table has its turn at most every
``INTERVAL_SECONDS``, but for one that has outgrown all that is known of it.

No database holds up another. A round takes one table of each database in turn, and an error ends
only that table's work. Tables with statistics on expressions, also those of an index, go to a task
of their own database.

The counts of what was written live in memory. Of a table without statistics it is looked up once in
a leader's term whether it has rows at all; changes before a restart are otherwise not known.

Source: PostgreSQL docs, "The Autovacuum Daemon"; docs/adr/0044.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.locks.table import SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.errors import StorageError
from nodedb.runtime.held_up import WorkKind
from nodedb.runtime.supervised import OnEnd, SupervisedTask, Work
from nodedb.session.statements.analyze_run import (
    AnalyzeRun,
    AnalyzeStopped,
    has_expressions,
    uncommitted_rows,
)
from nodedb.session.statements.table_maintenance import (
    hear_of_writes,
    sample_table,
)
from nodedb.txn.transaction import Transaction
from sql.catalog.descriptor import (
    Table,
)
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.context import NodeContext, SessionContext

INTERVAL_SECONDS: Final = 600.0
"""Between two automatic ANALYZEs of a table."""
TABLES_MAX: Final = 100
"""Analysed in one round, and committed together."""
HEAD_START_SECONDS: Final = 1.0
"""A database's task runs alone for this long, so that few samples are in memory at a time."""
OVERDUE_SECONDS: Final = 3600.0
"""A table that is still due after so long has an alert. Long DDL and loads delay it by design."""
_ANALYZING: Final = WorkKind(
    "analyze", "Plans may be poor meanwhile. Look for its locks in pg_locks, or run ANALYZE on it."
)
_POLL_SECONDS: Final = 0.01
_NAME: Final = "automatic ANALYZE"
_EXPECTED: Final = SqlError, StorageError, AnalyzeStopped


class _Turn(NamedTuple):
    """When a table was last analysed, and the most rows it has had when it was."""

    at: float
    rows_max: int


class _Analyzer:
    """A supervised task, each of whose rounds has an ``AnalyzeRun`` of its own."""

    def __init__(
        self,
        timers: Timers,
        new_run: Callable[[], AnalyzeRun],
        work: Callable[[_Analyzer], Work],
        subject: str = "",
    ) -> None:
        self.run = new_run()
        self.tables: list[Table] = []
        """What is left for a database's task to analyse."""

        def drive(coroutine: Work, on_end: OnEnd) -> None:
            self.run = new_run()
            self.run.drive(coroutine, on_end)

        self.task = SupervisedTask(
            timers, _NAME, partial(work, self), subject=subject, expected=_EXPECTED, drive=drive
        )

    def stop(self) -> None:
        self.task.stop()
        self.run.stop()


class AutoAnalyze:
    """The rounds of one node. ``setting`` returns a setting of the node in its own unit."""

    def __init__(
        self,
        node: NodeContext,
        setting: Callable[[str], str],
        open_session: Callable[[Interrupts, Table], SessionContext],
    ) -> None:
        self._node = node
        self._setting = setting
        self._new_run = partial(AnalyzeRun, node, setting, open_session)
        self._common = _Analyzer(node.timers, self._new_run, self._round)
        self._by_database: dict[int, _Analyzer] = {}
        self._leader_term = 0
        self._looked_at: set[int] = set()
        """Tables without statistics whose rows were counted, in this term."""
        self._turns: dict[int, _Turn] = {}
        self._held_up = node.timers.supervisor.held_up
        self._left: dict[int, str] = {}
        """The tables of this round that have no new statistics yet, as alerts name them."""

    def run(self) -> None:
        """Begin with the rounds."""
        self._node.metadata.on_catalog_change.append(lambda _: self._drop_useless_work())
        self._common.task.schedule(self._naptime)

    def stop(self) -> None:
        """End a round amid its work, and begin no other."""
        for analyzer in (self._common, *self._by_database.values()):
            analyzer.stop()

    @property
    def _naptime(self) -> float:
        return float(self._setting("autovacuum_naptime"))

    def _drop_useless_work(self) -> None:
        for analyzer in self._by_database.values():
            if analyzer.task.is_in_round:
                self._node.timers.soon(analyzer.run.drop_useless_work)

    def _forget_dropped(self) -> None:
        catalog = self._node.metadata.catalog
        self._node.transactions.written.forget_dropped(lambda i: catalog.table(i) is not None)
        for database_id, statistics in list(self._node.statistics.items()):
            if database_id and catalog.get(database_id) is None:
                del self._node.statistics[database_id]
            else:
                statistics.sweep(catalog)
                statistics.date_scans(sql_timestamp(self._node.clock.wall_us()))
        for table_id in [i for i in self._turns if catalog.table(i) is None]:
            del self._turns[table_id]
        for database_id in [i for i in self._by_database if catalog.get(i) is None]:
            self._by_database.pop(database_id).stop()

    async def _round(self, common: _Analyzer) -> None:
        """Analyse the tables that need it, and commit what was found."""
        common.task.schedule(self._naptime)
        self._forget_dropped()
        self._drop_useless_work()
        self._report_left()
        leader_term = self._node.transactions.leader_term
        if not leader_term or self._setting("autovacuum") == "off" or self._node.is_draining:
            return
        if leader_term != self._leader_term:
            self._leader_term, self._looked_at = leader_term, set()
        await hear_of_writes(self._node, common.run.interrupts)
        handed_over = await self._analyze_due(common)
        with common.task.isolated():
            await self._commit(common.run)
        for database_id, tables in handed_over.items():
            await self._hand_over(database_id, tables)

    def _report_left(self) -> None:
        left, self._left = set(self._left.values()), {}
        self._held_up.keep_only(_ANALYZING, left)
        for subject in sorted(left):
            self._held_up.note(
                _ANALYZING,
                subject,
                "it is locked, altered or unreadable in every round",
                OVERDUE_SECONDS,
            )

    def _note_due(self, database_id: int, table: Table) -> None:
        parents = map(self._node.metadata.catalog.get, (database_id, table.schema_id))
        self._left[table.id] = "table " + ".".join(each.name for each in (*parents, table) if each)

    async def _analyze_due(self, common: _Analyzer) -> dict[int, list[Table]]:
        """Analyse the due tables without expressions, and return the others by database."""
        run, count = common.run, 0
        others: dict[int, list[Table]] = {}
        unreachable: set[int] = set()
        busy = {i for i, each in self._by_database.items() if each.task.is_in_round}
        for database_id, table in await self._tables_in_turn(run):
            if run.is_over or count == TABLES_MAX:
                break
            await run.let_others_run()
            if database_id in unreachable or (database_id in busy and has_expressions(table)):
                continue
            with common.task.isolated():
                try:
                    if is_due := await self._is_due(table):
                        self._note_due(database_id, table)
                    if is_due and not self._is_busy(table):
                        if has_expressions(table):
                            others.setdefault(database_id, []).append(table)
                        else:
                            await run.analyze(table)
                        count += 1
                except CannotConnectNow:
                    unreachable.add(database_id)  # Each of its tables would wait as long.
                    raise
            common.task.note_progress()
        return others

    async def _tables_in_turn(self, run: AnalyzeRun) -> Iterator[tuple[int, Table]]:
        """Return the first table of each database, then the second of each, and so on."""
        catalog = self._node.metadata.catalog
        ranks: list[list[tuple[int, Table]]] = []
        counts: Counter[int] = Counter()
        for table in catalog.all(Table):
            database_id = catalog.database_of(table)
            if counts[database_id] == len(ranks):
                ranks.append([])
            ranks[counts[database_id]].append((database_id, table))
            counts[database_id] += 1
            await run.let_others_run()
        return chain.from_iterable(ranks)

    async def _hand_over(self, database_id: int, tables: list[Table]) -> None:
        """Have a database's own task analyse some tables, and wait a moment for it."""
        node = self._node
        database = node.metadata.catalog.get(database_id)
        if database is None or self._common.run.is_over:
            return
        if (own := self._by_database.get(database_id)) is None:
            subject = f'database "{database.name}"'
            own = _Analyzer(node.timers, self._new_run, self._analyze_own, subject)
            self._by_database[database_id] = own
        if not own.task.is_in_round:
            own.tables = tables
            own.task.run_now()
        until = node.clock.monotonic() + HEAD_START_SECONDS
        while own.task.is_in_round and node.clock.monotonic() < until:
            await self._common.task.sleep(_POLL_SECONDS)

    async def _analyze_own(self, own: _Analyzer) -> None:
        for table in list(own.tables):
            if own.run.is_over or not self._node.transactions.leader_term:
                return
            with own.task.isolated():
                await own.run.analyze(table)
                own.tables.remove(table)
            own.task.note_progress()
        if own.tables:
            own.task.schedule(self._naptime)
        await self._commit(own.run)

    async def _commit(self, run: AnalyzeRun) -> None:
        for table_id, row_count in (await run.commit()).items():
            now = self._node.clock.monotonic()
            self._held_up.clear(_ANALYZING, self._left.pop(table_id, ""))
            turn = self._turns.get(table_id, _Turn(now, 0))
            self._turns[table_id] = _Turn(now, max(turn.rows_max, row_count))

    # Which tables

    async def _is_due(self, table: Table) -> bool:
        """Tell whether more has changed than a table's threshold, and it is its turn."""
        options = dict(table.options)
        if table.temporary_session or not _is_on(options.get("autovacuum_enabled", "on")):
            return False
        known = table.statistics
        rows = 0 if known is None else known.rows
        threshold = float(self._parameter(options, "autovacuum_analyze_threshold"))
        threshold += float(self._parameter(options, "autovacuum_analyze_scale_factor")) * rows
        new = self._node.transactions.written.since_analyze(table.id)
        if sum(new) - uncommitted_rows(self._node, table) <= threshold:
            return known is None and await self._has_more_rows(table, int(threshold))
        turn = self._turns.get(table.id)
        return (
            turn is None
            or self._node.clock.monotonic() - turn.at >= INTERVAL_SECONDS
            or rows + new.inserted - new.deleted > 2 * turn.rows_max
        )

    def _parameter(self, options: dict[str, str], name: str) -> str:
        return options.get(name) or self._setting(name)

    async def _has_more_rows(self, table: Table, count: int) -> bool:
        """Look, once in a leader's term, whether a table that was never analysed has rows."""
        if table.id in self._looked_at:
            return False
        self._looked_at.add(table.id)
        sample = await sample_table(self._node, table, 1, self._common.run.let_others_run)
        return sample.row_count > count

    def _is_busy(self, table: Table) -> bool:
        """Tell whether a table is locked, or very many rows are being committed to it."""
        locks = self._node.transactions.locks
        return bool(locks.holders(table.id, SHARE_UPDATE_EXCLUSIVE)) or any(
            isinstance(writer, Transaction) and writer.buffer.encoded_writes.counts
            for writer in locks.holders(table.id, SHARE)
        )


def _is_on(word: str) -> bool:
    """Read a boolean as storage parameters have them: any beginning of true, yes or on."""
    return word.lower()[:1] in ("t", "y", "1") or word.lower() == "on"

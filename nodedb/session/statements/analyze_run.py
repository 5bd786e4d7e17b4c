"""One run of automatic ANALYZE: it samples some tables, and commits their statistics together.

``nodedb.session.statements.auto_analyze`` decides which tables. The expressions of a statistics
object or an index are a user's code, so they are computed in a session that ``pg_stat_activity``
shows, that can be cancelled, and that has the ceilings of the table's owner.
"""

from __future__ import annotations

import logging
from contextlib import closing, contextmanager, nullcontext
from operator import itemgetter
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
from msgspec.msgpack import Ext

from nodedb.kv.keys import HEADER_BYTES, storage_prefix
from nodedb.kv.locks.table import SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import object_resource
from nodedb.runtime.background import put_in_background
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.timers import pause_for
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.client import WithoutConnection
from nodedb.session.statements.table_maintenance import (
    REST_SECONDS,
    STEP_SECONDS,
    sample_table,
)
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.giving_way import giving_way
from nodedb.txn.liveness.calls import started
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.statistics.counts import AUTOMATIC_ANALYSES
from nodedb.txn.transaction import Transaction
from sql.catalog.changes import Author, CatalogOverlay
from sql.catalog.descriptor import (
    ColumnStatistics,
    Database,
    Schema,
    StatisticsObject,
    Table,
    TableStatistics,
)
from sql.catalog.index_statistics import statistics_of
from sql.catalog.options.ceilings import STATEMENT_TIME
from sql.ddl.expressions.rewrite import columns_in, has_whole_row
from sql.errors import QueryCanceled, SqlError
from sql.executor.statistics.analyze import analyzed_columns, column_statistics, sample_rows
from sql.executor.statistics.analyze_indexes import analyzed_indexes, index_statistics
from sql.executor.statistics.combinations import analyzed_object
from sql.planner.compiler.tables import statistics_makers, table_access

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.runtime.supervised import OnEnd, Work
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.storage.row_codec import BatchDecoder
    from nodedb.txn.statistics.written_rows import Written
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Column, IndexKey, IndexStatistics
    from sql.types.base import Row

DECODED_ROWS: Final = 1024
PASSES_MAX: Final = 16
"""The sample is decoded so often at most, each time for some of the columns."""
_VALUE_BYTES: Final = 96
COUNTED_ROWS_MAX: Final = 1000
"""Of a transaction that has written more, all rows are taken to be the table's."""
_LOGGER: Final = logging.getLogger("nodedb.autovacuum")


class AnalyzeStopped(Exception):
    """Ends a run. It is no SqlError, so that no stored program can catch it."""


class _Terminated(Exception):
    """Ends the expressions of one table, whatever errors their functions catch."""


class _Found(NamedTuple):
    """What was found out about a table, and what had been written to it before."""

    table: Table
    statistics: TableStatistics
    written: Written
    objects: tuple[StatisticsObject, ...]
    began_at: int


class AnalyzeRun:
    """Lasts for one leader term at most. ``open_session`` makes a session of a table's owner."""

    def __init__(
        self,
        node: NodeContext,
        setting: Callable[[str], str],
        open_session: Callable[[Interrupts, Table], SessionContext],
    ) -> None:
        self.interrupts = Interrupts()
        self._node = node
        self._setting = setting
        self._open_session = open_session
        self._leader_term = node.transactions.leader_term
        self._is_stopped = self._has_caught_up = False
        self._step_ends = 0.0
        self._found: list[_Found] = []
        self._computing: tuple[Table, SessionContext] | None = None

    def drive(self, work: Work, on_end: OnEnd) -> None:
        """Start the coroutine that uses this run, on a fiber of the background."""
        routines = self._node.background_routines(0, self.interrupts)

        async def run() -> None:
            with closing(routines):
                await work

        runner = FiberRunner(run(), on_end)
        runner.index_caller, runner.check_memory = routines.for_table, self._check_memory
        put_in_background(runner, self._node.transactions.scheduler, self.interrupts)
        runner.step()

    @property
    def is_over(self) -> bool:
        """Tell whether it was stopped, or this node leads no more."""
        return self._is_stopped or self._node.transactions.leader_term != self._leader_term

    def stop(self) -> None:
        """End the run amid its work."""
        self._is_stopped = True
        self.interrupts.interrupt(AnalyzeStopped("the node stops"))

    def drop_useless_work(self) -> None:
        """Stop computing expressions whose statistics could not be committed any more."""
        if self._computing and (self.is_over or not self._is_current(self._computing[0])):
            self.interrupts.interrupt(AnalyzeStopped("the table or the leader has changed"))

    def _is_current(self, table: Table) -> bool:
        return self._node.metadata.catalog.table(table.id) is table

    def _check_memory(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        if self._computing is not None:
            self._computing[1].check_memory(byte_count, by_ceiling=by_ceiling)

    async def analyze(self, table: Table) -> None:
        """Gather a table's statistics for ``commit``, unless it is altered or dropped meanwhile."""
        try:
            await self._catch_up()
            if self._is_current(table):
                self._found.append(await self._analyze(table))
        except Exception:
            if self._is_current(table):  # Otherwise its schema, owner or functions may be gone.
                raise

    async def _catch_up(self) -> None:
        """Wait for the local replicas, or a table that was just filled would count as empty."""
        if not self._has_caught_up:
            self._has_caught_up = True
            await self.interrupts.wait(
                started(self._node.transactions.coordination.snapshots.catch_up_replicas())
            )

    async def _analyze(self, table: Table) -> _Found:
        """Gather a table's statistics, as the executor's ANALYZE does from all rows."""
        clock, written = self._node.clock, self._node.transactions.written.total(table.id)
        # What is not committed yet will still have to be looked at.
        written = written._replace(inserted=written.inserted - uncommitted_rows(self._node, table))
        began = clock.monotonic()
        sample = await sample_table(
            self._node, table, sample_rows(table), self.let_others_run, self.interrupts
        )
        count, values = sample.row_count, sample.values
        columns: list[ColumnStatistics] = []
        wanted = analyzed_columns(table)
        step = len(wanted) // PASSES_MAX + 1
        for at in range(0, len(wanted), step):
            columns += await self._look_at_columns(table, wanted[at : at + step], values, count)
        objects = table.statistics_objects
        indexes = () if table.statistics is None else table.statistics.indexes
        try:
            with self._listed_session(table) if has_expressions(table) else nullcontext():
                objects = await self._look_together(table, values, count)
                indexes = await self._look_at_indexes(table, values, count)
        except (QueryCanceled, _Terminated) as error:
            _LOGGER.warning(
                'statistics on expressions of table "%s" stay as they were: %s', table.name, error
            )
        seconds = clock.monotonic() - began
        self._log(table, seconds)
        now = sql_timestamp(clock.wall_us())
        statistics = TableStatistics(
            rows=count, columns=tuple(columns), analyzed_at=now, is_automatic=True, indexes=indexes
        )
        return _Found(table, statistics, written, objects, now - round(seconds * 1e6))

    @contextmanager
    def _listed_session(self, table: Table) -> Iterator[None]:
        node, session = self._node, self._open_session(self.interrupts, table)
        session.is_running, session.query_start = True, session.now()
        session.query_text = f"autovacuum: ANALYZE {self._names_of(table)[1]}"
        session.attached.add(
            WithoutConnection(lambda why: self.interrupts.interrupt(_Terminated(why)))
        )
        if (ceiling := session.ceilings.get(STATEMENT_TIME)) is not None:
            session.timeouts.start_statement(ceiling.value)
        node.sessions.analyzing[session.process_id] = session
        self._computing = table, session
        try:
            with giving_way(node.transactions, self.interrupts):  # Its functions may read tables.
                yield
        finally:
            self._computing, session.is_closed = None, True
            del node.sessions.analyzing[session.process_id]
            session.timeouts.stop()
            self.interrupts.clear()
            session.attached.end_session()

    async def _look_at_columns(
        self, table: Table, columns: list[Column], values: list[bytes], count: int
    ) -> list[ColumnStatistics]:
        """Return what the sample tells of some columns, decoded together. Raises 53200."""
        self._node.transactions.memory.ensure(len(values) * len(columns) * _VALUE_BYTES)
        decode = codec_of(table).batch_decoder(frozenset(each.position for each in columns))
        samples: list[list[Row]] = [[] for _ in columns]
        for at in range(0, len(values), DECODED_ROWS):
            try:
                rows = decode(values[at : at + DECODED_ROWS], HEADER_BYTES)
            except HasLongValues as long:
                rows = list(long.rows)
            for column, sample in zip(columns, samples, strict=True):
                own = map(itemgetter(column.position), rows)
                sample.extend([(value,) for value in own if type(value) is not Ext])
            await self.let_others_run()
        found = []
        for column, sample in zip(columns, samples, strict=True):
            first = msgspec.structs.replace(column, position=0)
            known = await column_statistics(first, sample, count, self.let_others_run)
            found.append(msgspec.structs.replace(known, position=column.position))
        return found

    async def _look_together(
        self, table: Table, values: list[bytes], count: int
    ) -> tuple[StatisticsObject, ...]:
        """Return the table's statistics objects with what the sample tells."""
        if not table.statistics_objects:
            return ()
        result = []
        makers = statistics_makers(self._node.catalog_for(table), table)
        for each, make in zip(table.statistics_objects, makers, strict=True):
            rows = await self._decoded(table, values, _columns_read(table, each.keys))
            try:
                found = await analyzed_object(table, each, make, rows, count, self.let_others_run)
            except QueryCanceled:
                raise
            except SqlError as error:
                _LOGGER.warning('statistics object "%s" stays as it was: %s', each.name, error)
                found = each
            result.append(found)
        return tuple(result)

    async def _look_at_indexes(
        self, table: Table, values: list[bytes], count: int
    ) -> tuple[IndexStatistics, ...]:
        """Return what the sample tells of the table's indexes."""
        if not (wanted := analyzed_indexes(table)):
            return ()
        access = table_access(self._node.catalog_for(table), table)
        result: list[IndexStatistics | None] = []
        for index in wanted:
            read = _columns_read(table, index.keys, index.predicate)
            rows = await self._decoded(table, values, read)
            try:
                result.append(
                    await index_statistics(access, index, rows, count, self.let_others_run)
                )
            except QueryCanceled:
                raise
            except SqlError as error:
                _LOGGER.warning('statistics of index "%s" stay as they were: %s', index.name, error)
                result.append(statistics_of(table, index))
        return tuple(filter(None, result))

    async def _decoded(self, table: Table, values: list[bytes], positions: set[int]) -> list[Row]:
        """Return the sample's rows with the values of some columns."""
        decode = codec_of(table).batch_decoder(frozenset(positions))
        rows: list[Row] = []
        for at in range(0, len(values), DECODED_ROWS):
            rows += _sampled(decode, values[at : at + DECODED_ROWS])
            await self.let_others_run()
        return rows

    async def let_others_run(self) -> None:
        """Pause if it has worked for long enough. Raises AnalyzeStopped."""
        clock = self._node.clock
        if clock.monotonic() < self._step_ends:
            return
        await pause_for(self._node.timers, self.interrupts, REST_SECONDS)
        await self.interrupts.wait(self._node.transactions.scheduler.give_way())
        if self.is_over:
            raise AnalyzeStopped("the node stops, or leads no more")
        self._step_ends = clock.monotonic() + STEP_SECONDS

    def _log(self, table: Table, seconds: float) -> None:
        """Say what took longer than ``log_autovacuum_min_duration``."""
        least = dict(table.options).get("log_autovacuum_min_duration")
        least_ms = int(least or self._setting("log_autovacuum_min_duration"))
        if 0 <= least_ms <= seconds * 1000:
            name = ".".join(self._names_of(table))
            _LOGGER.info('automatic analyze of table "%s" elapsed: %.2f s', name, seconds)

    def _names_of(self, table: Table) -> tuple[str, str]:
        """Return the name of a table's database, and its qualified name in there."""
        catalog = self._node.metadata.catalog
        schema = catalog.get(table.schema_id)
        assert isinstance(schema, Schema), table
        database = catalog.get(schema.database_id)
        assert isinstance(database, Database), schema
        return database.name, f"{schema.name}.{table.name}"

    async def _try_lock(self, transaction: Transaction, table: Table) -> bool:
        take = self._node.transactions.table_locks.take
        for resource in (table.id, object_resource(table.id)):
            if await take(transaction, resource, SHARE_UPDATE_EXCLUSIVE, waits=False) is Taken.NOT:
                return False
        return True

    async def commit(self) -> dict[int, int]:
        """Commit the statistics of all tables that nobody has locked or altered meanwhile.

        Returns the row counts of those tables, by id.
        """
        found, self._found = self._found, []
        if not found or self.is_over:
            return {}
        node, manager = self._node, self._node.transactions
        transaction = manager.begin(node.sessions.take_process_id(), self.interrupts)
        try:
            locked = [each for each in found if await self._try_lock(transaction, each.table)]
            catalog = node.metadata.catalog
            overlay = CatalogOverlay(catalog)
            stored = [each for each in locked if catalog.table(each.table.id) is each.table]
            for table, statistics, _, objects, _ in stored:
                overlay.put(
                    msgspec.structs.replace(
                        table, statistics=statistics, statistics_objects=objects
                    )
                )
            overlay.statements.append("ANALYZE")
            changes = overlay.changes(Author(committed_at=sql_timestamp(node.clock.wall_us())))
            if changes is None:
                manager.rollback(transaction)
                return {}
            await manager.commit(transaction, lambda: changes.encode(manager.recent_timestamp()))
        except BaseException:
            manager.rollback(transaction)
            raise
        for table, statistics, written, _, began_at in stored:
            at = statistics.analyzed_at
            manager.written.note_analyzed(table.id, written, at, is_automatic=True)
            counts = node.statistics[catalog.database_of(table)]
            counts.note(table.id, AUTOMATIC_ANALYSES, at, began_at)
        return {each.table.id: each.statistics.rows for each in stored}


def has_expressions(table: Table) -> bool:
    """Tell whether a table's statistics need a user's expressions, which may take any time."""
    indexes = analyzed_indexes(table)
    keys = [key for each in table.statistics_objects for key in each.keys]
    keys += [key for index in indexes for key in index.keys]
    return any(key.position < 0 for key in keys) or any(i.predicate is not None for i in indexes)


def _columns_read(
    table: Table, keys: tuple[IndexKey, ...], predicate: Expression | None = None
) -> set[int]:
    """Return the positions of the columns that some keys and a predicate need."""
    trees = [tree for tree in (predicate, *(key.expression for key in keys)) if tree is not None]
    if any(map(has_whole_row, trees)):
        return {column.position for column in table.visible_columns}
    names = {name for tree in trees for name in columns_in(tree)}
    named = {column.position for column in table.visible_columns if column.name in names}
    return named | {key.position for key in keys if key.position >= 0}


def uncommitted_rows(node: NodeContext, table: Table) -> int:
    """Return how many of the rows written are still to be committed, or a few more."""
    writers = node.transactions.locks.holders(table.id, SHARE)
    prefix = storage_prefix(table.storage_id)
    count = 0
    for writer in writers:
        if isinstance(writer, Transaction):
            if len(writer.buffer.writes) > COUNTED_ROWS_MAX:
                count += len(writer.buffer.writes)
            else:
                count += sum(key.startswith(prefix) for key in writer.buffer.writes)
    return count


def _sampled(decode: BatchDecoder, values: list[bytes]) -> list[Row]:
    """Decode rows, but for those with a long value in a wanted column: it is not worth fetching."""
    try:
        return decode(values, HEADER_BYTES)
    except HasLongValues as long:
        return [row for row in long.rows if Ext not in map(type, row)]

"""ALTER TABLE: a large table and its partitions are rewritten while clients work on them.

The statement takes all new storages in its own transaction, so they become visible with its commit,
and a rollback leaves them to the sweep. If it meets an obstacle, it rewrites under its lock.
"""

from __future__ import annotations

from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.kv.metadata.claims import claims
from nodedb.session.context.attachments import Callbacks
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.ddl import FURTHER_IDS, STATEMENT_IDS, reserve_ids
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling import obstacles
from nodedb.session.statements.ddl.filling.next_storage import (
    NAMINGS_MAX,
    SessionFill,
    name_next_storages,
    put_filled,
)
from nodedb.session.statements.ddl.filling.rehearsal import AlterRehearsal, NotedRowWork
from nodedb.session.statements.ddl.lock_attempts import tentatively
from nodedb.session.statements.ddl.online_index import FunctionWrites
from nodedb.session.statements.ddl.room import require_room
from nodedb.session.statements.ddl.schema_rows import duplicated_key
from nodedb.txn.rows.row_batches import NO_ROWS_FAULT
from nodedb.txn.rows.row_locker import not_serializable
from nodedb.txn.statistics.counts import REWRITTEN, write_key
from sql.ast import ddl
from sql.ast.query import FunctionCall
from sql.ast.walk import walk
from sql.catalog.changes import OutOfIds
from sql.catalog.descriptor import Table
from sql.catalog.keys import identity_name
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.naming.objects import find_any
from sql.ddl.naming.types import resolve_type, serial_type
from sql.errors import DeadlockDetected, SqlError, UniqueViolation

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from nodedb.derived.fill.table_copy import CopyTarget
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.filling.blocking import BlockingReport
    from nodedb.session.statements.ddl.filling.obstacles import Obstacle
    from nodedb.session.statements.ddl.filling.rehearsal import RehearsedRows
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

COMMAND: Final = "ALTER TABLE"
_COMPUTING: Final = FunctionCall, ddl.GeneratedConstraint, ddl.IdentityConstraint


def _may_rewrite(session: SessionContext, action: ddl.AlterTableAction, table: Table) -> bool:
    """Tell by an action's form alone, so that most statements are planned only once."""
    match action:
        case ddl.AddColumn(definition=column):
            if serial_type(column.type_name) is not None:
                return True
            with suppress(SqlError):  # The statement reports it.
                if resolve_type(session.catalog(), column.type_name)[0].kind == "d":
                    return True
            return any(
                isinstance(node, _COMPUTING) for each in column.constraints for node in walk(each)
            )
        case ddl.AddConstraint(ddl.UniqueConstraint(primary=True)):
            return True
        case ddl.DropConstraint():
            return action.name == identity_name(table)
        case ddl.DropColumn() | ddl.AlterColumnNotNull(not_null=False):
            keys = *table.clustering_key, *table.distribute_by
            return any(table.columns[at].name == action.name for at in keys)
        case ddl.SetOptions() | ddl.ResetOptions():
            return obstacles.only_distributes(action)
        case _:
            return isinstance(action, ddl.AlterColumnType | ddl.AlterColumnSetExpression)


class OnlineRewrite:
    """The attempt to run one statement online. If the statement ``is_last``, COMMIT follows."""

    def __init__(
        self,
        session: SessionContext,
        statement: ddl.AlterTable,
        report: BlockingReport,
        *,
        is_last: bool,
    ) -> None:
        self._session = session
        self._statement = statement
        self._report = report
        self._is_last = is_last
        self._tables: list[Table] = []
        """The named table, and those below it, level by level."""

    async def prepare(self, obstacle: Obstacle | None) -> SessionDdlEnvironment | None:
        """Fill the storages that the statement needs, and return the environment in which it runs.

        With None the statement runs as usual, and the report knows why. The caller may have found
        an ``obstacle`` already.
        """
        outcome: _Swap | Obstacle | None = None
        for _ in range(NAMINGS_MAX):  # Partitions may come or go until the table is locked.
            tables = self._find_tables()
            if [each.id for each in tables] == [each.id for each in self._tables]:
                break
            self._tables = tables
            if not tables:
                return None
            self._report.name = tables[0].name
            outcome = obstacle or await self._attempt()
            if outcome is not obstacles.OUTDATED:
                break
        if outcome is None:
            return None
        if isinstance(outcome, _Swap):
            return SessionDdlEnvironment(self._session, in_block=True, rows=outcome)
        self._report.obstacle = outcome
        if self._report.refuses:
            await self._refuse_early()
        return None

    def _find_tables(self) -> list[Table]:
        """Return none unless the statement may rewrite a table of the role's."""
        session, statement = self._session, self._statement
        found = find_any(SessionDdlEnvironment(session, in_block=False), statement.name)
        if not (isinstance(found, Table) and session.catalog().owns(found)):
            return []
        if not any(_may_rewrite(session, action, found) for action in statement.actions):
            return []
        snapshot = session.catalog().snapshot
        below = () if statement.only else descendant_ids(snapshot, found)
        return [found, *filter(None, map(snapshot.table, below))]

    async def _attempt(self) -> _Swap | Obstacle:
        session, tables, is_last = self._session, self._tables, self._is_last
        obstacle = obstacles.statement_obstacle(session, self._statement, tables, is_last=is_last)
        if obstacle is not None:
            return obstacle
        if not await self._report.is_large(tables):
            return obstacles.OUTDATED  # That is the reason if it is large under the lock.
        with tentatively(session) as keep:
            outcome = await self._try_online()
            if isinstance(outcome, _Swap):
                keep()
        return outcome

    async def _refuse_early(self) -> None:
        """Raise what the statement would raise under its lock, if a rehearsal foresees that."""
        known = tuple(filter(obstacles.is_rehearsed, self._statement.actions))
        async with self._rehearsed(replace(self._statement, actions=known)) as rehearsal:
            rewrites = [] if rehearsal is None else rehearsal.rewrites()
        for rows in rewrites:
            await self._report.note(rows.source)

    async def _try_online(self) -> _Swap | Obstacle:
        session, tables = self._session, self._tables
        async with self._rehearsed(self._statement) as rehearsal:
            if rehearsal is None:
                return obstacles.OUTDATED
            if not rehearsal.rewrites():
                self._report.name = ""
                return obstacles.INDIRECT
            if obstacle := obstacles.plan_obstacle(rehearsal) or obstacles.held_obstacle(session):
                return obstacle
            homes = {rows.source.id: rehearsal.planned(rows).home for rows in rehearsal.rewrites()}
        copies = [(table, homes[table.id]) for table in tables if table.id in homes]
        distributes = any(map(obstacles.only_distributes, self._statement.actions))
        await require_room(
            session, copies, "change the distribution of" if distributes else "rewrite"
        )

        async def naming(table: Table) -> Table | None:
            if table.id not in homes:
                return None
            moves = homes[table.id] != table.home  # A replica locality has to know of that.
            return replace(table, next_has_other_rows=not moves, next_has_other_keys=moves)

        try:
            named = await name_next_storages(session, tables, COMMAND, naming)
            return await self._fill(sorted(each.id for each in named))
        except DeadlockDetected:
            return obstacles.DEADLOCK
        except FunctionWrites:
            return obstacles.FUNCTION_WRITES

    async def _fill(self, named_ids: list[int]) -> _Swap | Obstacle:
        """Copy and lock the tables. The fill's locks keep others from adding a partition now."""
        session = self._session
        async with self._rehearsed(self._statement) as rehearsal:
            if rehearsal is None or [r.source.id for r in rehearsal.rewrites()] != named_ids:
                return obstacles.OUTDATED
            if obstacle := obstacles.plan_obstacle(rehearsal):
                return obstacle
            outline, sources = rehearsal.outline(), [r.source for r in rehearsal.rewrites()]
            row_counts = await self._copy(rehearsal)
            new_sequences = rehearsal.sequences(are_new=True)
            drawn = [await session.node.sequences.read(each) for each in new_sequences]
        async with self._rehearsed(self._statement) as rehearsal:
            is_alike = rehearsal is not None and _is_as_filled(rehearsal, outline)
        if not is_alike:
            return obstacles.OUTDATED
        return _Swap(session, list(zip(sources, row_counts, strict=True)), outline, drawn)

    async def _copy(self, rehearsal: AlterRehearsal) -> list[int]:
        session, is_own = self._session, rehearsal.env.overlay.has_created
        context = await admission.new_context(session, (), None)
        fill = SessionFill(session, self._tables[0], COMMAND)
        fill.on_outrun = partial(self._report.announce, obstacles.FAST_WRITERS)
        targets = [
            (rows.source, _target(session, fill, rehearsal.planned(rows), rows, context))
            for rows in rehearsal.rewrites()
        ]
        try:
            return await fill.copy(
                targets, [c for c in rehearsal.claims if not is_own(c.object_id)]
            )
        except (DeadlockDetected, FunctionWrites):
            session.forget_program_notices()
            raise

    @asynccontextmanager
    async def _rehearsed(self, statement: ddl.AlterTable) -> AsyncIterator[AlterRehearsal | None]:
        """Have a statement's definitions in the overlay for a while; None if it fails.

        The locks that are taken meanwhile stay. After an error the caller undoes everything.
        """
        session = self._session
        await reserve_ids(session, FURTHER_IDS + STATEMENT_IDS * (len(self._tables) - 1))
        block, rehearsal = session.block, AlterRehearsal(session)
        transaction, overlay = block.ensure_transaction(session.query_start), block.ensure_overlay()
        callbacks, notice_count = block.attached.ensure(Callbacks), len(session.notices)
        before, rows, registered = overlay.mark(), transaction.mark(), callbacks.mark()
        is_planned, is_outdated = False, overlay.is_outdated
        try:
            await rehearsal.plan(statement)
            changed = overlay.changed_since(before)
            rehearsal.claims += claims(changed, overlay.replaced_since(before))
            is_planned = True
        except (SqlError, OutOfIds) as error:
            # The statement reports it, if it still fails under its locks.
            if isinstance(error, SqlError) and error.sqlstate.startswith(NO_ROWS_FAULT):
                raise
        del session.notices[notice_count:]
        overlay.is_outdated = is_outdated
        yield rehearsal if is_planned else None
        overlay.rollback(before)
        session.node.transactions.rollback_to(transaction, rows, release_locks=False)
        callbacks.roll_back_to(block.depth, registered)


def _target(
    session: SessionContext,
    fill: SessionFill,
    planned: Table,
    work: RehearsedRows,
    context: ExecutionContext,
) -> CopyTarget:
    source = work.source
    new = replace(planned, storage_id=source.next_storage_id, is_replicated=source.is_replicated)
    target, effect_count = fill.target(new), session.block.effect_count()

    async def convert(rows: list[Row]) -> list[Row]:
        for step in work.steps:
            rows = await step.run(rows, context)
        return rows

    @contextmanager
    def as_owner() -> Iterator[None]:
        """Surround the making of index entries, which follows each conversion."""
        try:
            with target.as_owner():
                yield
        except UniqueViolation as error:
            raise duplicated_key(session, error, new) from error
        if session.block.effect_count() > effect_count:
            raise FunctionWrites

    return target._replace(convert=convert, as_owner=as_owner)


def _is_as_filled(work: NotedRowWork, outline: object) -> bool:
    return obstacles.plan_obstacle(work) is None and work.outline() == outline


class _Swap(NotedRowWork):
    """Stands for the statement's work on rows once they are there, and the tables are locked."""

    def __init__(
        self,
        session: SessionContext,
        filled: list[tuple[Table, int]],
        outline: object,
        drawn: list[tuple[int, bool]],
    ) -> None:
        """Take the tables with their row counts, and where the fill has left the new sequences."""
        super().__init__(session)
        self._filled = filled
        self._outline = outline
        self._drawn = drawn

    def end_attempt(self) -> None:
        """Swap the storages. Raises 40001 if a type or a function has just been changed."""
        if not _is_as_filled(self, self._outline):
            raise not_serializable("update")
        session = self._session
        transaction = session.block.ensure_transaction(session.query_start)
        for source, row_count in self._filled:
            transaction.counts[write_key(put_filled(session, source), REWRITTEN)] = row_count
        for each, (value, is_called) in zip(self.sequences(are_new=True), self._drawn, strict=True):
            session.node.sequences.begin(each, value, is_called=is_called)
            if is_called:
                session.sequence_values.note(each, value)
        self.is_closed = True

"""ALTER TABLE outside a transaction block: a large table is rewritten while clients work on it.

Whatever ``rehearsal`` cannot vouch for is left to the statement's own transaction.
"""

from __future__ import annotations

from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.kv.metadata.claims import claims
from nodedb.session.context.attachments import Callbacks
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.ddl import FURTHER_IDS, commit_step, reserve_ids
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.next_storage import (
    SessionFill,
    may_fill,
    name_next_storage,
    put_filled,
)
from nodedb.session.statements.ddl.filling.rehearsal import AlterRehearsal, NotedRowWork
from nodedb.session.statements.ddl.online_index import FunctionWrites
from nodedb.session.statements.ddl.owners_work import is_owner_asked_for
from nodedb.session.statements.ddl.room import require_room
from nodedb.session.statements.ddl.schema_rows import duplicated_key
from nodedb.txn.rows.row_batches import NO_ROWS_FAULT
from nodedb.txn.rows.row_view import not_serializable
from nodedb.txn.statistics.counts import REWRITTEN, write_key
from sql.ast import ddl
from sql.ast.query import FunctionCall
from sql.ast.walk import walk
from sql.catalog.changes import OutOfIds
from sql.catalog.descriptor import Table
from sql.catalog.keys import identity_name
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.objects import find_any
from sql.ddl.naming.types import serial_type
from sql.ddl.partitions.links import current
from sql.errors import DeadlockDetected, SqlError, UniqueViolation

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row

COMMAND: Final = "ALTER TABLE"
_REHEARSED: Final = (
    ddl.AddColumn,
    ddl.AddConstraint,
    ddl.AlterColumnAddIdentity,
    ddl.AlterColumnDefault,
    ddl.AlterColumnNotNull,
    ddl.AlterColumnSetExpression,
    ddl.AlterColumnType,
    ddl.DropColumn,
    ddl.DropConstraint,
)
_COMPUTING: Final = FunctionCall, ddl.GeneratedConstraint, ddl.IdentityConstraint


def _may_rewrite(action: ddl.AlterTableAction, table: Table) -> bool:
    """Tell by an action's form alone, so that most statements are planned only once."""
    match action:
        case ddl.AddColumn(definition=column):
            is_serial = serial_type(column.type_name) is not None
            return is_serial or any(isinstance(node, _COMPUTING) for node in walk(column))
        case ddl.AddConstraint(ddl.UniqueConstraint(primary=True)):
            return True
        case ddl.DropConstraint():
            return action.name == identity_name(table)
        case ddl.DropColumn() | ddl.AlterColumnNotNull(not_null=False):
            return any(table.columns[at].name == action.name for at in table.clustering_key)
        case _:
            return isinstance(action, ddl.AlterColumnType | ddl.AlterColumnSetExpression)


async def rewrite_online(
    session: SessionContext, statement: ddl.AlterTable
) -> SessionDdlEnvironment | None:
    """Fill the storage that a statement needs, and return the environment in which it then runs.

    With None the statement runs as usual. The session may get a new transaction.
    """
    if not all(isinstance(action, _REHEARSED) for action in statement.actions):
        return None
    found = find_any(SessionDdlEnvironment(session, in_block=False), statement.name)
    if not (
        isinstance(found, Table)
        and any(_may_rewrite(action, found) for action in statement.actions)
        and may_fill(session, found)
        and not is_owner_asked_for(session, found)
        and await SessionFill(session, found, COMMAND).is_large()
    ):
        return None
    async with _rehearsed(session, statement, found) as rehearsal:
        if rehearsal is None:
            return None

    async def has_room(_env: SessionDdlEnvironment, table: Table) -> bool:
        await require_room(session, table, table.home, "rewrite")
        return True

    table = await name_next_storage(session, found.id, COMMAND, has_room, has_other_rows=True)
    if table is None:
        return None
    async with _rehearsed(session, statement, table) as rehearsal:
        swap = None if rehearsal is None else await _fill(session, rehearsal)
    if swap is not None:
        async with _rehearsed(session, statement, table) as rehearsal:
            if rehearsal is not None and rehearsal.outline() == swap.filled_outline:
                return swap
    await commit_step(session)  # This releases the fill's lock, for which others may be waiting.
    return None


@asynccontextmanager
async def _rehearsed(
    session: SessionContext, statement: ddl.AlterTable, table: Table
) -> AsyncIterator[AlterRehearsal | None]:
    """Have a statement's definitions in the overlay for a while; None if it cannot be online.

    The locks that are taken meanwhile stay. After an error the transaction is rolled back.
    """
    await reserve_ids(session, FURTHER_IDS)
    block, rehearsal = session.block, AlterRehearsal(session, table)
    transaction, overlay = block.ensure_transaction(session.query_start), block.ensure_overlay()
    callbacks, notice_count = block.attached.ensure(Callbacks), len(session.notices)
    before, rows, registered = overlay.mark(), transaction.mark(), callbacks.mark()
    try:
        await execute_ddl(statement, rehearsal)
        rehearsal.claims += claims(overlay.changed_since(before), overlay.replaced_since(before))
        is_online = rehearsal.outline() is not None
    except (SqlError, OutOfIds) as error:
        if isinstance(error, SqlError) and error.sqlstate.startswith(NO_ROWS_FAULT):
            raise
        is_online = False  # The statement reports it, if it still fails under its locks.
    del session.notices[notice_count:]
    yield rehearsal if is_online else None
    overlay.rollback(before)
    session.node.transactions.rollback_to(transaction, rows, release_locks=False)
    callbacks.roll_back_to(block.depth, registered)


async def _fill(session: SessionContext, rehearsal: AlterRehearsal) -> _Swap | None:
    """Copy and lock the table; None if a user waits for the statement, or a function writes."""
    source, outline = rehearsal.source, rehearsal.outline()
    new = replace(current(rehearsal, source.id), storage_id=source.next_storage_id)
    context = await admission.new_context(session, (), None)

    async def convert(rows: list[Row]) -> list[Row]:
        for step in rehearsal.steps:
            rows = await step.run(rows, context)
        return rows

    fill, is_own = SessionFill(session, source, COMMAND), rehearsal.overlay.has_created
    needed = [claim for claim in rehearsal.claims if not is_own(claim.object_id)]
    block, target = session.block, fill.target(new)
    effect_count, savepoint = block.effect_count(), block.begin_subtransaction()

    @contextmanager
    def as_owner() -> Iterator[None]:
        """Surround the making of index entries, which follows each conversion."""
        with target.as_owner():
            yield
        if block.effect_count() > effect_count:
            raise FunctionWrites

    try:
        row_count = await fill.copy(target._replace(convert=convert, as_owner=as_owner), needed)
    except UniqueViolation as error:
        raise duplicated_key(session, error, new) from error
    except (DeadlockDetected, FunctionWrites):
        block.end_subtransaction(savepoint, keep=False)
        session.forget_program_notices()
        return None
    block.end_subtransaction(savepoint, keep=True)
    drawn = [await rehearsal.sequence_state(each) for each in rehearsal.sequences(are_new=True)]
    return _Swap(session, source, outline, drawn, row_count)


class _Swap(NotedRowWork):
    """The statement's environment once its rows are there, and the table is locked."""

    def __init__(
        self,
        session: SessionContext,
        source: Table,
        outline: object,
        drawn: list[tuple[int, bool]],
        row_count: int,
    ) -> None:
        """Take in ``drawn`` where the fill has left the statement's new sequences."""
        super().__init__(session, source)
        self.filled_outline = outline
        self._drawn = drawn
        self._row_count = row_count

    def end_attempt(self) -> None:
        """Swap the storages. Raises 40001 if a type or a function has just been changed."""
        if self.outline() != self.filled_outline:
            raise not_serializable("update")
        session, table = self._session, put_filled(self, self.source)
        for each, (value, is_called) in zip(self.sequences(are_new=True), self._drawn, strict=True):
            session.node.sequences.begin(each, value, is_called=is_called)
            if is_called:
                session.sequence_values.note(each, value)
        transaction = session.block.ensure_transaction(session.query_start)
        transaction.counts[write_key(table, REWRITTEN)] = self._row_count
        self.is_closed = True

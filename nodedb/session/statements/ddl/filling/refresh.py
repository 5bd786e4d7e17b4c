"""REFRESH MATERIALIZED VIEW outside a transaction block: a large view's rows are loaded by a fill.

The statement holds ACCESS EXCLUSIVE throughout, as in PostgreSQL.
"""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.derived.fill.load import StorageLoad
from nodedb.derived.fill.progress import COPYING, WRITING_SORTED
from nodedb.session.context.roles import maintaining
from nodedb.session.execution import tables_in_use
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.next_storage import (
    SessionFill,
    name_next_storages,
    put_filled,
)
from nodedb.session.statements.ddl.filling.obstacles import session_obstacle
from nodedb.session.statements.ddl.row_work import RowWork
from nodedb.session.statements.ddl.schema_rows import duplicated_key, pour_query
from nodedb.txn.statistics.counts import INSERTED, write_key
from sql.ast.pins import as_stored
from sql.catalog.descriptor import is_materialized
from sql.ddl.naming.objects import find_any
from sql.errors import UniqueViolation

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.filling.blocking import BlockingReport
    from sql.ast.ddl import RefreshView
    from sql.catalog.descriptor import Table

COMMAND: Final = "REFRESH MATERIALIZED VIEW"


async def prepare_refresh(
    session: SessionContext, statement: RefreshView, report: BlockingReport, *, may_fill: bool
) -> SessionDdlEnvironment | None:
    """Name a large view's next storage, and return the environment that fills it."""
    if statement.concurrently or not statement.with_data:
        return None
    found = find_any(SessionDdlEnvironment(session, in_block=False), statement.name)
    if not (is_materialized(found) and session.catalog().owns(found)):
        return None
    await report.note(found)
    if not may_fill or session_obstacle(session, [found]) or not await report.is_large([found]):
        return None

    async def naming(view: Table) -> Table:
        return replace(view, next_has_other_rows=True, next_has_other_keys=False)

    # With a weaker lock in hand, it would deadlock with a reader that goes on to maintain the view.
    views = await name_next_storages(session, [found], COMMAND, naming, "access exclusive")
    if not views:
        return None
    return SessionDdlEnvironment(session, in_block=False, rows=_Refresh(session, views[0]))


class _Refresh(RowWork):
    def __init__(self, session: SessionContext, view: Table) -> None:
        super().__init__(session)
        self._view = view
        self._fill = SessionFill(session, view, COMMAND)
        self._is_filled = self._is_used = False

    def begin_attempt(self) -> None:
        super().begin_attempt()
        self._is_filled = False

    async def fill_view(self, view: Table) -> int:
        session, fill = self._session, self._fill
        if view.id != self._view.id or self._is_used:  # An earlier attempt may have left rows.
            return await super().fill_view(view)
        self._is_used = True
        assert view.stored_query is not None, view.id
        query = as_stored(view.stored_query.query)
        new = replace(view, storage_id=self._view.next_storage_id)
        with fill.shown(), tables_in_use.working_on(session, view), maintaining(session, view):
            access = fill.target(new).access
            with closing(StorageLoad(fill.batches(access.table), access, fill.progress)) as load:
                fill.progress.begin_phase(COPYING)
                count = await pour_query(session, query, new, self._check_sources, load.add_rows)
                fill.progress.begin_phase(WRITING_SORTED)
                try:
                    await load.finish()
                except UniqueViolation as error:
                    raise duplicated_key(session, error, view) from error
        session.node.transactions.written.of(view.id)["insert"] += count
        session.block.ensure_transaction(session.query_start).count(write_key(new, INSERTED), count)
        self._is_filled = True
        return count

    def end_attempt(self) -> None:
        if self._is_filled:
            put_filled(self._session, self._view)

"""The work of a DDL statement on rows: which commits it sees, and as whom it runs.

It reads through the statement's store and writes through the transaction's buffer, so it commits or
vanishes with the catalog change. ``schema_rows`` has the loops over the rows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.context.roles import maintaining
from nodedb.session.execution import planned, preparing, tables_in_use
from nodedb.session.statements.ddl import materialized, referenced_rows, room, schema_rows
from nodedb.session.statements.ddl.own_snapshot import keep_own_snapshot
from nodedb.session.statements.ddl.owners_work import as_owner_if_asked
from nodedb.session.statements.ddl.statement_locks import LookAgain

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.ast.query import Expression, Query
    from sql.binder.bound import BoundExpr, OutputColumn
    from sql.catalog.descriptor import Check, Column, ForeignKey, Index, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row


class RowWork:
    """Implements ``sql.ddl.services.DdlRows``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._seen = session.node.metadata.catalog
        """The catalog when the attempt began."""
        self._kept_storage_id = 0
        self.before_rewrite: Callable[[Table, Table, Collection[int]], None] | None = None
        """Told of a table as it was and will be, and of the positions that are converted."""
        self.before_blocking: Callable[[Table], Awaitable[None]] | None = None
        """Told of a table that is about to be rewritten under the statement's lock."""

    def begin_attempt(self) -> None:
        """Take note that the statement is planned from its start."""
        self._seen = self._session.node.metadata.catalog

    def end_attempt(self) -> None:
        """Take note that the statement is planned. After a fill, the table gets its storage."""

    async def evaluate(self, expression: BoundExpr) -> Datum:
        """Compute an expression without columns."""
        return await planned.evaluate(self._session, expression)

    async def evaluate_bound(self, expression: BoundExpr, parent: Table) -> Datum:
        """Compute a value of a partition's bound."""
        with as_owner_if_asked(self._session, parent):
            return await self.evaluate(expression)

    async def missing_value(self, column: Column) -> bytes | None:
        """Evaluate a new column's default once; None: volatile."""
        return await schema_rows.missing_value(self._session, column)

    async def require_room(self, table: Table, home: int) -> None:
        """Raise DiskFull (53100) unless a copy of a table fits into a home, or with 0 hashed."""
        await room.require_room(self._session, [(table, home)], "change the distribution of")

    def keep_snapshot(self, table: Table) -> None:
        """Have the rewrite of a storage show this transaction no commits after its snapshot."""
        self._kept_storage_id = table.storage_id

    async def rewrite_table(
        self, old: Table, new: Table, conversions: Mapping[int, Expression]
    ) -> None:
        """Write all rows of ``old`` under ``new.storage_id``."""
        if self.before_blocking is not None:
            await self.before_blocking(old)
        if self.before_rewrite is not None:
            self.before_rewrite(old, new, conversions)
        if old.storage_id == self._kept_storage_id:
            await keep_own_snapshot(self._session, old, new)
        with (
            tables_in_use.reading_newest(self._session),
            tables_in_use.working_on(self._session, old),
        ):
            await schema_rows.rewrite_table(self._session, old, new, conversions)

    async def backfill_index(
        self, table: Table, index: Index, command: str = "CREATE INDEX"
    ) -> None:
        """Make an index's entries."""
        with (
            tables_in_use.reading_newest(self._session),
            maintaining(self._session, table),
            tables_in_use.working_on(self._session, table),
        ):
            await schema_rows.backfill_index(self._session, table, index, command)

    async def validate_check(self, table: Table, check: Check) -> None:
        """Check every row against a CHECK constraint."""
        with (
            tables_in_use.reading_newest(self._session),
            tables_in_use.working_on(self._session, table),
        ):
            await schema_rows.validate_check(self._session, table, check)

    async def any_row(self, table: Table, test: Callable[[Row, ExecutionContext], bool]) -> bool:
        """Tell whether a test holds for some row of a table."""
        with tables_in_use.reading_newest(self._session):
            return await schema_rows.any_row(self._session, table, test)

    async def validate_not_null(self, table: Table, column: Column) -> None:
        """Check that a column holds no NULL."""
        with tables_in_use.reading_newest(self._session):
            await schema_rows.validate_not_null(self._session, table, column)

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Check every row against a foreign key."""
        with tables_in_use.reading_newest(self._session):
            await schema_rows.validate_foreign_key(self._session, table, foreign_key)

    async def validate_unreferenced(self, table: Table, foreign_key: ForeignKey) -> None:
        """Check that no row refers to the partition that a key is for."""
        with tables_in_use.reading_newest(self._session):
            await referenced_rows.validate_unreferenced(self._session, table, foreign_key)

    async def output_columns(self, query: Query) -> tuple[OutputColumn, ...]:
        """Return the columns of the statement's query, which may use a program's variables."""
        plan = preparing.defining_query(self._session, query).prepared.plan
        assert plan is not None
        return plan.bound.columns

    async def run_query_into(self, query: Query, table: Table) -> int:
        """Insert a query's rows into a table just created."""
        with tables_in_use.working_on(self._session, table):
            return await schema_rows.run_query_into(
                self._session, query, table, self._check_sources
            )

    async def fill_view(self, view: Table) -> int:
        """Run a materialized view's query into its empty storage."""
        with tables_in_use.working_on(self._session, view):
            return await materialized.fill(self._session, view, self._check_sources)

    def _check_sources(self, plan: PreparedPlan) -> None:
        """Raise ``LookAgain`` if a query may no longer have the columns that were made for it."""
        if not plan.is_good_in(self._session.node.metadata.catalog, self._seen):
            raise LookAgain

    async def change_view(self, view: Table) -> None:
        """Change those rows of a materialized view that its query no longer yields so."""
        with tables_in_use.working_on(self._session, view):
            await materialized.replace_changed(self._session, view)

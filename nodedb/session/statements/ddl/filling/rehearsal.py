"""Plans an ALTER TABLE without touching rows, to learn what it would do to them.

An online rewrite rehearses its statement, fills the new storages accordingly, and plans it
again under its locks. The filled storage is used only if both plans agree (PROTOCOL rule 137).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.definitions import definitions_behind, used_oids
from nodedb.session.statements.ddl.row_steps import check_step, conversion_step, not_null_step
from nodedb.session.statements.ddl.row_work import RowWork
from nodedb.session.statements.ddl.statement_locks import NotedLocks
from nodedb.txn.rows.row_locker import not_serializable
from sql.catalog.descriptor import Sequence
from sql.catalog.lookup.row_types import types_within
from sql.catalog.tenants import tenant_key
from sql.ddl.execute import execute_ddl
from sql.ddl.partitions.links import current

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.kv.metadata.claims import Claim
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.row_steps import RowsStep
    from sql.ast.ddl import AlterTable
    from sql.ast.query import Expression
    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import Check, Column, ForeignKey, Index, Table
    from sql.types.base import SqlType


class RehearsedRows:
    """What a statement does to the rows of one table."""

    def __init__(self, source: Table) -> None:
        self.source = source
        self.form = source
        """The table whose rows the steps so far yield."""
        self.steps: list[RowsStep] = []
        self.computed: set[int] = set()

    @property
    def is_rewritten(self) -> bool:
        """Whether the rows get a new storage."""
        return self.form.storage_id != self.source.storage_id

    def expressions(self) -> list[BoundExpr]:
        """Return all that the steps evaluate."""
        return [expression for step in self.steps for expression in step.expressions]

    def yields_rows_of(self, table: Table) -> bool:
        """Tell whether the steps so far lead to a table's form."""
        form = self.form
        return (table.storage_id, len(table.columns)) == (
            form.storage_id,
            len(form.columns),
        ) and all(
            new.dropped or new.type_oid == old.type_oid
            for old, new in zip(form.columns, table.columns, strict=True)
        )


class NotedRowWork(RowWork):
    """Only notes the work on rows. A partitioned table itself has none."""

    def __init__(self, session: SessionContext) -> None:
        super().__init__(session)
        self.env = SessionDdlEnvironment(session, in_block=True)
        """Shows the definitions that the statement has planned so far."""
        self.begin_attempt()

    def begin_attempt(self) -> None:
        """Also forget the steps."""
        super().begin_attempt()
        self._rows: dict[int, RehearsedRows] = {}
        self._found = self.env.overlay.snapshot
        """The catalog with the changes of the transaction's earlier statements."""
        self._has_earlier_changes = self.env.overlay.is_changed
        self.has_foreign_key = self._is_unordered = False
        self.is_closed = False
        """The storages are swapped, so nobody would do further work that is noted."""

    def _rows_of(self, table: Table) -> RehearsedRows:
        if self.is_closed:
            raise not_serializable("update")
        rows = RehearsedRows(self._found.table(table.id) or table)
        return rows if table.partitioning is not None else self._rows.setdefault(table.id, rows)

    def _add(self, table: Table, step: RowsStep) -> RehearsedRows:
        rows = self._rows_of(table)
        self._is_unordered |= table.partitioning is None and not rows.yields_rows_of(table)
        rows.steps.append(step)
        return rows

    async def rewrite_table(
        self, old: Table, new: Table, conversions: Mapping[int, Expression]
    ) -> None:
        """Note the conversion."""
        rows = self._add(old, conversion_step(self.env.catalog, old, new, conversions))
        rows.computed.update(conversions, range(len(old.columns), len(new.columns)))
        rows.form = new

    async def require_room(self, table: Table, home: int) -> None:
        """Leave it to the fill, which asks for all its tables together."""

    async def validate_check(self, table: Table, check: Check) -> None:
        """Note the check."""
        self._add(table, check_step(self.env.catalog, table, check))

    async def validate_not_null(self, table: Table, column: Column) -> None:
        """Note the check."""
        self._add(table, not_null_step(self.env.catalog, table, column))

    async def backfill_index(self, table: Table, index: Index, command: str = "") -> None:
        """Leave it to the fill, which makes all indexes of the table."""
        del index, command
        self._rows_of(table)

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Note work that no fill does."""
        del table, foreign_key
        self.has_foreign_key = True

    validate_unreferenced = validate_foreign_key

    def rewrites(self) -> list[RehearsedRows]:
        """Return the work on the tables that get a new storage, in the order of their ids."""
        return [rows for _, rows in sorted(self._rows.items()) if rows.is_rewritten]

    def planned(self, rows: RehearsedRows) -> Table:
        """Return a table as the statement leaves it."""
        return current(self.env, rows.source.id)

    def has_other_work(self) -> bool:
        """Tell whether something has to be done to rows that is no step of a rewrite."""
        return self._is_unordered or not all(
            rows.is_rewritten and rows.yields_rows_of(self.planned(rows))
            for rows in self._rows.values()
        )

    def computed_types(self, rows: RehearsedRows) -> list[SqlType]:
        """Return the types of the columns that get new values, and the types within those."""
        computed = (c for c in self.planned(rows).visible_columns if c.position in rows.computed)
        return [each for c in computed for each in types_within(self.env.catalog, c.type)]

    def sequences(self, *, are_new: bool) -> list[Sequence]:
        """Return those that the statement has created, or else those that have been changed."""
        overlay = self.env.overlay
        found = [s for s in map(overlay.get, sorted(overlay.changed_ids())) if type(s) is Sequence]
        if are_new:
            return [each for each in found if self._found.get(each.id) is None]
        return [each for each in found if not overlay.has_created(each.id)]

    def outline(self) -> object:
        """Return all that the contents of the new storages depend on."""
        tables: list[object] = []
        used: list[int] = []
        for rows in self.rewrites():
            table = self.planned(rows)
            used += used_oids(rows.expressions())
            used += (need.on for index in table.indexes for need in index.needs_of_keys)
            used += (each.oid for each in self.computed_types(rows))
            columns = [
                (c.type_oid, c.typmod, c.collation, c.layouts, c.dropped) for c in table.columns
            ]
            indexes = [
                replace(index, id=0, constraint_id=0, parent_oid=0, name="")
                for index in table.indexes
            ]
            layout = table.id, table.home, table.clustering_key, tenant_key(table)
            tables.append((layout, columns, indexes, len(rows.steps)))
        catalogs = [self.env.overlay.base, *([self._found] if self._has_earlier_changes else ())]
        database_id = self.env.catalog.database_id
        return tables, used, [definitions_behind(c.within(database_id), used) for c in catalogs]


class AlterRehearsal(NotedRowWork):
    """It takes no locks either, but notes them as ``claims``. The caller undoes its changes."""

    def __init__(self, session: SessionContext) -> None:
        super().__init__(session)
        self.claims: list[Claim] = []

    async def plan(self, statement: AlterTable) -> None:
        """Plan a statement into the overlay, without notices."""
        locks = NotedLocks(self._session)
        env = SessionDdlEnvironment(self._session, in_block=True, locks=locks, rows=self)
        env.is_quiet = True
        await execute_ddl(statement, env)
        self.claims += locks.claims

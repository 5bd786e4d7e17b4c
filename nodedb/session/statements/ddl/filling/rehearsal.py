"""Plans an ALTER TABLE without touching rows, to learn what it would do to them.

An online rewrite rehearses its statement, fills the new storage accordingly, and plans it
again under its locks. The filled storage is used only if both plans agree (PROTOCOL rule 137).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.definitions import definitions_behind, used_oids
from nodedb.session.statements.ddl.row_steps import check_step, conversion_step, not_null_step
from nodedb.txn.rows.row_view import not_serializable
from sql.catalog.descriptor import Sequence
from sql.catalog.key_changes import with_trusted_indexes
from sql.catalog.row_types import types_within
from sql.ddl.alter_table.row_changes import tables_indexed_by
from sql.ddl.expressions.type_use import columns_holding, type_defined_by
from sql.planner.walk import called_functions

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from nodedb.kv.metadata.claims import Claim
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.row_steps import RowsStep
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Check, Column, ForeignKey, Index, Table
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.types.base import Row

_GENERATORS: Final = frozenset(
    (
        *("nextval", "clock_timestamp", "random", "random_normal"),
        *("gen_random_uuid", "uuidv4", "uuidv7"),
    )
)
"""Volatile built-in functions that may run once more for a row that changes."""


class NotedRowWork(SessionDdlEnvironment):
    """An environment that only notes the work on the rows of ``source``, as ``steps``."""

    def __init__(self, session: SessionContext, source: Table) -> None:
        super().__init__(session, in_block=False)
        self.source = source
        self.begin_attempt()

    def begin_attempt(self) -> None:
        """Also forget the steps."""
        super().begin_attempt()
        self.steps: list[RowsStep] = []
        self._form = self.source
        """The table whose rows the steps so far yield."""
        self._computed: set[int] = set()
        self._has_other_work = False
        self.is_closed = False
        """The storages are swapped, so nobody would do further work that is noted."""

    def _add(self, table: Table, step: RowsStep) -> None:
        if self.is_closed:
            raise not_serializable("update")
        self._has_other_work |= not self._yields_rows_of(table)
        self.steps.append(step)

    def _yields_rows_of(self, table: Table) -> bool:
        form = self._form
        return (table.storage_id, len(table.columns)) == (
            form.storage_id,
            len(form.columns),
        ) and all(
            new.dropped or new.type_oid == old.type_oid
            for old, new in zip(form.columns, table.columns, strict=True)
        )

    async def rewrite_table(
        self, old: Table, new: Table, conversions: Mapping[int, Expression]
    ) -> None:
        """Note the conversion."""
        self._add(old, conversion_step(self.catalog, old, new, conversions))
        self._computed.update(conversions, range(len(old.columns), len(new.columns)))
        self._form = new

    async def validate_check(self, table: Table, check: Check) -> None:
        """Note the check."""
        self._add(table, check_step(self.catalog, table, check))

    async def validate_not_null(self, table: Table, column: Column) -> None:
        """Note the check."""
        self._add(table, not_null_step(self.catalog, table, column))

    async def backfill_index(self, table: Table, index: Index, command: str = "") -> None:
        """Leave it to the fill, which makes all indexes of the table."""
        del index, command
        self._has_other_work |= table.id != self.source.id

    async def any_row(self, table: Table, test: Callable[[Row, ExecutionContext], bool]) -> bool:
        """Note work that no fill does."""
        del table, test
        self._has_other_work = True
        return False

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Note work that no fill does."""
        del table, foreign_key
        self._has_other_work = True

    validate_unreferenced = validate_foreign_key

    def sequences(self, *, are_new: bool) -> list[Sequence]:
        """Return those that the statement has created, or else those that it has changed."""
        overlay = self.overlay
        found = map(overlay.get, sorted(overlay.changed_ids()))
        return [
            s for s in found if isinstance(s, Sequence) and overlay.has_created(s.id) == are_new
        ]

    def outline(self) -> object:
        """Return all that the new storage's contents depend on; None if no fill can make them."""
        snapshot = self.overlay.snapshot
        table = snapshot.table(self.source.id)
        if table is None or table.storage_id == self.source.storage_id:
            return None
        if self._has_other_work or not self._yields_rows_of(table):
            return None
        functions = [f for s in self.steps for e in s.expressions for f in called_functions(e)]
        computed = (c for c in table.visible_columns if c.position in self._computed)
        types = [each for c in computed for each in types_within(self.catalog, c.type)]
        if not (
            self._are_repeatable(functions)
            and all(each.kind != "d" for each in types)  # A domain's checks may call anything.
            and self._has_plain_keys(table)
        ):
            return None
        used = [oid for step in self.steps for oid in used_oids(step.expressions)]
        used += (need.on for index in table.indexes for need in index.needs_of_keys)
        used += (each.oid for each in types)
        return (
            [(c.type_oid, c.typmod, c.collation, c.layouts, c.dropped) for c in table.columns],
            (table.clustering_key, table.distribute_by, len(self.steps)),
            [replace(index, id=0, constraint_id=0, name="") for index in table.indexes],
            used,
            definitions_behind(self.overlay.base.within(self.catalog.database_id), used),
        )

    def _are_repeatable(self, functions: list[Function]) -> bool:
        """Tell whether functions may run at any time, and more than once for a row."""
        if self.sequences(are_new=False) and any(each.name == "nextval" for each in functions):
            return False  # It might draw from a copy, beside the writers.
        return all(
            each.volatility == "immutable"
            or (each.call is None and (each.volatility == "stable" or each.name in _GENERATORS))
            for each in functions
        )

    def _has_plain_keys(self, table: Table) -> bool:
        """Tell whether equal keys are all that indexes forbid, and no second rewrite follows."""
        row_type = type_defined_by(table)
        return (
            table.home == self.source.home
            and with_trusted_indexes(table) is table
            and not any(i.deferrable or i.operators or i.state != "public" for i in table.indexes)
            and not columns_holding(self, row_type)
            and not any(tables_indexed_by(self, table))
        )


class AlterRehearsal(NotedRowWork):
    """It takes no locks either, but notes them as ``claims``. The caller undoes its changes."""

    def __init__(self, session: SessionContext, source: Table) -> None:
        super().__init__(session, source)
        self.is_quiet = True
        self.claims: list[Claim] = []

    async def lock_early(self, wanted: list[Claim]) -> None:
        """Leave all to ``lock``."""

    async def lock(self, claim: Claim) -> None:
        """Note a lock."""
        self.claims.append(claim)

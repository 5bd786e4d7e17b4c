"""A table's descriptor while a statement changes it, and the work on rows that follows.

``TableEditor`` is shared by CREATE TABLE and ALTER TABLE: columns and constraints are added to
``table`` first, then ``store`` puts the descriptor and runs what the rows need, once: a rewrite, or
index backfills and validations.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.ast.query import StringLiteral
from sql.ast.walk import walk
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.catalog.listed.made_up_names import choose_name
from sql.catalog.listed.not_nulls import implied_not_null, listed_not_nulls, position_named
from sql.catalog.snapshot import constraint_names
from sql.catalog.tenants import tenant_key
from sql.ddl.distribution.distribution_key import with_distribution_key
from sql.ddl.distribution.row_layout import placed_index
from sql.ddl.distribution.succession import ValueChange, clear_unless_kept, rewritten
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.ddl.expressions.virtual_columns import refuse_virtual_index
from sql.ddl.keys.key_collations import ordered_index, with_key_version
from sql.ddl.naming.objects import is_relation_name_taken, split_name
from sql.errors import SUCCESS, DuplicateObject, FeatureNotSupported, UndefinedColumn

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.base import NotNull
    from sql.catalog.descriptor import Check, Column, ForeignKey, Index, Table
    from sql.ddl.environment import DdlEnvironment


class TableEditor:
    """One table under change; ``old`` is None for a new one."""

    def __init__(self, env: DdlEnvironment, table: Table, old: Table | None = None) -> None:
        self.env = env
        self.table = table
        self.old = old
        self.conversions: dict[int, Expression] = {}
        self.value_changes: dict[int, ValueChange] = {}
        self.needs_rewrite = False
        self._not_nulls: list[int] = []
        self._checks: list[int] = []
        self._indexes: list[int] = []
        self._rebuilt: list[Index] = []
        self._foreign_keys: list[int] = []

    def change(self, **fields: object) -> None:
        """Replace fields of the descriptor."""
        self.table = msgspec.structs.replace(self.table, **fields)

    def column(self, name: str) -> Column:
        """Find a live column; UndefinedColumn (42703)."""
        found = self.table.column_by_name.get(name)
        if found is None and name in SYSTEM_COLUMNS:
            raise FeatureNotSupported(f'cannot alter system column "{name}"')
        if found is None:
            raise UndefinedColumn(f'column "{name}" of relation "{self.table.name}" does not exist')
        return found

    def change_column(self, position: int, **fields: object) -> Column:
        """Replace fields of a column."""
        columns = list(self.table.columns)
        columns[position] = msgspec.structs.replace(columns[position], **fields)
        self.change(columns=tuple(columns))
        return columns[position]

    def let_name_itself(self, expression: Expression) -> None:
        """Put a new table ahead of time if an expression of it may have its name as a constant."""
        names = (node.value for node in walk(expression) if isinstance(node, StringLiteral))
        if self.old is None and any(split_name(name)[-1] == self.table.name for name in names):
            bare = {"indexes": (), "checks": (), "foreign_keys": (), "primary_name": ""}
            self.env.overlay.put(msgspec.structs.replace(self.table, **bare))

    def note_sequence(self, name: str, column: Column) -> None:
        """Send a DEBUG notice about a sequence that comes with a column."""
        command = "CREATE TABLE" if self.old is None else "ALTER TABLE"
        self._debug(
            f'{command} will create implicit sequence "{name}" '
            f'for serial column "{self.table.name}.{column.name}"'
        )

    def note_index(self, name: str, constraint_kind: str) -> None:
        """Send a DEBUG notice about an index that comes with a constraint."""
        command = "CREATE TABLE /" if self.old is None else "ALTER TABLE / ADD"
        self._debug(
            f'{command} {constraint_kind} will create implicit index "{name}" '
            f'for table "{self.table.name}"'
        )

    def _debug(self, message: str) -> None:
        self.env.notice("DEBUG", SUCCESS, message)

    def is_name_taken(self, name: str) -> bool:
        """Tell whether a relation or index of this name is in the table's schema."""
        table = self.table
        own = {table.name, table.primary_name, *(index.name for index in table.indexes)}
        return name in own or is_relation_name_taken(self.env, table.schema_id, name)

    def choose_relation_name(self, column_names: str, label: str, *, constraint: bool) -> str:
        """Make up the name of an index or sequence of this table."""
        return choose_name(
            self.table.name,
            column_names,
            label,
            lambda name: self.is_name_taken(name) or (constraint and self.is_constraint(name)),
        )

    def choose_constraint_name(self, column_names: str, label: str) -> str:
        """Make up the name of a check or foreign key."""
        return choose_name(self.table.name, column_names, label, self.is_constraint)

    def is_constraint(self, name: str) -> bool:
        """Tell whether a constraint of this name is in the table's schema."""
        snapshot = self.env.overlay.snapshot
        is_taken = snapshot.has_constraint(self.table.schema_id, name)
        return is_taken or name in constraint_names(self.table)

    def require_free_constraint(self, name: str) -> None:
        """DuplicateObject (42710) if the table has a constraint of this name."""
        not_nulls = listed_not_nulls(self.table, self.env.catalog.postgres)
        if name in constraint_names(self.table) or position_named(not_nulls, name) is not None:
            raise DuplicateObject(
                f'constraint "{name}" for relation "{self.table.name}" already exists'
            )

    def add_check(self, check: Check) -> None:
        """Add a check; existing rows are validated unless it is NOT VALID."""
        self.change(checks=(*self.table.checks, check))
        if check.validated:
            self._checks.append(check.id)

    def change_check(self, check: Check, **fields: object) -> None:
        """Replace fields of a check."""
        changed = msgspec.structs.replace(check, **fields)
        self.change(checks=tuple(changed if c.id == check.id else c for c in self.table.checks))

    def validate_check(self, check: Check) -> None:
        """Make a NOT VALID check valid, and have the rows validated."""
        self.change_check(check, validated=True)
        self._checks.append(check.id)

    def add_index(self, index: Index, *, fill: bool = True) -> None:
        """Add an index under the table's next index id, with entries for the rows there are."""
        refuse_virtual_index(self.table, index)
        index = with_key_version(self.env, ordered_index(self.env, self.table, index))
        index = placed_index(self.table, index)
        self.change(
            indexes=(*self.table.indexes, index), next_index_id=self.table.next_index_id + 1
        )
        if fill:
            self._indexes.append(index.index_id)

    def rebuild_index(self, old: Index, new: Index) -> None:
        """Replace an index by one whose entries look different."""
        new = msgspec.structs.replace(new, index_id=self.table.next_index_id)
        new = placed_index(self.table, with_key_version(self.env, new))
        self.change(
            indexes=tuple(new if index is old else index for index in self.table.indexes),
            next_index_id=self.table.next_index_id + 1,
        )
        self._indexes.append(new.index_id)
        self._rebuilt.append(old)

    def follow_distribution_key(self) -> None:
        """Have ``distribute_by`` follow a change of the primary key or of one of its columns."""
        before = tenant_key(self.table)
        self.table = with_distribution_key(self.env, self.table)
        self.needs_rewrite |= tenant_key(self.table) != before

    def add_foreign_key(self, key: ForeignKey) -> None:
        """Add a foreign key and tell the referenced table of it."""
        self.change(foreign_keys=(*self.table.foreign_keys, key))
        if key.referenced_table_id == self.table.id:
            self.change(referenced_by=add_id(self.table.referenced_by, self.table.id))
        if key.validated and not key.only_acts and self.table.partitioning is None:
            self._foreign_keys.append(key.id)

    def validate_checks(self) -> None:
        """Have the checks validated that a column's collation may decide."""
        self._checks += (check.id for check in self.table.checks if check.validated)

    def put_not_null(self, position: int, constraint: NotNull) -> None:
        """Add or change a NOT NULL constraint; the rows are validated if it becomes valid."""
        column = self.table.columns[position]
        is_new = self.old is not None and position >= len(self.old.columns)
        if constraint.validated and not (column.not_null or (is_new and column.missing_value)):
            self._not_nulls.append(position)
        is_stored = constraint != implied_not_null(self.table, position)
        self.change_column(
            position,
            not_null=constraint.validated,
            not_null_constraint=constraint if is_stored else None,
        )

    def validate_virtual(self, column: Column) -> None:
        """Have the constraints validated that the new values of a virtual column may violate."""
        self.validate_checks()
        if column.not_null:
            self._not_nulls.append(column.position)

    def convert(
        self, position: int, expression: Expression, change: ValueChange = ValueChange.OTHER
    ) -> None:
        """Have a column rewritten by an expression over the old row; DEFAULT generates it."""
        self.conversions[position] = expression
        self.value_changes[position] = max(change, self.value_changes.get(position, change))
        self.needs_rewrite = True

    async def store(self) -> None:
        """Put the descriptor, tell the referenced tables, then bring the rows in line."""
        old = self.old
        await self._lock_referenced()
        if old is not None and old.foreign is None and self.needs_rewrite:
            self.change(storage_id=self.env.overlay.allocate_id())
            for column in old.columns:
                if column.missing_value:
                    self.change_column(column.position, missing_value=b"")
            self.table = rewritten(self.env, old, self.table, self.value_changes)
        if self.table != old:
            self.env.overlay.put(self.table)
        self._link_referenced()
        if old is None or old.foreign is not None:
            return
        table = self.table
        # Tools that review migrations learn from these messages what a statement costs.
        if self.needs_rewrite:
            self._debug(f'rewriting table "{table.name}"')
            await self.env.rows.rewrite_table(old, table, self.conversions)
            await clear_unless_kept(self.env.storage, old, table)
        elif self._not_nulls or self._checks:
            self._debug(f'verifying table "{table.name}"')
        for position in self._not_nulls:
            if not table.columns[position].dropped:
                await self.env.rows.validate_not_null(table, table.columns[position])
        for check in table.checks:
            if check.id in self._checks:
                await self.env.rows.validate_check(table, check)
        for index in table.indexes:
            if index.index_id in self._indexes and not self.needs_rewrite:
                self._debug(f'building index "{index.name}" on table "{table.name}" serially')
                await self.env.rows.backfill_index(table, index)
        for index in self._rebuilt if not self.needs_rewrite else ():
            await self.env.storage.drop_index_entries(table, index)
        for key in table.foreign_keys:
            if key.id in self._foreign_keys:
                self._debug(f'validating foreign key constraint "{key.name}"')
                await self.env.rows.validate_foreign_key(table, key)

    async def _lock_referenced(self) -> None:
        """Lock the tables that new foreign keys refer to: their writers must know of the keys."""
        known = set() if self.old is None else {key.id for key in self.old.foreign_keys}
        for key in self.table.foreign_keys:
            snapshot = self.env.overlay.snapshot
            referenced = None if key.id in known else snapshot.table(key.referenced_table_id)
            for each in () if referenced is None else partition_tree_of(snapshot, referenced):
                if each.id != self.table.id:
                    await self.env.locks.lock_table(each.id, "share row exclusive")

    def _link_referenced(self) -> None:
        for key in self.table.foreign_keys:
            if key.referenced_table_id == self.table.id:
                continue
            other = self.env.overlay.snapshot.table(key.referenced_table_id)
            assert other is not None, key
            if self.table.id not in other.referenced_by:
                self.env.overlay.put(
                    msgspec.structs.replace(
                        other, referenced_by=add_id(other.referenced_by, self.table.id)
                    )
                )


def add_id(ids: tuple[int, ...], new: int) -> tuple[int, ...]:
    """Return sorted ids with one more."""
    return tuple(sorted({*ids, new}))

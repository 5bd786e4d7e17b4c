"""A table becomes a partition: what it takes from its parent, and its entry there.

Source: PostgreSQL docs, "CREATE TABLE" (PARTITION OF), "Table Partitioning".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.ddl import ColumnDefinition
from sql.ast.query import Not
from sql.catalog.descriptor import is_plain_table
from sql.catalog.descriptors.table_methods import HEAP_OID
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION
from sql.ddl.distribution.distribution import displaces_tenant
from sql.ddl.distribution.distribution_key import options_by_present_names
from sql.ddl.naming.objects import find_any, require_owner, undefined
from sql.ddl.partitions.entries import NewBound
from sql.ddl.partitions.keys import lock_key_ends, partition_attached
from sql.ddl.partitions.links import current, lock_default
from sql.ddl.partitions.rows import DEFAULT_PARTITION, require_rows
from sql.ddl.partitions.triggers import inherit_triggers
from sql.ddl.tables.columns import analyze_definition, bind_default, set_generated
from sql.ddl.tables.inheritance import Heritage
from sql.errors import (
    DuplicateColumn,
    FeatureNotSupported,
    InvalidObjectDefinition,
    UndefinedColumn,
    WrongObjectType,
)
from sql.functions.definitions.partition_constraints import bound_terms, conjunction
from sql.functions.partition_bounds import bounds_of
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import CreateTable, TableConstraint
    from sql.ast.partitions import PartitionOf
    from sql.catalog.base import NotNull
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.partitions import PartitionEntry
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.tables.editor import TableEditor


class NewPartition:
    """CREATE TABLE ... PARTITION OF: ``begin``, the table's own elements, ``finish``."""

    def __init__(self, editor: TableEditor, clause: PartitionOf) -> None:
        self._editor = editor
        self._env = editor.env
        self._clause = clause
        self._entry: PartitionEntry | None = None
        self.not_nulls: list[tuple[str, NotNull]] = []
        """What the options of its columns declare."""

    async def begin(self, statement: CreateTable) -> list[TableConstraint]:
        """Give the table its parent's columns and checks; return the columns' own constraints."""
        editor, env = self._editor, self._env
        parent = await self._parent()
        Heritage(editor).take(parent)
        editor.change(is_partition=True)
        if parent.method_id and not statement.method and editor.table.foreign is None:
            is_plain_heap = parent.method_id == HEAP_OID and statement.partition_by is None
            editor.change(method_id=0 if is_plain_heap else parent.method_id)
        spread = dict(options_by_present_names(parent)).get(DISTRIBUTE_BY)
        own = editor.table.options
        if displaces_tenant(dict(own).get(DISTRIBUTION, ""), parent):
            spread = None
        if spread and editor.table.foreign is None and DISTRIBUTE_BY not in dict(own):
            editor.change(options=(*own, (DISTRIBUTE_BY, spread)))
        constraints = self._column_options(statement)
        if parent.partitioning is None:
            raise InvalidObjectDefinition(f'"{parent.name}" is not partitioned')
        bound = NewBound(env, parent, self._clause.bound)
        self._entry = await bound.entry(editor.table.id)
        bound.require_room(self._entry, editor.table.name)
        return constraints

    async def _parent(self) -> Table:
        env, name, table = self._env, self._clause.parent, self._editor.table
        parent = find_any(env, name)
        if parent is None:
            raise undefined(env, name)
        if not is_plain_table(parent):
            raise WrongObjectType(
                f'inherited relation "{name.name}" is not a table or foreign table'
            )
        require_owner(env, parent)
        await lock_key_ends(env, parent, stops_readers=True)
        await env.locks.lock_table(parent.id, "access exclusive")
        env.locks.require_unused(parent, "CREATE TABLE .. PARTITION OF")
        require_same_lifetime(table, parent, "create")
        return parent

    def _column_options(self, statement: CreateTable) -> list[TableConstraint]:
        editor = self._editor
        constraints: list[TableConstraint] = []
        seen: set[str] = set()
        for element in statement.elements:
            if not isinstance(element, ColumnDefinition):
                continue
            if element.name in seen:
                raise DuplicateColumn(f'column "{element.name}" specified more than once')
            seen.add(element.name)
            column = editor.table.column_by_name.get(element.name)
            if column is None:
                raise UndefinedColumn(f'column "{element.name}" does not exist')
            given = column.type, column.typmod
            own = analyze_definition(self._env, element, editor.table.name, given)
            if own.identity:
                raise FeatureNotSupported("identity columns are not supported on partitions")
            if own.generated or Change.GENERATED_AS_PARENT in self._env.catalog.postgres.changes:
                Heritage(editor).override(column, own)
            if own.generated is not None:
                set_generated(editor, column.position, own.generated)
            if own.not_null_constraint is not None:
                self.not_nulls.append((column.name, own.not_null_constraint))
            if own.default is not None and column.generated is None:
                default = bind_default(editor, column, own.default)
                editor.change_column(column.position, default=default)
            constraints += own.table_constraints
        return constraints

    async def finish(self) -> None:
        """Enter the stored table in its parent."""
        assert self._entry is not None
        await join_parent(self._env, self._editor.table.parent_ids[0], self._entry, is_new=True)


def require_same_lifetime(table: Table, parent: Table, verb: str) -> None:
    """Raise WrongObjectType (42809) unless both are permanent, or temporary in one session."""
    if table.temporary_session == parent.temporary_session:
        return
    if table.temporary_session and parent.temporary_session:
        raise WrongObjectType(
            f"cannot {verb} as partition of temporary relation of another session"
        )
    own, other = (
        ("temporary", "permanent") if table.temporary_session else ("permanent", "temporary")
    )
    raise WrongObjectType(
        f'cannot {verb} a {own} relation as partition of {other} relation "{parent.name}"'
    )


async def join_parent(
    env: DdlEnvironment, parent_id: int, entry: PartitionEntry, *, is_new: bool
) -> None:
    """Enter a partition, new or attached, in its parent; its own descriptor is stored already."""
    parent = current(env, parent_id)
    assert parent.partitioning is not None
    if default_id := bounds_of(env.catalog, parent).default_id:
        await lock_default(env, parent)
        taken = conjunction(bound_terms(env.catalog, parent, entry))
        default = current(env, default_id)
        await require_rows(env, default, Not(taken), DEFAULT_PARTITION, default.name * is_new)
    await inherit_triggers(env, parent, entry.table_id)
    entries = (*parent.partitioning.partitions, entry)
    env.overlay.put(replace(parent, partitioning=replace(parent.partitioning, partitions=entries)))
    await partition_attached(env, entry.table_id, is_new=is_new)

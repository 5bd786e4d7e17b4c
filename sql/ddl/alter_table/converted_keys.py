"""Foreign keys are validated again when ALTER COLUMN ... TYPE has changed values at either end."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import ColumnRef, TypeCast
from sql.catalog.inheritance.derived_keys import all_derived, declared_key
from sql.ddl.naming.types import resolve_type
from sql.ddl.partitions.derived_keys import lock_partition_tree
from sql.ddl.partitions.links import current
from sql.types.catalog import INT2, INT4, INT8

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from sql.catalog.descriptor import ForeignKey, Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.tables.editor import TableEditor


def changed_values(editor: TableEditor) -> list[int]:
    """Return the converted positions, without those that only hold integers of another width."""
    return [position for position in editor.conversions if not _keeps_numbers(editor, position)]


def _keeps_numbers(editor: TableEditor, position: int) -> bool:
    if editor.old is None or position >= len(editor.old.columns):
        return False
    old, new = editor.old.columns[position], editor.table.columns[position]
    if old.type not in (INT2, INT4, INT8) or new.type not in (INT2, INT4, INT8):
        return False
    using = editor.conversions[position]
    # Migration tools write USING id::bigint.
    if (
        isinstance(using, TypeCast)
        and resolve_type(editor.env.catalog, using.type_name)[0] is new.type
    ):
        using = using.operand
    return isinstance(using, ColumnRef) and using.parts == (old.name,)


async def validate_converted(env: DdlEnvironment, converted: Mapping[int, Collection[int]]) -> None:
    """Check the keys over some positions, by table id; ForeignKeyViolation (23503)."""
    snapshot = env.overlay.snapshot
    declared = {
        key.id: (holder, key)
        for table_id, positions in converted.items()
        for found in _keys_over(env, current(env, table_id), set(positions))
        for holder, key in [declared_key(snapshot, *found)]
    }
    for holder, key in declared.values():
        if not key.validated:
            continue
        for table_id in (holder.id, key.referenced_table_id):
            await lock_partition_tree(env, table_id, "share row exclusive")
        for table, each in ((holder, key), *all_derived(snapshot, holder, key)):
            if table.partitioning is None and not each.only_acts:
                await env.rows.validate_foreign_key(table, each)


def _keys_over(
    env: DdlCatalog, table: Table, positions: set[int]
) -> Iterator[tuple[Table, ForeignKey]]:
    yield from ((table, key) for key in table.foreign_keys if positions.intersection(key.columns))
    for holder in (current(env, number) for number in table.referenced_by):
        for key in holder.foreign_keys:
            if key.referenced_table_id == table.id and positions & set(key.referenced_columns):
                yield holder, key

"""Foreign keys and parent links between a restored table and tables that are not restored.

Those have lived on, so a link is not copied: it is taken out of the descriptor and said again as a
statement, which finds its ends by name and checks them as for any client.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from sql.ast.ddl import AddConstraint, AlterTable, ForeignKeyConstraint
from sql.ast.partitions import AttachPartition, BoundSpec
from sql.ast.query import ColumnRef, NullLiteral, QualifiedName, StringLiteral
from sql.ast.table_settings import SetParent
from sql.catalog.inheritance.derived_keys import declared_key
from sql.catalog.listed.not_nulls import with_not_nulls

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.ast.query import Expression
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.catalog.descriptors.partitions import RangeEnd
    from sql.catalog.snapshot import CatalogSnapshot


class TableLink(NamedTuple):
    """A statement that ties ``table`` to ``other``, both as the backup has them."""

    table: Table
    other: Table
    statement: AlterTable | AttachPartition
    key: ForeignKey | None = None


def unlinked(saved: CatalogSnapshot, table: Table, together: Collection[int]) -> Table:
    """Return a table that knows no others than those that are restored ``together`` with it."""

    def stays(holder: Table, key: ForeignKey) -> bool:
        owner, declared = declared_key(saved, holder, key)
        ends = owner.id, declared.referenced_table_id, key.referenced_table_id
        return all(end in together for end in ends)

    def refers(holder: Table | None) -> bool:
        if holder is None or holder.id not in together:
            return False
        keys = holder.foreign_keys
        return any(key.referenced_table_id == table.id and stays(holder, key) for key in keys)

    keys = tuple(key for key in table.foreign_keys if stays(table, key))
    holders = tuple(each for each in table.referenced_by if refers(saved.table(each)))
    known = {
        key.id for each in filter(None, map(saved.table, holders)) for key in each.foreign_keys
    }
    known.update(key.id for key in keys)
    changed = replace(
        table,
        foreign_keys=keys,
        referenced_by=holders,
        disabled_keys=tuple(each for each in table.disabled_keys if each in known),
        inheritor_ids=tuple(each for each in table.inheritor_ids if each in together),
        partitioning=table.partitioning and replace(table.partitioning, detaching=None),
    )
    is_pending = table.is_partition and table.id not in _parent(saved, table).child_ids
    if is_pending or any(each not in together for each in table.parent_ids):
        return _disowned(saved, changed, () if is_pending else together)
    return changed


def _parent(saved: CatalogSnapshot, table: Table) -> Table:
    parent = saved.table(table.parent_ids[0])
    assert parent is not None, table.name
    return parent


def _disowned(saved: CatalogSnapshot, table: Table, together: Collection[int]) -> Table:
    """Return a table that has as its own what it had from parents which do not come with it."""
    parents = [p for p in map(saved.table, table.parent_ids) if p and p.id in together]
    columns = []
    for column in table.columns:
        count = sum(column.name in parent.column_by_name for parent in parents)
        count = min(count, column.inherited)
        columns.append(replace(column, inherited=count, is_local=column.is_local or not count))
    checks = []
    for check in table.checks:
        count = sum(c.name == check.name and not c.no_inherit for p in parents for c in p.checks)
        checks.append(replace(check, inherited=count, is_local=check.is_local or not count))
    return replace(
        table,
        columns=tuple(columns),
        checks=tuple(checks),
        indexes=tuple(replace(index, parent_oid=0) for index in table.indexes),
        triggers=tuple(trigger for trigger in table.triggers if not trigger.parent_id),
        primary_parent_oid=0,
        parent_ids=tuple(parent.id for parent in parents),
        is_partition=False,
    )


def key_link(saved: CatalogSnapshot, table: Table, key: ForeignKey, other: Table) -> TableLink:
    """Return the link of a declared foreign key; the tables have the names that they will have."""

    def names(of: Table, positions: tuple[int, ...]) -> tuple[str, ...]:
        return tuple(of.columns[position].name for position in positions)

    constraint = ForeignKeyConstraint(
        referenced_table=qualified_name(saved, other),
        referenced_columns=names(other, key.referenced_columns),
        columns=names(table, key.columns),
        name=key.name,
        match="full" if key.match_full else "simple",
        on_delete=key.on_delete,
        on_delete_columns=names(table, key.on_delete_columns),
        on_update=key.on_update,
        deferrable=key.deferrable,
        initially_deferred=key.initially_deferred,
        not_valid=not key.validated,
        enforced=key.enforced,
    )
    statement = AlterTable(qualified_name(saved, table), (AddConstraint(constraint),))
    return TableLink(table, other, statement, key)


def parent_link(saved: CatalogSnapshot, table: Table, parent: Table) -> TableLink:
    """Return the link of a partition or a child table to a parent."""
    own, above = qualified_name(saved, table), qualified_name(saved, parent)
    if parent.partitioning is None:
        return TableLink(table, parent, AlterTable(own, (SetParent(above, is_added=True),)))
    entry = next(each for each in parent.partitioning.partitions if each.table_id == table.id)
    bound = BoundSpec(
        strategy="default" if entry.is_default else parent.partitioning.strategy,
        values=tuple(NullLiteral() if v is None else StringLiteral(v) for v in entry.values),
        lower=tuple(map(_range_end, entry.lower)),
        upper=tuple(map(_range_end, entry.upper)),
        modulus=entry.modulus,
        remainder=entry.remainder,
    )
    return TableLink(table, parent, AttachPartition(above, own, bound))


def as_inherited(saved: CatalogSnapshot, link: TableLink, table: Table) -> Table:
    """Return a table that has its parent again, owning no more of its parts than it did."""
    old = saved.table(link.table.id)
    assert old is not None, table.name
    columns = {column.name for column in old.columns if not column.is_local}
    checks = {check.name for check in old.checks if not check.is_local}
    table = with_not_nulls(table, {each.position: each.not_null_constraint for each in old.columns})
    return replace(
        table,
        columns=tuple(
            replace(each, is_local=False) if each.inherited and each.name in columns else each
            for each in table.columns
        ),
        checks=tuple(
            replace(each, is_local=False) if each.inherited and each.name in checks else each
            for each in table.checks
        ),
    )


def _range_end(end: RangeEnd) -> Expression:
    if isinstance(end, str):
        return StringLiteral(end)
    return ColumnRef(("minvalue" if end < 0 else "maxvalue",))


def qualified_name(saved: CatalogSnapshot, table: Table) -> QualifiedName:
    """Return a table's name with its schema's."""
    schema = saved.get(table.schema_id)
    assert schema is not None, table.name
    return QualifiedName(table.name, schema.name)

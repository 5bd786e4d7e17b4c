"""The layout of a storage that DDL has replaced (PROTOCOL rule 159, ADR 0162).

Such a storage is read under the table's present definition. That works because a column keeps its
position for good, and a stored row has all its values, those of its key too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import ColumnRef, TypeCast, TypeName
from sql.catalog.descriptor import Column, FormerRows, FormerStorage
from sql.catalog.key_orders import column_equality
from sql.catalog.key_versions.key_changes import has_entries, has_outdated_primary_key
from sql.catalog.keys import identity_index, key_index_id, row_identity
from sql.catalog.tenants import (
    clustered_by,
    tenant_key,
    with_indexed_primary,
    with_primary_as_index,
)
from sql.catalog.trees import tree_needs
from sql.types.catalog import INT2, INT4, INT8, TEXT, VARCHAR

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table

_SAME_KEYS: Final = {INT2: INT8, INT4: INT8, VARCHAR: TEXT}
_NO_KEY: Final = "former key"
_STORED_ZERO: Final = b"\x91\x00"


def as_former(table: Table, successor_id: int) -> FormerStorage:
    """Return what has to be remembered of a table's present storage."""
    following = tuple(index.index_id for index in table.indexes if index.follows_tenant)
    place = table.storage_id, table.home, table.distribute_by
    return FormerStorage(
        *place, successor_id, key_index_id(table), following, None, table.nullable_tenant
    )


def distributed_as(table: Table, former: FormerStorage) -> Table:
    """Return a table as it was stored before changes of its distribution alone."""
    old = clustered_by(table, tenant_key(former))
    if (index := identity_index(old)) is not None and index.index_id != former.key_index_id:
        # The index that the key had then is gone, and with it the order of its entries.
        old = with_primary_as_index(old, replace(index, state="invisible"))
    indexes = (
        replace(i, follows_tenant=i.index_id in former.tenant_index_ids) for i in old.indexes
    )
    return replace(old, storage_id=former.storage_id, home=former.home, indexes=tuple(indexes))


def key_form(column: Column) -> int:
    """Return a number that is equal for columns whose values make the same keys; 0 if in doubt."""
    if column.hidden:
        return INT8.oid
    if column.dropped or column.layouts or not column_equality(column).is_deterministic:
        return 0
    return _SAME_KEYS.get(column.type.base, column.type.base).oid


def former_rows(table: Table, former: FormerStorage) -> FormerRows:
    """Return what a rewrite has noted of a storage, or else what the table still tells."""
    if former.rows is not None:
        return former.rows
    old = table if former.storage_id == table.storage_id else distributed_as(table, former)
    key = tuple((at, key_form(old.columns[at])) for at in old.clustering_key)
    indexes = tuple(i.index_id for i in old.indexes if i.state == "public" and has_entries(old, i))
    return FormerRows(() if has_outdated_primary_key(old) else key, indexes)


def lacks_values(table: Table, rows: FormerRows) -> bool:
    """Tell whether a reader cannot compute a generated column that the rows lack.

    A reader must not run users' code that only writers have run so far. And a query takes a
    parent's expression for its children, which may have their own.
    """
    return any(
        column.generated is None
        or column.type.descriptor_id
        or tree_needs(column.generated)
        or table.parent_ids
        or table.child_ids
        or rows.other_signs
        for column in table.visible_columns
        if column.position in rows.generated
    )


def has_unreadable_values(table: Table, rows: FormerRows) -> bool:
    """Tell whether a column's stored values would be misread under its present type."""
    is_plain = not (table.parent_ids or table.child_ids or table.virtual_columns)
    return not all(
        is_plain and column.type.length == INT4.length and column.type.kind != "d"
        for column in table.visible_columns
        if column.position in rows.other_signs
    )


def in_former(table: Table, former: FormerStorage) -> Table:
    """Return a table with its present definition, as one of its former storages has it.

    If the storage's key cannot be searched any more, a column that no query can name stands in for
    it. Every query then scans the table.
    """
    if former.rows is None and all(key_form(table.columns[at]) for at in former.distribute_by):
        return distributed_as(table, former)
    rows = former_rows(table, former)
    is_intact = all(
        form
        and form == key_form(table.columns[at])
        and at not in (*rows.generated, *rows.other_signs)
        for at, form in rows.key
    )
    key = tuple(at for at, _ in rows.key) if is_intact else ()
    nullable = former.nullable_tenant if key else ()
    columns = tuple(_former_column(each, rows, key, nullable) for each in table.columns)
    if key != table.clustering_key:
        table = with_indexed_primary(table)
    indexes = (
        replace(index, follows_tenant=index.index_id in former.tenant_index_ids)
        if key and index.index_id in rows.indexes
        else replace(index, state="invisible", follows_tenant=False)
        for index in table.indexes
    )
    return replace(
        table,
        storage_id=former.storage_id,
        home=former.home,
        columns=columns if key else (*columns, _stand_in(len(columns))),
        clustering_key=key or (len(columns),),
        distribute_by=former.distribute_by if key else (),
        nullable_tenant=nullable,
        indexes=tuple(indexes),
        checks=tuple(replace(check, validated=False) for check in table.checks),
        is_replicated=False,
    )


def _stand_in(position: int) -> Column:
    return Column(
        name=_NO_KEY,
        type_oid=INT8.oid,
        position=position,
        number=0,
        not_null=True,
        hidden=True,
        missing_value=_STORED_ZERO,
    )


def _former_column(
    column: Column, rows: FormerRows, key: tuple[int, ...], nullable: tuple[int, ...]
) -> Column:
    at = column.position
    not_null = at in key and at not in nullable
    if column.hidden or column.dropped:
        return replace(column, dropped=at not in key, not_null=not_null)
    if at in rows.generated:
        column = replace(column, is_virtual=True)
    elif at in rows.other_signs:
        # The cast there and back gives the bits the sign that the column's type wants.
        other = TypeName("oid" if column.type is INT4 else "int4", "pg_catalog")
        value = TypeCast(ColumnRef((column.name,)), other)
        column = replace(column, is_virtual=True, generated=value)
    missing = dict(rows.missing_values).get(at, column.missing_value)
    return replace(column, not_null=not_null, missing_value=missing)


def has_row_addresses(table: Table) -> bool:
    """Tell whether system columns can be computed for a result of ``in_former``."""
    last = table.columns[table.clustering_key[-1]]
    is_by_identity = {*row_identity(table), *table.distribute_by} == set(table.clustering_key)
    return is_by_identity and not (last.hidden and last.name == _NO_KEY)

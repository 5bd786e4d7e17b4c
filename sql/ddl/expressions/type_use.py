"""What uses a type that a user has made: by naming it, or by holding its values."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

import msgspec

from sql.ast.node import Node
from sql.ast.walk import transform
from sql.catalog.base import Descriptor
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import Domain, Multirange, Range
from sql.catalog.lookup.row_types import attributes_in, row_type, types_within
from sql.errors import FeatureNotSupported
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.descriptor import Column
    from sql.catalog.snapshot import CatalogSnapshot, DescriptorT
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.types.base import SqlType


def type_users(snapshot: CatalogSnapshot, sql_type: SqlType) -> list[Descriptor]:
    """Return what names a type or its arrays, in the order of the ids."""
    assert sql_type.array is not None, sql_type
    oids = sql_type.oid, sql_type.array.oid
    found = {user.id: user for oid in oids for user in snapshot.users(oid, Descriptor)}
    return [found[number] for number in sorted(found)]


def holders_of(snapshot: CatalogSnapshot, sql_type: SqlType) -> list[Descriptor]:
    """Return the types and relations whose values hold values of a type, at any depth."""
    found: dict[int, Descriptor] = {}
    held = [sql_type]
    for each in held:
        for user in type_users(snapshot, each):
            parts = (known_type(oid).descriptor_id for oid in _part_oids(user))
            if user.id not in found and each.oid in parts:
                found[user.id] = user
                held.append(type_defined_by(user))
    return list(found.values())


def type_defined_by(descriptor: Descriptor) -> SqlType:
    """Return the type of a type's descriptor, or a relation's row type."""
    return (
        row_type(descriptor) if isinstance(descriptor, Table | View) else known_type(descriptor.id)
    )


def _part_oids(descriptor: Descriptor) -> list[int]:
    match descriptor:
        case Domain():
            return [descriptor.base_oid]
        case Range():
            return [descriptor.subtype_oid]
        case Multirange():
            return [descriptor.range_id]
        case _:
            return [each.type_oid for each in attributes_in(descriptor) or () if not each.dropped]


def columns_holding(env: DdlCatalog, sql_type: SqlType) -> list[tuple[Table, Column]]:
    """Return the columns that store values of a type, at any depth."""
    return [
        (table, column)
        for table in holders_of(env.overlay.snapshot, sql_type)
        if isinstance(table, Table)
        # PostgreSQL names a column of arrays first.
        for column in sorted(
            table.visible_columns, key=lambda each: each.type is not sql_type.array
        )
        if sql_type in types_within(env.catalog, column.type)
    ]


async def lock_type(env: DdlEnvironment, sql_type: SqlType) -> None:
    """Keep others from giving a type new uses until the transaction ends, through holders too."""
    await env.locks.lock_object(sql_type.oid, to_drop=True)
    for holder in holders_of(env.overlay.snapshot, sql_type):
        await env.locks.lock_object(holder.id, to_drop=True)


def is_stored_in(sql_type: str, table: Table, column: Column) -> FeatureNotSupported:
    """Return the error for a change that the values of a type in a column cannot follow."""
    return FeatureNotSupported(
        f'cannot alter type "{sql_type}" because column "{table.name}.{column.name}" uses it'
    )


def map_trees(descriptor: DescriptorT, change: Callable[[Node], Node]) -> DescriptorT:
    """Return a descriptor with ``change`` applied to every node of all its stored trees."""

    def changed(value: Any) -> Any:
        if isinstance(value, Node):
            return transform(value, change)
        if isinstance(value, msgspec.Struct):
            fields = msgspec.structs.asdict(value)
            return type(value)(**{name: changed(field) for name, field in fields.items()})
        return tuple(map(changed, value)) if type(value) is tuple else value

    return cast("DescriptorT", changed(descriptor))

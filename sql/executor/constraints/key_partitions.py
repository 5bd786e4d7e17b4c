"""The partitions in which the keys of a foreign key are to be looked for."""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.inheritance.derived_keys import same_columns
from sql.catalog.inheritance.partitioned_indexes import partitions_of
from sql.catalog.key_orders import column_equality, key_equality
from sql.functions.partition_bounds import bounds_of

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table

Key = tuple[Any, ...]
_SAME_DATUMS: Final = (frozenset(("int2", "int4", "int8")), frozenset(("text", "varchar")))


def converted(table: Table, column: int, value: Any) -> Any:
    """Give a key the type of the other side's column where the datums differ."""
    name = table.columns[column].type.base.name
    if name == "numeric" and isinstance(value, int):
        return Decimal(value)
    if name in {"float4", "float8"} and isinstance(value, (int, Decimal)):
        return float(value)
    return value


def compare_alike(one: Column, other: Column) -> bool:
    """Tell whether values that are equal in one column are so in the other, and stay the same."""
    names = {one.type.base.name, other.type.base.name}
    is_same = one.type.base is other.type.base or any(names <= each for each in _SAME_DATUMS)
    return is_same and column_equality(one) == column_equality(other)


def spread(
    catalog: Catalog, table: Table, columns: tuple[int, ...], keys: Collection[Key]
) -> Iterator[tuple[Table, Collection[Key]]]:
    """Yield the tables with rows that may have some of ``keys`` in ``columns``, with those keys.

    A column of -1 says nothing about where a row lies.
    """
    if table.partitioning is None:
        yield table, keys
        return
    positions = [key.position for key in table.partitioning.keys]
    is_telling = -1 not in positions and all(
        key.position in columns
        and key_equality(key) == column_equality(table.columns[key.position])
        for key in table.partitioning.keys
    )
    if not is_telling or bounds_of(catalog, table).may_be_misplaced:
        shares = [(each, keys) for each in partitions_of(catalog.snapshot, table)]
    else:
        find, places = bounds_of(catalog, table).find, [columns.index(at) for at in positions]
        by_id: dict[int, dict[Key, None]] = {}
        for key in keys:
            values = [converted(table, columns[place], key[place]) for place in places]
            by_id.setdefault(find(values), {})[key] = None
        tables = filter(None, map(catalog.snapshot.table, sorted(by_id)))
        shares = [(each, by_id[each.id]) for each in tables]
    for partition, share in shares:
        own = [at if at < 0 else same_columns(table, (at,), partition)[0] for at in columns]
        yield from spread(catalog, partition, tuple(own), share)

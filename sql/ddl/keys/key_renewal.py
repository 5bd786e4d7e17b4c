"""The catalog changes by which indexes and partition keys take up today's keys (ADR 0134)."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.inheritance.hierarchy import members
from sql.catalog.key_versions.key_changes import UNTRUSTED
from sql.ddl.keys.key_collations import ordered_key
from sql.errors import InvalidObjectDefinition
from sql.functions.partition_bounds import Bounds

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index, Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

EARLIER_ORDER: Final = "earlier_order"
"""``ALTER TABLE ... RESET`` of this option gives a partition key its collation's present order."""


def with_index(table: Table, index: Index) -> Table:
    """Return a table in which an index has replaced the one with its OID."""
    return replace(table, indexes=tuple(index if i.id == index.id else i for i in table.indexes))


def in_present_order(env: DdlCatalog, table: Table) -> Table:
    """Return a table whose partition keys have today's orders; 42P17 if its bounds then cross."""
    how = table.partitioning
    if how is None:
        return table
    keys = tuple(ordered_key(env, table, k, is_sorted=how.strategy == "range") for k in how.keys)
    if keys == how.keys:
        return table
    table = replace(table, partitioning=replace(how, keys=keys), key_version=UNTRUSTED)
    ends = [end for each in Bounds(env.catalog, table).ranges for end in (each.lower, each.upper)]
    if any(one > other for one, other in pairwise(ends)):
        raise InvalidObjectDefinition(
            f'partition bounds of "{table.name}" are out of order under the present collation',
            hint="Copy its rows into a new table.",
        )
    return table


async def reordered(env: DdlEnvironment, table: Table) -> Table:
    """Do as ``in_present_order``, once no writer is left that places rows in the earlier one."""
    for each in (table, *members(env.overlay.snapshot, table)):
        await env.locks.lock_table(each.id, "access exclusive")
    return in_present_order(env, table)

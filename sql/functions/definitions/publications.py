"""SQL functions about publications.

Source: PostgreSQL docs, "pg_publication_tables", "System Catalog Information Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.replication.publishing import (
    is_publishable,
    publication_named,
    published_tables,
    replica_identity_index,
    row_filter,
)
from sql.errors import InternalError, NullValueNotAllowed
from sql.functions.definitions.stored_text import stored_text
from sql.functions.implementation import implements
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.publications import PublishedTable
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def listed_columns(listed: PublishedTable | None, table: Table) -> ArrayValue | None:
    """Return a column list as an int2vector of the columns' numbers."""
    return _numbers(table, () if listed is None else listed.columns)


def _numbers(table: Table, positions: tuple[int, ...]) -> ArrayValue | None:
    if not positions:
        return None
    numbers = tuple(table.columns[position].number for position in positions)
    return ArrayValue(numbers, (len(numbers),), (0,))


def filter_tree(listed: PublishedTable | None, table: Table) -> str | None:
    """Return a row filter as a pg_node_tree."""
    condition = row_filter(listed, table)
    return None if condition is None else stored_text(condition)


@implements("pg_get_publication_tables(text)", context=True)
def _tables(context: ExecutionContext, name: str) -> list[Row]:
    snapshot = context.catalog.snapshot
    publication = publication_named(snapshot, context.catalog.database_id, name)
    return [
        (table.id, listed_columns(listed, table), filter_tree(listed, table))
        for _, table, listed in published_tables(snapshot, publication)
    ]


@implements("pg_get_publication_tables(_text)", context=True)
def _tables_of_several(context: ExecutionContext, names: ArrayValue) -> list[Row]:
    """Leave out the partitions of a table that one of the publications sends as a whole."""
    if None in names.elements:
        raise NullValueNotAllowed("null array element not allowed in this context")
    snapshot, database_id = context.catalog.snapshot, context.catalog.database_id
    publications = [publication_named(snapshot, database_id, name) for name in names.elements]
    found = [each for one in publications for each in published_tables(snapshot, one)]
    wholes = {each.shown.id for each in found if each.shown.partitioning is not None}
    return [
        (
            each.publication.id,
            each.shown.id,
            _numbers(each.shown, each.positions),
            filter_tree(each.listed, each.shown),
        )
        for each in found
        if wholes.isdisjoint(ancestor_ids(snapshot, each.shown))
    ]


@implements("pg_relation_is_publishable(regclass)", context=True)
def _is_publishable(context: ExecutionContext, oid: int) -> bool | None:
    catalog = context.catalog
    found = catalog.relation_by_id(oid) or catalog.snapshot.index_by_id(oid)
    return None if found is None else is_publishable(catalog.snapshot, found)


@implements("pg_get_replica_identity_index(regclass)", context=True)
def _identity_index(context: ExecutionContext, oid: int) -> int | None:
    if context.catalog.relation_by_id(oid) is None:
        raise InternalError(f"could not open relation with OID {oid}")
    table = context.catalog.snapshot.table(oid)
    index = None if table is None else replica_identity_index(table)
    return None if index is None else index.id

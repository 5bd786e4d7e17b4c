"""SQL functions about publications.

Source: PostgreSQL docs, "pg_publication_tables", "System Catalog Information Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.publishing import (
    identity_index,
    is_publishable,
    publication_named,
    published_tables,
    row_filter,
)
from sql.errors import InternalError
from sql.functions.implementation import implements
from sql.functions.stored_text import stored_text
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.publications import PublishedTable
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def listed_columns(listed: PublishedTable | None, table: Table) -> ArrayValue | None:
    """Return a column list as an int2vector of the columns' numbers."""
    if listed is None or not listed.columns:
        return None
    numbers = tuple(table.columns[position].number for position in listed.columns)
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
    index = None if table is None else identity_index(table)
    return None if index is None else index.id

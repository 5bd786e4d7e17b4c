"""The identity columns that a partition shares with the partitioned table above it.

Only that table's descriptor has the identity and its sequence. So attaching and detaching change
nothing in a partition's columns, and what is stored is the same under both versions.

Source: PostgreSQL docs, "Identity Columns".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptor import Column, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.versions import PostgresVersion


class VersionedCatalog(Protocol):
    """A catalog as one version of PostgreSQL shows it."""

    @property
    def snapshot(self) -> CatalogSnapshot:
        """Its descriptors."""

    @property
    def postgres(self) -> PostgresVersion:
        """The version."""


def shown_column(catalog: VersionedCatalog, table: Table, column: Column) -> Column:
    """Return a column as catalogs and DDL see it: under 18, with the identity that it shares."""
    if not table.is_partition or Change.PARTITION_IDENTITY not in catalog.postgres.changes:
        return column
    return _with_identity(catalog, table, column)


def written_column(catalog: VersionedCatalog, table: Table, column: Column) -> Column:
    """Return a column as a statement sees it that writes the table by its own name.

    Under 15 any value may be given, and the sequence serves only where the row would be refused
    for its NULL. A trigger may be there to fill that in.
    """
    if not table.is_partition:
        return column
    shared = _with_identity(catalog, table, column)
    if shared is column or Change.PARTITION_IDENTITY in catalog.postgres.changes:
        return shared
    if any(each.timing == "before" and "insert" in each.events for each in table.triggers):
        return column
    return replace(shared, identity="")


def _with_identity(catalog: VersionedCatalog, partition: Table, column: Column) -> Column:
    """Add the nearest identity, unless a session of 15 has given the column values of its own."""
    if column.identity or column.default is not None or column.hidden or not column.not_null:
        return column
    snapshot = catalog.snapshot
    for ancestor in filter(None, map(snapshot.table, ancestor_ids(snapshot, partition))):
        above = ancestor.column_by_name.get(column.name)
        if above is not None and above.identity:
            return replace(column, identity=above.identity, sequence_id=above.sequence_id)
    return column

"""Tells which indexes a transaction's snapshot is too old to use.

An index's entries are versions like any others: a transaction that reads at a timestamp from before
the index was built finds none of them. So it must not read it, though the catalog, which is always
the newest, has it as ``public`` (PostgreSQL's ``indcheckxmin``). In the catalog that such a
transaction's statements are planned with, these indexes are ``invisible``: writers treat them as
public, queries do not use them. That catalog also has the partitions that are being detached
(``nodedb.derived.index_build.detaching``). A newer NOT NULL constraint is not valid in it, because
the snapshot may have rows that were corrected since.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from nodedb.derived.index_build.detaching import still_attached
from sql.catalog.derived import derived
from sql.catalog.descriptor import Column, Table
from sql.catalog.key_versions.key_changes import is_readable
from sql.catalog.listed.not_nulls import implied_not_null

if TYPE_CHECKING:
    from sql.catalog.snapshot import CatalogSnapshot


def readable_catalog(newest: CatalogSnapshot, seen: CatalogSnapshot) -> CatalogSnapshot:
    """Return the newest catalog for a transaction that has a snapshot not older than ``seen``.

    The same object when there is nothing to be careful about.
    """
    if newest is seen:
        return newest
    return derived(newest, ("readable", seen.schema_version), lambda _: _readable(newest, seen))


def _readable(newest: CatalogSnapshot, seen: CatalogSnapshot) -> CatalogSnapshot:
    changed = {table.id: table for table in still_attached(newest, seen)}
    for table in [changed.get(each.id, each) for each in newest.all(Table)]:
        old = seen.table(table.id)
        if old is not table:
            known = _public_indexes(old, table)
            indexes = tuple(
                msgspec.structs.replace(index, state="invisible")
                if index.state == "public" and index.index_id not in known
                else index
                for index in table.indexes
            )
            # The catalog of an imported snapshot has a negative version, and no changed tables.
            is_new = old is None and seen.schema_version >= 0
            columns = table.columns if is_new else _with_older_nulls(old, table)
            if (indexes, columns) != (table.indexes, table.columns):
                changed[table.id] = msgspec.structs.replace(table, indexes=indexes, columns=columns)
    if not changed:
        return newest
    return newest.with_changes(
        list(changed.values()), (), schema_version=newest.schema_version, next_id=newest.next_id
    )


def _with_older_nulls(old: Table | None, table: Table) -> tuple[Column, ...]:
    columns = list(table.columns)
    for at, column in enumerate(columns):
        had_values = old and (
            old.columns[at].not_null if at < len(old.columns) else column.missing_value
        )
        if column.not_null and not had_values and not column.hidden:
            constraint = column.not_null_constraint or implied_not_null(table, at)
            columns[at] = msgspec.structs.replace(
                column, not_null=False, not_null_constraint=constraint
            )
    return tuple(columns)


def _public_indexes(old: Table | None, table: Table) -> set[int]:
    """Return the indexes that could be read, and whose entries a table still has."""
    if old is None or old.storage_id not in (table.storage_id, *table.side_storage_ids):
        return set()
    return {index.index_id for index in old.indexes if is_readable(old, index)}

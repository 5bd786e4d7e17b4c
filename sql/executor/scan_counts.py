"""For whom a scan and its rows are counted (``ReadStore.count_scan``): a table, or an index."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.keys import identity_oid

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table

TABLE_ROWS: Final = 0
FETCHED_ROWS: Final = 1
"""Entries of an index, each with its row."""
INDEX_ENTRIES: Final = 2
"""Entries without their rows."""
Scanned = tuple[int, int]
"""An OID, and which of the three is read."""


def whole_table(table: Table) -> Scanned:
    """Return what a sequential scan reads."""
    return table.id, TABLE_ROWS


def by_index(table: Table, index_id: int = PRIMARY_INDEX_ID) -> Scanned:
    """Return what a scan by an index reads. The hidden row id is no index that anybody sees."""
    if index_id != PRIMARY_INDEX_ID:
        for index in table.indexes:
            if index.index_id == index_id:
                return index.id, FETCHED_ROWS
    oid = table.primary_id or identity_oid(table)
    return (oid, FETCHED_ROWS) if oid else whole_table(table)

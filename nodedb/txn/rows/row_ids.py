"""Row ids, the hidden keys of tables without a primary key.

They are timestamps from the oracle, so each is unique in the cluster.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.groups.local_groups import NotLocal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import (
        TableCodec,
    )
    from nodedb.txn.rows.row_view import RowView
    from sql.types.base import Row


async def fetch_rowids(store: RowView, count: int) -> int:
    """Like ``RowView.take_rowids``, but wait for the timestamp oracle if necessary."""
    while True:
        try:
            return store.take_rowids(count)
        except NotLocal:
            await store.catch_up()


async def with_rowid(store: RowView, codec: TableCodec, row: Row) -> Row:
    """Like ``with_rowids`` for one row, whose id may have been chosen for its early locks."""
    at = codec.rowid_position
    if row[at] is None and (rowid := store.locker.early_rowid(codec)) is not None:
        return (*row[:at], rowid, *row[at + 1 :])
    return (await with_rowids(store, codec, (row,)))[0]


async def with_rowids(store: RowView, codec: TableCodec, rows: Sequence[Row]) -> list[Row]:
    """Return the rows with a new row id wherever theirs is NULL."""
    position, following = codec.rowid_position, await fetch_rowids(store, len(rows))
    return [
        (*row[:position], rowid, *row[position + 1 :]) if row[position] is None else row
        for rowid, row in enumerate(rows, following)
    ]

"""The keys that a write reads to find out whether they are free. They may be on cold pages."""

from __future__ import annotations

from operator import eq
from typing import TYPE_CHECKING, Any

from nodedb.kv.leader.lock_grants import BATCH_KEYS_MIN
from nodedb.txn.encoding.table_codec import former_values
from nodedb.txn.rows.row_batches import NO_ROWS_FAULT
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from sql.types.base import Row


def checked_prefixes(codec: TableCodec) -> list[bytes]:
    """Return the prefixes of the indexes in which ``checked_keys`` may lie."""
    indexes = [index for index in codec.filled_indexes if index.is_unique or index.is_deferrable]
    return [codec.rows.prefix, *(index.entries.prefix for index in indexes)]


def checked_keys(
    codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
) -> list[bytes]:
    """Return the new row keys and unique entries if ``come`` replaces ``gone``.

    A row that cannot be written ends the search. The write itself raises its error, in its turn.
    """
    if (at := codec.rowid_position) >= 0:
        come = [(*row[:at], 0, *row[at + 1 :]) if row[at] is None else row for row in come]
    keys: set[bytes] = set()
    try:
        keys = set(codec.keys_of(come)).difference(codec.keys_of(gone) if gone else ())
        for index in codec.filled_indexes:
            if not (gone and keeps_values(index, gone, come)):
                old, new = (unique_places(codec, index, makers, rows) for rows in (gone, come))
                keys.update([key for key, _ in set(new).difference(old)])
    except SqlError as error:
        if error.sqlstate[:2] in NO_ROWS_FAULT:
            raise
    return sorted(keys)


def keeps_values(index: IndexCodec, gone: Sequence[Row], come: Sequence[Row]) -> bool:
    """Tell whether an update leaves a plain unique index's columns alone."""
    if (columns := index.columns) is None or not index.is_unique or len(gone) != len(come):
        return False
    return all(map(eq, map(columns, gone), map(columns, come)))


def unique_places(
    codec: TableCodec, index: IndexCodec, makers: dict[int, Any], rows: Sequence[Row]
) -> list[ShardedKey]:
    """Return the keys of an index that must be unique for these rows."""
    if not (index.is_unique or index.is_deferrable):
        return []
    is_plain = len(rows) >= BATCH_KEYS_MIN and index.is_unique and index.columns is not None
    if is_plain and (keys := index.keys_of(rows)) is not None:
        return list(zip(keys, index.vshards_of(keys), strict=True))
    places = []
    for row in rows:
        values = former_values(index, makers, row)
        if values is None:
            continue
        key, is_alone = index.entry_key(values, codec.clustering_of(row))
        locked = key if is_alone else index.shared_key(values) if index.is_deferrable else None
        if locked is not None:
            places.append((locked, index.vshard_of(locked)))
    return places

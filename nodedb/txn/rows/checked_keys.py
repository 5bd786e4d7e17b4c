"""The keys that a write reads to find out whether they are free. They may be on cold pages."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.txn.rows.routed_keys import keeps_values, unique_places
from nodedb.txn.rows.row_batches import NO_ROWS_FAULT
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import TableCodec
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

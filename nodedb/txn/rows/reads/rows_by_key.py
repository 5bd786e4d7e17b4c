"""Looks up many keys with one scan, and groups the rows by key."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.node import BATCH_ROWS, row_bytes
from sql.executor.store import KeySpan, OverBudget

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from sql.executor.store import Cursor, ReadStore, TableAccess
    from sql.types.base import Row


async def rows_by_key(
    store: ReadStore,
    codec: TableCodec,
    access: TableAccess,
    index_id: int,
    keys: Sequence[Values],
    columns: frozenset[int] | None,
    bytes_max: float,
) -> list[list[Row]]:
    """Return the rows of each full or prefix key; none with a NULL. Raises OverBudget."""
    table = access.table
    index = None if index_id == PRIMARY_INDEX_ID else codec.index_by_id[index_id]
    space = codec.rows if index is None else index.entries
    found: dict[bytes, list[Row]] = {space.partial(k): [] for k in keys if None not in k}
    if not found:
        return [[] for _ in keys]
    indexed = [k.position for k in index.index.keys] if index else table.clustering_key
    width = len(keys[0])
    positions = indexed[:width]
    make_key = None
    if -1 in positions:  # An expression, which may need any column.
        (make_key,) = (maker.make for maker in access.makers if maker.index_id == index_id)
        columns = None
    elif columns is not None:
        columns |= set(positions)
    spans = [KeySpan(key, key) for key in keys if None not in key]
    cursor: Cursor
    if index is None:
        cursor = store.scan(table, spans, limit=BATCH_ROWS, columns=columns)
    else:
        cursor = store.scan_index(access, index_id, spans, limit=BATCH_ROWS, columns=columns)
    while rows := await cursor.next_batch():
        bytes_max -= len(rows) * row_bytes(rows)
        if bytes_max < 0:
            raise OverBudget
        for row in rows:
            key = tuple([row[at] for at in positions]) if make_key is None else make_key(row)
            assert key is not None, "a row that the index has found satisfies its predicate"
            found[space.partial(key[:width])].append(row)
    return [[] if None in key else found[space.partial(key)] for key in keys]

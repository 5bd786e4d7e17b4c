"""Deletes a row that is damaged, and of which no other replica has a copy.

Its values are unknown, so its entries are found by reading each index. Its long values stay until
the table is rewritten.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import HEADER
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn

if TYPE_CHECKING:
    from nodedb.txn.rows.row_view import RowView
    from nodedb.txn.table_codec import IndexCodec, TableCodec
    from sql.types.base import Row


async def delete_damaged(store: RowView, codec: TableCodec, clustering: Row) -> bool:
    """Buffer the deletion; False if the row is readable once it is locked."""
    key = codec.rows.key(clustering)
    await store.acquire(key, ROW_UPDATE)
    try:
        store.group.newest(key)
    except DamagedValue as damage:
        if damage.key != key or isinstance(damage, ReplicaWithdrawn):
            raise
    else:
        return False
    vshard = codec.vshard(key, clustering)
    gone = [(key, vshard)]
    for index in codec.indexes:
        for entry in await _entries_of(store, codec, index, key, vshard):
            await store.acquire(entry, ROW_UPDATE)
            stored = store.group.rows.get(entry)
            assert stored is not None, "the row is locked"
            gone.append((entry, HEADER.unpack_from(stored)[1]))
    for each, its_vshard in gone:
        store.transaction.put(each, b"", its_vshard)
    store.count_written(codec.table, "delete", 1)
    return True


async def _entries_of(
    store: RowView, codec: TableCodec, index: IndexCodec, key: bytes, vshard: int
) -> list[bytes]:
    """Return the keys of the entries that point to a row."""
    found: list[bytes] = []
    scan = store.scan_keys([index.entries.whole()])
    while items := await scan.next_batch():
        targets, wanted = [pointer for _, pointer in items], key
        if index.tokens is None:
            targets = codec.rows.keys(codec.decode_clusterings(targets, 0))
        else:
            wanted = index.tokens.pointer(key, vshard)
        found += [item[0] for item, target in zip(items, targets, strict=True) if target == wanted]
        await store.let_others_run()
    return found

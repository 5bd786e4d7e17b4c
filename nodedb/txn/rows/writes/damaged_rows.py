"""Deletes a row that is damaged, and of which no other replica has a copy.

Either no replica can read the row, or all have the same damaged compressed value in it.
Its values are unknown, so its entries are found by reading each index. Its long values stay until
the table is rewritten.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import HEADER, PREFIX
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests.request_locks import LOST_VERSION
from nodedb.storage.codecs.compression import DamagedFrame
from nodedb.storage.codecs.packed_rows import unpacked
from nodedb.storage.key_codec import is_decodable, key_decoder, key_encoder
from sql.errors import DataCorrupted

if TYPE_CHECKING:
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.groups.places import Version
    from nodedb.txn.rows.routed_locker import RoutedLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.types.base import Row


class LostRow:
    """A damaged row in this process's only data group."""

    def __init__(self, store: RowView, codec: TableCodec, clustering: Row) -> None:
        self._store = store
        self._codec = codec
        self._clustering = clustering
        self._key = codec.rows.key(clustering)

    async def delete(self) -> bool:
        """Buffer the deletion; False if the row is readable once it is locked."""
        store, codec, key = self._store, self._codec, self._key
        if _is_readable(await self._lock()):
            return False
        await store.catch_up()  # The lost version and its entries may be newer than the snapshot.
        vshard = codec.vshard(key, self._clustering)
        gone, current = [(key, vshard)], store.current()
        for index in codec.indexes:
            entries = await _entries_of(current, codec, index, key, vshard)
            gone += [(entry, await self._lock_entry(index, entry)) for entry in entries]
        for each, its_vshard in gone:
            store.buffer.put(each, b"", its_vshard)
        store.count_written(codec.table, "delete", 1)
        return True

    async def _lock(self) -> Version:
        await self._store.locker.acquire(self._key, ROW_UPDATE)
        return self._store.group.newest_or_lost(self._key)

    async def _lock_entry(self, index: IndexCodec, entry: bytes) -> int:
        """Lock one of the row's entries, and return its vshard."""
        del index
        await self._store.locker.acquire(entry, ROW_UPDATE)
        stored = self._store.group.rows.get(entry)
        assert stored is not None, "the row is locked"
        return int(HEADER.unpack_from(stored)[1])


class RoutedLostRow(LostRow):
    """The same in a cluster."""

    def __init__(
        self, store: RowView, locker: RoutedLocker, codec: TableCodec, clustering: Row
    ) -> None:
        super().__init__(store, codec, clustering)
        self._locker = locker

    async def _lock(self) -> Version:
        routed = self._locker.routed
        routed.note_home(self._codec)
        await self._locker.locks.take_lost(*routed.row_place(self._codec, self._clustering))
        return routed.participants.newest_version(self._key)

    async def _lock_entry(self, index: IndexCodec, entry: bytes) -> int:
        if (unique := _unique_key(index, entry, self._key)) is not None:
            await self._store.locker.acquire(unique, ROW_UPDATE)
        return self._codec.entry_vshard(index, unique, self._clustering)


def _is_readable(version: Version) -> bool:
    try:
        unpacked(version[1] or b"")
    except DamagedFrame:
        return False
    return version != LOST_VERSION


def _unique_key(index: IndexCodec, entry: bytes, row_key: bytes) -> bytes | None:
    """Return the key by which an entry is locked and placed; None if it goes with its row."""
    assert not index.is_deferrable, "such a table has no point plan"
    if not index.is_unique:
        return None
    suffix = row_key[PREFIX.size :]
    if index.nulls_distinct and entry.endswith(suffix) and _has_null(index, entry):
        return None
    return entry


def _has_null(index: IndexCodec, entry: bytes) -> bool:
    """Tell whether one of an entry's own columns is NULL. The last need not be decodable."""
    columns = index.own_columns
    for count, column in enumerate(columns):
        if not column.nullable:
            continue
        if not all(is_decodable(each.type) for each in columns[:count]):
            raise DataCorrupted(
                f'the entry of a damaged row cannot be removed from index "{index.index.name}"',
                hint="Drop the index, delete the row, and create the index again.",
            )
        before = key_decoder(columns[:count], PREFIX.size)(entry) if count else ()
        if entry.startswith(key_encoder(columns[: count + 1])((*before, None)), PREFIX.size):
            return True
    return False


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

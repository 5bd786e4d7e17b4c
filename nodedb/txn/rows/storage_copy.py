"""Copies a table's keys and values unchanged into a storage id that nothing else uses.

No user code runs. A key of a hashed table keeps its vshard, which does not depend on the storage
id. Scans do not return vshards, so they are computed again (``nodedb.txn.encoding.table_codec``).
The keys of a table at home go to the copy's home, and its references to long values then name that
one (PROTOCOL rule 89).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, index_prefix, prefix_range, storage_prefix, vshard_of
from nodedb.storage.codecs.long_values import chunk_range
from nodedb.storage.key_codec import is_decodable, key_decoder
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.encoding.token_entries import has_vshard_in_pointer
from nodedb.txn.rows.writes.long_writes import references_in, with_references_to

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.group import Item
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.encoding.table_codec import IndexCodec
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table

_STORAGE_BYTES: Final = len(storage_prefix(0))


class StorageCopy:
    """Copies one table, as a statement sees it, into that statement's transaction."""

    def __init__(
        self,
        store: StatementStore,
        buffer: WriteBuffer,
        table: Table,
        copy: Table,
        checkpoint: Callable[[], Awaitable[None]],
    ) -> None:
        self._store = store
        self._buffer = buffer
        self._table = table
        self._codec = codec_of(table)
        assert bool(table.home) == bool(copy.home), (table, copy)
        self._prefix = storage_prefix(copy.storage_id)
        self._home = copy.home
        self._checkpoint = checkpoint

    async def run(self) -> list[int]:
        """Copy; returns the ``index_id`` of those indexes whose entries must be made anew.

        Raises 53200 when the transaction writes too much.
        """
        if not await self._copy_rows():
            return []
        left = []
        for index in self._codec.indexes:
            if self._tells_vshards(index):
                prefix = index_prefix(self._table.storage_id, index.index_id)
                await self._copy_range(prefix_range(prefix), self._entry_vshards(index))
            else:
                left.append(index.index_id)
        return left

    async def _copy_rows(self) -> bool:
        """Copy the rows with their long values; tell whether there is any."""
        scan, has_rows = self._store.scan_keys([self._codec.rows.whole()]), False
        while items := await scan.next_batch():
            has_rows = True
            rows = items
            if self._home:
                rows = [(key, with_references_to(payload, self._home)) for key, payload in items]
            await self._put(rows, self._row_vshard)
            for _, payload in items:
                for value in references_in(payload).values():
                    self._buffer.has_chunks = True
                    count = value.chunk_count + value.directory_count
                    chunks = chunk_range(self._table.storage_id, value.name, 0, count)
                    await self._copy_range(chunks, _always(value.vshard))
        return has_rows

    async def _copy_range(
        self, keys: tuple[bytes, bytes], vshard_for: Callable[[bytes, bytes], int]
    ) -> None:
        scan = self._store.scan_keys([keys])
        while items := await scan.next_batch():
            await self._put(items, vshard_for)

    async def _put(self, items: list[Item], vshard_for: Callable[[bytes, bytes], int]) -> None:
        self._buffer.put_all(
            [self._prefix + key[_STORAGE_BYTES:] for key, _ in items],
            [payload for _, payload in items],
            [self._home or vshard_for(key, payload) for key, payload in items],
            are_new=True,
        )
        await self._checkpoint()

    def _row_vshard(self, key: bytes, payload: bytes) -> int:
        codec = self._codec
        if not codec.vshard_positions:
            return vshard_of(key[PREFIX.size :])
        return codec.vshard(key, codec.clustering_of(codec.decode_unfetched(payload)))

    def _may_be_shared(self, index: IndexCodec) -> bool:
        """Tell whether a unique index may have entries with NULL, stored with their rows."""
        columns = self._table.columns
        return index.nulls_distinct and not all(
            key.position >= 0 and columns[key.position].not_null for key in index.index.keys
        )

    def _tells_vshards(self, index: IndexCodec) -> bool:
        """Tell whether an entry's vshard can be computed from the entry alone."""
        if index.is_beside_rows:
            return True
        if index.is_unique and self._may_be_shared(index):
            return all(is_decodable(column.type) for column in index.own_columns)
        return not index.is_deferrable

    def _entry_vshards(self, index: IndexCodec) -> Callable[[bytes, bytes], int]:
        if self._home:
            return _always(self._home)
        codec = self._codec

        def with_row(_key: bytes, payload: bytes) -> int:
            return codec.entry_vshard(index, None, codec.decode_clustering(payload))

        if index.tokens is not None:
            if has_vshard_in_pointer(self._table):
                return lambda _, pointer: int.from_bytes(pointer[-2:], "big")
            return lambda _, pointer: vshard_of(pointer)
        if index.is_beside_rows:
            return with_row
        if not self._may_be_shared(index):
            return lambda key, _: vshard_of(key[PREFIX.size :])
        decode = key_decoder(index.own_columns, PREFIX.size)
        return lambda key, payload: (
            with_row(key, payload) if None in decode(key) else vshard_of(key[PREFIX.size :])
        )


def _always(vshard: int) -> Callable[[bytes, bytes], int]:
    return lambda _key, _payload: vshard

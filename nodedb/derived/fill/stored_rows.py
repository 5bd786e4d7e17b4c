"""Copies stored rows into a table that nothing else uses, within the caller's transaction.

The rows come from one snapshot of a table with the same columns, keys and constraints: a template's
or a backup's. So none of INSERT's lookups and checks are made. Copying the same rows again is
harmless, because they replace themselves.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from msgspec.msgpack import Ext

from nodedb.derived.fill.entries import entries_of
from nodedb.storage.codecs.long_values import LONG_LENGTH, NAME_BYTES
from nodedb.storage.codecs.packed_rows import PLAIN_BYTES_MAX
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.rows.writes.long_writes import ChunkWrites

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.types.base import Row

ROWS_PER_SLICE: Final = 500
"""So many rows are decoded and encoded before others get a turn."""


class StoredRowSink:
    """Buffers rows in a store's transaction, which alone may write the table of ``access``.

    Its methods raise 53200 when the transaction writes too much.
    """

    def __init__(
        self, store: StatementStore, access: TableAccess, checkpoint: Callable[[], Awaitable[None]]
    ) -> None:
        self._store = store
        self._access = access
        self._codec = codec_of(access.table)
        self._checkpoint = checkpoint

    async def copy(self, source: Table, convert: Callable[[bytes], bytes]) -> None:
        """Take all rows that the store shows of another table, as ``convert`` returns them."""
        scan = self._store.scan_stored(source)
        while rows := await scan.next_batch():
            await self.put(list(map(convert, rows)))

    async def put(self, rows: Sequence[bytes]) -> None:
        """Take rows in their plain stored form, and make their long values and index entries."""
        long_ones = [row for row in rows if len(row) > LONG_LENGTH]
        if long_ones:
            for row in long_ones:
                await self._put_long(row)
                await self._checkpoint()
            rows = [row for row in rows if len(row) <= LONG_LENGTH]
        for start in range(0, len(rows), ROWS_PER_SLICE):
            some = rows[start : start + ROWS_PER_SLICE]
            self._buffer(some, self._codec.batch_decoder(None)(some, 0))
            await self._checkpoint()

    async def _put_long(self, stored: bytes) -> None:
        """Buffer one row whose long values are stored outside it."""
        store, codec = self._store, self._codec
        row, values = codec.decode(stored), decode_stored(stored)
        # The row stays as short as it is: backups are compared by their bytes.
        defaulted = {position for position in codec.long_positions if position >= len(values)}
        own = tuple([None if position in defaulted else each for position, each in enumerate(row)])
        made = await ChunkWrites(store, codec, _name_of).come(own)
        outside = {position: each for position, each in enumerate(made) if type(each) is Ext}
        stored = encode_stored(tuple([outside.get(at, each) for at, each in enumerate(values)]))
        self._buffer([stored], [row])

    def _buffer(self, stored: Sequence[bytes], rows: Sequence[Row]) -> None:
        codec, put = self._codec, self._store.buffer.put
        keys = codec.keys_of(rows)
        for key, plain, vshard in zip(keys, stored, codec.vshards_of(keys, rows), strict=True):
            is_short = len(plain) <= PLAIN_BYTES_MAX
            put(key, plain if is_short else codec.pack(plain), vshard)
        for entries in entries_of(self._access, keys, rows):
            for entry in zip(*entries, strict=True):
                put(*entry)


async def _name_of(key: bytes, position: int) -> bytes:
    """Name a value after its row and column, so that its chunks replace themselves too."""
    return blake2b(key + position.to_bytes(2, "big"), digest_size=NAME_BYTES).digest()

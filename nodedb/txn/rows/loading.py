"""Bulk loading of rows that are known to be valid into a table that nothing else uses.

The rows come from one snapshot of a table with the same columns, keys and constraints, as in a
restore. So none of INSERT's lookups and checks are made. Loading the same rows again is harmless,
because they replace themselves.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING

from msgspec.msgpack import Ext

from nodedb.storage.long_values import NAME_BYTES
from nodedb.storage.packed_rows import PLAIN_BYTES_MAX
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.encoding.table_codec import codec_of, index_values
from nodedb.txn.rows.long_writes import ChunkWrites

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.executor.store import TableAccess
    from sql.types.base import Row


async def put_long(
    store: StatementStore, transaction: Transaction, access: TableAccess, stored: bytes
) -> None:
    """Like ``put_stored``, for one row whose long values are stored outside it."""
    codec = codec_of(access.table)
    row, values = codec.decode(stored), decode_stored(stored)
    # The row stays as short as it is: backups are compared by their bytes.
    defaulted = {position for position in codec.long_positions if position >= len(values)}
    own = tuple([None if position in defaulted else each for position, each in enumerate(row)])
    made = await ChunkWrites(store, transaction, codec, _name_of).come(own)
    outside = {position: each for position, each in enumerate(made) if type(each) is Ext}
    stored = encode_stored(tuple([outside.get(at, each) for at, each in enumerate(values)]))
    _put(store, transaction, access, [stored], [row])


async def _name_of(key: bytes, position: int) -> bytes:
    """Name a value after its row and column, so that its chunks replace themselves too."""
    return blake2b(key + position.to_bytes(2, "big"), digest_size=NAME_BYTES).digest()


def put_stored(
    store: StatementStore, transaction: Transaction, access: TableAccess, rows: Sequence[bytes]
) -> None:
    """Buffer rows in their plain stored form, with their index entries.

    The transaction has locked the table ACCESS EXCLUSIVE. Raises 53200 when it writes too much.
    """
    _put(store, transaction, access, rows, codec_of(access.table).batch_decoder(None)(rows, 0))


def _put(
    store: StatementStore,
    transaction: Transaction,
    access: TableAccess,
    rows: Sequence[bytes],
    decoded: Sequence[Row],
) -> None:
    codec = codec_of(access.table)
    makers, put = dict(access.makers), transaction.put
    for stored, row in zip(rows, decoded, strict=True):
        clustering = codec.clustering_of(row)
        key = codec.rows.key(clustering)
        payload = stored if len(stored) <= PLAIN_BYTES_MAX else codec.pack(stored, store.manager)
        put(key, payload, codec.vshard(key, clustering))
        if not codec.filled_indexes:
            continue
        pointer = codec.encode_clustering(clustering)
        for index in codec.filled_indexes:
            values = index_values(index, makers, row)
            if values is None:
                continue
            if index.tokens is not None:
                vshard = codec.vshard(key, clustering)
                for entry in index.tokens.keys(values, key):
                    put(entry, index.tokens.pointer(key, vshard), vshard)
                continue
            entry, is_exclusive = index.entry_key(values, clustering)
            shared = index.shared_key(values) if index.is_deferrable else None
            put(
                entry,
                pointer,
                codec.entry_vshard(index, entry if is_exclusive else shared, clustering),
            )

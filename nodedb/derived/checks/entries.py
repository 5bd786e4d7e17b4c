"""The index entries that a row calls for, and the row that an entry points to."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec
from msgspec.msgpack import Ext

from nodedb.kv.keys import vshard_of_key
from nodedb.storage.codecs.long_values import MARK
from nodedb.txn.encoding.table_codec import index_values
from nodedb.txn.encoding.token_entries import has_vshard_in_pointer

if TYPE_CHECKING:
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.rows.store import StatementStore
    from sql.types.base import Row


class CheckBatch(NamedTuple):
    """One transaction's view of the table, and when its time is up."""

    store: StatementStore
    codec: TableCodec
    makers: dict[int, object]
    indexes: list[IndexCodec]
    deadline: float = 0.0


class ExpectedEntry(NamedTuple):
    """An entry that a row calls for."""

    index_id: int
    key: bytes
    pointer: bytes
    vshard: int
    row_key: bytes


async def row_for_entries(batch: CheckBatch, payload: bytes) -> Row:
    """Decode a row. Its long values are fetched only if an index needs them."""
    row = batch.codec.decode_unfetched(payload)
    if MARK in payload and any(_needs_long_values(index, row) for index in batch.indexes):
        (row,) = await batch.store.fetching(batch.codec.table, [row]).all()
    return row


async def missing_among(batch: CheckBatch, entries: list[ExpectedEntry]) -> list[ExpectedEntry]:
    """Return the entries that are not stored, or that point to another row."""
    pointers = await read_places(batch, [(each.key, each.vshard) for each in entries])
    missing = []
    for entry, pointer in zip(entries, pointers, strict=True):
        index = batch.codec.index_by_id[entry.index_id]
        place = None if pointer is None else row_place(batch.codec, index, pointer)
        if place is None or place[0] != entry.row_key:
            missing.append(entry)
    return missing


def _needs_long_values(index: IndexCodec, row: Row) -> bool:
    return Ext in map(type, row if index.columns is None else index.columns(row))


def entries_in(
    batch: CheckBatch, index: IndexCodec, row_key: bytes, row: Row
) -> list[ExpectedEntry]:
    """Return a row's entries in an index."""
    codec, values = batch.codec, index_values(index, batch.makers, row)
    if values is None:
        return []
    clustering = codec.clustering_of(row)
    vshard = codec.vshard(row_key, clustering)
    if index.tokens is not None:
        pointer, keys = index.tokens.pointer(row_key, vshard), index.tokens.keys(values, row_key)
        return [ExpectedEntry(index.index_id, key, pointer, vshard, row_key) for key in keys]
    key, is_alone = index.entry_key(values, clustering)
    if is_alone or (index.is_deferrable and index.shared_key(values) is not None):
        vshard = codec.entry_vshard(
            index, key if is_alone else index.shared_key(values), clustering
        )
    return [
        ExpectedEntry(index.index_id, key, codec.encode_clustering(clustering), vshard, row_key)
    ]


def row_place(codec: TableCodec, index: IndexCodec, pointer: bytes) -> tuple[bytes, int] | None:
    """Return the key and the vshard of the row that an entry points to; None for nonsense."""
    if index.tokens is None:
        try:
            clustering = codec.decode_clustering(pointer)
            key = codec.rows.key(clustering)
        except (msgspec.MsgspecError, ValueError, TypeError, LookupError, OverflowError):
            return None
        return key, codec.vshard(key, clustering)
    if has_vshard_in_pointer(codec.table):
        return codec.rows.prefix + pointer[:-2], int.from_bytes(pointer[-2:], "big")
    key = codec.rows.prefix + pointer
    return key, vshard_of_key(key, codec.home)


async def read_places(batch: CheckBatch, places: list[tuple[bytes, int]]) -> list[bytes | None]:
    """Return the payloads of some keys, each given with its vshard."""
    if not places:
        return []
    keys, vshards = [key for key, _ in places], [vshard for _, vshard in places]
    values, skipped = await batch.store.read_at(keys, vshards)
    return [None if value is None else value[skipped:] for value in values]

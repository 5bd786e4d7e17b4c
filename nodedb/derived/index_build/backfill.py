"""One batch of a backfill: the missing index entries of some rows, as an ordinary transaction.

Each row is locked FOR SHARE before its newest version is looked at, and stays locked until the
batch is applied: an entry never comes back that a concurrent commit removes. A unique entry's key
is locked like a writer locks it. A batch never waits: it ends in front of the row or key that
another transaction has locked, and the build waits for that alone, holding nothing. So it can be in
nobody's way for longer than a batch takes.

Writers do their part meanwhile (``write_only``): rows that come, change or go after their lock was
let go are none of the backfill's business, and an entry that is there already is right.

Where other nodes lead the rows' groups a batch asks them: for the rows, for their locks, and
for those of unique keys. There it does wait, for single statements of other nodes and for outcomes
that are on their way, which are a matter of moments.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, cast

from msgspec.msgpack import Ext

from nodedb.kv.locks.table import ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.storage.codecs.long_values import MARK, HasLongValues
from nodedb.txn.encoding.table_codec import index_values
from nodedb.txn.encoding.violations import entry_violation
from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN
from sql.errors import UniqueViolation

if TYPE_CHECKING:
    from nodedb.kv.group import Item
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess

TOKEN_ENTRIES_MAX: Final = 7000
"""A batch of an inverted index ends with the row that brings it to so many entries.

Below ``nodedb.txn.buffer.write_buffer.LARGE_KEYS``: a small buffer is the quicker one.
"""


class Contended(NamedTuple):
    """A lock that another transaction holds."""

    key: bytes
    mode: int


class BackfillBatch(NamedTuple):
    """How many of its rows a batch has dealt with, and the lock in front of which it has ended."""

    row_count: int
    contended: Contended | None = None


async def next_rows(
    store: StatementStore, codec: TableCodec, position: bytes, limit: int
) -> tuple[list[Item], bytes | None]:
    """Return up to so many stored rows from a key on, and the key to go on from or None."""
    start, end = store.codec_of(codec.table).rows.whole()
    scan = store.scan_keys([(max(start, position), end)], limit=limit)
    items = await scan.next_batch()
    return items, None if scan.is_done or not items else items[-1][0] + b"\0"


def places_of(codec: TableCodec, items: list[Item]) -> list[ShardedKey]:
    """Return the keys of stored rows with their vshards."""
    keys = [key for key, _ in items]
    rows = [codec.decode_unfetched(row) for _, row in items] if codec.vshard_positions else ()
    return list(zip(keys, codec.vshards_of(keys, rows), strict=True))


async def fill_rows(
    store: StatementStore,
    access: TableAccess,
    index_id: int,
    places: list[ShardedKey],
    duplicates: list[Values] | None = None,
) -> BackfillBatch:
    """Buffer the missing entries of some rows, up to the first that another has locked.

    Raises UniqueViolation (23505) when two rows have the same key, and whatever the index's
    expressions raise. With ``duplicates``, the clustering keys of such rows go there instead.
    """
    codec = store.codec_of(access.table)
    index = codec.index_by_id[index_id]
    makers = dict(access.makers)
    count = await store.locker.lock_free(places, ROW_SHARE_LOCK)
    payloads = store.locker.locked_payloads([key for key, _ in places[:count]])
    if count == len(places) and await _fill_at_once(store, codec, index, places, payloads):
        return BackfillBatch(count)
    found: list[_Entry] = []
    tokens: dict[bytes, tuple[bytes, int]] = {}
    for number, newest in enumerate(payloads):
        if newest is None:
            continue  # It has gone since it was read.
        key, row = places[number][0], codec.decode_unfetched(newest)
        if MARK in newest and Ext in map(
            type, row if index.columns is None else index.columns(row)
        ):
            fetched = await store.fetch_newest(codec, row)
            assert fetched is not None, "it is locked"
            row = fetched
        values = index_values(index, makers, row)
        if index.tokens is not None:
            place = index.tokens.pointer(*places[number]), places[number][1]
            tokens.update(dict.fromkeys(index.tokens.keys(values, key), place))
            if len(tokens) >= TOKEN_ENTRIES_MAX and number + 1 < count:
                _put_tokens(store.buffer, tokens)
                return BackfillBatch(number + 1)
        elif values is not None:
            clustering = codec.clustering_of(row)
            found.append(_Entry(number, values, clustering, *index.entry_key(values, clustering)))
    _put_tokens(store.buffer, tokens)
    unique = [(entry.key, index.vshard_of(entry.key)) for entry in found if entry.is_alone]
    free_count = await store.locker.lock_free(unique, ROW_UPDATE)
    taken = unique[free_count][0] if free_count < len(unique) else None
    for entry in found:
        if entry.key == taken:
            return BackfillBatch(entry.row, Contended(entry.key, ROW_UPDATE))
        if (other := _put_entry(codec, index, store, entry)) is not None:
            if duplicates is None:
                raise entry_violation(codec, index, entry.values)
            duplicates += other, entry.clustering
    if count < len(places):
        return BackfillBatch(count, Contended(places[count][0], ROW_SHARE_LOCK))
    return BackfillBatch(count)


async def _fill_at_once(
    store: StatementStore,
    codec: TableCodec,
    index: IndexCodec,
    places: list[ShardedKey],
    payloads: list[bytes | None],
) -> bool:
    """Buffer the entries of locked rows by bulk operations; False if one of them is special."""
    is_plain = index.columns is not None and index.tokens is None and not index.is_deferrable
    if not is_plain or len(places) < BATCH_ROWS_MIN or None in payloads:
        return False
    try:
        rows = codec.batch_decoder(frozenset(index.positions))(cast("list[bytes]", payloads), 0)
    except HasLongValues:
        return False
    if (keys := index.keys_of(rows)) is None:
        return False
    if index.is_unique:
        vshards = index.vshards_of(keys)
        free_count = await store.locker.lock_free(list(zip(keys, vshards, strict=True)), ROW_UPDATE)
        if min(free_count, len(set(keys))) < len(keys) or any(store.locker.locked_payloads(keys)):
            return False
    else:
        vshards = [vshard for _, vshard in places]
    store.buffer.put_all(keys, codec.pointers_of(rows), vshards)
    return True


def _put_tokens(buffer: WriteBuffer, tokens: dict[bytes, tuple[bytes, int]]) -> None:
    """Buffer entries with their pointers and vshards; in order, the engine takes them quicker."""
    if tokens:
        keys = sorted(tokens)
        pointers, vshards = zip(*map(tokens.__getitem__, keys), strict=True)
        buffer.put_all(keys, pointers, vshards, are_new=not buffer.writes)


class _Entry(NamedTuple):
    """An entry for the batch's ``row``; ``is_alone``: no other row may have its key."""

    row: int
    values: Values
    clustering: Values
    key: bytes
    is_alone: bool


def _put_entry(
    codec: TableCodec,
    index: IndexCodec,
    store: StatementStore,
    entry: _Entry,
) -> Values | None:
    """Buffer an entry. If another row has its key, return that row's clustering key instead."""
    pointer = codec.encode_clustering(entry.clustering)
    present = store.locker.newest_payload(entry.key)
    if present is not None:
        return None if present == pointer else codec.decode_clustering(present)
    shared = index.shared_key(entry.values) if index.is_deferrable else None
    vshard = codec.entry_vshard(index, entry.key if entry.is_alone else shared, entry.clustering)
    store.buffer.put(entry.key, pointer, vshard)
    return None


def is_duplicated(error: UniqueViolation, table: Table, schema_name: str) -> UniqueViolation:
    """Say it as index creation does: existing rows collide."""
    said = UniqueViolation(
        f'could not create unique index "{error.constraint}"',
        detail=error.detail.replace(" already exists.", " is duplicated."),
        schema=schema_name,
        table=table.name,
        constraint=error.constraint,
    )
    said.key, said.detail_without_key = error.key, "Duplicate keys exist."
    return said

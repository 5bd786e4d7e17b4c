"""Scans and index lookups: choose a cursor for a statement's view, or read a few rows at once.

These functions read a standalone node's rows, or a table whose home this process leads; others
are read by ``routed_reads``. The cursors are in ``scan`` and ``home_reads``. Repeated scans of a
whole table, index or tenant are served from the row cache.
"""

from __future__ import annotations

from bisect import bisect_right
from functools import partial
from itertools import groupby, pairwise
from operator import itemgetter
from typing import TYPE_CHECKING, Final, cast

from msgspec.msgpack import Ext

from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import (
    MARK,
    HasLongValues,
    ValueReference,
)
from nodedb.storage.codecs.packed_rows import unpacked
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.rows.cursors.long_reads import fetch
from nodedb.txn.rows.cursors.scan import (
    FIRST_BATCH_ROWS,
    BufferedScan,
    CachingRowScan,
    IndexOnlyScan,
    IndexScan,
    KeyScan,
    RowScan,
    StoredScan,
)
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import Item
    from nodedb.txn.encoding.table_codec import (
        IndexCodec,
        TableCodec,
        Values,
    )
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.store import Cursor, KeySpan, TableAccess
    from sql.types.base import Row

ROWS_AT_ONCE: Final = 2048
"""A lookup that finds many rows yields to the event loop after this many."""


def scan(
    store: RowView,
    table: Table,
    spans: Sequence[KeySpan] | None = None,
    *,
    reverse: bool = False,
    limit: int | None = None,
    columns: frozenset[int] | None = None,
) -> Cursor:
    """Scan the clustered rows in key order."""
    codec = store.codec_of(table)
    keys = None if spans is None else codec.rows.whole_keys(spans)
    if keys is not None:
        keys.sort(reverse=reverse)
        read = store.reader_of(keys)
        if read is not None:
            return KeyScan(keys, codec, read, columns, store.fetching, limit=limit)
    source = store.scan_keys(codec.rows.ranges(spans), reverse=reverse, limit=limit)
    cursor = RowScan(source, codec, columns, store.fetching)
    is_plain = limit is None and not reverse
    if is_plain and (spans is None or store.is_tenant(codec.rows, spans)):
        if store.scans_may_meet_chunks(codec):
            return cursor
        # Scans share whole rows, unless they only count, or would decompress values for nothing.
        is_narrow = columns is not None and (not columns or codec.has_packed_rows)
        cached = store.cached_scan(codec.rows, spans, (codec, is_narrow, is_narrow and columns))
        if cached is not None:
            whole = cursor if is_narrow else RowScan(source, codec, None, store.fetching)
            return CachingRowScan(source, cached, cursor, whole)
    return cursor


def scan_stored(store: RowView, table: Table) -> StoredScan:
    """Scan all clustered rows in key order, in the form in which they are stored."""
    ranges = [store.codec_of(table).rows.whole()]
    return StoredScan(store.scan_keys(ranges), partial(_inline, store, table))


async def _inline(store: RowView, table: Table, payload: bytes) -> bytes:
    if MARK not in payload:
        return unpacked(payload)
    stored = list(decode_stored(payload))
    for position, each in enumerate(stored):
        if type(each) is Ext:
            is_dropped = table.columns[position].dropped
            stored[position] = (
                None if is_dropped else await fetch(store, table, ValueReference.read(each))
            )
    return encode_stored(tuple(stored))


def scan_index(
    store: RowView,
    access: TableAccess,
    index_id: int,
    spans: Sequence[KeySpan] | None = None,
    *,
    reverse: bool = False,
    limit: int | None = None,
    columns: frozenset[int] | None = None,
) -> Cursor:
    """Scan a secondary index in its order; yields the table's rows."""
    codec = store.codec_of(access.table)
    index = codec.index_by_id[index_id]
    space, reader = index.entries, index.reader(codec, columns)
    source = store.scan_keys(space.ranges(spans), reverse=reverse, limit=limit)
    if reader is not None:
        entries = IndexOnlyScan(source, reader)
        if limit is None and not reverse and (spans is None or store.is_tenant(space, spans)):
            cached = store.cached_scan(space, spans, reader)
            if cached is not None:
                return CachingRowScan(source, cached, entries, entries)
        return entries
    read = partial(store.read_rows, codec)
    return IndexScan(source, codec, read, store.read_run, columns, store.fetching)


async def get_by_index(
    store: RowView,
    access: TableAccess,
    index_id: int,
    keys: Sequence[Values],
    columns: frozenset[int] | None = None,
) -> list[list[Row]]:
    """Return the matching rows for each full or prefix key. It takes a ``direct`` view."""
    codec = store.codec_of(access.table)
    index = None if index_id == PRIMARY_INDEX_ID else codec.index_by_id[index_id]
    space = codec.rows if index is None else index.entries
    entries: list[Item] = []
    rows: list[Row] = []
    ends = [0]
    for key in keys:
        if None not in key:
            start = space.partial(key)
            ranges = [(start, prefix_end(start))]
            found, rest = _first_items(store, ranges, None)
            entries += found
            while True:
                if len(entries) >= ROWS_AT_ONCE:
                    rows += await _whole_rows(store, codec, index, entries, columns)
                    entries = []
                    await store.let_others_run()
                if rest is None or not (found := await rest.next_batch()):
                    break
                entries += found
        ends.append(len(rows) + len(entries))
    if entries:
        rows += await _whole_rows(store, codec, index, entries, columns)
    return [rows[start:end] for start, end in pairwise(ends)]


async def _whole_rows(
    store: RowView,
    codec: TableCodec,
    index: IndexCodec | None,
    entries: list[Item],
    columns: frozenset[int] | None,
) -> list[Row]:
    try:
        return _rows_of(store, codec, index, entries, columns)
    except HasLongValues as long:
        return await store.fetching(codec.table, long.rows, columns).all()


def first_rows(
    store: RowView,
    table: Table,
    index_id: int,
    spans: Sequence[KeySpan],
    count: int,
    *,
    reverse: bool = False,
    columns: frozenset[int] | None = None,
) -> list[Row] | None:
    """Return the first rows of some spans, from a ``direct`` view; None if that takes long."""
    codec = store.codec_of(table)
    index = None if index_id == PRIMARY_INDEX_ID else codec.index_by_id[index_id]
    space = codec.rows if index is None else index.entries
    found, rest = _first_items(store, space.ranges(spans), count, reverse=reverse)
    if rest is not None:
        return None
    try:
        return _rows_of(store, codec, index, found, columns) if found else []
    except HasLongValues:
        return None


def _first_items(
    store: RowView,
    ranges: list[tuple[bytes, bytes]],
    count: int | None,
    *,
    reverse: bool = False,
) -> tuple[list[Item], BufferedScan | None]:
    """Return the first ``count`` keys of some ranges (all for None), with their payloads.

    If that takes long, return some of them and a scan of the rest.
    """
    found: list[Item] = []
    if len(ranges) == 1 and not store.buffer.writes and store.reads is None:
        start, end = ranges[0]
        limit = count or FIRST_BATCH_ROWS
        found, bound = store.group.scan(start, end, store.timestamp, limit, reverse=reverse)
        if bound is None or len(found) == count:
            return found, None
        ranges = [(start, bound) if reverse else (bound, end)]
    source = store.scan_keys(ranges, reverse=reverse, limit=count)
    while (count is None or len(found) < count) and not source.is_done:
        items = source.some_items()
        if not items and not source.is_done:
            return found, source
        found += items
        if count is None and len(found) >= ROWS_AT_ONCE:
            return found, source
    return found[:count], None


def _rows_of(
    store: RowView,
    codec: TableCodec,
    index: IndexCodec | None,
    entries: list[Item],
    columns: frozenset[int] | None,
) -> list[Row]:
    """Return the rows for the entries of an index; without an index the entries are rows."""
    decode = codec.batch_decoder(columns)
    payloads = [payload for _, payload in entries]
    if index is None:
        return decode(payloads, 0)
    reader = index.reader(codec, columns)
    if reader is not None:
        return reader.of_entries(entries)
    row_key = codec.rows.key
    found, skipped = store.read_payloads(
        [row_key(clustering) for clustering in codec.decode_clusterings(payloads, 0)]
    )
    assert None not in found, "an index entry without its row"
    return decode(cast("list[bytes]", found), skipped)


async def count_under(store: RowView, prefixes: Sequence[bytes]) -> dict[bytes, int]:
    """Count the keys under each of some sorted prefixes, with one scan for each index."""
    counts = dict.fromkeys(prefixes, 0)
    for _, of_index in groupby(prefixes, itemgetter(slice(PREFIX.size))):
        scan = store.scan_keys([(prefix, prefix_end(prefix)) for prefix in of_index])
        while items := await scan.next_batch():
            for key, _ in items:
                counts[prefixes[bisect_right(prefixes, key) - 1]] += 1
    return counts

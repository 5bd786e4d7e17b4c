"""The reads of compiled plans, which are done in the calling step or not at all.

A scan gives the same batches as the cursors of ``row_reads``, and counts them in the same way.
Everything here raises NotLocal for rows that take a request or a wait, HasLongValues for values
outside their rows, and GivesUp beyond the execution's allowance.
"""

from __future__ import annotations

from itertools import compress
from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.keys import HEADER_BYTES
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.rows.cursors.scan import BATCH_BYTES, BATCH_ROWS, FIRST_BATCH_ROWS
from nodedb.txn.rows.reads.tenant_lookups import keys_in_order
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.at_once import ROW_BYTES
from sql.executor.constraints.tenant_keys import follows_tenant_in_rows

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.kv.group import Item
    from nodedb.txn.encoding.table_codec import Values
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.at_once import Allowance, ScanSite
    from sql.executor.store import KeySpan
    from sql.types.base import Row

_UNCACHED_COST: Final = 8
"""A row of a scan without bounds counts so often, because operators find it in the row cache."""
_EMPTY_READ_COST: Final = 256
"""Of a read that has met only deleted rows, or has sorted a part of the write buffer."""
_SHORT_BYTES: Final = 1 << 14
"""A range with more is not read together with others."""


class SiteReader:
    """Turns the keys of one ``ScanSite`` into bytes, and what is stored under them into rows."""

    __slots__ = (
        "codec",
        "decode",
        "entries",
        "index",
        "key_count",
        "needs_keys",
        "space",
        "tries_tenant",
    )

    def __init__(self, site: ScanSite) -> None:
        codec = self.codec = codec_of(site.table)
        is_clustered = site.index_id == PRIMARY_INDEX_ID
        index = self.index = None if is_clustered else codec.index_by_id[site.index_id]
        self.space = codec.rows if index is None else index.entries
        self.decode = codec.batch_decoder(site.columns)
        self.entries = None if index is None else index.reader(codec, site.columns)
        """Set if the index has all the columns that are needed."""
        self.needs_keys = self.entries is not None and self.entries.of_values is None
        self.tries_tenant = follows_tenant_in_rows(site.table, site.index_id)
        self.key_count = -1
        """So many values without a NULL are the whole key of at most one entry."""
        if index is None:
            self.key_count = len(site.table.clustering_key)
        elif index.is_unique:
            self.key_count = len(index.own_columns)

    def whole_key(self, values: Values) -> bytes:
        """Encode ``key_count`` values."""
        index = self.index
        return self.space.key(values) if index is None else index.entry_key(values, ())[0]

    def may_read_values(self, view: RowView) -> bool:
        """Tell whether a group's values are all that a scan needs: no keys, writes or read set."""
        if self.needs_keys or view.reads is not None:
            return False
        buffer = view.buffer
        return not (buffer.writes and buffer.may_have_written_under(self.space.prefix))

    def of_items(self, view: RowView, items: list[Item], allowance: Allowance) -> list[Row]:
        """Return the rows of some keys with their payloads."""
        if self.entries is not None:
            allowance.spend(len(items))
            return self.entries.of_entries(items)
        return self.of_values(view, [payload for _, payload in items], 0, allowance)

    def of_values(
        self, view: RowView, values: list[bytes], skipped: int, allowance: Allowance
    ) -> list[Row]:
        """Return the rows of some stored values, unless it ``needs_keys``."""
        if self.entries is not None:
            assert self.entries.of_values is not None
            allowance.spend(len(values))
            return self.entries.of_values(values, skipped)
        if self.index is not None:
            codec = self.codec
            keys = codec.rows.keys(codec.decode_clusterings(values, skipped))
            found, skipped = view.read_payloads(keys)
            assert None not in found, "an index entry without its row"
            values = cast("list[bytes]", found)
        allowance.spend(len(values) + sum(map(len, values)) // ROW_BYTES)
        return self.decode(values, skipped)


def _prepare(site: ScanSite) -> SiteReader:
    reader = site.prepared = SiteReader(site)
    return reader


def scan_now(
    store: RowView,
    site: ScanSite,
    spans: Sequence[KeySpan] | None,
    limit: int | None,
    allowance: Allowance,
) -> Iterator[list[Row]]:
    """Yield the rows of some spans (None: all) in batches; ``limit`` is the size of the first."""
    if not spans and spans is not None:
        return
    reader: SiteReader = site.prepared or _prepare(site)
    if reader.tries_tenant and reader.index is not None:
        wanted = keys_in_order(reader.index, spans, reverse=site.reverse)
        if wanted and (found := _in_tenant(store, reader, wanted, allowance)) is not None:
            yield from _counted(store, site, [row for _, row in found])
            return
    view = store.direct(reader.codec)
    size, scans = min(limit or FIRST_BATCH_ROWS, BATCH_ROWS), 1
    if spans is not None and len(spans) == 1:
        allowance.spend(1)
        values, last, has_first, has_last = span = spans[0]
        is_key = values is last and len(values) == reader.key_count and has_first and has_last
        if is_key and None not in values:
            key = reader.whole_key(values)
            payload = view.read_payload(key)
            store.count_scan(site.scanned, 1, payload is not None)
            if payload is not None:
                yield reader.of_items(view, [(key, payload)], allowance)
            return
        start, end = reader.space.range_of(span)
        if start < end and not site.reverse and reader.may_read_values(view):
            stored, bound = view.group.scan_values(start, end, view.timestamp, size, BATCH_BYTES)
            store.count_scan(site.scanned, 1, len(stored))
            if stored:
                yield reader.of_values(view, stored, HEADER_BYTES, allowance)
            if bound is None:
                return
            start, size, scans = bound, size * 4, 0
        batches = _of_ranges(view, reader, site, [(start, end)], size, allowance)
    else:
        allowance.spend(1 if spans is None else len(spans))
        keys = None if spans is None or reader.index else reader.space.whole_keys(spans)
        if keys is None:
            batches = _of_ranges(view, reader, site, reader.space.ranges(spans), size, allowance)
        else:
            keys.sort(reverse=site.reverse)
            batches = _of_keys(view, reader, keys, size, allowance)
    is_cached = spans is None and limit is None and not site.reverse
    for rows in batches:
        if is_cached:
            allowance.spend(len(rows) * (_UNCACHED_COST - 1))
        store.count_scan(site.scanned, scans, len(rows))
        scans = 0
        yield rows
    if scans:
        store.count_scan(site.scanned, 1, 0)


def scan_each_now(
    store: RowView, site: ScanSite, each: Sequence[Sequence[KeySpan]], allowance: Allowance
) -> list[Iterator[list[Row]]]:
    """Return what ``scan_now`` does for each of some lists of spans, with no limit.

    Short ranges are read at once, so that the rows of all are fetched and decoded together. Each
    scan still counts only when it is begun.
    """
    reader: SiteReader = site.prepared or _prepare(site)
    view = None if reader.tries_tenant else store.direct(reader.codec)
    if view is None or site.reverse or not reader.may_read_values(view):
        return [scan_now(store, site, spans, None, allowance) for spans in each]
    range_of, scan_values, timestamp = reader.space.range_of, view.group.scan_values, view.timestamp
    values: list[bytes] = []
    parts: list[slice | None] = []
    for spans in each:
        part = None
        start, end = range_of(spans[0]) if len(spans) == 1 else (b"", b"")
        if start < end and len(values) <= allowance.rows:
            stored, bound = scan_values(start, end, timestamp, FIRST_BATCH_ROWS, _SHORT_BYTES)
            if bound is None:
                part = slice(len(values), len(values) + len(stored))
                values += stored
        parts.append(part)
    allowance.spend(len(each) - parts.count(None))
    rows = reader.of_values(view, values, HEADER_BYTES, allowance) if values else []
    return [
        scan_now(store, site, spans, None, allowance)
        if part is None
        else _counted(store, site, rows[part])
        for spans, part in zip(each, parts, strict=True)
    ]


def _counted(store: RowView, site: ScanSite, rows: list[Row]) -> Iterator[list[Row]]:
    """Yield all rows of a scan as its only batch."""
    store.count_scan(site.scanned, 1, len(rows))
    if rows:
        yield rows


def _of_keys(
    view: RowView, reader: SiteReader, keys: list[bytes], size: int, allowance: Allowance
) -> Iterator[list[Row]]:
    """Yield the clustered rows that some keys have."""
    while keys:
        payloads, skipped = view.read_payloads(keys[:size])
        keys, size = keys[size:], size * 4
        if present := [payload for payload in payloads if payload is not None]:
            yield reader.of_values(view, present, skipped, allowance)


def _of_ranges(
    view: RowView,
    reader: SiteReader,
    site: ScanSite,
    ranges: list[tuple[bytes, bytes]],
    size: int,
    allowance: Allowance,
) -> Iterator[list[Row]]:
    """Yield the rows of some ranges of keys."""
    source = view.scan_keys(ranges, reverse=site.reverse, limit=size)
    while not source.is_done:
        if items := source.some_items():
            yield reader.of_items(view, items, allowance)
        elif not source.is_done:
            allowance.spend(_EMPTY_READ_COST)


def find_now(
    store: RowView, site: ScanSite, keys: Sequence[Values], allowance: Allowance
) -> dict[Values, list[Row]]:
    """Return the rows of each full or prefix key that has any. Each key counts as a scan."""
    wanted = [key for key in dict.fromkeys(keys) if None not in key]
    if not wanted:
        return {}
    allowance.spend(len(wanted))
    reader: SiteReader = site.prepared or _prepare(site)
    are_whole = len(wanted[0]) == reader.key_count
    near = (
        _in_tenant(store, reader, wanted, allowance) if reader.tries_tenant and are_whole else None
    )
    if near is None:
        find = _of_whole_keys if are_whole else _of_prefixes
        found = find(store.direct(reader.codec), reader, site, wanted, allowance)
    else:
        found = {key: [row] for key, row in near}
    store.count_scan(site.scanned, len(wanted), sum(map(len, found.values())))
    return found


def _in_tenant(
    store: RowView, reader: SiteReader, keys: list[Values], allowance: Allowance
) -> list[tuple[Values, Row]] | None:
    """Return the primary keys that have rows, with those; None if it takes their index."""
    if len(keys) > allowance.rows or (found := store.read_in_tenant(reader.codec, keys)) is None:
        return None
    payloads, skipped = found
    values = list(filter(None, payloads))
    allowance.spend(len(keys) + sum(map(len, values)) // ROW_BYTES)
    rows = reader.decode(values, skipped) if values else []
    return list(zip(compress(keys, payloads), rows, strict=True))


def _of_whole_keys(
    view: RowView, reader: SiteReader, _site: ScanSite, keys: list[Values], allowance: Allowance
) -> dict[Values, list[Row]]:
    if reader.index is None and len(keys) > 1:
        payloads, skipped = view.read_payloads(reader.space.keys(keys))
        values = [payload for payload in payloads if payload is not None]
        rows = reader.of_values(view, values, skipped, allowance) if values else []
        return {key: [row] for key, row in zip(compress(keys, payloads), rows, strict=True)}
    present, items = [], []
    for key in keys:
        encoded = reader.whole_key(key)
        if (payload := view.read_payload(encoded)) is not None:
            present.append(key)
            items.append((encoded, payload))
    rows = reader.of_items(view, items, allowance) if items else []
    return {key: [row] for key, row in zip(present, rows, strict=True)}


def _of_prefixes(
    view: RowView, reader: SiteReader, site: ScanSite, keys: list[Values], allowance: Allowance
) -> dict[Values, list[Row]]:
    found: dict[Values, list[Row]] = {}
    may_read_values, size = reader.may_read_values(view), FIRST_BATCH_ROWS
    for key in keys:
        start: bytes | None = reader.space.partial(key)
        assert start is not None
        end, rows = prefix_end(start), []
        if may_read_values:
            stored, start = view.group.scan_values(start, end, view.timestamp, size, BATCH_BYTES)
            rows = reader.of_values(view, stored, HEADER_BYTES, allowance) if stored else []
        if start is not None:
            for more in _of_ranges(view, reader, site, [(start, end)], size, allowance):
                rows += more
        if rows:
            found[key] = rows
    return found

"""One statement's view of rows: single ones by key, scans, and the few that a sub-query wants.

The reading half of ``nodedb.txn.rows.store.StatementStore``.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Final, cast

from msgspec.msgpack import Ext

from nodedb.kv.row_cache import cache_bytes_max
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.long_values import MARK, HasLongValues, ValueReference, chunks_prefix
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.counts import INSERTED, REWRITTEN, SCANS, WRITE_KINDS, write_key
from nodedb.txn.rows.long_reads import LongRows, fetch
from nodedb.txn.rows.routed_scan import (
    LockedScan,
    RoutedAggregate,
    RoutedScan,
    only_key,
    vshards_of,
)
from nodedb.txn.rows.row_locks import STRENGTHS, RowLocks
from nodedb.txn.rows.rows_by_key import rows_by_key
from nodedb.txn.rows.scan import (
    FIRST_BATCH_ROWS,
    BufferedScan,
    CachingRowScan,
    IndexOnlyScan,
    IndexScan,
    KeyScan,
    RowScan,
    StoredScan,
)
from nodedb.txn.rows.table_versions import RoutedVersions, TableVersions
from nodedb.txn.rows.token_search import TokenSearch
from nodedb.txn.table_codec import IndexCodec, TableCodec, Values, codec_of
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group_reads import Item
    from nodedb.kv.posting_cache import CachedToken
    from nodedb.kv.row_cache import CachedScan
    from sql.executor.scan_counts import Scanned
    from sql.executor.store import (
        Cursor,
        GroupCursor,
        KeySpan,
        LockStrength,
        Pushdown,
        Store,
        TableAccess,
    )
    from sql.types.base import Row

CHUNKS_AT_ONCE: Final = 256
ROWS_AT_ONCE: Final = 2048
"""Of keys that have many: others run after so many."""


class RowReads(RowLocks):
    """Rows as one statement reads them: its timestamp's, with earlier commands' writes."""

    __slots__ = ()

    async def get(self, table: Table, key: Values) -> Row | None:
        """Return the row with this clustering key."""
        if None in key:
            return None
        if self._routed is not None:
            return (await self.get_many(table, (key,)))[0]
        codec = codec_of(table)
        payload = self.read_payload(codec.rows.key(key))
        try:
            return None if payload is None else codec.decode(payload)
        except HasLongValues:
            return (await self.get_many(table, (key,)))[0]

    async def get_many(
        self, table: Table, keys: Sequence[Values], columns: frozenset[int] | None = None
    ) -> list[Row | None]:
        """Return rows by clustering key, in order."""
        codec = codec_of(table)
        whole = [key for key in keys if None not in key]
        payloads, skipped = await self._read_rows(codec, whole)
        present = [payload for payload in payloads if payload is not None]
        try:
            made = iter(codec.batch_decoder(columns)(present, skipped) if present else ())
        except HasLongValues as long:
            made = iter(await self.fetching(table, long.rows, columns).all())
        rows = [None if payload is None else next(made) for payload in payloads]
        if len(whole) < len(keys):
            found = iter(rows)
            rows = [None if None in key else next(found) for key in keys]
        return rows

    async def _read_rows(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int]:
        """Return what clustering keys hold, and how many bytes to skip in each."""
        routed = self._routed
        if routed is None:
            return self.read_payloads(list(map(codec.rows.key, keys)))
        return await routed.read_keys([routed.row_place(codec, key) for key in keys]), 0

    def scan(
        self,
        table: Table,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Pushdown | None = None,
        lock: LockStrength | None = None,
    ) -> Cursor:
        """Scan the clustered rows in key order."""
        codec, routed = codec_of(table), self._routed
        if routed is not None:
            ranges = codec.rows.ranges(spans)
            asked = RoutedScan(routed, ranges, reverse=reverse, limit=limit)
            asked.vshards = vshards_of(codec, spans)
            if pushdown is not None and (message := pushdown()) is not None:
                # The first rows of all groups may be those that this transaction has deleted.
                asked.pushdown = (
                    message._replace(first=0) if self._has_written_in(ranges) else message
                )
            rows = RowScan(asked, codec, columns, self.fetching)
            if lock is not None and (key := only_key(codec, spans)) is not None:
                return LockedScan(routed, codec, key, STRENGTHS[lock], rows)
            return rows
        keys = None if spans is None else codec.rows.whole_keys(spans)
        if keys is not None:
            keys.sort(reverse=reverse)
            return KeyScan(keys, codec, self.read_payloads, columns, self.fetching, limit=limit)
        source = self.scan_keys(codec.rows.ranges(spans), reverse=reverse, limit=limit)
        cursor = RowScan(source, codec, columns, self.fetching)
        if spans is None and limit is None and not reverse and not self.may_meet_chunks(codec):
            # Whoever only counts rows keeps less of them than others would.
            is_counting = columns is not None and not columns
            cached = self._cached(codec.rows.prefix, (codec, is_counting))
            if cached is not None:
                whole = cursor if is_counting else RowScan(source, codec, None, self.fetching)
                return CachingRowScan(source, cached, cursor, whole)
        return cursor

    def count_scan(self, scanned: Scanned, scans: int, rows: int) -> None:
        """Count scans that have begun, and rows that they have read."""
        counts = self._transaction.counts
        oid, kind = scanned
        if scans:
            key = oid, SCANS, 0
            counts[key] = counts.get(key, 0) + scans
        if rows:
            key = oid, kind, 0
            counts[key] = counts.get(key, 0) + rows

    def count_written(self, table: Table, kind: str, rows: int) -> None:
        """Count rows of an "insert", "update" or "delete": for the views, and for ANALYZE."""
        self._manager.written.of(table.id)[kind] += rows
        self._transaction.count(write_key(table, WRITE_KINDS[kind]), rows)

    def count_as_rewritten(self, table: Table, rows: int) -> None:
        """Say of rows just inserted that they are no new ones."""
        self._transaction.count(write_key(table, INSERTED), -rows)
        self._transaction.count(write_key(table, REWRITTEN), rows)

    def may_meet_chunks(self, codec: TableCodec) -> bool:
        """Tell whether any version of a table's rows may refer to values outside it."""
        if not codec.may_have_references:
            return False
        if self._routed is not None or self._transaction.has_chunks:
            return True
        prefix = chunks_prefix(codec.table.storage_id)
        return self._group.has_keys(prefix, prefix + b"\xff" * 32)

    def fetching(
        self, table: Table, rows: Sequence[Row], columns: frozenset[int] | None = None
    ) -> LongRows:
        """Return what completes rows of this view whose long values are missing."""
        return LongRows(self, table, rows, columns)

    def scan_chunks(self, keys: tuple[bytes, bytes], vshard: int) -> BufferedScan:
        """Scan a range of the chunks of one value."""
        scan = self.scan_keys([keys], limit=CHUNKS_AT_ONCE)
        if isinstance(scan, RoutedScan):
            scan.vshards = frozenset((vshard,))
        return scan

    async def let_others_run(self) -> None:
        """Pause amid a long value, or many rows. Raises what ends the statement."""
        with suppress(FeatureNotSupported):  # The answer to a program that cannot wait.
            await self._manager.give_way()
        self._transaction.interrupts.check()

    def ensure_memory(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node has room for a value."""
        self._manager.memory.ensure(byte_count)

    def _cached(self, prefix: bytes, form: object) -> CachedScan | None:
        """Return what earlier scans of a whole range have kept for another one."""
        if self._routed is not None:
            return None
        return self._group.row_cache.open(prefix, form, self._manager.memory)

    def cached_fetches(
        self, codec: TableCodec, columns: frozenset[int] | None
    ) -> CachedScan | None:
        """Return the rows that earlier searches have fetched, unless more has to be looked at."""
        is_plain = self._routed is None and not self._transaction.writes and self._reads is None
        if not is_plain or self.may_meet_chunks(codec):
            return None
        group, cached = self._group, self._cached(codec.rows.prefix, (codec, columns))
        if cached is None:
            return None
        group.check_range(codec.rows.prefix, self.timestamp)
        cached.newest = cached.newest or max(group.last_timestamp, group.unseen_timestamp)
        return cached if self.timestamp >= cached.newest else None

    def cached_token(self, start: bytes, end: bytes) -> CachedToken | None:
        """Return what earlier searches have kept of a token's range, which now counts as read."""
        transaction, group, memory = self._transaction, self._group, self._manager.memory
        if self._routed is not None or (
            transaction.writes
            and (
                transaction.is_unsorted(start, self.before_command)
                or self._has_written_in([(start, end)])
            )
        ):
            return None
        newest = max(group.last_timestamp, group.unseen_timestamp)
        token = group.row_cache.postings.open(
            start, self.timestamp, newest, cache_bytes_max(memory)
        )
        if token is not None:
            group.check_range(start, self.timestamp)
            if self._reads is not None and token.following != start:
                self._reads.add_range(start, token.following or end)
        return token

    def keep_pointers(
        self, token: CachedToken, pointers: list[bytes], following: bytes | None
    ) -> None:
        """Add to what ``cached_token`` has given, if there is room."""
        if not self._manager.memory.is_short:
            self._group.row_cache.postings.add(token, pointers, following)

    @property
    def is_routed(self) -> bool:
        """Tell whether the rows are asked of their groups' leaders."""
        return self._routed is not None

    def versions(self, table: Table) -> TableVersions:
        """Return the way to a copy of a table."""
        keys = codec_of(table).rows.whole()
        if self._routed is not None:
            return RoutedVersions(self._routed, keys)
        return TableVersions(
            self._group, self._transaction, keys, self.timestamp, self.before_command, self._reads
        )

    def aggregate(
        self, table: Table, spans: Sequence[KeySpan] | None, pushdown: Pushdown
    ) -> GroupCursor | None:
        """Have each of several groups aggregate its rows; None leaves it to the executor."""
        if self._routed is None or (spans is not None and not spans):
            return None
        codec = codec_of(table)
        ranges = codec.rows.ranges(spans)
        form = None if self._has_written_in(ranges) else pushdown()
        if form is None:
            return None
        return RoutedAggregate(self._routed, ranges, form, vshards_of(codec, spans))

    def _has_written_in(self, ranges: Sequence[tuple[bytes, bytes]]) -> bool:
        keys_between, before = self._transaction.keys_between, self.before_command
        return any(keys_between(start, before) is not None for start, _ in ranges)

    def scan_stored(self, table: Table) -> StoredScan:
        """Scan all clustered rows in key order, in the form in which they are stored."""
        ranges = [codec_of(table).rows.whole()]
        return StoredScan(self.scan_keys(ranges), partial(self._inline, table))

    async def _inline(self, table: Table, payload: bytes) -> bytes:
        if MARK not in payload:
            return payload
        stored = list(decode_stored(payload))
        for position, each in enumerate(stored):
            if type(each) is Ext:
                is_dropped = table.columns[position].dropped
                stored[position] = (
                    None if is_dropped else await fetch(self, table, ValueReference.read(each))
                )
        return encode_stored(tuple(stored))

    def scan_index(
        self,
        access: TableAccess,
        index_id: int,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
    ) -> Cursor:
        """Scan a secondary index in its order; yields the table's rows."""
        codec = codec_of(access.table)
        space = codec.index_by_id[index_id].entries
        source = self.scan_keys(space.ranges(spans), reverse=reverse, limit=limit)
        reader = codec.index_by_id[index_id].reader(codec, columns)
        if reader is not None:
            entries = IndexOnlyScan(source, reader)
            if spans is None and limit is None and not reverse:
                cached = self._cached(space.prefix, reader)
                if cached is not None:
                    return CachingRowScan(source, cached, entries, entries)
            return entries
        read = partial(self._read_rows, codec)
        return IndexScan(source, codec, read, self.read_run, columns, self.fetching)

    def searcher(self, table: Table) -> TokenSearch:
        """Return what answers token queries from a table's inverted indexes."""
        return TokenSearch(self, codec_of(table))

    async def read_at(
        self, keys: list[bytes], vshards: list[int] | None
    ) -> tuple[list[bytes | None], int]:
        """Return what keys hold, and how many bytes to skip in each; routed ones need vshards."""
        if self._routed is None:
            return self.read_payloads(keys)
        assert vshards is not None
        return await self._routed.read_keys(list(zip(keys, vshards, strict=True))), 0

    async def get_by_index(
        self,
        access: TableAccess,
        index_id: int,
        keys: Sequence[Values],
        columns: frozenset[int] | None = None,
    ) -> list[list[Row]]:
        """For each full or prefix key, return the matching rows."""
        if self._routed is not None:
            return await rows_by_key(cast("Store", self), access, index_id, keys, columns)
        codec = codec_of(access.table)
        index = None if index_id == PRIMARY_INDEX_ID else codec.index_by_id[index_id]
        space = codec.rows if index is None else index.entries
        entries: list[Item] = []
        rows: list[Row] = []
        ends = [0]
        for key in keys:
            if None not in key:
                start = space.partial(key)
                ranges = [(start, prefix_end(start))]
                found, rest = self._first_items(ranges, None)
                entries += found
                while True:
                    if len(entries) >= ROWS_AT_ONCE:
                        rows += await self._whole_rows(codec, index, entries, columns)
                        entries = []
                        await self.let_others_run()
                    if rest is None or not (found := await rest.next_batch()):
                        break
                    entries += found
            ends.append(len(rows) + len(entries))
        if entries:
            rows += await self._whole_rows(codec, index, entries, columns)
        return [rows[start:end] for start, end in pairwise(ends)]

    async def _whole_rows(
        self,
        codec: TableCodec,
        index: IndexCodec | None,
        entries: list[Item],
        columns: frozenset[int] | None,
    ) -> list[Row]:
        try:
            return self._rows_of(codec, index, entries, columns)
        except HasLongValues as long:
            return await self.fetching(codec.table, long.rows, columns).all()

    def first_rows(
        self,
        table: Table,
        index_id: int,
        spans: Sequence[KeySpan],
        count: int,
        *,
        reverse: bool = False,
        columns: frozenset[int] | None = None,
    ) -> list[Row] | None:
        """Return the first rows that a scan of some spans finds, in one plain call; or None."""
        if self._routed is not None:
            return None
        codec = codec_of(table)
        index = None if index_id == PRIMARY_INDEX_ID else codec.index_by_id[index_id]
        space = codec.rows if index is None else index.entries
        found, rest = self._first_items(space.ranges(spans), count, reverse=reverse)
        if rest is not None:
            return None
        try:
            return self._rows_of(codec, index, found, columns) if found else []
        except HasLongValues:
            return None

    def _first_items(
        self, ranges: list[tuple[bytes, bytes]], count: int | None, *, reverse: bool = False
    ) -> tuple[list[Item], BufferedScan | None]:
        """Return the first so many keys of some ranges, None: all, with what they hold.

        Where that takes long, some of them and the scan of the rest.
        """
        found: list[Item] = []
        if len(ranges) == 1 and not self._transaction.writes and self._reads is None:
            start, end = ranges[0]
            limit = count or FIRST_BATCH_ROWS
            found, bound = self._group.scan(start, end, self.timestamp, limit, reverse=reverse)
            if bound is None or len(found) == count:
                return found, None
            ranges = [(start, bound) if reverse else (bound, end)]
        source = self.scan_keys(ranges, reverse=reverse, limit=count)
        while (count is None or len(found) < count) and not source.is_done:
            items = source.some_items()
            if not items and not source.is_done:
                return found, source
            found += items
            if count is None and len(found) >= ROWS_AT_ONCE:
                return found, source
        return found[:count], None

    def _rows_of(
        self,
        codec: TableCodec,
        index: IndexCodec | None,
        entries: list[Item],
        columns: frozenset[int] | None,
    ) -> list[Row]:
        """Return the rows of an index's entries, None: of clustered rows."""
        decode = codec.batch_decoder(columns)
        payloads = [payload for _, payload in entries]
        if index is None:
            return decode(payloads, 0)
        reader = index.reader(codec, columns)
        if reader is not None:
            return reader.of_entries(entries)
        row_key = codec.rows.key
        found, skipped = self.read_payloads(
            [row_key(clustering) for clustering in codec.decode_clusterings(payloads, 0)]
        )
        assert None not in found, "an index entry without its row"
        return decode(cast("list[bytes]", found), skipped)

    def scan_keys(
        self, ranges: list[tuple[bytes, bytes]], *, reverse: bool = False, limit: int | None = None
    ) -> BufferedScan:
        """Scan ranges of keys, wherever they are; ``limit`` is the size of the first batch."""
        if self._routed is not None:
            return RoutedScan(self._routed, ranges, reverse=reverse, limit=limit)
        return BufferedScan(
            self._group,
            self._transaction,
            ranges,
            timestamp=self.timestamp,
            before_command=self.before_command,
            reverse=reverse,
            limit=limit,
            reads=self._reads,
            give_way=self._manager.give_way,
        )

    async def count_keys(self, start: bytes, end: bytes, enough: int) -> int:
        """Count the keys of a range, up to ``enough``."""
        scan, count = self.scan_keys([(start, end)], limit=enough), 0
        while count < enough and (items := await scan.next_batch()):
            count += len(items)
        return min(count, enough)

    async def row_count(self, table: Table) -> int:
        """Return the approximate number of rows."""
        return self._manager.approximate_rows(table)

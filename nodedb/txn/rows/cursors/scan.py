"""Cursors over the versions committed at a timestamp, merged with the transaction's own writes.

No LMDB cursor outlives a batch: each batch seeks again by key. Batches grow from the size of the
limit to ``BATCH_ROWS``, so ``LIMIT 1`` reads little and a full scan reads much at a time.
If pages may be missing from memory, a scan waits for those of each batch before it reads that.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from itertools import islice, repeat
from operator import contains, itemgetter
from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.caches.row_cache import CachedBatch
from nodedb.kv.keys import HEADER_BYTES, is_row_key
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.storage.codecs.long_values import MARK, HasLongValues
from nodedb.storage.codecs.packed_rows import PACKED_TAG, plain_bytes
from nodedb.storage.cold.faults import ROWS_MIN
from nodedb.txn.buffer.large_buffer import PAYLOAD
from sql.errors import FeatureNotSupported
from sql.functions.short_turns import batch_rows

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.kv.group import DataGroup, Item
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.encoding.table_codec import EntryReader, TableCodec, Values
    from nodedb.txn.rows.cursors.long_reads import LongRows
    from sql.catalog.descriptor import Table
    from sql.types.base import Row

    Fetching = Callable[[Table, Sequence[Row], frozenset[int] | None], LongRows]

BATCH_ROWS: Final = 1024
BATCH_BYTES: Final = 1 << 20
"""A batch of wide rows ends soon after so many bytes."""
FIRST_BATCH_ROWS: Final = 64
_FEW_BYTES: Final = 1 << 16
"""Several ranges share a batch up to this size, because each batch has a fixed cost."""
_RUN_ROWS_MIN: Final = 32
"""Fewer rows are found one by one."""
EMPTY_READS_MAX: Final = 4
"""A scan yields to the event loop after this many consecutive reads that find no row."""
ANY_READS: Final = -1


class BufferedScan:
    """Yields batches of (key, payload) from several ranges, in ascending or descending order.

    The ranges may be given in any order.
    """

    __slots__ = (
        "_before_command",
        "_buffer",
        "_give_way",
        "_group",
        "_interrupts",
        "_limit",
        "_origin",
        "_ranges",
        "_reads",
        "_reverse",
        "_timestamp",
    )

    def __init__(
        self,
        group: DataGroup,
        buffer: WriteBuffer,
        interrupts: Interrupts,
        ranges: list[tuple[bytes, bytes]],
        *,
        timestamp: int,
        before_command: int,
        reverse: bool,
        limit: int | None,
        reads: ReadSet | None = None,
        give_way: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Start before the first range, and record what the batches cover in ``reads``.

        ``next_batch`` calls ``give_way`` while it goes on for long without finding a row.
        """
        self._give_way = give_way
        self._reads = reads
        self._group = group
        self._buffer = buffer
        self._interrupts = interrupts
        if len(ranges) > 1:
            ranges = in_order(ranges)
        self._ranges = ranges if reverse else ranges[::-1]
        self._timestamp = timestamp
        self._before_command = before_command
        self._reverse = reverse
        self._origin: bytes | None = None
        """Where the reads began that have found no row since, in the present range."""
        self._limit = min(max(limit or FIRST_BATCH_ROWS, 1), BATCH_ROWS)

    @property
    def is_done(self) -> bool:
        """Tell whether nothing is left to read."""
        return not self._ranges

    async def next_batch(self) -> list[Item]:
        """Like ``next_items``, but yield to the event loop. Routed scans support only this."""
        while True:
            reads = await self._await_pages() if self._group.cold.pages.may_miss else ANY_READS
            if (items := self.some_items(reads)) or not self._ranges:
                return items
            await self._pause()

    def _next_ranges(self) -> list[tuple[bytes, bytes]]:
        """Return the ranges of the next batch, ascending. It is small if the loop has faulted."""
        self._limit = min(self._limit, self._group.cold.pages.batch_rows)
        ranges = self._ranges[-self._limit :]
        return ranges if self._reverse else ranges[::-1]

    async def _await_pages(self) -> int:
        """Wait for the pages of the next batch, and return how many reads they are good for."""
        cold, ranges = self._group.cold, self._next_ranges()
        limit, timestamp, interrupts = self._limit, self._timestamp, self._interrupts
        if fetch := cold.fetch_ranges(ranges, limit, timestamp, interrupts, reverse=self._reverse):
            await fetch.wait()
        elif cold.pages.batch_rows == ROWS_MIN:  # Time slices do not count the time of faults.
            with suppress(FeatureNotSupported):  # Raised if the caller cannot wait.
                await self._pause()
        return len(ranges)

    async def _pause(self) -> None:
        if self._give_way is not None:
            await self._give_way()
            self._interrupts.check()

    def next_items(self) -> list[Item]:
        """Return the next batch, at most ``BATCH_ROWS``; [] at the end."""
        while not (items := self.some_items()) and self._ranges:
            pass
        return items

    def some_items(self, reads: int = ANY_READS) -> list[Item]:
        """Like ``next_items``, but stop after a few milliseconds, so [] need not be the end.

        It also stops after ``reads`` reads of the group.
        """
        found: list[Item] = []
        limit, byte_count, empty_count = batch_rows(self._limit), 0, 0
        while self._ranges and empty_count < EMPTY_READS_MAX and reads:
            reads -= 1
            if self._buffer.writes and self._sort_some():
                return found
            start, end = self._ranges.pop()
            if start >= end:
                continue
            room = limit - len(found)
            try:
                if self._buffer.writes:
                    items, bound = self._read_merged(start, end, room)
                else:
                    items, bound = self._group.scan(
                        start, end, self._timestamp, room, reverse=self._reverse
                    )
            except ReplicaWithdrawn as damage:
                self._leave_unread(start, end, damage)
                return found
            if self._reads is not None:
                self._take_down(start, end, bound)
            if bound is not None:
                self._ranges.append((start, bound) if self._reverse else (bound, end))
            if items:
                byte_count += sum([len(payload) for _, payload in items])
                found += items
                if bound is not None or len(found) == limit or byte_count >= _FEW_BYTES:
                    break
            elif bound is not None:
                empty_count += 1
        fitting = BATCH_BYTES * len(found) // byte_count if byte_count > BATCH_BYTES else BATCH_ROWS
        if found and found[-1][1][0] == PACKED_TAG:
            fitting = min(fitting, _fitting_rows(*found[-1]))
        self._limit = max(1, min(limit * 4, fitting, BATCH_ROWS))
        return found

    def _leave_unread(self, start: bytes, end: bytes, damage: ReplicaWithdrawn) -> None:
        """Fail for a damaged range. A scan that can ask another replica puts the range back."""
        del start, end
        raise damage

    def _read_merged(self, start: bytes, end: bytes, limit: int) -> tuple[list[Item], bytes | None]:
        """Read as ``DataGroup.scan`` does, with the transaction's earlier writes.

        Skip what an earlier scan from the same place has found empty, and add to that.
        """
        buffer, group, reverse = self._buffer, self._group, self._reverse
        timestamp, written = self._timestamp, buffer.index_writes(start, self._before_command)
        if written is None or not written.is_worth_stretches:
            self._origin = None
            items, bound = group.scan(start, end, timestamp, limit, reverse=reverse)
            return self._merge(items, start, end, bound, limit) if written else (items, bound)
        group, edge = group.holder_of(start, end), end if reverse else start
        origin, self._origin = self._origin or edge, None
        stretch = written.stretches.get((origin, reverse))
        if stretch is not None:
            stretch.end_at(start if reverse else end)
            if not stretch.holds_for(group, timestamp, self._before_command):
                del written.stretches[origin, reverse]
                stretch = None
        if stretch is not None:
            start = start if reverse else max(start, stretch.end)
            end = min(end, stretch.start) if reverse else end
            if start >= end:
                return [], None
        items, bound = group.scan(start, end, timestamp, limit, reverse=reverse)
        items, bound = self._merge(items, start, end, bound, limit)
        if not items and bound is not None:
            if stretch is None:
                origin, stretch = edge, written.add_stretch(edge, group, timestamp, reverse=reverse)
            self._origin = origin
            passed = (bound, end) if reverse else (start, bound)
            written.extend(stretch, *passed, buffer.writes, len(buffer.undo))
        return items, bound

    def _sort_some(self) -> bool:
        """Sort part of a large write buffer for the next range; False if none is needed."""
        start, buffer = self._ranges[-1][0], self._buffer
        if not buffer.is_unsorted(start, self._before_command):
            return False
        buffer.sort_some(start, self._before_command)
        return True

    def _may_meet_writes(self, start: bytes) -> bool:
        buffer, before = self._buffer, self._before_command
        return buffer.is_unsorted(start, before) or buffer.keys_between(start, before) is not None

    def next_values(self) -> list[bytes] | None:
        """Return the values of the next batch, headers included; [] at the end.

        Return None if the caller has to use ``next_batch`` or ``next_items``: the scan is
        descending, meets the transaction's own writes, has found no row for long, or has to wait
        for the disk.
        """
        if self._reverse:
            return None
        reads, cold = ANY_READS, self._group.cold
        if cold.pages.may_miss and (ranges := self._next_ranges()):
            if (
                cold.lacks_ranges(ranges, self._limit, self._timestamp)
                or cold.pages.batch_rows == ROWS_MIN
            ):
                return None
            reads = len(ranges)
        buffer = self._buffer
        found: list[bytes] = []
        limit, byte_count, empty_count = batch_rows(self._limit), 0, 0
        fitting = BATCH_ROWS
        while self._ranges:
            start, end = self._ranges[-1]
            if (
                empty_count == EMPTY_READS_MAX
                or not reads
                or (start < end and buffer.writes and self._may_meet_writes(start))
            ):
                return found or None
            reads -= 1
            self._ranges.pop()
            if start >= end:
                continue
            try:
                values, bound = self._group.scan_values(
                    start, end, self._timestamp, limit - len(found), BATCH_BYTES
                )
            except ReplicaWithdrawn as damage:
                self._leave_unread(start, end, damage)
                return found or None
            if values and values[-1][HEADER_BYTES] == PACKED_TAG:
                fitting = _fitting_rows(start, values[-1][HEADER_BYTES:])
                if len(values) > 2 * fitting:
                    self._ranges.append((start, end))
                    limit = len(found) + fitting
                    continue
            if self._reads is not None:
                self._take_down(start, end, bound)
            if bound is not None:
                self._ranges.append((bound, end))
            if values:
                found += values
                if bound is not None or len(found) == limit or not self._ranges:
                    break
                byte_count += sum(map(len, values))
                if byte_count >= _FEW_BYTES:
                    break
            elif bound is not None:
                empty_count += 1
        if reads >= 0 and sum(map(len, found)) >= BATCH_BYTES:  # A walk goes by rows alone.
            fitting = min(fitting, len(found))
        self._limit = min(limit * 4, fitting)
        return found

    def place(self) -> tuple[bytes, bytes] | None:
        """Return the remaining range, if the scan is ascending and meets no buffered writes."""
        if self._reverse or len(self._ranges) != 1:
            return None
        start, end = self._ranges[0]
        buffer = self._buffer
        if start >= end or (buffer.writes and self._may_meet_writes(start)):
            return None
        return start, end

    def pass_over(self, batch: CachedBatch) -> bool:
        """Skip a cached batch, if its rows are the ones that this scan would find."""
        if self._timestamp < batch.newest:
            return False
        start, end = self._ranges.pop()
        self._group.check_range(start, self._timestamp)
        if batch.following is not None:
            self._ranges.append((batch.following, end))
        if self._reads is not None:
            self._take_down(start, end, batch.following)
        self._limit = BATCH_ROWS
        return True

    def as_batch(self, start: bytes, end: bytes, rows: Sequence[Row]) -> CachedBatch | None:
        """Return the rows just read from ``start`` on as a batch for the row cache."""
        following = self._ranges[0][0] if self._ranges else None
        newest = self._group.newest_in(start, following or end, len(rows), self._timestamp)
        return CachedBatch(tuple(rows), following, newest) if newest else None

    def _take_down(self, start: bytes, end: bytes, bound: bytes | None) -> None:
        """Add [start, end), as far as ``bound``, to the read set."""
        assert self._reads is not None
        if bound is None:
            self._reads.add_range(start, end)
        elif self._reverse:
            self._reads.add_range(bound, end)
        else:
            self._reads.add_range(start, bound)

    def _merge(
        self, items: list[Item], start: bytes, end: bytes, bound: bytes | None, limit: int
    ) -> tuple[list[Item], bytes | None]:
        """Put the transaction's earlier writes over committed items.

        ``items`` cover ``[start, end)`` up to ``bound``.

        Returns at most ``limit`` of both together, and the bound that these cover.
        """
        buffer, reverse = self._buffer, self._reverse
        keys = buffer.keys_between(start, self._before_command)
        if keys is None:
            return items, bound
        if bound is not None:
            if reverse:
                start = bound
            else:
                end = bound
        # A large buffer finds the key that it has just yielded without a search.
        before, found = self._before_command, keys.between(start, end, reverse=reverse)
        changed, key = {}, b""
        for key in islice(found, limit):
            if (write := buffer.visible(key, before)) is not None:
                changed[key] = write[PAYLOAD]
        if key and next(found, None) is not None:
            # More buffered keys than fit: cover less, and read the committed rest again with the
            # next batch.
            if reverse:
                bound = key
                items = [item for item in items if item[0] >= bound]
            else:
                bound = key + b"\0"
                items = [item for item in items if item[0] < bound]
        if changed:
            items = [item for item in items if item[0] not in changed]
            items.extend((key, payload) for key, payload in changed.items() if payload)
            items.sort(reverse=reverse)
            if len(items) > limit:
                del items[limit:]
                bound = items[-1][0] if reverse else items[-1][0] + b"\0"
        return items, bound


def _fitting_rows(key: bytes, payload: bytes) -> int:
    """Return how many rows like a packed one make a batch once they are decompressed."""
    if not is_row_key(key):
        return BATCH_ROWS
    return min(BATCH_BYTES // plain_bytes(payload) + 1, BATCH_ROWS)


def in_order(ranges: list[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
    """Sort ranges and join those that overlap.

    A row then comes once, and in the index's order.
    """
    joined: list[tuple[bytes, bytes]] = []
    for start, end in sorted(ranges):
        if start >= end:
            continue
        if joined and start <= joined[-1][1]:
            joined[-1] = (joined[-1][0], max(joined[-1][1], end))
        else:
            joined.append((start, end))
    return joined


class DecodingScan:
    """Decodes stored rows. A batch with long values is returned a few rows at a time."""

    __slots__ = ("_codec", "_columns", "_decode", "_fetching", "_long")

    def __init__(
        self, codec: TableCodec, columns: frozenset[int] | None, fetching: Fetching
    ) -> None:
        self._codec = codec
        self._columns = columns
        self._decode = codec.batch_decoder(columns)
        self._fetching = fetching
        self._long: LongRows | None = None

    async def _begin_long(self, rows: Sequence[Row]) -> list[Row]:
        self._long = self._fetching(self._codec.table, rows, self._columns)
        return await self._long.next_batch()


class RowScan(DecodingScan):
    """A cursor over a table's rows in the order of their clustering keys."""

    __slots__ = ("_source",)

    def __init__(
        self,
        source: BufferedScan,
        codec: TableCodec,
        columns: frozenset[int] | None,
        fetching: Fetching,
    ) -> None:
        super().__init__(codec, columns, fetching)
        self._source = source

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        if self._long:
            return await self._long.next_batch()
        values, skipped = self._source.next_values(), HEADER_BYTES
        if values is None:
            values, skipped = [payload for _, payload in await self._source.next_batch()], 0
        if not values:
            return []
        if values[-1][skipped] == PACKED_TAG:
            self._codec.has_packed_rows = True
        try:
            return self._decode(values, skipped)
        except HasLongValues as long:
            return await self._begin_long(long.rows)


class KeyScan(DecodingScan):
    """A cursor that looks up a list of complete clustering keys."""

    __slots__ = ("_at", "_keys", "_limit", "_read")

    def __init__(
        self,
        keys: list[bytes],
        codec: TableCodec,
        read: Callable[[list[bytes]], tuple[list[bytes | None], int]],
        columns: frozenset[int] | None,
        fetching: Fetching,
        *,
        limit: int | None = None,
    ) -> None:
        """Take ``read``, which returns many keys' payloads and the bytes to skip in each."""
        super().__init__(codec, columns, fetching)
        self._keys = keys
        self._at = 0
        self._read = read
        self._limit = min(max(limit or FIRST_BATCH_ROWS, 1), BATCH_ROWS)

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        if self._long:
            return await self._long.next_batch()
        while self._at < len(self._keys):
            keys = self._keys[self._at : self._at + self._limit]
            self._at += len(keys)
            payloads, skipped = self._read(keys)
            present = [payload for payload in payloads if payload is not None]
            size = sum(map(len, present))
            fitting = BATCH_BYTES * len(present) // size if size > BATCH_BYTES else BATCH_ROWS
            self._limit = max(1, min(self._limit * 4, fitting, BATCH_ROWS))
            if present:
                try:
                    return self._decode(present, skipped)
                except HasLongValues as long:
                    return await self._begin_long(long.rows)
        return []


class CachingRowScan:
    """A cursor that takes batches from the row cache, and adds those that are missing."""

    __slots__ = ("_cached", "_cursor", "_source", "_whole")

    def __init__(
        self, source: BufferedScan, cached: CachedScan, cursor: LocalCursor, whole: LocalCursor
    ) -> None:
        """Take two cursors: ``whole`` decodes for the cache, ``cursor`` for this scan only."""
        self._source = source
        self._cached = cached
        self._cursor = cursor
        self._whole = whole

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        source, cached = self._source, self._cached
        place = source.place()
        if place is None:
            return await self._cursor.next_batch()
        start, end = place
        batch = cached.batches.get(start)
        if batch is not None and source.pass_over(batch):
            return list(batch.rows)
        if batch is not None or not cached.is_growing:
            return await self._cursor.next_batch()
        rows = await self._whole.next_batch()
        made = source.as_batch(start, end, rows) if rows else None
        if made is not None:
            cached.add(start, made)
        return rows


class StoredScan:
    """A cursor over rows in their stored form, but plain and with all long values inline."""

    __slots__ = ("_inline", "_source", "_waiting")

    def __init__(self, source: BufferedScan, inline: Callable[[bytes], Awaitable[bytes]]) -> None:
        """Take ``inline``, which unpacks a row and replaces its references by their values."""
        self._source = source
        self._inline = inline
        self._waiting: deque[bytes] = deque()

    async def next_batch(self) -> list[bytes]:
        """Return the next rows, [] at the end."""
        waiting = self._waiting
        if not waiting:
            rows = await self._next_stored()
            has_packed = PACKED_TAG in map(itemgetter(0), rows)
            if not (has_packed or any(map(contains, rows, repeat(MARK)))):
                return rows
            waiting += rows
        rows, byte_count = [], 0
        while waiting and byte_count < BATCH_BYTES:
            rows.append(await self._inline(waiting.popleft()))
            byte_count += len(rows[-1])
        return rows

    async def _next_stored(self) -> list[bytes]:
        values = self._source.next_values()
        if values is None:
            return [payload for _, payload in await self._source.next_batch()]
        return [value[HEADER_BYTES:] for value in values]


class IndexOnlyScan:
    """A cursor over a secondary index whose entries hold all the columns needed."""

    __slots__ = ("_reader", "_source")

    def __init__(self, source: BufferedScan, reader: EntryReader) -> None:
        self._source = source
        self._reader = reader

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        reader = self._reader
        if reader.of_values is not None:
            values = self._source.next_values()
            if values is not None:
                return reader.of_values(values, HEADER_BYTES)
        return reader.of_entries(await self._source.next_batch())


LocalCursor = RowScan | IndexOnlyScan


class IndexScan(DecodingScan):
    """A cursor that reads a secondary index and fetches the rows of its entries."""

    __slots__ = ("_left", "_read", "_read_run", "_source")

    def __init__(
        self,
        source: BufferedScan,
        codec: TableCodec,
        read: Callable[[Sequence[Values]], Awaitable[tuple[list[bytes | None], int]]],
        read_run: Callable[[bytes, bytes, int], list[bytes] | None],
        columns: frozenset[int] | None,
        fetching: Fetching,
    ) -> None:
        """``read`` returns the rows of many clustering keys, and how many bytes to skip in each.

        ``read_run`` returns the values between two keys if there are as many as it is told.
        """
        super().__init__(codec, columns, fetching)
        self._source = source
        self._read = read
        self._read_run = read_run if codec.has_numbers else None
        self._left: list[Values] = []
        """The rest of a batch that has ended before a damaged row."""

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        if self._long:
            return await self._long.next_batch()
        if self._left:
            clusterings, self._left = self._left, []
        else:
            pointers, skipped = self._source.next_values(), HEADER_BYTES
            if pointers is None:
                pointers, skipped = [pointer for _, pointer in await self._source.next_batch()], 0
            if not pointers:
                return []
            clusterings = self._codec.decode_clusterings(pointers, skipped)
        while True:
            try:
                return await self._rows_of(clusterings)
            except DamagedValue:  # The statement may not need that row.
                half = len(clusterings) // 2
                if not half:
                    raise
                clusterings, self._left = clusterings[:half], clusterings[half:] + self._left

    async def _rows_of(self, clusterings: list[Values]) -> list[Row]:
        values, skipped = None, HEADER_BYTES
        if self._read_run is not None and len(clusterings) >= _RUN_ROWS_MIN:
            values = self._neighbours(list(map(itemgetter(0), clusterings)))
        if values is None:
            payloads, skipped = await self._read(clusterings)
            assert None not in payloads, "an index entry without its row"
            values = cast("list[bytes]", payloads)
        try:
            return self._decode(values, skipped)
        except HasLongValues as long:
            return await self._begin_long(long.rows)

    def _neighbours(self, numbers: list[int]) -> list[bytes] | None:
        """Read rows with nearby integer keys as one range; None if they are too far apart.

        This pays for an index on a time column, which often grows with the key. If the range has no
        gaps, a row's position in it follows from its key.
        """
        ordered = sorted(numbers)  # This takes one pass if they are in order already.
        first, last = ordered[0], ordered[-1]
        count = last - first + 1
        if count > 2 * len(numbers):
            return None
        assert self._read_run is not None
        key = self._codec.rows.key
        values = self._read_run(key((first,)), key((last,)), count)
        if values is None:
            self._read_run = None
            return None
        if count == len(numbers) and ordered == numbers:
            return values
        return [values[number - first] for number in numbers]

"""Scans over several data groups: each group is asked, and the answers are merged in key order.

One request to each group has up to a batch of ranges or keys
(``nodedb.txn.rows.cursors.range_calls``). Where possible the groups' leaders apply filters, limits
and aggregates (``nodedb.kv.leader.pushdown``).
"""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Any

from nodedb.kv.keys import PREFIX, vshard_of_key
from nodedb.kv.requests.range_requests import RowKeys, split_ranges
from nodedb.txn.rows.cursors.range_calls import RANGES_MAX, RangeCalls
from nodedb.txn.rows.cursors.scan import (
    BATCH_ROWS,
    EMPTY_READS_MAX,
    FIRST_BATCH_ROWS,
    BufferedScan,
    in_order,
)
from sql.catalog.tenants import tenant_places
from sql.planner.compiler.portable import unpack_groups
from sql.types.catalog import type_by_oid
from sql.types.stored import stored_type

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import Item
    from nodedb.kv.requests import request as r
    from nodedb.txn.buffer.sorted_writes import EmptyStretch, IndexWrites
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.routed_locker import RoutedLocker
    from sql.executor.store import Cursor, KeySpan, PushdownMessage
    from sql.types.base import Row


def only_key(codec: TableCodec, spans: Sequence[KeySpan] | None) -> Values | None:
    """Return the clustering key if the spans can match only one row, else None."""
    if spans is None or len(spans) != 1:
        return None
    start, end, *inclusive = spans[0]
    is_whole = len(start) == len(codec.table.clustering_key) and None not in start
    return start if is_whole and start == end and all(inclusive) else None


def vshards_of(codec: TableCodec, spans: Sequence[KeySpan] | None) -> frozenset[int]:
    """Return the vshards of some spans' rows if each span has one distribution key, else none."""
    if codec.home:
        return frozenset((codec.home,))
    count = codec.vshard_positions or len(codec.table.clustering_key)
    found: set[int] = set()
    for span in spans or ():
        first, last = span.start[:count], span.end[:count]
        if len(first) < count or len(last) < count:
            return frozenset()
        key = codec.rows.partial(first)
        if key != codec.rows.partial(last):
            return frozenset()
        found.add(
            codec.tenant_vshard(first) if codec.table.nullable_tenant else vshard_of_key(key, 0)
        )
    return frozenset(found)


def entry_vshards(
    codec: TableCodec, index: IndexCodec, spans: Sequence[KeySpan] | None
) -> frozenset[int]:
    """Return the vshards of some spans' entries if each span has one tenant, else none."""
    has_tenants = codec.table.distribute_by and index.is_beside_rows
    if not has_tenants or not (places := tenant_places(codec.table, index.index)):
        return frozenset()
    if any(index.index.keys[at].ordering for at in places):
        return frozenset()
    count, found = max(places) + 1, set()
    for start, end, _, _ in spans or ():
        if len(start) < count or start[:count] != end[:count] or None in start[:count]:
            return frozenset()
        found.add(codec.tenant_vshard(tuple([start[at] for at in places])))
    return frozenset(found)


def row_keys_for(codec: TableCodec, index: IndexCodec) -> RowKeys | None:
    """Return how a group finds the rows of an index's entries; None if it cannot.

    Unique entries may be hashed by their own key. And a leader does not consult its catalog, so it
    knows only the built-in types.
    """
    if not index.is_beside_rows:
        return None
    columns = [codec.table.columns[position] for position in codec.table.clustering_key]
    for column in columns:
        kind = column.stored_type
        if stored_type(column.type) is not kind or type_by_oid(kind.oid) is not kind:
            return None
    types = tuple([column.stored_type.oid for column in columns])
    nullable = map(codec.table.clustering_key.index, codec.table.nullable_tenant)
    return RowKeys(codec.rows.prefix, types, tuple(nullable))


def whole_keys(
    codec: TableCodec, index: IndexCodec | None, spans: Sequence[KeySpan] | None
) -> dict[bytes, int] | None:
    """Return keys with their vshards, if each span is one key of the rows or of a unique index."""
    if not spans or (index is not None and not index.is_unique):
        return None
    count = len(codec.table.clustering_key if index is None else index.own_columns)
    for start, end, has_start, has_end in spans:
        if start is not end or len(start) != count or None in start or not (has_start and has_end):
            return None
    if index is not None:
        keys = [index.entries.partial(span.start) for span in spans]
        return dict(zip(keys, index.vshards_of(keys), strict=True))
    encode, vshard = codec.rows.key, codec.vshard
    return {(key := encode(span.start)): vshard(key, span.start) for span in spans}


class RoutedAggregate:
    """A cursor over the partial aggregates that the data groups compute."""

    def __init__(
        self,
        keys: RoutedKeys,
        ranges: list[tuple[bytes, bytes]],
        form: PushdownMessage,
        vshards: frozenset[int],
    ) -> None:
        self._routing = keys.router.routing
        self._calls = RangeCalls(keys)
        self._calls.pushdown, self._calls.vshards = form, vshards
        if not vshards and (tenant := keys.within.tenant_under(ranges[0][0])):
            self._calls.vshards = (tenant.vshard,)
        self._ranges = in_order(ranges)
        self._left: dict[int, tuple[tuple[bytes, bytes], ...]] = {}
        """What each data group has still to read of the ranges that it was given."""

    async def _begin_ranges(self) -> list[r.Groups]:
        """Ask for the next ranges, and ask again if their vshards have moved meanwhile."""
        count = RANGES_MAX if self._calls.takes_many(self._ranges[0][0]) else 1
        ranges, self._ranges = self._ranges[:count], self._ranges[count:]
        while True:
            version, self._left = self._routing.version, self._calls.shares(ranges)
            answers = await self._calls.aggregate(self._left)
            if self._calls.still_hold(self._left, ranges, version):
                return answers

    async def next_batch(self) -> list[list[Any]]:
        """Return more groups, [] at the end. Raises NotPushedDown."""
        while self._left or self._ranges:
            answers = await (
                self._calls.aggregate(self._left) if self._left else self._begin_ranges()
            )
            self._left = {
                group_id: rest
                for (group_id, own), answer in zip(self._left.items(), answers, strict=True)
                if (rest := tuple(split_ranges(own, answer.bound)[1]))
            }
            found = [group for answer in answers for group in unpack_groups(answer.groups)]
            if found:
                return found
        return []


class RoutedScan(BufferedScan):
    """Yields the rows of all groups in key order, with the transaction's writes merged in.

    ``calls`` says what the groups are asked for. Rows that its pushdown filters out are left out.
    """

    __slots__ = ("_fetched", "_is_confined", "calls")

    def __init__(
        self,
        keys: RoutedKeys,
        ranges: list[tuple[bytes, bytes]],
        *,
        reverse: bool,
        limit: int | None,
    ) -> None:
        super().__init__(
            keys.router.running.group,
            keys.transaction.buffer,
            keys.transaction.interrupts,
            ranges,
            timestamp=keys.timestamp,
            before_command=keys.before_command,
            reverse=reverse,
            limit=limit,
            give_way=keys.router.running.give_way,
        )
        self.calls = RangeCalls(keys, reverse=reverse)
        tenant = keys.within.tenant_under(ranges[0][0]) if ranges else None
        self._is_confined = tenant is not None
        """It leaves out other tenants' rows of its ranges, so it cannot tell that one is empty."""
        if tenant is not None:
            self.calls.vshards = (tenant.vshard,)
        self._fetched: list[Item] = []
        """Rows that have come beyond the size of the last batch."""

    @classmethod
    def of_spans(
        cls,
        keys: RoutedKeys,
        codec: TableCodec,
        index: IndexCodec | None,
        spans: Sequence[KeySpan] | None,
        *,
        reverse: bool,
        limit: int | None,
    ) -> RoutedScan:
        """Scan spans of a table's rows or of an index, at the groups that can have them."""
        vshards = whole_keys(codec, index, spans)
        if vshards is not None:
            scan = cls(keys, [(key, key + b"\0") for key in vshards], reverse=reverse, limit=limit)
            scan.calls.key_vshards = vshards
            return scan
        space = codec.rows if index is None else index.entries
        scan = cls(keys, space.ranges(spans), reverse=reverse, limit=limit)
        if own := vshards_of(codec, spans) if index is None else entry_vshards(codec, index, spans):
            scan.calls.vshards, scan._is_confined = own, False
        return scan

    @property
    def is_done(self) -> bool:
        """Tell whether nothing is left to read."""
        return not self._ranges and not self._fetched

    def next_values(self) -> None:
        """Return None, because a routed scan has to be read with ``next_batch``."""

    async def next_batch(self) -> list[Item]:
        """Return the next rows, at most ``BATCH_ROWS``; [] at the end."""
        empty_count = 0
        while not self.is_done:
            limit = self._limit
            self._limit = max(FIRST_BATCH_ROWS, min(limit * 4, BATCH_ROWS))
            items = self._fetched or await self._fetch(limit)
            if items:
                items, self._fetched = items[:limit], items[limit:]
                return items
            empty_count += 1
            if empty_count % EMPTY_READS_MAX == 0 and self._ranges:
                await self._pause()  # Groups that are led here answer at once.
        return []

    def _take_ranges(self, limit: int) -> list[tuple[bytes, bytes]]:
        """Remove the ranges of the next call, which are all in one index, and return them."""
        left, count = self._ranges, 1
        prefix = left[-1][0][: PREFIX.size]
        if self.calls.takes_many(prefix):
            is_few = self.calls.key_vshards is not None and limit < FIRST_BATCH_ROWS
            count = FIRST_BATCH_ROWS if is_few else RANGES_MAX
        taken: list[tuple[bytes, bytes]] = []
        while left and len(taken) < count and left[-1][0].startswith(prefix):
            start, end = left.pop()
            if start < end:
                taken.append((start, end))
        return taken

    async def _fetch(self, limit: int) -> list[Item]:
        """Read on in the ranges, and put back what the answers do not cover."""
        while self._sort_some():
            await self._pause()
        ranges = self._take_ranges(limit)
        if not ranges:
            return []
        calls = self.calls
        written = self._buffer.index_writes(ranges[0][0], self._before_command)
        is_plain = len(ranges) == 1 and calls.rows is None and calls.key_vshards is None
        if (
            written is not None
            and is_plain
            and written.is_worth_stretches
            and not self._is_confined
        ):
            items, bound = await self._fetch_past_deletions(written, *ranges[0], limit)
        else:
            self._origin = None
            items, bound = await calls.scan(ranges, limit)
            keys = self._buffer.keys_between(ranges[0][0], self._before_command)
            if keys is not None and calls.rows is None:
                items, bound = self._merge_ranges(items, ranges, bound)
        self._ranges += reversed(split_ranges(ranges, bound, reverse=self._reverse)[1])
        return items

    async def _fetch_past_deletions(
        self, written: IndexWrites, start: bytes, end: bytes, limit: int
    ) -> tuple[list[Item], bytes | None]:
        """Read one range without what an earlier scan has found empty, and add to that."""
        reverse, ranges = self._reverse, [(start, end)]
        edge, far_edge = (end, start) if reverse else (start, end)
        origin, self._origin = self._origin or edge, None
        stretch, passed = self._stretch(written, origin), None
        if stretch is not None and start < stretch.bound < end:
            passed = stretch.bound, stretch.since
        items, bound = await self.calls.scan(ranges, limit, passed)
        if passed is not None:
            skipped, rest = split_ranges(ranges, passed[0], reverse=reverse)
            covered = split_ranges(rest, bound, reverse=reverse)[0]
            if covered and not (items and skipped[0][0] <= items[0][0] < skipped[0][1]):
                ranges = list(rest)
        items, bound = self._merge_ranges(items, ranges, bound)
        if self.calls.pushdown is None:  # A filter hides rows that are there.
            if items:
                reached = items[0][0] + b"\0" if reverse else items[0][0]
            else:
                reached = bound or far_edge
                # The next range has an origin of its own: there may be rows between the two.
                self._origin = origin if start < reached < end else None
            self._note_empty(written, origin, reached)
        return items, bound

    def _stretch(self, written: IndexWrites, origin: bytes) -> EmptyStretch | None:
        found = written.stretches.get((origin, self._reverse))
        return found if found and found.suits(None, self._timestamp, self._before_command) else None

    def _note_empty(self, written: IndexWrites, origin: bytes, reached: bytes) -> None:
        """Remember that this scan has found no row between two places."""
        buffer, reverse = self._buffer, self._reverse
        stretch = self._stretch(written, origin)
        stretch = stretch or written.add_stretch(origin, None, self._timestamp, reverse=reverse)
        stretch.end_at(reached)
        stretch.since = self._timestamp
        added = (reached, stretch.start) if reverse else (stretch.end, reached)
        written.extend(stretch, *added, buffer.writes, len(buffer.undo))

    def _merge_ranges(
        self, items: list[Item], ranges: list[tuple[bytes, bytes]], bound: bytes | None
    ) -> tuple[list[Item], bytes | None]:
        """Do as ``_merge`` in each range that ``items`` cover, for up to a batch of rows."""
        if self._reverse:
            items.reverse()
        merged: list[Item] = []
        for start, end in split_ranges(ranges, bound, reverse=self._reverse)[0]:
            if len(merged) >= BATCH_ROWS:
                return merged, end if self._reverse else start
            own = items[bisect_left(items, (start,)) : bisect_left(items, (end,))]
            if self._reverse:
                own.reverse()
            own, stop = self._merge(own, start, end, None, BATCH_ROWS)
            merged += own
            if stop is not None:
                return merged, stop
        return merged, bound


class LockedScan:
    """A cursor over one row that is about to be changed. Usually one request reads and locks it."""

    __slots__ = ("_clustering", "_codec", "_locker", "_mode", "_rows")

    def __init__(
        self,
        locker: RoutedLocker,
        codec: TableCodec,
        clustering: Values,
        mode: int,
        rows: Cursor,
    ) -> None:
        self._locker: RoutedLocker | None = locker
        self._codec = codec
        self._clustering = clustering
        self._mode = mode
        self._rows: Cursor | None = rows

    async def next_batch(self) -> list[Row]:
        """Return the row, then []."""
        locker, self._locker = self._locker, None
        if locker is not None:
            row = await locker.lock_unseen(self._codec, self._clustering, self._mode)
            if row is not None:
                self._rows = None
                return [row]
        return [] if self._rows is None else await self._rows.next_batch()

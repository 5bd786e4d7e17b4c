"""Scans over several data groups: each group is asked, and the answers are merged in key order.

Where possible the groups' leaders apply filters, limits and aggregates
(``nodedb.kv.leader.pushdown``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.keys import vshard_of_key
from nodedb.txn.rows.scan import (
    BATCH_ROWS,
    EMPTY_READS_MAX,
    FIRST_BATCH_ROWS,
    BufferedScan,
    in_order,
)
from sql.executor.store import Cursor, KeySpan, NotPushedDown, PushdownMessage
from sql.planner.portable import unpack_groups

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv import request as r
    from nodedb.kv.group import Item
    from nodedb.txn.rows.routed_keys import RoutedKeys
    from nodedb.txn.table_codec import TableCodec, Values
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
        found.add(vshard_of_key(key, 0))
    return frozenset(found)


class RoutedAggregate:
    """A cursor over the partial aggregates that the data groups compute."""

    def __init__(
        self,
        keys: RoutedKeys,
        ranges: list[tuple[bytes, bytes]],
        form: PushdownMessage,
        vshards: frozenset[int],
    ) -> None:
        self._keys = keys
        self._form = form
        self._vshards = vshards
        """The vshards that can hold the rows, if known. Other groups are not asked."""
        self._ranges = list(in_order(ranges))
        self._left: list[tuple[int, bytes]] = []
        self._end = b""
        """The end of the current range. ``_left`` says where each data group continues."""

    async def _ask(self) -> list[r.Groups]:
        keys = self._keys
        answers = await keys.participants.aggregate_at(
            self._left, self._end, keys.timestamp, self._form, keys.transaction.interrupts
        )
        if answers is None:
            raise NotPushedDown
        return answers

    async def _begin_range(self) -> list[r.Groups]:
        """Ask for the next range, and ask again if its vshards have moved meanwhile."""
        start, self._end = self._ranges.pop()
        groups_of, timestamp = self._keys.router.routing.groups_of, self._keys.timestamp
        while True:
            groups = groups_of(start, self._vshards, timestamp)
            self._left = [(group_id, start) for group_id in groups]
            answers = await self._ask()
            if groups == groups_of(start, self._vshards, timestamp):
                return answers

    async def next_batch(self) -> list[list[Any]]:
        """Return more groups, [] at the end. Raises NotPushedDown."""
        while self._left or self._ranges:
            answers = await (self._ask() if self._left else self._begin_range())
            self._left = [
                (group_id, answer.bound)
                for (group_id, _), answer in zip(self._left, answers, strict=True)
                if answer.bound is not None
            ]
            found = [group for answer in answers for group in unpack_groups(answer.groups)]
            if found:
                return found
        return []


class RoutedScan(BufferedScan):
    """Yields the rows of all groups in key order, with the transaction's writes merged in.

    Rows that the ``pushdown`` filters out are left out.
    """

    __slots__ = ("_keys", "pushdown", "vshards")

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
            keys.transaction,
            ranges,
            timestamp=keys.timestamp,
            before_command=keys.before_command,
            reverse=reverse,
            limit=limit,
            give_way=keys.router.running.give_way,
        )
        self._keys = keys
        self.pushdown: PushdownMessage | None = None
        self.vshards: frozenset[int] = frozenset()
        """The vshards that can hold the rows, if known. Other groups are not asked."""

    def next_values(self) -> None:
        """Return None, because a routed scan has to be read with ``next_batch``."""

    async def next_batch(self) -> list[Item]:
        """Return the next rows, at most ``BATCH_ROWS``; [] at the end."""
        empty_count = 0
        while self._ranges:
            while self._sort_some():
                await self._pause()
            start, end = self._ranges.pop()
            if start >= end:
                continue
            limit = self._limit
            items, bound = await self._fetch(start, end, limit)
            if self._transaction.writes:
                items, bound = self._merge(items, start, end, bound, limit)
            self._limit = max(FIRST_BATCH_ROWS, min(limit * 4, BATCH_ROWS))
            if bound is not None:
                self._ranges.append((start, bound) if self._reverse else (bound, end))
            if items:
                return items
            empty_count += bound is not None
            if empty_count == EMPTY_READS_MAX:
                empty_count = 0
                await self._pause()  # Groups that are led here answer at once.
        return []

    async def _fetch(self, start: bytes, end: bytes, limit: int) -> tuple[list[Item], bytes | None]:
        """Ask all groups for the start of a range; return the part that all answers cover."""
        routing, version = self._keys.router.routing, -1
        home = self._keys.participants.homes.get(start[:4])
        vshards = (home,) if home else self.vshards
        answers: list[r.Items] = []
        while version != routing.version:
            version = routing.version
            groups = routing.groups_of(start, vshards, self._timestamp)
            share = limit if len(groups) == 1 else limit // len(groups) + limit // 8 + 4
            answers = await self._keys.participants.scan_at(
                groups,
                (start, end),
                self._timestamp,
                share,
                reverse=self._reverse,
                pushdown=self.pushdown,
                interrupts=self._transaction.interrupts,
            )
            if groups == routing.groups_of(start, vshards, self._timestamp):
                break  # Whatever has moved meanwhile, these had the rows.
        bounds = [answer.bound for answer in answers if answer.bound is not None]
        items = [item for answer in answers for item in answer.items]
        if not bounds:
            bound = None
        elif self._reverse:
            bound = max(bounds)
            items = [item for item in items if item[0] >= bound]
        else:
            bound = min(bounds)
            items = [item for item in items if item[0] < bound]
        items.sort(reverse=self._reverse)
        return items, bound


class LockedScan:
    """A cursor over one row that is about to be changed. Usually one request reads and locks it."""

    __slots__ = ("_clustering", "_codec", "_keys", "_mode", "_rows")

    def __init__(
        self,
        keys: RoutedKeys,
        codec: TableCodec,
        clustering: Values,
        mode: int,
        rows: Cursor,
    ) -> None:
        self._keys: RoutedKeys | None = keys
        self._codec = codec
        self._clustering = clustering
        self._mode = mode
        self._rows: Cursor | None = rows

    async def next_batch(self) -> list[Row]:
        """Return the row, then []."""
        keys, self._keys = self._keys, None
        if keys is not None:
            row = await keys.lock_unseen(self._codec, self._clustering, self._mode)
            if row is not None:
                self._rows = None
                return [row]
        return [] if self._rows is None else await self._rows.next_batch()

"""Asks the groups for some ranges of a statement, and records what they have covered.

One request to each group has all ranges. A call routes again if vshards have moved while it waited.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, RangeItems, ScanRanges, split_ranges
from sql.executor.store import NotPushedDown, PushdownMessage

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from nodedb.kv.group import Item
    from nodedb.kv.recent_writes import Range, ReadSet
    from nodedb.kv.requests.range_requests import RowKeys
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys

    Shares = dict[int, tuple[Range, ...]]

RANGES_MAX: Final = 1024
"""Of one request."""
_NO_PUSHDOWN: Final = PushdownMessage(b"", b"")


class RangeCalls:
    """What one scan asks the groups for, and which of them it asks."""

    __slots__ = ("_keys", "_reverse", "key_vshards", "pushdown", "rows", "vshards")

    def __init__(self, keys: RoutedKeys, *, reverse: bool = False) -> None:
        self._keys = keys
        self._reverse = reverse
        self.pushdown: PushdownMessage | None = None
        self.vshards: Collection[int] = ()
        """The vshards that can hold the rows, if known. Other groups are not asked."""
        self.key_vshards: Mapping[bytes, int] | None = None
        """Set if each range is the one key at its start: only that key's group gets the range."""
        self.rows: RowKeys | None = None
        """Set if the groups are to answer index entries with their rows."""

    def takes_many(self, start: bytes) -> bool:
        """Tell whether one call can have several ranges of the index of this key."""
        return start >= FIRST_TABLE_STORAGE_ID

    def shares(self, ranges: Sequence[Range]) -> Shares:
        """Return the groups that may have had keys of some ranges, each with its ranges."""
        routing, timestamp, start = self._keys.router.routing, self._keys.timestamp, ranges[0][0]
        if start < FIRST_TABLE_STORAGE_ID:
            return {FIRST_DATA_GROUP: tuple(ranges)}
        home = self._keys.participants.homes.get(start[:4])
        if not home:
            self._keys.check_recent(start)
        if home or self.key_vshards is None:
            groups = routing.groups_of(start, (home,) if home else self.vshards, timestamp)
            if home == 0:
                groups = routing.with_hashed_rows(groups)
            return dict.fromkeys(groups, tuple(ranges))
        found: dict[int, list[Range]] = {}
        for each in ranges:
            group_id = routing.group_at(self.key_vshards[each[0]], timestamp)
            found.setdefault(group_id, []).append(each)
        return {group_id: tuple(own) for group_id, own in found.items()}

    def still_hold(self, shares: Shares, ranges: Sequence[Range], version: int) -> bool:
        """Tell whether the groups that were asked had the rows, whatever has moved (rule 103)."""
        return version == self._keys.router.routing.version or shares == self.shares(ranges)

    async def scan(
        self, ranges: Sequence[Range], limit: int, passed: tuple[bytes, int] | None = None
    ) -> tuple[list[Item], bytes | None]:
        """Return the first rows of some ranges, as far as all answers cover, and that bound.

        ``passed`` is as in ``ScanRanges``.
        """
        while True:
            version, shares = self._keys.router.routing.version, self.shares(ranges)
            answers = await self._scan(shares, limit, passed)
            if self.still_hold(shares, ranges, version):
                break
        if len(answers) == 1:
            return answers[0].items.copy(), answers[0].bound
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

    async def _scan(
        self, shares: Shares, limit: int, passed: tuple[bytes, int] | None
    ) -> Sequence[RangeItems | r.Items]:
        keys, reverse, are_keys = self._keys, self._reverse, self.key_vshards is not None
        if are_keys:
            limit = RANGES_MAX  # The caller has chosen how many keys.
        elif len(shares) > 1:
            limit = min(limit // len(shares) + limit // 8 + 4, limit + 1)
        first = next(iter(shares.values()))[0]
        if not self.takes_many(first[0]):
            return await keys.participants.scan_at(
                list(shares),
                first,
                keys.timestamp,
                limit,
                reverse=reverse,
                pushdown=self.pushdown,
                interrupts=keys.transaction.interrupts,
            )
        is_recorded = keys.participants.is_recorded(keys.timestamp)
        how = keys.timestamp, limit, reverse, are_keys, self.rows, is_recorded
        pushdown = self.pushdown or _NO_PUSHDOWN
        requests = [(g, ScanRanges(own, *how, *pushdown, passed)) for g, own in shares.items()]
        answers: list[RangeItems] = []
        for (group_id, own), answer in zip(
            shares.items(), await keys.batch.ask(requests), strict=True
        ):
            assert isinstance(answer, RangeItems)
            answers.append(answer)
            keys.transaction.interrupts.rows_read += answer.dropped
            if is_recorded:
                self._record_rows(self._record(group_id, own, answer.bound), answer.row_keys)
        return answers

    async def aggregate(self, shares: Shares) -> list[r.Groups]:
        """Have each group aggregate the first rows of its ranges. Raises NotPushedDown."""
        keys, pushdown = self._keys, self.pushdown
        assert pushdown is not None
        how = keys.timestamp, pushdown.form, pushdown.values
        requests = [(g, AggregateRanges(own, *how)) for g, own in shares.items()]
        answers: list[r.Groups] = []
        for (group_id, own), answer in zip(
            shares.items(), await keys.batch.ask(requests), strict=True
        ):
            if not isinstance(answer, r.Groups):
                raise NotPushedDown
            answers.append(answer)
            keys.transaction.interrupts.rows_read += answer.rows_read
            if keys.participants.is_recorded(keys.timestamp):
                self._record(group_id, own, answer.bound)
        return answers

    def _record(self, group_id: int, ranges: Sequence[Range], bound: bytes | None) -> ReadSet:
        """Add what a group has covered of its ranges to its read set, and return that."""
        reads = self._keys.participants.reads_in(group_id)
        assert reads is not None
        for start, end in split_ranges(ranges, bound, reverse=self._reverse)[0]:
            if self.key_vshards is None:
                reads.add_range(start, end)
            else:
                reads.add_key(start)
        return reads

    def _record_rows(self, reads: ReadSet, row_keys: list[bytes]) -> None:
        """Add the rows that a group has read for index entries, sent or not (rule 104)."""
        for key in row_keys:
            reads.add_key(key)

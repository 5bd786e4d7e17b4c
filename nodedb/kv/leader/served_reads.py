"""What a data group's leader reads for transactions: keys, ranges, aggregates, vshards.

Each read first waits for the commits on their way that may come to lie at or below its timestamp
(``nodedb.kv.leader.pending``; PROTOCOL rules 0, 7).
"""

from __future__ import annotations

from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.kv import request as r
from nodedb.kv.copy_reads import read_changes, read_versions
from nodedb.kv.keys import SEQUENCE_STORAGE_ID, storage_prefix
from nodedb.kv.leader.pushdown import PushdownCache, PushdownFailed
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal, ServedGroup, wake
from nodedb.kv.log_commands import RowWrites
from nodedb.kv.row_xmins import answer_read
from nodedb.kv.vshard_fences import TABLE_KEYS
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group_reads import Item
    from nodedb.kv.journal_requests import JournalPage, ReadChunks, ReadJournal
    from nodedb.kv.log_commands import Write

PUSHDOWN_ROWS: Final = 1024
PUSHDOWN_BATCHES_MAX: Final = 64
GROUPS_MAX: Final = 4096
"""An answer has at most so many groups, and those of the last batch."""
RESERVING_SECONDS: Final = 0.002
_SEQUENCES: Final = storage_prefix(SEQUENCE_STORAGE_ID)


class ServedReads(ServedGroup):
    """The reading part of ``nodedb.kv.leader.leaseholder.Leaseholder``."""

    @cached_property
    def _pushdowns(self) -> PushdownCache:
        return PushdownCache()

    async def _read(self, request: r.Read) -> r.Payloads:
        timestamp = request.timestamp
        self._newest.observe(timestamp)
        await self._enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_of(request.keys, timestamp)) is not None:
            await self._wait_for(writer, deadline)
        return answer_read(self.group, request)

    async def _look(self, request: r.Look) -> r.Locked:
        await self._enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_of(request.keys)) is not None:
            await self._wait_for(writer, deadline)
        newest = self.group.newest_version
        return r.Locked(0, [newest(key) for key in request.keys])

    async def _scan(self, request: r.Scan) -> r.Items:
        await self._settle_range(request)
        pushdown = self._pushdowns.find(request.pushdown) if request.pushdown else None
        if pushdown is None:
            items, bound = self.group.scan(
                request.start,
                request.end,
                request.timestamp,
                request.limit,
                reverse=request.reverse,
            )
            return r.Items(items, bound)
        filtering = pushdown.filtering(request.values, request.first)

        def take(items: list[Item]) -> bool:
            return filtering.add(items) >= request.limit and not request.first

        scan = partial(self.group.scan, reverse=request.reverse)
        bound = await self._pass_over(request, take, scan, reverse=request.reverse)
        return r.Items(filtering.found, bound)

    async def _aggregate(self, request: r.Aggregate) -> r.Groups:
        await self._settle_range(request)
        pushdown = self._pushdowns.find(request.pushdown)
        if pushdown is None:
            raise Refusal(r.NOT_PUSHED_DOWN)
        groups = pushdown.grouping(request.values)

        def take(items: list[Item]) -> bool:
            return groups.add(items) >= GROUPS_MAX

        try:
            bound = await self._pass_over(request, take, self.group.scan)
        except PushdownFailed as error:
            raise Refusal(r.NOT_PUSHED_DOWN) from error
        return r.Groups(groups.packed(), bound)

    async def _versions(self, request: r.ReadVersions) -> r.Items:
        await self._settle_range(request)
        return read_versions(self.group, request)

    async def _changes(self, request: r.ReadChanges) -> r.ChangedKeys:
        await self._settle_range(request)
        return read_changes(self.group, request, self._term)

    async def _journal(self, request: ReadJournal) -> JournalPage:
        await self._settle(_SEQUENCES, TABLE_KEYS[1], request.timestamp)
        return self.group.journal.read(request, self.group.last_timestamp)

    async def _chunks(self, request: ReadChunks) -> r.Payloads:
        await self._enter()
        return r.Payloads(self.group.journal.chunks(request.keys))

    async def _extract(self, request: r.Extract) -> r.Extracted:
        await self._settle_range(request)
        scan = partial(
            self.group.scan_vshards, frozenset(v.to_bytes(2, "big") for v in request.vshards)
        )
        found: list[Write] = []

        def take(rows: list[Write]) -> bool:
            found.extend(rows)
            return len(found) >= PUSHDOWN_ROWS

        bound = await self._pass_over(request, take, scan)
        return r.Extracted(found, bound)

    async def _settle_range(
        self, request: r.Scan | r.Aggregate | r.ReadVersions | r.ReadChanges | r.Extract
    ) -> None:
        await self._settle(request.start, request.end, request.timestamp)

    async def _settle(self, start: bytes, end: bytes, timestamp: int) -> None:
        """Wait until nothing can commit in a range at or below a timestamp any more."""
        self._newest.observe(timestamp)
        await self._enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_in(start, end, timestamp)) is not None:
            await self._wait_for(writer, deadline)
        while start < TABLE_KEYS[0] and self._is_reserving(timestamp):
            pause: Waiter[None] = Waiter()
            self._timers.later(RESERVING_SECONDS, partial(wake, pause))
            await pause
            self._serve()

    def _is_reserving(self, timestamp: int) -> bool:
        """Tell whether a sequence's value is on its way: it marks nothing."""
        return any(
            isinstance(value, RowWrites) and value.commit_timestamp <= timestamp
            for value in self._replicator.in_flight(self.group.group_id)
        )

    async def _pass_over(
        self,
        request: r.Scan | r.Aggregate | r.Extract,
        take: Callable[[list[Any]], bool],
        scan: Callable[[bytes, bytes, int, int], tuple[list[Any], bytes | None]],
        *,
        reverse: bool = False,
    ) -> bytes | None:
        """Give a range's rows to ``take`` until it has enough, or for as long as one may ask.

        Others get their turn after each batch. Returns where to go on, None at the end.
        """
        start, end, term = request.start, request.end, self._term
        bound: bytes | None = None
        for _ in range(PUSHDOWN_BATCHES_MAX):
            items, bound = scan(start, end, request.timestamp, PUSHDOWN_ROWS)
            if take(items) or bound is None:
                break
            start, end = (start, bound) if reverse else (bound, end)
            pause: Waiter[None] = Waiter()
            self._timers.soon(partial(wake, pause))
            await pause
            if self._serve() != term:
                raise Refusal(r.NOT_SERVED)
        return bound

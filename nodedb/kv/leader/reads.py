"""The reads that a data group's leader serves: keys, ranges and whole vshards.

A read at a timestamp first waits for every pending write to its keys that may still commit at or
below that timestamp (``nodedb.kv.leader.pending``; PROTOCOL rules 0, 7). Otherwise a second read at
the same timestamp could see a row that the first one missed.
"""

from __future__ import annotations

from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import SEQUENCE_STORAGE_ID, storage_prefix
from nodedb.kv.leader.pushdown import PushdownCache
from nodedb.kv.leader.state import (
    WAIT_SECONDS_MAX,
    AtOnce,
    Handlers,
    LeaderState,
    Refusal,
    wake,
)
from nodedb.kv.log_commands import (
    RowWrites,
)
from nodedb.kv.reads.copy_reads import read_changes, read_versions
from nodedb.kv.reads.row_xmins import answer_read
from nodedb.kv.requests import request as r
from nodedb.kv.requests.journal_requests import (
    JournalPage,
    PageRequest,
    ReadChunks,
    ReadJournal,
    ReadJournalRows,
)
from nodedb.kv.requests.range_requests import AggregateRanges, ScanRanges
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS
from nodedb.runtime.waiter import Waiter
from sql.errors import (
    SnapshotTooOld,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group import Item

PUSHDOWN_ROWS: Final = 1024
PUSHDOWN_BATCHES_MAX: Final = 64
RESERVING_SECONDS: Final = 0.002
_SEQUENCES: Final = storage_prefix(SEQUENCE_STORAGE_ID)
_READING: Final = (
    r.Get, r.Read, r.Scan, r.ReadVersions, r.ReadChanges,
    ScanRanges, AggregateRanges, r.ReadMany,
)  # fmt: skip


class Reads:
    """Answers the requests that read one group."""

    def __init__(self, state: LeaderState) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._fences = state.fences
        self._replica = state.replica
        self._replicator = state.replicator
        self._timers = state.timers
        self._now = state.now
        self._newest = state.newest
        self.handlers: Handlers = {
            r.Get: self._get,
            r.Read: self._read,
            r.ReadXmins: self._read,
            r.Scan: self._scan,
            r.ReadVersions: self._versions,
            r.ReadChanges: self._changes,
            ReadJournal: self._journal,
            ReadJournalRows: self._journal,
            ReadChunks: self._chunks,
            r.AskApplied: self._ask_applied,
        }
        self.at_once: AtOnce = {r.Get: self._get_at_once}

    @cached_property
    def pushdowns(self) -> PushdownCache:
        """The compiled pushdowns of this group's requests."""
        return PushdownCache()

    def for_routing(self, last_cutover: int, request: r.Request, answer: r.Answer) -> r.Answer:
        """Return an answer, or refuse a read whose sender has not heard of the last cutover.

        The rows may be in another group by now. The sender retries until its routing table has
        caught up, and then routes the read again.
        """
        if last_cutover < self._fences.last_cutover and isinstance(request, _READING):
            return r.Refused(r.NOT_SERVED, detail="vshards have moved, which is not known here yet")
        return answer

    # Keys

    def _get_at_once(self, request: r.Get, _epoch: int, reply: r.OnAnswer) -> bool:
        if not self._state.read_jobs.admits_lookup(request.key):
            return False
        try:
            self._state.serve()
            answer = self._get_unless_pending(request)
        except (Refusal, SnapshotTooOld):
            return False
        if answer is None:
            return False
        reply(answer)
        return True

    async def _get(self, request: r.Get) -> r.Payloads:
        await self._state.read_jobs.lookup_admission(request.key)
        await self._state.enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (answer := self._get_unless_pending(request)) is None:
            writer = self._pending.writer_of((request.key,), request.timestamp)
            assert writer is not None
            await self._state.wait_for(writer, deadline)
        return answer

    def _get_unless_pending(self, request: r.Get) -> r.Payloads | None:
        key, timestamp = request.key, request.timestamp
        if self._pending.writer_of((key,), timestamp) is not None:
            return None
        if timestamp >= 0:
            self._newest.observe(timestamp)
            return r.Payloads([self._group.read(key, timestamp)])
        if request.vshard in self._fences.gone:
            raise Refusal(r.MOVED)
        return r.Payloads([self._group.newest(key)])

    async def _read(self, request: r.Read) -> r.Payloads:
        timestamp = request.timestamp
        self._newest.observe(timestamp)
        await self._state.enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self._pending.writer_of(request.keys, timestamp)) is not None:
            await self._state.wait_for(writer, deadline)
        return answer_read(self._group, request)

    async def _chunks(self, request: ReadChunks) -> r.Payloads:
        await self._group.journal.await_pages(request)
        await self._state.enter()
        return r.Payloads(self._group.journal.chunks(request.keys))

    async def _ask_applied(self, _request: r.AskApplied) -> r.AppliedUpTo:
        await self._state.enter()
        return r.AppliedUpTo(self._replica.applied_index)

    # Ranges

    async def _scan(self, request: r.Scan) -> r.Items:
        await self._settle_range(request)
        pushdown = self.pushdowns.find(request.pushdown) if request.pushdown else None
        if pushdown is None:
            items, bound = self._group.scan(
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

        bound = await self._pass_over(request, take)
        return r.Items(filtering.found, bound)

    async def _versions(self, request: r.ReadVersions) -> r.Items:
        await self._settle_range(request)
        return read_versions(self._group, request)

    async def _changes(self, request: r.ReadChanges) -> r.ChangedKeys:
        await self._settle_range(request)
        return read_changes(self._group, request, self._state.term)

    async def _journal(self, request: PageRequest) -> JournalPage:
        await self._group.journal.await_pages(request)
        await self._settle(_SEQUENCES, TABLE_KEYS[1], request.timestamp)
        return self._group.journal.read(request, self._group.last_timestamp)

    async def settle_tables(self, timestamp: int) -> None:
        """Wait until every commit to a table at or below a timestamp is applied."""
        await self._settle(*TABLE_KEYS, timestamp)

    async def _settle_range(self, request: r.Scan | r.ReadVersions | r.ReadChanges) -> None:
        await self._settle(request.start, request.end, request.timestamp)

    async def _settle(self, start: bytes, end: bytes, timestamp: int) -> None:
        """Wait until nothing can commit in a range at or below a timestamp any more."""
        self._newest.observe(timestamp)
        await self._state.enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self._pending.writer_in(start, end, timestamp)) is not None:
            await self._state.wait_for(writer, deadline)
        while start < TABLE_KEYS[0] and self._is_reserving(timestamp):
            pause: Waiter[None] = Waiter()
            self._timers.later(RESERVING_SECONDS, partial(wake, pause))
            await pause
            self._state.serve()

    def _is_reserving(self, timestamp: int) -> bool:
        """Tell whether a write to a sequence is in flight: it has no pending write to wait for."""
        return any(
            isinstance(value, RowWrites) and value.commit_timestamp <= timestamp
            for value in self._replicator.in_flight(self._group.group_id)
        )

    async def _pass_over(self, request: r.Scan, take: Callable[[list[Item]], bool]) -> bytes | None:
        """Pass a range's rows to ``take`` until it has enough or the request has used its batches.

        Other work runs between batches. Returns the key to continue from, or None at the end.
        """
        start, end, term = request.start, request.end, self._state.term
        bound: bytes | None = None
        cold, reverse = self._group.cold, request.reverse
        for _ in range(PUSHDOWN_BATCHES_MAX):
            if cold.pages.may_miss and (
                fetch := cold.fetch_ranges(
                    [(start, end)],
                    PUSHDOWN_ROWS,
                    request.timestamp,
                    self._state.read_accounts.get(id(request)),
                    reverse=reverse,
                )
            ):
                await fetch.wait()
                if self._state.serve() != term:
                    raise Refusal(r.NOT_SERVED)
            items, bound = self._group.scan(
                start, end, request.timestamp, PUSHDOWN_ROWS, reverse=reverse
            )
            if take(items) or bound is None:
                break
            start, end = (start, bound) if reverse else (bound, end)
            pause: Waiter[None] = Waiter()
            self._timers.soon(partial(wake, pause))
            await pause
            if self._state.serve() != term:
                raise Refusal(r.NOT_SERVED)
        return bound

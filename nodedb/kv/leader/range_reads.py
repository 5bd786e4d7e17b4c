"""The reads of many ranges, and of many requests at once, that a data group's leader serves.

Like every read at a timestamp, they first wait for the pending writes that they could meet
(PROTOCOL rules 7, 102). They work in steps, between which other work runs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.pushdown import PushdownFailed
from nodedb.kv.leader.reads import PUSHDOWN_BATCHES_MAX
from nodedb.kv.leader.state import WAIT_SECONDS_MAX, Handlers, LeaderState, Refusal
from nodedb.kv.reads.range_reader import (
    ANSWER_BYTES,
    STEP_ROWS,
    RangeReader,
    row_keys_of,
    with_rows,
)
from nodedb.kv.reads.request_pages import PARTS_AT_ONCE, fetch_parts, fetch_step
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, RangeItems, ScanRanges, split_ranges

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import Item
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.leader.reads import Reads
    from nodedb.kv.recent_writes import Range
    from nodedb.runtime.scheduling.accounts import Job
    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.fetch import PageFetch

GROUPS_MAX: Final = 4096
"""An aggregate's answer has at most this many groups, plus those of the last batch."""
WORK_MAX: Final = PUSHDOWN_BATCHES_MAX * STEP_ROWS
"""A request is answered after so many rows at the latest, and says where to go on."""
SECONDS_MAX: Final = 1.0
"""Or after so long, before its sender gives up on a request that gets few turns."""
_PART_COST: Final = 8
"""Beginning a part of ``ReadMany`` takes as long as reading this many rows."""


class _Effort:
    """What one request has taken so far: work in rows, and the bytes of its answer."""

    __slots__ = (
        "_deadline",
        "_job",
        "_paused_at",
        "_scheduler",
        "_state",
        "account",
        "byte_count",
        "term",
        "work",
    )

    def __init__(self, state: LeaderState, term: int, job: Job, account: Interrupts | None) -> None:
        self.account = account
        self._job = job
        self._scheduler = state.read_jobs.scheduler
        self._deadline = state.now() + SECONDS_MAX
        self._state = state
        self._paused_at = 0
        self.term = term
        self.work = 0
        self.byte_count = 0

    @property
    def is_spent(self) -> bool:
        """Whether it is time to answer."""
        return (
            self.work >= WORK_MAX
            or self.byte_count >= ANSWER_BYTES
            or self._state.now() > self._deadline
        )

    async def go_on(self) -> None:
        """Let other work run if that is due. Raises Refusal if the term has ended."""
        if self.work - self._paused_at >= STEP_ROWS or self._scheduler.meter.is_slice_used(
            self._job
        ):
            self._paused_at = self.work
            await self._scheduler.give_way()
            self.check_term()

    async def wait_for(self, fetch: PageFetch | None) -> None:
        """Wait for pages. Raises Refusal if the term has ended meanwhile."""
        if fetch is not None:
            await fetch.wait()
            self.check_term()

    def check_term(self) -> None:
        """Refuse the request after a wait in which the term has ended."""
        if self._state.serve() != self.term:
            raise Refusal(r.NOT_SERVED)


class RangeReads:
    """Answers ``ScanRanges``, ``AggregateRanges`` and ``ReadMany`` for one group."""

    def __init__(self, state: LeaderState, reads: Reads) -> None:
        self._state = state
        self._group = state.group
        self._cold = state.group.cold
        self._pending = state.pending
        self._reads = reads
        self.handlers: Handlers = dict.fromkeys(
            (ScanRanges, AggregateRanges, r.ReadMany), self._answer
        )

    async def _answer(self, request: ScanRanges | AggregateRanges | r.ReadMany) -> r.Answer:
        """Read as a job of the database whose rows they are."""
        state = self._state
        state.newest.observe(request.timestamp)
        scheduler, job = state.read_jobs.scheduler, state.read_jobs.job_for(_first_key(request))
        if scheduler.meter.running is None and not job.account.is_unchecked:
            await scheduler.admission(job)
        effort = _Effort(state, await state.enter(), job, state.read_accounts.get(id(request)))
        if isinstance(request, r.ReadMany):
            return await scheduler.meter.charging(job, self._read_many(request, effort))
        return await scheduler.meter.charging(job, self._read(request, effort))

    async def _read_many(self, request: r.ReadMany, effort: _Effort) -> r.ManyAnswers:
        answers: list[r.PartAnswer] = []
        for at, part in enumerate(request.parts):
            if self._cold.pages.may_miss and at and not at % PARTS_AT_ONCE:
                following = request.parts[at : at + PARTS_AT_ONCE]
                await effort.wait_for(fetch_parts(self._cold, following, effort.account))
            answers.append(await self._read(part, effort))
            if effort.is_spent:
                break
            effort.work += _PART_COST
            await effort.go_on()
        return r.ManyAnswers(answers)

    async def _read(self, request: r.ReadPart, effort: _Effort) -> r.PartAnswer:
        if isinstance(request, ScanRanges):
            return await self._scan(request, effort)
        if isinstance(request, AggregateRanges):
            return await self._aggregate(request, effort)
        await self._settle_keys(request.keys, request.timestamp, effort)
        payloads = [self._group.read(key, request.timestamp) for key in request.keys]
        effort.work += len(payloads)
        effort.byte_count += sum(map(len, filter(None, payloads)))
        return r.Payloads(payloads)

    async def _scan(self, request: ScanRanges, effort: _Effort) -> RangeItems:
        group, timestamp = self._group, request.timestamp
        await self._settle_ranges(request.ranges, timestamp, effort)
        if not (ranges := self._wanted_ranges(request)):
            return RangeItems([], None)
        reader = RangeReader(
            group, ranges, timestamp, reverse=request.reverse, are_keys=request.are_keys
        )
        pushdown = self._reads.pushdowns.find(request.pushdown) if request.pushdown else None
        filtering = pushdown.filtering(request.values, request.first) if pushdown else None
        found: list[Item] = []
        row_keys: list[bytes] = []
        byte_count, rows_read = effort.byte_count, 0
        while True:
            reader.work = 0
            limit = STEP_ROWS if filtering else request.limit - len(found)
            if self._cold.pages.may_miss:
                limit = await self._fetch_step(reader, limit, effort)
            items = reader.step(limit)
            if request.rows is not None:
                keys = row_keys_of(items, request.rows)
                if self._cold.pages.may_miss:
                    await effort.wait_for(self._cold.fetch_keys(keys, timestamp, effort.account))
                await self._settle_rows(keys, timestamp, effort)
                items = with_rows(group, items, keys, timestamp)
                row_keys += keys if request.names_rows else ()
                effort.work += len(keys)
            effort.work += reader.work
            rows_read += len(items)
            step_bytes = reader.measure(items)
            if filtering is None:
                found += items
                effort.byte_count += step_bytes
            else:
                filtering.add(items)
                found = filtering.found
                effort.byte_count = byte_count + sum([len(payload) for _, payload in found])
            has_enough = len(found) >= request.limit and not (filtering and request.first)
            if reader.bound is None or has_enough or effort.is_spent:
                return RangeItems(found, reader.bound, row_keys, rows_read - len(found))
            await effort.go_on()

    def _wanted_ranges(self, request: ScanRanges) -> Sequence[Range]:
        """Leave out what the sender has ``passed``, unless somebody has written there since."""
        if request.passed is None:
            return request.ranges
        bound, since = request.passed
        passed, rest = split_ranges(request.ranges, bound, reverse=request.reverse)
        group = self._group
        group.check_range(request.ranges[0][0], request.timestamp)
        if min(request.timestamp, max(group.last_timestamp, group.unseen_timestamp)) <= since:
            return rest
        is_same = all(group.is_unwritten(start, end, since) for start, end in passed)
        return rest if is_same else request.ranges

    async def _aggregate(self, request: AggregateRanges, effort: _Effort) -> r.Groups | r.Refused:
        await self._settle_ranges(request.ranges, request.timestamp, effort)
        pushdown = self._reads.pushdowns.find(request.pushdown)
        if pushdown is None:
            return r.Refused(r.NOT_PUSHED_DOWN)
        groups = pushdown.grouping(request.values)
        reader = RangeReader(self._group, request.ranges, request.timestamp)
        rows_read = 0
        while True:
            reader.work = 0
            limit = STEP_ROWS
            if self._cold.pages.may_miss:
                limit = await self._fetch_step(reader, limit, effort)
            items = reader.step(limit)
            rows_read += len(items)
            reader.measure(items)
            effort.work += reader.work
            try:
                count = groups.add(items)
            except PushdownFailed:
                return r.Refused(r.NOT_PUSHED_DOWN)
            if reader.bound is None or count >= GROUPS_MAX or effort.is_spent:
                return r.Groups(groups.packed(), reader.bound, rows_read)
            await effort.go_on()

    async def _fetch_step(self, reader: RangeReader, limit: int, effort: _Effort) -> int:
        """Wait for the pages of a reader's next step, and return the rows that it may read."""
        ranges, limit = reader.ahead(min(limit, self._cold.pages.batch_rows))
        await effort.wait_for(
            fetch_step(
                self._cold,
                ranges,
                limit,
                reader.timestamp,
                effort.account,
                reverse=reader.is_reverse,
                are_keys=reader.are_keys,
            )
        )
        return limit

    # Waiting for pending writes

    async def _settle_ranges(self, ranges: Sequence[Range], at: int, effort: _Effort) -> None:
        """Wait until nothing can commit in some ranges at or below a timestamp any more."""
        if not len(self._pending):
            return
        deadline = self._state.now() + WAIT_SECONDS_MAX
        while (writer := self._writer_among(ranges, at)) is not None:
            await self._state.wait_for(writer, deadline)
            effort.check_term()

    def _writer_among(self, ranges: Sequence[Range], timestamp: int) -> Pending | None:
        first, last = min(ranges[0][0], ranges[-1][0]), max(ranges[0][1], ranges[-1][1])
        for pending in self._pending:
            if (
                pending.bound < timestamp
                and pending.writes_in(first, last)
                and any(pending.writes_in(start, end) for start, end in ranges)
            ):
                return pending
        return None

    async def _settle_rows(self, keys: Sequence[bytes], at: int, effort: _Effort) -> None:
        """Wait for the rows of index entries: an update need not touch the index (rule 102)."""
        await self._settle_keys(keys, at, effort)

    async def _settle_keys(self, keys: Sequence[bytes], at: int, effort: _Effort) -> None:
        deadline = self._state.now() + WAIT_SECONDS_MAX
        while (writer := self._pending.writer_of(keys, at)) is not None:
            await self._state.wait_for(writer, deadline)
            effort.check_term()


def _first_key(request: r.ReadPart | r.ReadMany) -> bytes:
    if isinstance(request, r.ReadMany):
        return _first_key(request.parts[0]) if request.parts else b""
    if isinstance(request, ScanRanges | AggregateRanges):
        return request.ranges[0][0] if request.ranges else b""
    return request.keys[0] if request.keys else b""

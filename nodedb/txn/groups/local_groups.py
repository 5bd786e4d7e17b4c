"""The reads of data groups that this process can answer by a synchronous call.

It can read a group that it leads, unless the read meets a pending write. It can also read any of
its replicas at a timestamp that is closed there. Everything else takes a request to the group's
leader.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.kv.cold_rows import NEVER_COLD
from nodedb.kv.reads.range_reader import ANSWER_BYTES, STEP_ROWS, row_keys_of, scan_closed
from nodedb.kv.reads.request_pages import PARTS_AT_ONCE, fetch_for
from nodedb.kv.reads.row_xmins import answer_read
from nodedb.kv.reads.vshard_rows import VshardRows
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, RangeItems, ScanRanges
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.leader.host import NewestTimestamp
    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.pages import ColdPages
    from nodedb.txn.groups.routing import Routing


class NotLocal(Exception):
    """A synchronous call would have to wait for a leader or the disk. Nothing has happened."""


class ColdKey(NotLocal):
    """It would have to wait for the pages of one key, which the caller may fetch."""

    def __init__(self, group: DataGroup, key: bytes, timestamp: int = -1) -> None:
        self.group = group
        self.key = key
        self.timestamp = timestamp
        """That of the snapshot, or -1 for the newest version."""


class LocalGroups:
    """The replicas here. ``closed(group)`` is a replica's usable closed timestamp, or 0."""

    def __init__(
        self,
        newest: NewestTimestamp,
        closed: Callable[[int], int],
        pages: ColdPages = NEVER_COLD.pages,
    ) -> None:
        self.pages = pages
        self.leaders: dict[int, GroupLeader] = {}
        """One for each group that has a replica here, whether or not this process leads it."""
        self._newest = newest
        self._closed = closed
        self._routing: Routing | None = None
        self._known_cutover = 0
        self._vshard_rows: dict[int, VshardRows] = {}

    def route_by(self, routing: Routing) -> None:
        """Set the routing table. A replica that knows a newer cutover than it answers no reads."""
        self._routing = routing

    def _is_ahead(self, leader: GroupLeader) -> bool:
        """Tell whether vshards have left a group, and the routing here does not say so yet."""
        if self._routing is not None:
            self._known_cutover = self._routing.last_cutover
        return leader.fences.last_cutover > self._known_cutover

    def home_leader(self, home: int) -> GroupLeader | None:
        """Return the leader of a home or a tenant's vshard, if it serves here and keeps that."""
        assert self._routing is not None
        leader = self.leaders.get(self._routing.group_at(home))
        if leader is None or not leader.state.is_serving() or home in leader.fences.closed:
            return None
        is_ahead = leader.fences.last_cutover > self._known_cutover and self._is_ahead(leader)
        return None if is_ahead else leader

    def vshard_rows(self, group: DataGroup, vshard: int) -> VshardRows:
        """Return the scans of a hashed vshard: the same object while it stays in this group."""
        found = self._vshard_rows.get(vshard)
        if found is None or found.group is not group:
            found = self._vshard_rows[vshard] = VshardRows(group, vshard)
        return found

    def showing(
        self, group_id: int, keys: Collection[bytes], timestamp: int = -1
    ) -> DataGroup | None:
        """Return a group in which keys may be read in this step; -1: their newest versions."""
        leader = self.leaders.get(group_id)
        if leader is None or (
            leader.fences.last_cutover > self._known_cutover and self._is_ahead(leader)
        ):
            return None
        if leader.state.is_serving() and leader.pending.writer_of(keys, timestamp) is None:
            if timestamp > 0:
                self._newest.observe(timestamp)
            return leader.group
        return leader.group if self.is_closed(group_id, timestamp) else None

    def is_closed(self, group_id: int, timestamp: int) -> bool:
        """Tell whether the replica here has all of a group's commits up to a timestamp."""
        return 0 < timestamp <= self._closed(group_id)

    async def await_pages(
        self, group_id: int, request: r.Request, interrupts: Interrupts | None
    ) -> None:
        """Wait for the pages of a read that this process may answer, before ``answer``."""
        leader = self.leaders.get(group_id)
        if leader is None or not self.pages.may_miss:
            return
        cold, timestamp = leader.group.cold, getattr(request, "timestamp", 0)
        is_closed = self.is_closed(group_id, timestamp)
        if not (is_closed or leader.state.is_leading):
            return
        if fetch := fetch_for(cold, request, interrupts):
            await fetch.wait(is_interruptible=False)
        if is_closed and (
            fetch := cold.fetch_keys(self._rows_behind(group_id, request), timestamp, interrupts)
        ):
            await fetch.wait(is_interruptible=False)

    def _rows_behind(self, group_id: int, request: r.Request) -> list[bytes]:
        """Return the keys of the rows to which the index entries of a closed read will lead."""
        keys: list[bytes] = []
        for part in request.parts[:PARTS_AT_ONCE] if isinstance(request, r.ReadMany) else [request]:
            if isinstance(part, ScanRanges) and part.rows is not None and len(keys) < STEP_ROWS:
                with suppress(SnapshotTooOld, DamagedValue):  # The read itself raises it.
                    entries = self.answer(group_id, replace(part, rows=None))
                    if isinstance(entries, RangeItems):
                        keys += row_keys_of(entries.items, part.rows)
        return keys

    def answer(self, group_id: int, request: r.Request) -> r.Answer | None:
        """Answer a request to read, if that takes no waiting. Raises SnapshotTooOld (72000)."""
        try:
            return self._answer(group_id, request)
        except ReplicaWithdrawn:
            return None

    def _answer(self, group_id: int, request: r.Request) -> r.Answer | None:
        leader = self.leaders.get(group_id)
        if leader is None or self._is_ahead(leader):
            return None
        match request:
            case r.Read(keys, timestamp):
                group = self.showing(group_id, keys, timestamp)
                if group is not None:
                    return answer_read(group, request)
            case r.Scan(start, end, timestamp, limit, reverse):
                if self.is_closed(group_id, timestamp) or self._may_scan(leader, request):
                    scan = leader.group.scan
                    return r.Items(*scan(start, end, timestamp, limit, reverse=reverse))
            case ScanRanges() if self.is_closed(group_id, request.timestamp):
                return scan_closed(leader.group, request)
            case r.ReadMany() if self.is_closed(group_id, request.timestamp):
                return _read_many(leader.group, request)
            case AggregateRanges() if self.is_closed(group_id, request.timestamp):
                # Its leader may be gone, and the rows are here.
                return r.Refused(r.NOT_PUSHED_DOWN)
            case _:
                pass
        return None

    def _may_scan(self, leader: GroupLeader, request: r.Scan) -> bool:
        # A pushdown may skip many rows, so it goes by a request, which lets other tasks run.
        if request.pushdown or not leader.state.is_serving():
            return False
        self._newest.observe(request.timestamp)
        return leader.pending.writer_in(request.start, request.end, request.timestamp) is None


def _read_many(group: DataGroup, request: r.ReadMany) -> r.ManyAnswers:
    """Answer as many parts at a closed timestamp as one call should."""
    answers: list[r.PartAnswer] = []
    work = byte_count = 0
    for part in request.parts:
        answer: r.PartAnswer = r.Refused(r.NOT_PUSHED_DOWN)
        if isinstance(part, r.Read):
            answer = answer_read(group, part)
            work += len(part.keys)
            byte_count += sum(map(len, filter(None, answer.payloads)))
        elif isinstance(part, ScanRanges):
            answer = scan_closed(group, part)
            work += len(part.ranges) + len(answer.items)
            byte_count += sum([len(payload) for _, payload in answer.items])
        answers.append(answer)
        is_fetched = len(answers) < PARTS_AT_ONCE or not group.cold.pages.may_miss
        if work >= STEP_ROWS or byte_count >= ANSWER_BYTES or not is_fetched:
            break
    return r.ManyAnswers(answers)

"""Reads of one vshard by synchronous calls, at its leader or at a follower with a grant.

The vshard is a table's home, or that of the tenant to which a statement is confined.

Such a read uses the code of a standalone node. Unlike there, each call first checks that this
process still serves the home, and that no pending write is in its way (PROTOCOL rule 99). If a
check fails, the call has no effect, and the statement goes on with requests to the group's leader.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, cast

from nodedb.kv.keys import prefix_range
from nodedb.kv.leader.state import SETTLE_SECONDS, Refusal
from nodedb.runtime.errors import ReplicaWithdrawn
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.cursors.scan import ANY_READS, BufferedScan

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence

    from nodedb.kv.caches.row_cache import CachedBatch
    from nodedb.kv.group import DataGroup, Item
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.leader.pending_table import PendingTable
    from nodedb.kv.reads.vshard_rows import VshardRows
    from nodedb.kv.recent_writes import Range, ReadSet
    from nodedb.kv.vshards.vshard_fences import VshardFences
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.groups.confinement import Confinement
    from sql.types.base import Row


class ServingState(Protocol):
    """What tells whether a replica may answer."""

    @property
    def now(self) -> Callable[[], float]:
        """The monotonic clock."""

    def is_serving(self) -> bool:
        """Tell whether it may in this step."""

    def knows_all_writers(self) -> bool:
        """Tell whether every commit that is half applied is among the pending writes."""

    async def settled(self, pending: Pending) -> None:
        """Wait a short while for an outcome. Raises Refusal if it takes a request."""


class RowSource(Protocol):
    """A ``GroupLeader``, or a ``nodedb.txn.snapshots.granted.GrantedSnapshot``."""

    group: DataGroup
    pending: PendingTable
    fences: VshardFences

    @property
    def state(self) -> ServingState:
        """Its lease, or what stands for that."""


class HomeRows:
    """One home as of one timestamp.

    It stands in for a ``DataGroup`` in reads of keys and ranges, which then may raise NotLocal.
    """

    __slots__ = (
        "_cutover", "_fences", "_pending", "_state", "cold", "group", "home", "reads", "timestamp",
    )  # fmt: skip

    def __init__(self, leader: RowSource, home: int, timestamp: int, reads: ReadSet | None) -> None:
        """Take the leader of the group that has the home now and had it at the timestamp."""
        self._state, self._pending, self._fences = leader.state, leader.pending, leader.fences
        self._cutover = leader.fences.last_cutover
        self.group = leader.group
        self.cold = leader.group.cold
        self.home = home
        self.timestamp = timestamp
        self.reads = reads
        """Where a SERIALIZABLE transaction records what it reads in this group."""

    def is_served(self) -> bool:
        """Tell whether this process has the group's lease, and the home is staying there."""
        fences = self._fences
        return (
            self._state.is_serving()
            and fences.last_cutover == self._cutover
            and self.home not in fences.closed
        )

    def shows_keys(self, keys: Collection[bytes]) -> bool:
        """Tell whether some keys may be read in this step."""
        return self.is_served() and self._pending.writer_of(keys, self.timestamp) is None

    def shows_ranges(self, ranges: Sequence[Range]) -> bool:
        """Tell whether some ranges may be read in this step."""
        return self.is_served() and self._writer_in(ranges) is None

    def is_quiet(self, prefix: bytes) -> bool:
        """Tell whether no commit at all is writing under a prefix, as the caches of searches need.

        They take the group's last timestamp for that of its newest row, which is wrong while a
        commit is half applied.
        """
        return (
            self.is_served()
            and self._state.knows_all_writers()
            and self._pending.writer_in(*prefix_range(prefix)) is None
        )

    def _writer_in(self, ranges: Sequence[Range]) -> Pending | None:
        for pending in self._pending.all():
            if pending.bound < self.timestamp:
                for start, end in ranges:
                    if pending.writes_in(start, end):
                        return pending
        return None

    async def wait_for(self, ranges: Sequence[Range], interrupts: Interrupts) -> bool:
        """Wait briefly for the pending writes in some ranges; False if they need a request."""
        state = self._state
        deadline = state.now() + SETTLE_SECONDS
        while self.is_served() and state.now() < deadline:
            if (writer := self._writer_in(ranges)) is None:
                return self.shows_ranges(ranges)
            try:
                await interruptible(state.settled(writer), interrupts)
            except Refusal:
                break
        return False

    # The reads of ``DataGroup``

    def _failure(self, damage: ReplicaWithdrawn) -> Exception:
        """Have the statement ask the leader, if damage has ended the serving here."""
        return damage if self.is_served() else NotLocal()

    def read(self, key: bytes, timestamp: int) -> bytes | None:
        """Return a key's payload. Raises NotLocal."""
        if not self.shows_keys((key,)):
            raise NotLocal
        try:
            return self.group.read(key, timestamp)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None

    def read_values(self, keys: Sequence[bytes], timestamp: int) -> list[bytes] | None:
        """Return the values of keys whose newest versions are visible. Raises NotLocal."""
        if not self.shows_keys(keys):
            raise NotLocal
        try:
            return self.group.read_values(keys, timestamp)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None

    def holder_of(self, start: bytes, end: bytes) -> DataGroup:
        """Return the group whose stored rows answer for a range in this step. Raises NotLocal."""
        if not self.shows_ranges(((start, end),)):
            raise NotLocal
        return self.group

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool = False
    ) -> tuple[list[Item], bytes | None]:
        """Return the first keys of a range with their payloads. Raises NotLocal."""
        if not self.shows_ranges(((start, end),)):
            raise NotLocal
        try:
            return self.group.scan(start, end, timestamp, limit, reverse=reverse)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of a range. Raises NotLocal."""
        if not self.shows_ranges(((start, end),)):
            raise NotLocal
        try:
            return self.group.scan_values(start, end, timestamp, limit, bytes_max)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None


class TenantRows(HomeRows):
    """A tenant's vshard, which shares its tables with others (PROTOCOL rules 160, 163).

    It refuses any key of another vshard, and any scan that is not confined to this one.
    """

    __slots__ = ("_rows", "_vshard_of", "_within")

    def __init__(
        self,
        leader: RowSource,
        vshard: int,
        timestamp: int,
        reads: ReadSet | None,
        *,
        rows: VshardRows,
        within: Confinement,
        vshard_of: Callable[[bytes], int],
    ) -> None:
        HomeRows.__init__(self, leader, vshard, timestamp, reads)
        self._rows, self._within, self._vshard_of = rows, within, vshard_of
        self.group = cast("DataGroup", rows)  # It has the methods that scans call.

    @property
    def stay(self) -> tuple[int, int, int]:
        """What changes if the vshard leaves its group, whose writes alone evict cached rows."""
        return self.home, self._rows.group.group_id, self._cutover

    def may_have(self, prefix: bytes) -> bool:
        """Tell whether any vshard of the group has keys under a prefix, or may be getting some."""
        return not self.is_quiet(prefix) or self._rows.group.has_keys(*prefix_range(prefix))

    def shows_ranges(self, ranges: Sequence[Range]) -> bool:
        """Tell whether some ranges of one index may be read in this step."""
        tenant = self._within.tenant_under(ranges[0][0])
        is_own = tenant is not None and tenant.vshard == self.home
        return is_own and self.is_served() and self._writer_in(ranges) is None

    def read(self, key: bytes, timestamp: int) -> bytes | None:
        """Return a key's payload. Raises NotLocal."""
        if self._vshard_of(key) != self.home or not self.shows_keys((key,)):
            raise NotLocal
        try:
            return self._rows.group.read(key, timestamp)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None

    def read_values(self, keys: Sequence[bytes], timestamp: int) -> list[bytes] | None:
        """Return the values of keys whose newest versions are visible. Raises NotLocal."""
        if not self.shows_keys(keys):
            raise NotLocal
        try:
            values = self._rows.group.read_values(keys, timestamp)
        except ReplicaWithdrawn as damage:
            raise self._failure(damage) from None
        if values is not None and len(self._rows.own(values)) < len(values):
            raise NotLocal
        return values


class HomeScan(BufferedScan):
    """A scan that reads its batches in this process for as long as it may, and then asks for them.

    As with any routed scan, the caller must not use ``next_items`` or ``some_items``.
    """

    __slots__ = ("_ask", "_asked", "_home")

    def __init__(
        self,
        home: HomeRows,
        buffer: WriteBuffer,
        interrupts: Interrupts,
        ranges: list[Range],
        ask: Callable[[list[Range], int], BufferedScan],
        *,
        before_command: int,
        reverse: bool,
        limit: int | None,
        give_way: Callable[[], Awaitable[None]],
    ) -> None:
        """Take ``ask``, which makes a scan by requests from the remaining ranges and a limit."""
        super().__init__(
            home.group,
            buffer,
            interrupts,
            ranges,
            timestamp=home.timestamp,
            before_command=before_command,
            reverse=reverse,
            limit=limit,
            reads=home.reads,
            give_way=give_way,
        )
        self._home = home
        self._ask = ask
        self._asked: BufferedScan | None = None

    @property
    def is_done(self) -> bool:
        """Tell whether nothing is left to read."""
        return not self._ranges if self._asked is None else self._asked.is_done

    def _leave_unread(self, start: bytes, end: bytes, damage: ReplicaWithdrawn) -> None:
        del damage
        self._ranges.append((start, end))

    def _is_local(self) -> bool:
        return self._asked is None and (not self._ranges or self._home.shows_ranges(self._ranges))

    async def next_batch(self) -> list[Item]:
        """Return the next rows; [] at the end."""
        home, ranges = self._home, self._ranges
        while self._asked is None:
            if not ranges:
                return []
            # The wait for the disk comes before the checks (PROTOCOL rule 188).
            reads = await self._await_pages() if home.cold.pages.may_miss else ANY_READS
            if home.shows_ranges(ranges):
                if items := self.some_items(reads):
                    return items
                if ranges:
                    await self._pause()
            elif not await home.wait_for(ranges, self._interrupts):
                self._asked = self._ask(ranges.copy(), self._limit)
        return await self._asked.next_batch()

    def next_values(self) -> list[bytes] | None:
        """Return the values of the next batch, or None if the caller has to use ``next_batch``."""
        return super().next_values() if self._is_local() else None

    def place(self) -> Range | None:
        """Return the remaining range, if cached rows may stand for it."""
        return super().place() if self._is_local() else None

    def as_batch(self, start: bytes, end: bytes, rows: Sequence[Row]) -> CachedBatch | None:
        """Return the rows just read as a batch for the row cache, if they were read here."""
        is_own = self._asked is None and self._home.is_served()
        return super().as_batch(start, end, rows) if is_own else None

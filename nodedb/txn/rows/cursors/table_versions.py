"""A table's rows with their commit timestamps, for maintaining copies that statements share."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.reads.copy_reads import read_changes, read_versions
from nodedb.kv.requests import request as r
from nodedb.txn.buffer.large_buffer import PAYLOAD, VSHARD
from nodedb.txn.rows.cursors.range_calls import RangeCalls

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys, ShardedKey


class TableVersions:
    """One table as one statement reads it, when this process has the only data group.

    ``groups`` stays valid for as long as ``last_cutover`` does not change.
    """

    def __init__(
        self,
        group: DataGroup,
        buffer: WriteBuffer,
        interrupts: Interrupts,
        keys: tuple[bytes, bytes],
        timestamp: int,
        before_command: int,
        reads: ReadSet | None = None,
    ) -> None:
        """Take the range of the table's keys. Reading its changes adds it all to ``reads``."""
        self._reads = reads
        self._group = group
        self._buffer = buffer
        self._interrupts = interrupts
        self._before_command = before_command
        self.start, self.end = keys
        self.timestamp = timestamp

    @property
    def groups(self) -> Sequence[int]:
        """The data groups that have its rows."""
        return (FIRST_DATA_GROUP,)

    @property
    def last_cutover(self) -> int:
        """The timestamp at which vshards last moved."""
        return 0

    def scanned_groups(self) -> Sequence[int]:
        """Return the groups that a scan of the table would ask."""
        return self.groups

    def written_groups(self, home: int) -> tuple[Sequence[int], int]:
        """Return the groups that can have logged its writes, and since when it was no others."""
        del home
        return self.groups, 0

    async def changes(self, group_id: int, place: r.ChangesPlace | None) -> r.ChangedKeys:
        """Return the next changed keys. No change up to the timestamp is left out."""
        del group_id
        if self._reads is not None:
            self._reads.add_range(self.start, self.end)
        request = r.ReadChanges(self.start, self.end, self.timestamp, place)
        return read_changes(self._group, request, 0)

    async def newest(self, group_id: int, start: bytes, limit: int) -> r.Items:
        """Return the newest versions from a key on, with their headers, tombstones too."""
        del group_id
        cold, interrupts = self._group.cold, self._interrupts
        if cold.pages.may_miss and (
            fetch := cold.rows.fetch_ranges([(start, self.end)], limit, interrupts)
        ):
            await fetch.wait()
        return read_versions(self._group, r.ReadVersions(start, self.end, self.timestamp, limit))

    async def rows_of(self, places: Sequence[ShardedKey]) -> list[bytes | None]:
        """Return the rows of some keys as the statement sees them."""
        cold, interrupts = self._group.cold, self._interrupts
        if cold.pages.may_miss and (
            fetch := cold.fetch_keys([key for key, _ in places], self.timestamp, interrupts)
        ):
            await fetch.wait()
        found = []
        for key, _ in places:
            write = self._buffer.visible(key, self._before_command)
            found.append(self._group.read(key, self.timestamp) if write is None else write[PAYLOAD])
        return found

    async def own_keys(
        self, count_max: int, checkpoint: Callable[[], Awaitable[None]]
    ) -> dict[bytes, int] | None:
        """Return the keys that the transaction has written, with their vshards; None if many."""
        buffer, before = self._buffer, self._before_command
        while buffer.is_unsorted(self.start, before):
            buffer.sort_some(self.start, before)
            await checkpoint()
        keys, writes = buffer.keys_between(self.start, before), buffer.writes
        found = [] if keys is None else list(islice(keys, count_max + 1))
        if len(found) > count_max:
            return None
        return {key: writes[key][VSHARD] for key in found if key in writes}


class RoutedVersions(TableVersions):
    """The same for a cluster, whose leaders are asked."""

    def __init__(self, routed: RoutedKeys, keys: tuple[bytes, bytes]) -> None:
        group = routed.router.running.group
        super().__init__(
            group,
            routed.transaction.buffer,
            routed.transaction.interrupts,
            keys,
            routed.timestamp,
            routed.before_command,
        )
        self._routed = routed

    @property
    def groups(self) -> Sequence[int]:
        """The data groups that have its rows."""
        return self._routed.router.routing.groups_of(self.start, (), self.timestamp)

    @property
    def last_cutover(self) -> int:
        """The timestamp at which vshards last moved."""
        return self._routed.router.routing.last_cutover

    def scanned_groups(self) -> Sequence[int]:
        """Return the groups that a scan of the table would ask."""
        return tuple(RangeCalls(self._routed).shares([(self.start, self.end)]))

    def written_groups(self, home: int) -> tuple[Sequence[int], int]:
        """Return the home's group and when it last moved; for a hashed table, all groups."""
        routing = self._routed.router.routing
        if not home:
            return routing.groups, 0  # Also those that have had vshards only for a moment.
        return (routing.group_at(home),), routing.last_cutover_of((home,))

    async def changes(self, group_id: int, place: r.ChangesPlace | None) -> r.ChangedKeys:
        """Return the next changed keys. No change up to the timestamp is left out."""
        answer = await self._ask(
            group_id, r.ReadChanges(self.start, self.end, self.timestamp, place)
        )
        assert isinstance(answer, r.ChangedKeys), answer
        return answer

    async def newest(self, group_id: int, start: bytes, limit: int) -> r.Items:
        """Return the newest versions from a key on, with their headers, tombstones too."""
        answer = await self._ask(group_id, r.ReadVersions(start, self.end, self.timestamp, limit))
        assert isinstance(answer, r.Items), answer
        return answer

    def count_as_read(self, groups: Sequence[int]) -> None:
        """Add the whole table to some groups' read sets, because other processes read it."""
        participants = self._routed.participants
        for group_id in groups if participants.is_recorded(self.timestamp) else ():
            reads = participants.reads_in(group_id)
            assert reads is not None
            reads.add_range(self.start, self.end)

    async def _ask(self, group_id: int, request: r.ReadChanges | r.ReadVersions) -> r.Answer:
        return await self._routed.participants.copy_from(group_id, request, self._interrupts)

    async def rows_of(self, places: Sequence[ShardedKey]) -> list[bytes | None]:
        """Return the rows of some keys as the statement sees them."""
        return await self._routed.read_keys(places)

"""Clearing the keys of dropped tables and indexes whose groups were never told to clear them.

DROP and TRUNCATE tell the groups after their commit, but their process may be lost first. Each
leader therefore compares what its group stores with the catalog. Rows are never stored before their
table or index is committed, and ids are never reused. So if a catalog that is newer than the scan
lacks an id, that table or index was dropped.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.transport.api import RemoteError
from nodedb.derived.index_build.records import RECORDS, all_clears
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, PREFIX, prefix_range, storage_prefix
from nodedb.kv.requests import request as r
from nodedb.runtime.supervised import SupervisedTask
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from nodedb.storage.cold.pages import END_OF_KEYS
from sql.catalog.descriptor import FIRST_USER_ID, PRIMARY_INDEX_ID, Table
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.sharding.router import Router

SWEEP_SECONDS: Final = 10.0
SEEKS_AT_ONCE: Final = 500
_Index = tuple[int, int]
"""(storage id, index id)."""


def defined_indexes(metadata: MetadataState) -> set[_Index]:
    """Return every (storage id, index id) under which the catalog's tables may store keys."""
    return {
        (storage_id, index_id)
        for table in metadata.catalog.all(Table)
        for storage_id in (table.storage_id, *table.side_storage_ids)
        for index_id in (CHUNKS_INDEX_ID, PRIMARY_INDEX_ID, *(i.index_id for i in table.indexes))
    }


def left_among(stored: set[_Index], metadata: MetadataState) -> set[_Index]:
    """Return those that are neither defined nor being filled (PROTOCOL rule 112)."""
    left = stored - defined_indexes(metadata)
    for table in metadata.catalog.all(Table) if left else ():
        if table.next_storage_id:  # A rewrite may have indexes that the table has not yet.
            left = {each for each in left if each[0] != table.next_storage_id}
        if any(index.state == "delete_only" for index in table.indexes):
            left.discard((table.storage_id, table.next_index_id - 1))  # Its build may load that.
    return left


class LeftStorage:
    """Sweeps the groups that this process leads. It sends nothing unless it finds something."""

    def __init__(self, router: Router, metadata: MetadataState) -> None:
        self._router = router
        self._metadata = metadata
        self.task = SupervisedTask(
            router.running.timers,
            "left storage",
            self._sweep_all,
            period=SWEEP_SECONDS,
            expected=(SqlError, RemoteError),
        )
        self._clean_at: dict[int, tuple[int, int]] = {}
        """For each group, the schema version and its last timestamp at the last clean sweep."""

    async def _sweep_all(self) -> None:
        """Sweep the groups in which something may have been left since the last sweep."""
        for group_id, leader in list(self._router.local.leaders.items()):
            with self.task.isolated():
                state = self._metadata.catalog.schema_version, leader.group.last_timestamp
                if not leader.state.is_leading or self._clean_at.get(group_id) == state:
                    continue
                if left := left_among(await self._stored(leader), self._metadata):
                    await self._clear(group_id, left)
                elif leader.state.is_leading:
                    self._clean_at[group_id] = state

    async def _stored(self, leader: GroupLeader) -> set[_Index]:
        found: set[_Index] = set()
        # Lower ids belong to no table, like that of the records of forwarded requests.
        group, start, seek_count = leader.group, storage_prefix(FIRST_USER_ID), 0
        clearing = set(group.clearing)
        while leader.state.is_leading and (items := group.rows.scan(start, None, 1)):
            prefix = items[0][0][: PREFIX.size]
            if clearing.isdisjoint((prefix, prefix[: len(FIRST_TABLE_STORAGE_ID)])):
                found.add(PREFIX.unpack(prefix))
            start, seek_count = prefix_range(prefix)[1], seek_count + 1
            if seek_count % SEEKS_AT_ONCE == 0:
                await self._router.coordinator.pause(0.0)
            await group.rows.pages.await_rows(start, END_OF_KEYS, 1)
        return found

    async def _clear(self, group_id: int, left: set[_Index]) -> None:
        router = self._router
        await router.settle(*RECORDS)  # This also brings the catalog up to date.
        # An index that is recorded for clearing may still have writers. It is cleared when they
        # have ended.
        left = left_among(left, self._metadata) - all_clears(router.running.group).keys()
        next_id = self._metadata.catalog.next_id
        if prefixes := tuple(PREFIX.pack(*index) for index in sorted(left) if index[0] < next_id):
            await router.coordinator.tell(group_id, r.Clear(prefixes))

"""How the change feed reaches the groups' journals."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

from cluster.ids import METADATA_GROUP
from nodedb.kv.requests import request as r
from nodedb.kv.requests.journal_requests import JournalRequest, ReadChunks
from nodedb.txn.coordination.snapshots import SETTLE_SECONDS, Snapshots
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.refusals import refusal_error

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router


class Journals(ABC):
    """Reads journals for ``nodedb.derived.feed``."""

    @abstractmethod
    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Return a timestamp up to which the journals are complete, or 0 if there is none yet.

        It is above all commits from before the monotonic time ``since``.
        """

    @abstractmethod
    async def read_journal(self, group_id: int, request: JournalRequest) -> r.Answer | None:
        """Read a group's journal, or return None if its replica here is not readable yet."""

    @abstractmethod
    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Wait until the catalog changes are applied here whose rows were read so far."""


class StandaloneJournals(Journals):
    """The only journal is in this process."""

    def __init__(self, manager: RunningTransactions, snapshots: Snapshots) -> None:
        self._snapshots = snapshots
        self._manager = manager
        self._group = manager.group

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Take a timestamp from the oracle, and wait for the commits below it."""
        del since
        timestamps = self._manager.timestamps
        timestamp = timestamps.sample()
        if not timestamp and timestamps.is_disk_full:
            return self._group.last_timestamp  # To read on is what frees space.
        if timestamp:
            await self._snapshots.settle_at(timestamp, interrupts)
        return timestamp

    async def read_journal(self, group_id: int, request: JournalRequest) -> r.Answer | None:
        """Read the local one."""
        group = self._group
        if group_id == group.group_id:
            await group.journal.await_pages(request)
        if (
            group_id != group.group_id
            or not self._manager.replicator.replicas[group_id].is_readable
        ):
            return None
        if isinstance(request, ReadChunks):
            return r.Payloads(group.journal.chunks(request.keys))
        return group.journal.read(request, group.last_timestamp)

    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Wait for the metadata entries, which are applied after the rows of their batch."""
        while self._manager.replicator.in_flight(METADATA_GROUP):
            await self._manager.pause(SETTLE_SECONDS)
            interrupts.check()


class DistributedJournals(Journals):
    """Each group's leader is asked."""

    def __init__(self, router: Router) -> None:
        self._router = router

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Ask the oracle. The leaders wait for pending writes when their journals are read."""
        del since
        await self._router.batches.catch_up(interrupts)
        return self._router.batches.recent

    async def read_journal(self, group_id: int, request: JournalRequest) -> r.Answer | None:
        """Ask the group's leader. Raises 57P03."""
        answer, _ = await self._router.coordinator.until_served(group_id, request, REQUEST_SECONDS)
        if isinstance(answer, r.Refused):
            raise refusal_error(answer)
        return answer

    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Catch up, which brings the catalog too."""
        await self._router.batches.catch_up(interrupts)

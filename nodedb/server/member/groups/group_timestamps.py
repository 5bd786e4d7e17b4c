"""Timestamps for the data groups: from the metadata leader (PROTOCOL rule 39), and from theirs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from nodedb.kv.leader.group_requests import begin_answer
from nodedb.kv.requests import request as r
from nodedb.kv.requests.snapshot_requests import AskSnapshot
from nodedb.kv.requests.tail_requests import AskTail
from nodedb.txn.snapshots.owning import Owning
from nodedb.txn.snapshots.timestamp_batches import POLL_SECONDS

if TYPE_CHECKING:
    from nodedb.kv.leader.group_requests import GroupRequests
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.waiter import Waiter
    from nodedb.server.member.member import ClusterMember
    from nodedb.storage.sharing.shared_file import SharedFile
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

TIMESTAMP_SECONDS: Final = 2.0


class GroupTimestamps:
    """Requests timestamps from the oracle, and serves such requests at the metadata leader.

    Implements ``nodedb.txn.snapshots.timestamp_batches.OracleWay``.
    """

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        calls: GroupRequests,
    ) -> None:
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._calls = calls
        self._leadership = member.leadership
        self.flush_soon = calls.flush_soon

    def attach(self, router: Router, shared: SharedFile | None) -> None:
        """Start answering other processes, also those that read this one's data file."""
        calls, timers = self._calls, self._transactions.timers
        calls.before_flush += router.batches.flush, router.replica_snapshots.flush
        calls.serve(r.TakeTimestamps, self._on_take)
        self._replicator.batch_backlog(self._transactions.scheduler.has_backlog)
        calls.serve_in_groups(AskSnapshot, router.granting.answer)
        if shared is not None:
            owning = Owning(
                shared,
                router.coordinator,
                router.local,
                router.granting,
                router.replica_snapshots,
                timers,
            )
            calls.serve_in_groups(AskTail, owning.answer)

    def sample(self, count: int) -> int:
        """Return the first of ``count`` timestamps, or 0 if this process cannot give any now."""
        if not self._transactions.leader_term or not self._leadership.may_serve:
            return 0
        return self._transactions.timestamps.give(count)

    def send(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        """Ask the metadata leader once."""
        self._calls.send(METADATA_GROUP, request, on_answer)

    def applied_index(self) -> int:
        """Return the index of the last metadata entry that this process has applied."""
        return self._replicator.applied_index(METADATA_GROUP)

    def _on_take(self, request: r.TakeTimestamps, _epoch: int) -> r.Answer | Waiter[r.Answer]:
        return self._give(request.count) or begin_answer(self._give_later(request.count))

    def _give(self, count: int) -> r.GivenTimestamps | None:
        first = self.sample(count)
        if not first:
            return None
        cluster, catalog = self._metadata.cluster, self._metadata.catalog
        index = max(catalog.schema_version, cluster.routing_version, cluster.epochs_version)
        return r.GivenTimestamps(first, index)

    async def _give_later(self, count: int) -> r.Answer:
        """Retry until the lease, the timestamp window and the clock allow an answer.

        The failed first attempt has already started to renew the lease and the window.
        """
        pause = POLL_SECONDS / 2
        while self._transactions.leader_term and pause < TIMESTAMP_SECONDS / 4:
            await self._transactions.pause(pause)
            if given := self._give(count):
                return given
            pause *= 2
        return r.Refused(r.NOT_SERVED)

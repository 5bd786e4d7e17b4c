"""Chooses how a member of a cluster coordinates. Nothing else imports ``older_clusters``.

A process starts without an epoch, and waits until its replica of the metadata group describes the
cluster. From version 16 on that is distributed. Below it the process also takes part in the older
ways, and follows the cluster from one kind of coordination to the next.

The log entry that causes such a switch ends the leader term, and a node cannot lead again until it
has switched. Clients therefore see an ordinary change of leader, and transactions of two kinds
never overlap.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster import features
from nodedb.kv.keys import REQUEST_STORAGE_ID, index_prefix, prefix_range
from nodedb.runtime.errors import DamagedValue
from nodedb.server.member.data_groups import TICK_SECONDS, DataGroups
from nodedb.server.member.session_wiring import share_notifications
from nodedb.server.older_clusters import leftovers
from nodedb.server.older_clusters.cluster import OlderCluster

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.member.transactions.notify_log import NotifyLog
    from nodedb.session.manager import SessionManager
    from nodedb.txn.manager import TransactionManager


class CoordinationChoice:
    """Keeps one process's kind of coordination in step with the cluster."""

    def __init__(
        self,
        member: ClusterMember,
        groups: DataGroups,
        transactions: TransactionManager,
        metadata: MetadataState,
    ) -> None:
        self.older: OlderCluster | None = None
        self._member = member
        self._groups = groups
        self._transactions = transactions
        self._metadata = metadata
        self._served: tuple[SessionManager, PgWireSettings, NotifyLog] | None = None
        self._is_sweeping = False
        member.leadership.before_begin = self._take_over

    def serve(self, sessions: SessionManager, settings: PgWireSettings) -> None:
        """Include the node's sessions. Call this before ``start``."""
        self._served = sessions, settings, share_notifications(sessions, self._member)

    def start(self) -> None:
        """Choose now if the cluster is known, and begin the periodic work for the data groups."""
        self._member.tasks.repeat("data groups", TICK_SECONDS, self._tick)
        self._follow()

    def _tick(self) -> None:
        self._follow()
        self._groups.tick()

    def _follow(self) -> None:
        manager, cluster = self._transactions, self._metadata.cluster
        if manager.coordination.matches(cluster) or not cluster.groups:
            return
        if manager.leader_term or manager.is_committing:
            return
        if self.older is None and not features.ALWAYS_DISTRIBUTED.is_active(
            cluster.cluster_version
        ):
            self.older = OlderCluster(self._member, self._groups, manager, self._metadata)
            if self._served is not None:
                self.older.serve(*self._served)
        if self.older is None:
            self._groups.distribute()
        elif cluster.is_distributed:
            self.older.distribute()
        else:
            self.older.coordinate()

    async def _take_over(self, leader_term: int) -> None:
        manager, metadata = self._transactions, self._metadata
        if self.older is not None:
            await self.older.take_over(leader_term)
        if self.older is not None or manager.group.prepared or metadata.changed.awaiting:
            await leftovers.finish_leftovers(manager, metadata)
        if not self._is_sweeping and (self.older is not None or self._has_request_rows()):
            self._is_sweeping = True
            leftovers.sweep_requests(self._member, manager)

    def _has_request_rows(self) -> bool:
        start, end = prefix_range(index_prefix(REQUEST_STORAGE_ID, 1))
        try:
            return bool(self._transactions.group.rows.scan(start, end, 1))
        except DamagedValue:
            return True  # Damage must not keep a leader from serving.

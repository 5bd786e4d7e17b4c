"""Opens the replicas of data groups that belong in this process, and removes the others."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final, Protocol

from cluster.transport.methods import GROUP_LEADERS
from nodedb.server.member.groups.siblings import DataFiles
from nodedb.server.member.leadership.handing_over import HandOvers
from nodedb.server.member.placement.directory import StatusExchange
from nodedb.session.peers.calls import begin_call

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer
    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.leader.lock_hand_over import LockHandOver
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.waiter import Waiter
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

_LOGGER: Final = logging.getLogger("nodedb.groups")
STATUS_SECONDS: Final = 2.0


class StoredGroups(DataFiles, Protocol):
    """The data groups in this process's store (``nodedb.server.node.data``)."""

    groups: dict[int, DataGroup]

    def has_log(self, group_id: int) -> bool:
        """Tell whether the store has any state of a group, open or not."""

    def open_group(self, group_id: int) -> DataGroup:
        """Start a replica."""

    def collect_in(self, leader: GroupLeader) -> None:
        """Start MVCC garbage collection in a group."""

    def close_group(self, group_id: int) -> None:
        """Release a group whose replica was removed."""


class LocalReplicas:
    """Keeps this process's replicas in step with the groups' membership.

    ``statement_count`` returns how many statements this process's clients have sent.
    """

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
        stored: StoredGroups,
        make_leader: Callable[[DataGroup], GroupLeader],
        statement_count: Callable[[], int],
    ) -> None:
        self._member = member
        self._directory = member.directory
        self._metadata = metadata
        self._replicator = replicator = transactions.replicator
        self._leaders = router.local.leaders
        self._router = router
        self._stored = stored
        self._make_leader = make_leader
        self._exchange = StatusExchange(
            replicator,
            metadata,
            self._directory.board,
            member.incarnation,
            self._call,
            statement_count,
        )
        self.meter = self._exchange.meter
        self.write_back: Callable[[int], bool] = lambda _group_id: False
        self.is_writing: Callable[[int], bool] = lambda _group_id: False
        """These two are for ``HandOvers``. The sessions set them, for their sequences."""
        self._hand_overs = HandOvers(
            replicator,
            member.placing.start_transfer,
            lambda group_id: self.write_back(group_id),  # noqa: PLW0108  it is set later
            lambda group_id: self.is_writing(group_id),  # noqa: PLW0108
            self._carrier_of,
            lambda: self._directory.fitness.is_unfit(replicator.node_id),
            lambda group_id, node: self._directory.fitness.may_take(
                group_id, node, replicator.now()
            ),
        )
        self._settled: object = None
        """The versions that were current when no replica was left to open or remove."""
        member.transport.on_call(GROUP_LEADERS, self._on_status)

    def attach(self) -> None:
        """Start; called when keys begin to be routed."""
        for group in self._stored.groups.values():
            self._lead(group)
        self._member.placing.spread_by(self._exchange.publish, self._hand_overs.ask)
        self.tick()

    def tick(self) -> None:
        """Open and remove replicas according to the metadata and the gossiped status."""
        cluster, directory = self._metadata.cluster, self._directory
        known = cluster.routing_version, cluster.cluster_version, directory.board.version
        if known == self._settled:
            return
        self._settled = known
        for group_id in sorted(cluster.groups):
            is_member = directory.is_member(group_id)
            if group_id not in self._replicator.replicas:
                if not is_member and not self._stored.has_log(group_id):
                    continue
                _LOGGER.info(
                    "group %d: opening a replica here", group_id, extra={"group": group_id}
                )
                self._lead(self._stored.open_group(group_id))
            if not is_member and not self._remove(group_id):
                self._settled = None

    def _lead(self, group: DataGroup) -> None:
        """Create the ``GroupLeader`` that serves a group whenever this replica leads it."""
        self._router.replica_snapshots.readers.leave(group.group_id)
        leader = self._leaders[group.group_id] = self._make_leader(group)
        self._stored.collect_in(leader)

    def _carrier_of(self, group_id: int) -> LockHandOver | None:
        leader = self._leaders.get(group_id)
        return None if leader is None else leader.hand_over

    def _remove(self, group_id: int) -> bool:
        floor = self._directory.reason_to_remove(group_id)
        if floor is None or not self._replicator.applier.may_stand_still():
            return False
        if not self._replicator.remove_group(group_id, floor):
            return False
        _LOGGER.info("group %d: removed the replica here", group_id, extra={"group": group_id})
        del self._leaders[group_id]
        self._router.mirrors.drop_misplaced()
        self._stored.close_group(group_id)
        self._member.follower_reads.forget(group_id)
        self._member.snapshots.forget(group_id)
        return True

    def _call(self, node_id: int, payload: bytes) -> Waiter[bytes]:
        address = self._member.address_of(node_id)
        assert address is not None, "it is a member"
        transport = self._member.transport
        return begin_call(transport.call(address, GROUP_LEADERS, payload, STATUS_SECONDS))

    async def _on_status(self, peer: Peer, payload: bytes) -> bytes:
        return self._exchange.answer(peer.node_id, payload)

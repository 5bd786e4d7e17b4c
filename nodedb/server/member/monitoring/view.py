"""The live state of the cluster as this node knows it: for SHOW, the views and the HTTP port."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.settings import LACKS_PROCESSOR
from cluster.raft.configuration import quorum_size
from nodedb.server.member.placement.directory import GroupDirectory
from nodedb.session.context.cluster_view import GroupStatus, NodeStatus, PeerStatus

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cluster.metadata.data import NodeRecord
    from cluster.transport.api import HandshakeRefusal, PeerHealth
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator

REFUSALS_MAX: Final = 100
REFUSAL_SECONDS: Final = 300.0
"""A refusal is shown for this long after it last occurred. The log keeps it for longer."""
SILENT_SECONDS: Final = 5.0
"""By then a peer has a detour, or the failure detector misses it too."""
_GONE: Final = ("dead", "left")


class PeerSource(Protocol):
    """What the transport knows of peers."""

    def health(self) -> list[PeerHealth]:
        """Return the health of each peer that was dialled."""

    def refusals(self) -> list[HandshakeRefusal]:
        """Return the handshakes that were refused with a reason."""

    def now(self) -> float:
        """Return the current time on the clock that dates the refusals."""


class LiveClusterView:
    """Implements ``nodedb.session.context.cluster_view.ClusterView`` over the running subsystems.

    ``liveness_of`` returns a node's state according to SWIM. ``subsystem_states`` returns (name, is
    running, detail) for each subsystem.
    """

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        peers: PeerSource,
        liveness_of: Callable[[int], str],
        subsystem_states: Callable[[], list[tuple[str, bool, str]]],
        directory: GroupDirectory | None = None,
    ) -> None:
        self._directory = directory or GroupDirectory(replicator, metadata)
        self.node_id = replicator.node_id
        self._refused_joins: dict[tuple[str, str], float] = {}
        """When this node last refused a join, by address and reason; newest last."""
        self.leaving: dict[int, int] = {}
        """The nodes that have announced a drain, each with the incarnation that announced it."""
        self._replicator = replicator
        self._metadata = metadata
        self._peers = peers
        self.liveness_of = liveness_of
        self.subsystems = subsystem_states

    def has_announced_drain(self, node_id: int) -> bool:
        """Tell whether a process has begun to drain, and has not started again since."""
        record = self._metadata.cluster.nodes.get(node_id)
        return record is not None and self.leaving.get(node_id, -1) >= record.incarnation

    @property
    def cluster_id(self) -> str:
        """The cluster's id."""
        return self._metadata.cluster.cluster_id

    @property
    def topology_version(self) -> int:
        """Metadata index of the last change of the topology."""
        return self._metadata.cluster.topology_version

    def nodes(self) -> list[NodeStatus]:
        """Return all nodes, by id."""
        health = {peer.address: peer for peer in self._peers.health()}
        return [
            self._node(record, health.get(record.rpc_address))
            for _, record in sorted(self._metadata.cluster.nodes.items())
        ]

    def _node(self, record: NodeRecord, health: PeerHealth | None) -> NodeStatus:
        groups = tuple(
            group_id
            for group_id in sorted({*self._replicator.replicas, *self._metadata.cluster.groups})
            if record.node_id in self._members(group_id)
        )
        machine_id = self._metadata.cluster.machine_of(record.node_id)
        is_reached = record.node_id == self.node_id or health is None or not health.failures
        liveness = self.liveness_of(record.node_id)
        is_draining = (
            record.state == "active"
            and liveness not in _GONE
            and self.has_announced_drain(record.node_id)
        )
        if (
            liveness == "alive"
            and not is_reached
            and health is not None
            and not health.is_connected
        ):
            liveness = "suspect"  # The failure detector will take seconds to notice.
        return NodeStatus(
            record.node_id,
            record.rpc_address,
            record.sql_address,
            record.http_address,
            "draining" if is_draining else record.state,
            liveness,
            groups,
            record.locality,
            record.role,
            (self._metadata.cluster.setting(LACKS_PROCESSOR, record.node_id) or "")
            if is_reached or health is None
            else health.last_error,
            0 if machine_id == record.node_id else machine_id,
        )

    def _members(self, group_id: int) -> tuple[int, ...]:
        configuration = self._directory.configuration_of(group_id)
        return configuration.voters + configuration.learners

    def groups(self) -> list[GroupStatus]:
        """Return the groups with a replica on this node, by id."""
        return [_group_status(replica) for _, replica in sorted(self._replicator.replicas.items())]

    def peers(self) -> list[PeerStatus]:
        """Return all other members and any other dialled peers, sorted by id and address.

        Former members are left out. So is a non-member whose circuit breaker is open: a seed that
        has gone will never answer again, and that is not a fault.
        """
        by_address = {peer.address: peer for peer in self._peers.health()}
        found = []
        for node_id, record in self._metadata.cluster.nodes.items():
            if node_id == self.node_id or record.state == "decommissioned":
                continue
            health = by_address.pop(record.rpc_address, None)
            found.append(_peer_status(node_id, record.rpc_address, health))
        cluster = self._metadata.cluster
        former = {node.rpc_address for node in cluster.nodes.values()}
        strangers = [
            peer
            for peer in by_address.values()
            if peer.circuit == "closed"
            and peer.address not in former
            and peer.node_id not in cluster.removed
        ]
        found += [_peer_status(peer.node_id, peer.address, peer) for peer in strangers]
        return sorted(found)

    def refusals(self) -> list[tuple[str, str]]:
        """Return the recent refusals as (address, reason), newest last and at most 100."""
        since = self._peers.now() - REFUSAL_SECONDS
        handshakes = sorted(self._peers.refusals(), key=_when)
        told = [(refusal.address, refusal.reason) for refusal in handshakes if refusal.at > since]
        joins = [refusal for refusal, at in self._refused_joins.items() if at > since]
        return [*told, *joins][-REFUSALS_MAX:]

    def note_refused_join(self, address: str, sentence: str) -> bool:
        """Record that a node was refused, and tell whether this refusal is new."""
        joins = self._refused_joins
        is_new = joins.pop((address, sentence), None) is None
        joins[address, sentence] = self._peers.now()
        if len(joins) > REFUSALS_MAX:
            del joins[next(iter(joins))]
        return is_new

    def note_join(self, address: str) -> None:
        """Forget a node's refusals, because it has now joined."""
        joins = self._refused_joins
        self._refused_joins = {key: at for key, at in joins.items() if key[0] != address}

    def group_of_vshard(self, vshard: int) -> int:
        """Return the group that holds a vshard."""
        return self._metadata.cluster.group_of_vshard(vshard)

    def replicas_of_group(self, group_id: int) -> tuple[int, ...]:
        """Return the nodes with a voter of the group, by id."""
        return self._directory.configuration_of(group_id).voters

    def reader_of_group(self, group_id: int) -> int:
        """Return this node if its replica of a group can be relied on, else the group's leader."""
        own = self._replicator.node_id
        is_here = self._directory.is_everywhere(group_id) or own in self.replicas_of_group(group_id)
        return own if is_here else self.leader_of_group(group_id)

    def leader_of_group(self, group_id: int) -> int:
        """Return the leader of a group as far as known, 0 otherwise."""
        leader_id = self._directory.leader_of(group_id)
        is_hearsay = group_id not in self._replicator.replicas
        return 0 if is_hearsay and self.liveness_of(leader_id) in _GONE else leader_id

    def term_of_group(self, group_id: int) -> int:
        """Return the newest term of a group that is known."""
        return self._directory.term_of(group_id)

    def space_shortage(self) -> str | None:
        """Return why some group can take no more rows; None if only local free space counts."""
        return self._directory.space_shortage()

    def used_percents(self) -> dict[int, int]:
        """Return how full each store is, in percent. Only the metadata leader is up to date."""
        return {node: told.used_percent for node, told in self._directory.board.statuses.items()}

    def has_quorum(self) -> bool:
        """Tell whether every group, with a replica here or not, has a leader within reach."""
        cluster = self._metadata.cluster
        elsewhere = [g for g in cluster.groups if self.node_id not in self.replicas_of_group(g)]
        if elsewhere:
            with_rows = cluster.groups_with_vshards().intersection(elsewhere)
            if self._without_majority(elsewhere) or not all(map(self.leader_of_group, with_rows)):
                return False
        return not self._leaderless() and self._reaches_leaders()

    def can_serve(self) -> bool:
        """Tell whether this node serves some rows, and all those that any other node could.

        A data group that has lost its majority is lost to every node. To turn clients away for its
        sake would only take the other groups from them too. But no statement runs without the first
        data group, which the metadata leader has to lead as well.
        """
        if leaderless := self._leaderless():
            cluster = self._metadata.cluster
            lost = self._without_majority(g for g in cluster.groups if g > FIRST_DATA_GROUP)
            has_rows_left = cluster.groups_with_vshards() - lost
            if leaderless - lost or not has_rows_left:
                return False
        return self._reaches_leaders()

    def _without_majority(self, group_ids: Iterable[int]) -> set[int]:
        """Return those of some groups that have too few voters running."""
        health = {peer.address: peer for peer in self._peers.health()}
        absent = {
            node_id
            for node_id, record in self._metadata.cluster.nodes.items()
            if node_id != self.node_id and self._is_absent(node_id, health.get(record.rpc_address))
        }
        return {
            group_id
            for group_id in group_ids
            if (voters := set(self.replicas_of_group(group_id)))
            and len(voters - absent) < quorum_size(len(voters))
        }

    def _is_absent(self, node_id: int, health: PeerHealth | None) -> bool:
        """Go by the connection for as long as the failure detector cannot know better."""
        liveness = self.liveness_of(node_id)
        if liveness not in ("alive", ""):
            return True
        if health is None or (liveness and health.silent_seconds > SILENT_SECONDS):
            return False
        if health.is_connected:
            return not liveness and health.node_id != node_id  # An empty store has its address.
        return health.failures > 0

    def _leaderless(self) -> set[int]:
        """Return the groups whose local replica has no leader that a quorum follows.

        Knowing a leader is enough: one without a quorum steps down within an election timeout, and
        its followers give it up as quickly. The lease would be no better a test, because it is
        renewed late on a busy machine and not at all in a quiescent group. A group that was just
        bootstrapped has no data yet, so it needs no leader.
        """
        replicas = self._replicator.replicas
        return ({METADATA_GROUP} - replicas.keys()) | {
            group_id
            for group_id, replica in replicas.items()
            if not replica.core.leader_id and self._directory.is_member(group_id)
            if group_id <= FIRST_DATA_GROUP or replica.applied_index
        }

    def _reaches_leaders(self) -> bool:
        """Tell whether no group with rows is led by a live node to which this one has no route.

        Such a leader stays, since its voters hear it. Other nodes can use its rows, and this one
        cannot.
        """
        silent = {p.address for p in self._peers.health() if p.silent_seconds > SILENT_SECONDS}
        cluster = self._metadata.cluster
        return not silent or not any(
            leader.rpc_address in silent and self.liveness_of(leader.node_id) == "alive"
            for group_id in cluster.groups_with_vshards()
            if (leader := cluster.nodes.get(self._directory.leader_of(group_id))) is not None
        )

    def detours(self, seconds_min: float) -> dict[int, int]:
        """Return the peers that have been reached through a relay for a while, with the relay."""
        nodes = self._metadata.cluster.nodes
        ids = {each.rpc_address: n for n, each in nodes.items() if each.state != "decommissioned"}
        return {
            ids[peer.address]: ids.get(peer.via, 0)
            for peer in self._peers.health()
            if peer.via and peer.address in ids and peer.detour_seconds >= seconds_min
        }


def _when(refusal: HandshakeRefusal) -> float:
    return refusal.at


def _peer_status(node_id: int, address: str, health: PeerHealth | None) -> PeerStatus:
    if health is None:
        return PeerStatus(node_id, address, "closed", 0, None, "")
    return PeerStatus(
        node_id,
        address,
        health.circuit,
        health.failures,
        health.round_trip_ms,
        "" if health.is_connected else health.last_error,  # Hide the error after a reconnect.
    )


def _group_status(replica: Replica) -> GroupStatus:
    core = replica.core
    configuration = core.configuration
    matches = (
        tuple(sorted((peer, progress.match_index) for peer, progress in core.progress.items()))
        if core.is_leader
        else ()
    )
    return GroupStatus(
        replica.group_id,
        str(core.role),
        core.leader_id,
        core.term,
        core.commit_index,
        replica.applied_index,
        replica.log.first_index(),
        replica.log.last_index(),
        configuration.voters,
        configuration.learners,
        core.is_quiescent,
        matches,
    )

"""One member of a cluster: wires transport, failure detector, groups, placement and health.

``joining.Entrance`` establishes the membership, and ``ClusterMember`` exists from then until the
node stops. The protocols make their decisions in ``cluster``; this module connects them to the
node.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import METADATA_GROUP, NodeId
from cluster.membership.admission import member_nodes
from cluster.membership.catalog import RoutingSnapshot, Topology
from cluster.membership.config import HealthSettings
from cluster.membership.driver import HealthDriver
from cluster.membership.health import HealthMonitor
from cluster.membership.message import (
    STATE_CODES,
    Ping,
    encode_message,
)
from cluster.metadata.command import NodeUpdate, Setting, decode_command, encode_command
from cluster.metadata.departure import is_emptied
from cluster.metadata.settings import LACKS_PROCESSOR
from cluster.reachability.config import ReachabilitySettings
from cluster.reachability.driver import ReachabilityDriver
from cluster.swim.config import SwimSettings
from cluster.swim.driver import SwimDriver
from cluster.swim.member import Member as SwimMember
from cluster.swim.member import MemberState
from cluster.transport.api import PeerUnavailable, RemoteError, TransportError
from cluster.transport.certificate import KeyPin
from cluster.transport.config import WIRE_VERSION
from cluster.transport.methods import FITNESS, METADATA_PROPOSE, PING
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.spaced_timers import SpacedTimers
from nodedb.runtime.tasks import BackgroundTasks, loop_result
from nodedb.runtime.waiter import Waiter
from nodedb.server.member.leadership.fitness import FitnessWatch
from nodedb.server.member.leadership.leadership import DataLeadership
from nodedb.server.member.leadership.leadership_transfer import STEP_SECONDS, LeadershipTransfers
from nodedb.server.member.leadership.serving import Serving, make_liveness
from nodedb.server.member.leadership.stalled_disk import StallWatch
from nodedb.server.member.membership.admitting import JOIN_SECONDS_MAX, POLL_SECONDS, Admission
from nodedb.server.member.membership.change_over import ClusterChangeOver, objection_to
from nodedb.server.member.membership.meetings import Meetings
from nodedb.server.member.membership.rejoining import Rejoining
from nodedb.server.member.monitoring.view import LiveClusterView
from nodedb.server.member.placement.directory import GroupDirectory
from nodedb.server.member.placement.placing import PERIOD_SECONDS, ReplicaPlacer
from nodedb.server.member.raft.snapshots import SnapshotTransfers
from nodedb.server.member.raft.tuning import ElectionWindow
from nodedb.server.member.raft.write_limits import share_write_limits
from nodedb.server.member.reads.follower_reads import KEEP_UP_SECONDS, FollowerReads
from nodedb.server.member.repair.repairs import Repairs
from nodedb.txn.liveness.calls import error_of
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.core import Started
    from cluster.metadata.command import Command
    from cluster.transport.api import Peer
    from cluster.transport.faults import FaultPolicy
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.supervised import Work
    from nodedb.runtime.timers import Timers
    from nodedb.server.member.membership.joining import Addresses, Entrance
    from nodedb.server.member.membership.store_memory import StoreMemory
    from nodedb.server.member.raft.links import RaftLinks
    from nodedb.storage.engine import Engine
    from nodedb.storage.snapshot_receive import SnapshotInbox
    from nodedb.storage.snapshot_source import SnapshotSources
    from nodedb.storage.wal.timed_flusher import TimedFlusher
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.member")
PROPOSE_SECONDS_MAX: Final = 5.0
PROPOSE_ATTEMPTS: Final = 12
PAUSE_SECONDS_MAX: Final = 0.5
VOTERS_SECONDS: Final = 0.25
UPDATE_PERIOD_SECONDS: Final = 0.5
CATALOG_SECONDS_MAX: Final = 60.0
LONELY_SECONDS: Final = 3.0
"""How often a node that sees no leader asks whether it is still a member."""
LIVENESS_SECONDS: Final = 0.2
LEAVING_SECONDS: Final = 0.25
PROBE_SECONDS_MAX: Final = 5.0
DATA_VOTERS: Final = 3
"""This many nodes, the first to join, vote in a cluster's data group."""


class _Proposed(msgspec.Struct, array_like=True):
    """The answer to METADATA_PROPOSE: the entry's index."""

    index: int


class ClusterMember:
    """A node of a cluster, from the moment its membership is known."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        entrance: Entrance,
        started: Started,
        links: RaftLinks,
        replicator: Replicator,
        transactions: TransactionManager,
        metadata: MetadataState,
        engine: Engine,
        flusher: TimedFlusher,
        sources: SnapshotSources,
        inbox: SnapshotInbox,
        clock: Clock,
        timers: Timers,
        faults: FaultPolicy | None,
        reload_group: Callable[[int], None],
        on_foreign: Callable[[str], None],
        on_decommissioned: Callable[[], None],
        memory: StoreMemory,
        start_again: Callable[[], None],
        refuse: Callable[[str], None],
        trouble: Callable[[], str] = str,
    ) -> None:
        """Wire the member. ``trouble`` describes a lack of processor time, or returns ""."""
        self._trouble = trouble
        self._config = config
        self._neighbours = dict(config.neighbours)
        self._entrance = entrance
        self._started = started
        self.links = links
        self._replicator = replicator
        self._metadata = metadata
        self.timers = timers
        self._on_foreign = on_foreign
        self._on_decommissioned = on_decommissioned
        self.on_emptied: Callable[[], None] = lambda: None
        """Called again and again while a decommission waits only for this process's clients."""
        self._topology = started.topology
        self._topology_written = -1
        self._lone_groups_written: set[int] | None = None
        self._window = ElectionWindow(replicator, entrance.file.save_promise)
        self._is_serving = False
        self.addresses: Addresses = entrance.addresses()
        self.transport = entrance.transport
        self.node_id = started.identity.node_id
        self.incarnation = entrance.incarnation
        self.directory = GroupDirectory(replicator, metadata)
        self.tasks = BackgroundTasks(SpacedTimers(timers, replicator.raft.resting_seconds))
        self._transactions = transactions
        self.leadership = DataLeadership(replicator, transactions, metadata)
        self.liveness = make_liveness(
            transactions,
            metadata,
            self.leadership,
            self.transport,
            self.address_of,
            entrance.incarnation,
        )
        self.serving = Serving(self.leadership, self.liveness, transactions)
        self.follower_reads = FollowerReads(
            replicator,
            transactions,
            metadata,
            self.leadership,
            self.transport,
            timers,
            self.address_of,
            self.directory,
        )
        self.snapshots = SnapshotTransfers(
            replicator=replicator,
            engine=engine,
            sources=sources,
            inbox=inbox,
            transport=self.transport,
            tasks=self.tasks,
            clock=clock,
            address_of=self.address_of,
            reload=reload_group,
        )
        self.repairs = Repairs(
            replicator=replicator,
            metadata=metadata,
            engine=engine,
            snapshots=self.snapshots,
            liveness=self.liveness,
            transport=self.transport,
            tasks=self.tasks,
            address_of=self.address_of,
        )
        self.swim = SwimDriver(
            SwimSettings(),
            SwimMember(NodeId(self.node_id), entrance.identity.address, boot=entrance.incarnation),
            entrance.secret,
            started.identity.cluster_id,
            clock=replicator.now,
            faults=faults,
            locate=self.transport.ip_of,
        )
        self.reachability = ReachabilityDriver(
            ReachabilitySettings(),
            self.transport.health,
            lambda address: self.transport.call(
                address, PING, encode_message(Ping(self.node_id, 0)), PROBE_SECONDS_MAX
            ),
        )
        self.placing = ReplicaPlacer(
            replicator, metadata, self.leadership, self._is_live, self.directory
        )
        self.leadership_transfers = LeadershipTransfers(
            replicator,
            metadata,
            self._is_live,
            self.placing.hand_over,
            self.directory.fitness,
        )
        store = str(config.store.absolute())
        self.fitness = FitnessWatch(
            replicator, metadata, self.directory.fitness, flusher, store, self._send_fitness
        )
        self._stalls = StallWatch(
            self.transport,
            store,
            lambda: flusher.began_at or replicator.blocked_by,
            lambda: list(filter(None, map(self.address_of, self.fitness.peers()))),
            self.fitness.on_stall,
        )
        self.view = LiveClusterView(
            replicator, metadata, self.transport, self.liveness_of, self.subsystems, self.directory
        )
        self.directory.fitness.is_draining = self.view.has_announced_drain
        self._admission = Admission(
            replicator=replicator,
            metadata=metadata,
            clock=clock,
            secret=entrance.secret,
            address_of=self.address_of,
            propose=self._propose_here,
            place=self.placing.step,
            view=self.view,
        )
        memory.begin_run(entrance.incarnation)
        self.meetings = links.gate = Meetings(
            memory=memory,
            replicator=replicator,
            metadata=metadata,
            transport=self.transport,
            tasks=self.tasks,
            own_address=entrance.identity.address,
            topology=lambda: self._topology,
            address_of=self.address_of,
            deliver=links.deliver,
            start_again=start_again,
            refuse=refuse,
        )
        self.rejoining = Rejoining(
            memory=memory,
            meetings=self.meetings,
            replicator=replicator,
            metadata=metadata,
            transport=self.transport,
            is_member=self.directory.is_member,
        )
        self.change_over = ClusterChangeOver(
            metadata=metadata,
            core=replicator.replicas[METADATA_GROUP].core,
            peers=self.transport.peers,
            propose=self.propose_metadata,
            refuse=refuse,
        )
        self.transport.admit = lambda peer: objection_to(peer, metadata.cluster)
        self._admitted_at = metadata.cluster.cluster_version
        self.transport.admit_anew()
        monitor = HealthMonitor(
            HealthSettings(),
            node_id=self.node_id,
            cluster_id=started.identity.cluster_id,
            topology=started.topology,
            now=replicator.now(),
        )
        self.health = HealthDriver(self.transport, monitor, replicator.now, self._on_adopted)
        metadata.on_cluster_change.append(lambda _: self._on_cluster_change())

    # Addresses

    def address_of(self, node_id: int) -> str | None:
        """Return a member's rpc address, from the metadata group or the last known topology."""
        if node_id in self._neighbours:
            return self._neighbours[node_id]
        record = self._metadata.cluster.nodes.get(node_id)
        if record is not None:
            pushed = self._topology.node(node_id)
            if pushed is not None and pushed.incarnation > record.incarnation:
                return pushed.address
            return record.rpc_address
        node = self._topology.node(node_id)
        return None if node is None else node.address

    def _node_of(self, address: str) -> int:
        for node_id, record in self._metadata.cluster.nodes.items():
            if record.rpc_address == address and record.state != "decommissioned":
                return node_id
        return 0

    def _on_adopted(self, topology: Topology) -> None:
        """Adopt a topology that a peer has pushed, in case the metadata log does not arrive.

        That happens when this node has just been decommissioned, and the node then stops.
        """
        self._topology = topology
        self._pin_keys(topology)
        self._entrance.file.save_topology(topology)
        own = topology.node(self.node_id)
        if own is not None and own.state == STATE_CODES["decommissioned"]:
            self._on_decommissioned()

    def _pin_keys(self, topology: Topology) -> None:
        """Accept the keys and hosts of a topology, which may have been pushed by a peer."""
        self.transport.set_pins(
            {n.node_id: KeyPin(n.spki_pin.hex(), n.address) for n in topology.nodes if n.spki_pin}
        )

    def _on_cluster_change(self) -> None:
        """Apply the metadata group's topology, key pins and Raft settings to the running node."""
        cluster = self._metadata.cluster
        self._window.follow(cluster)
        if cluster.cluster_version != self._admitted_at:
            self._admitted_at = cluster.cluster_version
            self.transport.admit_anew()
        if cluster.topology_version <= self._topology_written:
            return
        self._topology_written = cluster.topology_version
        topology = Topology(
            cluster.topology_version, member_nodes(cluster, self.directory.member_groups())
        )
        self._topology = topology
        self.health.on_topology(topology)
        self._pin_keys(max(topology, self.health.monitor.topology, key=lambda t: t.version))
        self._entrance.file.save_topology(topology)
        self._save_routing()

    def _save_routing(self) -> None:
        cluster = self._metadata.cluster
        self._entrance.file.save_routing(
            RoutingSnapshot(
                cluster.routing_version,
                tuple(cluster.hashed_groups()),
                self.directory.member_groups(),
            )
        )
        self._lone_groups_written = self._lone_groups()

    def _lone_groups(self) -> set[int]:
        """Return the groups whose only voter is this process."""
        alone, members_of = (self.node_id,), self.directory.configuration_of
        return {each for each in self._replicator.replicas if members_of(each).voters == alone}

    def _follow_voters(self) -> None:
        """Keep on disk whether peers can rebuild this store. Voters change without the topology."""
        if self._lone_groups_written not in (None, self._lone_groups()):
            self._save_routing()

    # Start

    async def start(self) -> None:
        """Start messages, ticks, probes and placement. Raises OSError for the UDP port."""
        self.links.start_snapshot = self.snapshots.start
        watchers = self.leadership, self.liveness, self.follower_reads
        self.links.on_cycles += [each.on_cycle for each in watchers]
        self.links.attach(self._replicator)
        self.meetings.attach()
        self.rejoining.attach(self.tasks)
        self.snapshots.attach()
        share_write_limits(self._replicator, self._metadata, self.transport, self.address_of)
        self.follower_reads.attach()
        self.transport.on_call(METADATA_PROPOSE, self._on_propose)
        self.transport.on_message(FITNESS, lambda _peer, report: self.fitness.receive(report))
        self.transport.on_peer_lost(self._on_peer_lost)
        host = self._config.rpc_addr.host
        await self.swim.start(host, self._entrance.rpc_port)
        self.swim.subscribe(self._on_liveness)
        self.swim.join_addresses(
            self._neighbours.get(node.node_id, node.address)
            for node in self._started.topology.nodes
            if node.node_id != self.node_id
        )
        self.reachability.start()
        self.tasks.repeat("ticks", self._replicator.config.tick_ms / 1000, self._replicator.tick)
        self.tasks.start("change-over", self.change_over.run())
        self.tasks.start("health", self.health.run())
        self.tasks.repeat("placement", PERIOD_SECONDS, self.placing.step)
        self.tasks.repeat("saved voters", VOTERS_SECONDS, self._follow_voters)
        self.tasks.repeat("liveness", LIVENESS_SECONDS, partial(self.liveness.tick, self._is_live))
        self.tasks.repeat("closed timestamps", KEEP_UP_SECONDS, self.follower_reads.keep_up)
        self.tasks.repeat("repairs", PERIOD_SECONDS, self.repairs.step)
        self.tasks.repeat("processor", LONELY_SECONDS, self._tell_trouble)
        self.tasks.repeat("promise", LONELY_SECONDS, self._window.settle)
        self.tasks.repeat("fitness", STEP_SECONDS, self.fitness.step)
        self._stalls.start()
        self.tasks.repeat("leadership transfers", STEP_SECONDS, self._transfer_leads)
        self.tasks.repeat("membership", LONELY_SECONDS, self._ask_whether_forgotten)
        self.tasks.repeat("leaving", LEAVING_SECONDS, self._ask_whether_gone)

    async def catalog_is_there(self) -> None:
        """Wait until this node knows the catalog and a leader, so that it can accept clients.

        A node that restarts in a minority goes on without a leader after a while, and answers what
        it can by itself. A new node that hears nothing raises CannotConnectNow (57P03).
        """
        await self.rejoining.finish()
        await self.change_over.wait()
        deadline = self._replicator.now() + CATALOG_SECONDS_MAX
        restart_deadline = self._replicator.now() + JOIN_SECONDS_MAX
        meta = self._replicator.replicas[METADATA_GROUP].core
        while True:
            has_catalog = self._metadata.catalog.schema_version > 0
            cluster = self._metadata.cluster
            is_known = self.node_id in cluster.nodes and self._is_coordinating()
            has_lease = self.serving.may_serve
            if has_catalog and is_known and has_lease and meta.leader_id:
                if self._votes_as_it_should() or self._replicator.now() > restart_deadline:
                    return
                await asyncio.sleep(POLL_SECONDS)
                continue
            now = self._replicator.now()
            if has_catalog and is_known and now > restart_deadline:
                return
            if now > deadline:
                raise CannotConnectNow(
                    f"node {self.node_id} has heard nothing of the metadata group for "
                    f"{CATALOG_SECONDS_MAX:.0f} s"
                )
            await asyncio.sleep(POLL_SECONDS)

    def _is_coordinating(self) -> bool:
        return self._transactions.coordination.is_distributed

    def _votes_as_it_should(self) -> bool:
        """Tell whether this node has the votes that its settings lead an operator to expect.

        A node that joins a cluster of three or more seeds waits briefly for its promotion. An
        operator who sees all nodes ready can then rely on surviving the loss of one.
        """
        if self._started.kind != "join" or self._config.role != "voter" or self._config.machine_id:
            return True
        cluster = self._metadata.cluster
        machines = [
            node
            for n, node in cluster.nodes.items()
            if cluster.machine_of(n) == n and node.state != "decommissioned"
        ]
        order = sum(node.join_order <= cluster.nodes[self.node_id].join_order for node in machines)
        if len(self._config.seeds.addresses) < order or order > DATA_VOTERS:
            return True
        return self.placing.has_its_votes()

    def serve(self, addresses: Addresses) -> None:
        """Start answering join requests, and tell the cluster this node's addresses."""
        self.addresses = addresses
        self._is_serving = True
        driver = self._entrance.driver
        assert driver is not None
        driver.serve(self._started.identity, self._admission.answer, self._on_foreign)
        self.tasks.complete("address", self._tell_addresses)

    async def _tell_addresses(self) -> None:
        """Bring this node's record in the metadata group up to date, however long it takes."""
        while True:
            record = self._metadata.cluster.nodes.get(self.node_id)
            wanted = self.addresses
            if record is not None:
                told = record.rpc_address, record.sql_address, record.http_address
                own = self._entrance.incarnation, WIRE_VERSION
                if (*told, record.incarnation, record.wire_version) == (*wanted, *own):
                    return
                update = NodeUpdate(
                    self.node_id,
                    record.store_id,
                    wanted.rpc,
                    wanted.sql,
                    wanted.http,
                    self._config.locality,
                    self._config.role,
                    WIRE_VERSION,
                    spki_pin=bytes.fromhex(self.transport.spki_pin),
                    incarnation=self._entrance.incarnation,
                )
                with contextlib.suppress(TransportError, SqlError):
                    index = await loop_result(self.propose_metadata(update))
                    refusal = self._metadata.refusal(index)
                    if refusal:
                        _LOGGER.error("the cluster refuses this node's addresses: %s", refusal)
                        return
            await asyncio.sleep(UPDATE_PERIOD_SECONDS)

    def _has_metadata(self) -> bool:
        """Tell whether this node is in the metadata group, as far as it knows."""
        configuration = self._replicator.replicas[METADATA_GROUP].core.configuration
        return self.node_id in (*configuration.voters, *configuration.learners)

    def _ask_whether_gone(self) -> Work | None:
        """Check often whether a decommission has ended: local clients would wait in vain."""
        if is_emptied(self._metadata.cluster, self.node_id):
            self.on_emptied()
        known = self._metadata.cluster.nodes.get(self.node_id)
        is_leaving = known is not None and known.state == "draining" and not self._has_metadata()
        return self._ask_whether_forgotten() if is_leaving else None

    async def await_removal(self, is_over: Callable[[], bool]) -> None:
        """Wait, after a decommission's drain, until ``is_over`` or the node is taken back."""
        while not is_over():
            known = self._metadata.cluster.nodes.get(self.node_id)
            if known is not None and known.state == "active":
                return
            await loop_result(self.liveness.resign())  # An earlier request may have been lost.
            await asyncio.sleep(POLL_SECONDS)

    async def _ask_whether_forgotten(self) -> None:
        """Stop if the cluster has removed this node, which no member would ever tell it.

        The node asks for as long as it sees no leader of the metadata group. A leader that counted
        this node among its replicas would have contacted it.
        """
        if self._replicator.replicas[METADATA_GROUP].core.leader_id and self._has_metadata():
            return
        driver = self._entrance.driver
        assert driver is not None
        others = [node.address for node in self._topology.nodes if node.node_id != self.node_id]
        sentence = await driver.refusal(self._started.identity, (*others, *driver.seeds.addresses))
        if not sentence:
            return
        known = self._metadata.cluster.nodes.get(self.node_id)
        if self._is_serving and known is not None and known.state == "draining":
            self._on_decommissioned()  # Its replica saw the decommission begin, but not end.
        else:
            self._on_foreign(f"the cluster refuses this node: {sentence}")

    # Failure detection

    def _on_liveness(self, node_id: NodeId, old: MemberState | None, new: MemberState) -> None:
        """Wake the quiescent groups of a suspected node, so that they can elect new leaders."""
        if new is not MemberState.ALIVE:
            _LOGGER.info("node %d is %s", node_id, new.name.lower())
            self._replicator.on_node_suspected(node_id)
        elif old is not None:
            _LOGGER.info("node %d is alive", node_id)
            self.transport.on_evidence(self.address_of(node_id) or "")

    def _on_peer_lost(self, address: str) -> None:
        node_id = self._node_of(address)
        if node_id:
            self._replicator.on_peer_unreachable(node_id)
            self._replicator.on_connection_closed(node_id)

    def liveness_of(self, node_id: int) -> str:
        """Return a node's state according to SWIM, or "" if SWIM does not know the node."""
        member = self.swim.member(NodeId(node_id))
        return "" if member is None else member.state.name.lower()

    def _is_live(self, node_id: int) -> bool:
        return self.liveness_of(node_id) in ("alive", "")

    def subsystems(self) -> list[tuple[str, bool, str]]:
        """Return (name, is running, detail) for each subsystem."""
        failed = self.timers.supervisor.last_failure
        quorum = self.view.can_serve()
        rejoining = self.rejoining.trouble
        return [
            *([("store", False, rejoining)] if rejoining else []),
            ("transport", True, f"listening on {self._entrance.identity.address}"),
            ("swim", True, f"{len(self.swim.members())} members"),
            ("raft", quorum, "" if quorum else "a group has no leader that a quorum follows"),
            ("member", True, failed),
            ("processor", True, self._trouble()),
        ]

    # Metadata proposals

    async def propose_metadata(self, command: Command) -> int:
        """Have the metadata leader log a command, and return its index once it is applied here.

        Raises CannotConnectNow (57P03) if no leader is found in ``PROPOSE_ATTEMPTS`` attempts, and
        40003 if the outcome is unknown.
        """
        core = self._replicator.replicas[METADATA_GROUP].core
        for attempt in range(PROPOSE_ATTEMPTS):
            if core.is_leader:
                return await self._propose_here(command)
            address = self.address_of(core.leader_id) if core.leader_id else None
            if address is not None and (index := await self._propose_at(address, command)):
                await self.liveness.applied(index)
                return index
            pause: Waiter[None] = Waiter()
            self.timers.later(min(0.05 * 2**attempt, PAUSE_SECONDS_MAX), partial(_wake, pause))
            await pause
        raise CannotConnectNow(
            "the metadata group has no leader",
            detail=f"Group {METADATA_GROUP} has no quorum, or is electing.",
        )

    async def _propose_at(self, address: str, command: Command) -> int:
        """Propose at another node. Return the entry's index, or 0 if it surely was not logged."""
        payload = encode_command(command)
        try:
            answer = await self.transport.call(
                address, METADATA_PROPOSE, payload, PROPOSE_SECONDS_MAX
            )
        except PeerUnavailable:
            return 0
        except RemoteError as error:
            if error.code in ("", LeaderChanged.sqlstate):
                return 0
            raise error_of(error.code, error.message) from error
        except TransportError as error:
            raise StatementCompletionUnknown(
                "the leader of the metadata group was lost before it answered"
            ) from error
        return msgspec.msgpack.decode(answer, type=_Proposed).index

    async def _propose_here(self, command: Command) -> int:
        return await self.leadership.propose(command)

    async def _on_propose(self, peer: Peer, payload: bytes) -> bytes:
        """Log another member's command. Index 0 in the answer means that this node is no leader."""
        del peer
        if not self._replicator.replicas[METADATA_GROUP].core.is_leader:
            return msgspec.msgpack.encode(_Proposed(0))
        try:
            index = await self._propose_here(decode_command(payload))
        except SqlError as error:
            raise RemoteError(error.sqlstate, error.message) from error
        return msgspec.msgpack.encode(_Proposed(index))

    # Leading, drain and stop

    def let_others_lead(self, reason: str) -> None:
        """Transfer this node's leaderships for as long as there is a reason; "" ends that.

        Calling it again is harmless. The reason says what is wrong with this node, for example "its
        disk is nearly full".
        """
        self.leadership_transfers.say(reason)

    def _send_fitness(self, node_id: int, report: bytes) -> None:
        if (address := self.address_of(node_id)) is not None:
            self.transport.send(address, FITNESS, report)

    def _tell_trouble(self) -> Work | None:
        """Record for all nodes that this one lacks processor time. The figures stay local."""
        wanted = self._trouble().partition(":")[0]
        told = self._metadata.cluster.settings.get((self.node_id, LACKS_PROCESSOR)) or ""
        if wanted == told:
            return None
        return self._tell(Setting(self.node_id, LACKS_PROCESSOR, wanted or None))

    def _transfer_leads(self) -> Work | None:
        told = self.leadership_transfers.step()
        return None if told is None else self._tell(told)

    async def _tell(self, setting: Setting) -> None:
        """Propose a setting once. The next periodic step checks whether it was applied."""
        with contextlib.suppress(TransportError, SqlError):
            await loop_result(self.propose_metadata(setting))

    def lease_count(self) -> int:
        """Return how many groups led here have another live voter."""
        count = 0
        for replica in self._replicator.replicas.values():
            core = replica.core
            others = (p for p in core.configuration.voters if p != self.node_id)
            count += core.is_leader and any(self._is_live(peer) for peer in others)
        return count

    async def stop(self) -> None:
        """Tell the other members that this one leaves, and stop all subsystems."""
        self._stalls.stop()
        with contextlib.suppress(OSError):
            await self.swim.leave()
        driver = self._entrance.driver
        if driver is not None:
            await driver.close()
        await self.reachability.close()
        await self.tasks.stop()
        await self.meetings.save()
        await self.swim.close()
        await self.transport.close()


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)

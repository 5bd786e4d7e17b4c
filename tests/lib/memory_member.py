"""A member of a cluster with its sessions, on an engine in memory and an instant network.

It has the product's replication, epochs, locks, transactions and forwarding. The test stands in for
joining, placement and the failure detector: the cluster has one data group, in which all vote, and
only a member that ``may_campaign`` is ever elected.
"""

from __future__ import annotations

from functools import cache, partial
from types import SimpleNamespace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata import command as c
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.metadata.settings import FIRST_TRANSACTION_ID
from cluster.raft.config import RaftConfig
from cluster.raft.message import Configuration, PreVoteRequest
from cluster.transport.config import WIRE_VERSION
from cluster.transport.methods import METADATA_PROPOSE, PING
from nodedb.kv.group import DataGroup
from nodedb.kv.metadata.state import MetadataState
from nodedb.kv.replication.replicator import Replicator
from nodedb.pgwire.config import PgWireSettings
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.cron.scheduler import Scheduler
from nodedb.server.member.data_groups import DataGroups
from nodedb.server.member.leadership.leadership import DataLeadership
from nodedb.server.member.leadership.serving import Serving, make_liveness
from nodedb.server.member.member import LIVENESS_SECONDS, ClusterMember
from nodedb.server.member.monitoring.activity import Activity
from nodedb.server.member.monitoring.view import LiveClusterView
from nodedb.server.member.placement.directory import GroupDirectory
from nodedb.server.member.placement.placing import ReplicaPlacer
from nodedb.server.member.raft.links import RaftLinks
from nodedb.server.member.reads.follower_reads import KEEP_UP_SECONDS, FollowerReads
from nodedb.server.member.session_wiring import join_sessions
from nodedb.server.member.transactions.home_forwarding import forward_to_homes
from nodedb.session.manager import SessionManager
from nodedb.storage.wal.log import Wal
from nodedb.txn.manager import TransactionManager
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.functions.columns.system_columns import FIRST_XID
from sql.system_catalogs import virtual_tables
from tests.fault.simulated_disk import SimulatedDisk
from tests.lib.instant_network import CLUSTER_ID, InstantTransport, Loop, Network
from tests.lib.memory_engine import MemoryEngine

GROUPS = METADATA_GROUP, FIRST_DATA_GROUP
RAFT = RaftConfig(election_timeout_ms_max=800, heartbeat_ms=300, tick_ms=100)
"""Few ticks and heartbeats, so that virtual time is cheap. One candidate splits no votes."""
_SEGMENT_BYTES = 1 << 16


def _address(node_id: int) -> str:
    return f"node{node_id}"


@cache
def first_command(node_ids: tuple[int, ...]) -> c.Batch:
    """Return the entry that bootstraps a cluster of these members."""
    members = []
    for each in node_ids:
        join = c.NodeJoin(
            each, f"store{each}", _address(each), wire_version=WIRE_VERSION, incarnation=1
        )
        members += join, c.PromoteToActive(each)
    return c.Batch(
        (
            c.BootstrapCluster(CLUSTER_ID),
            *members,
            c.ClusterVersionBump(1, WIRE_VERSION),
            c.SetGroups(tuple(c.GroupReplicas(each, node_ids) for each in GROUPS)),
            c.Setting(0, "num_groups", "1"),
            c.Setting(0, FIRST_TRANSACTION_ID, str(FIRST_XID)),
            c.CatalogCommand(bootstrap_catalog("").encode()),
        )
    )


class _Links(RaftLinks):
    may_campaign = False

    def send(self, node_id: int, messages: list) -> None:
        if not self.may_campaign:
            messages = [each for each in messages if type(each) is not PreVoteRequest]
        super().send(node_id, messages)


class _Tasks:
    """Stands in for ``BackgroundTasks``, which needs asyncio."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop

    def repeat(self, name: str, seconds: float, step) -> None:
        self.adopt(SupervisedTask(self._loop, name, step, period=seconds))

    def adopt(self, task: SupervisedTask) -> None:
        task.schedule()


class MemoryMember:
    """Stands in for ``ClusterMember``. ``defaults`` are the variables that sessions begin with."""

    incarnation = 1
    propose_metadata = ClusterMember.propose_metadata
    _propose_at = ClusterMember._propose_at
    _on_propose = ClusterMember._on_propose

    def __init__(
        self, network: Network, node_id: int, node_ids: tuple[int, ...], defaults: dict[str, str]
    ) -> None:
        self.node_id = node_id
        self.address = _address(node_id)
        self.states = dict.fromkeys(node_ids, "alive")
        """What the failure detector says of each member."""
        self.timers = Loop(network)
        self.tasks = _Tasks(self.timers)
        self.transport = InstantTransport(network, self.timers, node_id, self.address)
        self.links = _Links(self.transport, self.address_of, node_id)
        self.settings = PgWireSettings()
        self._open_groups(Configuration(node_ids, ()))
        self._take_part()
        self._open_sessions(defaults)
        self._start()

    def _open_groups(self, voters: Configuration) -> None:
        engine, loop = MemoryEngine(), self.timers
        wal = Wal(
            SimulatedDisk(self.node_id),
            segment_bytes=_SEGMENT_BYTES,
            compact_limit=engine.recyclable_applied,
        )
        self.replicator = self._replicator = replicator = Replicator(
            wal,
            engine,
            loop,
            _raise,
            node_id=self.node_id,
            config=RAFT,
            now=loop.monotonic,
            outside=self.links,
        )
        self.metadata, self.group = MetadataState(engine), DataGroup(FIRST_DATA_GROUP, engine)
        replicator.start_group(METADATA_GROUP, self.metadata, voters)
        replicator.start_group(FIRST_DATA_GROUP, self.group, voters)
        self.transactions = manager = TransactionManager(
            group=self.group,
            replicator=replicator,
            oracle=TimestampOracle(pack_timestamp(1)),
            clock=loop,
            timers=loop,
            outcome_of=self.metadata.refusal,
        )
        manager.cluster_version = lambda: self.metadata.cluster.cluster_version
        manager.ids.are_shared = lambda: True

    def _take_part(self) -> None:
        replicator, manager, metadata = self.replicator, self.transactions, self.metadata
        transport = self.transport
        self.directory = directory = GroupDirectory(replicator, metadata)
        self.leadership = leadership = DataLeadership(replicator, manager, metadata)
        self._propose_here = leadership.propose
        self.liveness = make_liveness(
            manager, metadata, leadership, transport, self.address_of, self.incarnation
        )
        self.serving = Serving(leadership, self.liveness, manager)
        self.follower_reads = FollowerReads(
            replicator,
            manager,
            metadata,
            leadership,
            transport,
            self.timers,
            self.address_of,
            directory,
        )
        self.placing = ReplicaPlacer(replicator, metadata, leadership, self._is_live, directory)
        self.view = LiveClusterView(
            replicator, metadata, transport, self.liveness_of, list, directory
        )
        self.repairs = SimpleNamespace(reports=SimpleNamespace(show_in=lambda *_: None))

    def _open_sessions(self, defaults: dict[str, str]) -> None:
        self.manager = sessions = SessionManager(
            transactions=self.transactions,
            metadata=self.metadata,
            virtual_tables=virtual_tables(),
            timers=self.timers,
            clock=self.timers,
            make_scram_secret=lambda text, **_: text,
            collect_garbage=_nothing,
            defaults=defaults,
            node_id=self.node_id,
            rpc_address=self.address,
            connections_max=100,
        )
        stored = SimpleNamespace(
            groups={FIRST_DATA_GROUP: self.group},
            collect_in=lambda _leader: None,
            shared_file=None,
            open_foreign=None,
        )
        self.groups = DataGroups(
            self,
            stored,
            self.transactions,
            self.metadata,
            self.timers,
            lambda: sessions.statements.latency.count,
            self.follower_reads.closed_in,
        )
        join_sessions(sessions, Scheduler(sessions), self, self.groups)
        self.activity = Activity(sessions, self.transport, self.address_of, self.view.leaving)
        self.home_sessions = forward_to_homes(sessions, self, self.groups.router, self.settings)

    def _start(self) -> None:
        watchers = self.leadership, self.liveness, self.follower_reads
        self.links.on_cycles += [each.on_cycle for each in watchers]
        self.links.attach(self.replicator)
        self.follower_reads.attach()
        self.transport.on_call(METADATA_PROPOSE, self._on_propose)
        self.transport.on_call(PING, _pong)
        self.transport.on_peer_lost(self._on_peer_lost)
        self.tasks.repeat("ticks", RAFT.tick_ms / 1000, self.replicator.tick)
        self.tasks.repeat("liveness", LIVENESS_SECONDS, partial(self.liveness.tick, self._is_live))
        self.tasks.repeat("closed timestamps", KEEP_UP_SECONDS, self.follower_reads.keep_up)

    def address_of(self, node_id: int) -> str | None:
        return _address(node_id) if node_id in self.states else None

    def liveness_of(self, node_id: int) -> str:
        return self.states.get(node_id, "")

    def _is_live(self, node_id: int) -> bool:
        return self.liveness_of(node_id) == "alive"

    def _on_peer_lost(self, address: str) -> None:
        node_id = int(address.removeprefix("node"))
        self.replicator.on_peer_unreachable(node_id)
        self.replicator.on_node_suspected(node_id)

    def leads(self, group_id: int) -> bool:
        return self.replicator.replicas[group_id].core.is_leader


async def _nothing() -> None:
    pass


async def _pong(_peer, _payload: bytes) -> bytes:
    return b""


def _raise(error: BaseException) -> None:
    raise error

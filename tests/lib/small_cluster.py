"""A cluster with one data group under distributed coordination, whose tests say what happens.

Each member has all that the product has below sessions: leadership, epochs, the group's leader,
transactions, global locks and closed timestamps. ``tests.lib.replicated_nodes`` has the layers below.
"""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import (
    Batch,
    BootstrapCluster,
    ClusterVersionBump,
    GroupReplicas,
    NodeJoin,
    PromoteToActive,
    SetGroups,
    encode_command,
)
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.transport.config import WIRE_VERSION
from nodedb.kv.keys import index_prefix
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.server.member.data_groups import DataGroups
from nodedb.server.member.leadership.leadership import DataLeadership
from nodedb.server.member.leadership.serving import Serving, make_liveness
from nodedb.server.member.member import LIVENESS_SECONDS
from nodedb.server.member.placement.placing import ReplicaPlacer
from nodedb.server.member.reads.follower_reads import KEEP_UP_SECONDS, FollowerReads
from nodedb.server.member.transactions.global_locks import GlobalLockWiring
from nodedb.txn.manager import TransactionManager
from nodedb.txn.snapshots.mvcc_gc import Horizon
from tests.lib.replicated_nodes import Killed, RaftCluster, RaftMember
from tests.simulation.transport import SimulatedTransport

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from cluster.metadata.command import Command
    from nodedb.txn.transaction import Transaction

__all__ = ["START_US", "Killed", "Member", "SmallCluster", "Task", "join_of", "row_key"]

START_US = 1_700_000_000_000_000


class Clock:
    """A member's clocks: the wall's may be set, the other is the node's own."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self.step_us = 0

    def wall_us(self) -> int:
        return START_US + int(self._member.world.time.now * 1_000_000) + self.step_us

    def monotonic(self) -> float:
        return self._member.now()


class MessagingTransport(SimulatedTransport):
    """Also carries one-way messages."""

    def __init__(self, node: Member) -> None:
        super().__init__(node)
        self.handlers: dict[int, Callable[[Any, bytes], None]] = {}

    def on_message(self, kind: int, handler: Callable[[Any, bytes], None]) -> None:
        self.handlers[kind] = handler

    def send(self, address: str, kind: int, payload: bytes) -> bool:
        node = self._node
        node.world.network.send(node.node_id, int(address), "message", bytes((kind,)) + payload)
        return True

    def receive(self, sender: int, message: bytes) -> None:
        peer = SimpleNamespace(node_id=sender, address=str(sender))
        self.handlers[message[0]](peer, message[1:])


class Member(RaftMember):
    """Stands for ``ClusterMember``, and is wired as ``nodedb.server.node.node`` wires that."""

    def __init__(self, world: Any, node_id: int) -> None:
        super().__init__(world, node_id)
        self.clock = Clock(self)
        self.tasks = self.timers = self
        self.follows = True
        """Whether this node hands the metadata group to whoever leads the data."""

    def start(self) -> None:
        self._watchers: tuple[Any, ...] = ()
        super().start()
        replicator, metadata, address_of = self.replicator, self.metadata, self.address_of
        manager = self.manager = TransactionManager(
            group=self.group,
            replicator=replicator,
            oracle=TimestampOracle(pack_timestamp(1)),
            clock=self.clock,
            timers=self,
            outcome_of=metadata.refusal,
        )
        manager.cluster_version = lambda: metadata.cluster.cluster_version
        transport = self.transport = MessagingTransport(self)
        leadership = self.leadership = DataLeadership(replicator, manager, metadata)
        liveness = self.liveness = make_liveness(
            manager, metadata, leadership, transport, address_of, self.incarnation
        )
        self.serving = Serving(leadership, liveness, manager)
        self.placing = ReplicaPlacer(replicator, metadata, leadership, self.is_live)
        self.directory = self.placing.directory
        reads = self.follower_reads = FollowerReads(
            replicator, manager, metadata, leadership, transport, self, address_of, self.directory
        )
        stored = SimpleNamespace(
            groups={FIRST_DATA_GROUP: self.group},
            collect_in=_nothing,
            shared_file=None,
            open_foreign=None,
        )
        self.groups = DataGroups(self, stored, manager, metadata, self, int, reads.closed_in)
        self.router = self.groups.router
        self.join_sessions()
        self.horizon = Horizon()
        self.horizon.follow(liveness)
        self.groups.start()
        reads.attach()
        self.repeat("liveness", LIVENESS_SECONDS, partial(liveness.tick, self.is_live))
        self.repeat("closed timestamps", KEEP_UP_SECONDS, reads.keep_up)
        self._watchers = leadership, liveness, reads

    def join_sessions(self) -> None:
        """Take part in the global locks, as a node without sessions."""
        sessions = SimpleNamespace(
            metadata=self.metadata,
            timers=self,
            transactions=self.manager,
            schema_changes=SimpleNamespace(resume=_nothing, stop=_nothing),
            allocate_id=SimpleNamespace(use_range=_nothing),
        )
        GlobalLockWiring(self, sessions).attach()

    def crash(self, *, power_loss: bool) -> None:
        super().crash(power_loss=power_loss)
        self.transport.close()

    def place_leaders(self) -> None:
        if self.follows:
            self.placing._follow_data()

    def on_cycle(self) -> None:
        super().on_cycle()
        for watcher in self._watchers:
            watcher.on_cycle()

    def _on_message(self, sender: int, kind: str, payload: bytes) -> None:
        if kind == "message":
            self.run(partial(self.transport.receive, sender, payload))()
        else:
            super()._on_message(sender, kind, payload)

    # What the parts ask of a member

    def address_of(self, node_id: int) -> str:
        return str(node_id)

    def is_live(self, node_id: int) -> bool:
        """Tell what the failure detector would, a little later."""
        world, node = self.world, self.world.nodes[node_id]
        is_cut = (self.node_id, node_id) in world.network.cut
        return node.is_running and world.time.now >= node.frozen_until and not is_cut

    def liveness_of(self, node_id: int) -> str:
        return "alive" if self.is_live(node_id) else "suspect"

    # For tests

    @property
    def may_serve(self) -> bool:
        """Tell whether this node is the metadata leader, and may coordinate too."""
        return self.is_running and self.leadership.may_serve and self.serving.may_serve

    async def begin(self) -> Transaction:
        """Wait for the epoch lease and a timestamp, as a statement does, and begin."""
        while not self.serving.may_serve:
            await self.serving.changed()
        await self.manager.catch_up(Interrupts())
        return self.manager.begin(self.node_id, Interrupts())

    async def commit(
        self, transaction: Transaction, catalog_change: Callable[[], bytes] | None = None
    ) -> int:
        await self.manager.prepare_commit(transaction)
        return await self.manager.commit(transaction, catalog_change)

    async def write(self, rows: dict[bytes, bytes]) -> None:
        """Commit payloads by their keys, without locks."""
        transaction = await self.begin()
        for key, payload in rows.items():
            transaction.buffer.put(key, payload, 0)
        await self.commit(transaction)

    async def lock(self, transaction: Transaction, key: bytes) -> None:
        """Lock a free row for an update."""
        locker = self.manager.statement_store(transaction).locker
        assert not await locker.lock_keys([(key, 0)], ROW_UPDATE)

    async def read(self, transaction: Transaction, key: bytes) -> bytes | None:
        (payload,) = await self.manager.statement_store(transaction).routed.read_keys([(key, 0)])
        return payload


def _nothing(*_: object) -> None:
    pass


class Task:
    """A coroutine over waiters that runs at a node."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self.done = False
        self.error: BaseException | None = None
        self.value: Any = None

        async def run() -> None:
            self.value = await coroutine

        def finished(error: BaseException | None) -> None:
            self.done = True
            self.error = error

        self.runner = Runner(run(), finished)
        self.runner.step()

    @property
    def outcome(self) -> str:
        """Its value, its error's SQLSTATE, or that it still waits."""
        if not self.done:
            return "waits"
        return getattr(self.error, "sqlstate", repr(self.error)) if self.error else "ok"


class SmallCluster(RaftCluster):
    """The first voters found a cluster of the current version, once they have a leader."""

    member_type = Member

    def __init__(self, size: int = 3, **options: Any) -> None:
        super().__init__(size, **options)
        self._bootstrap()

    def _bootstrap(self) -> None:
        leader, voters = self.newest_leader(METADATA_GROUP), self.initial.voters
        if leader is None:
            self.time.later(0.05, self._bootstrap)
            return
        members = (
            BootstrapCluster("small"),
            *map(join_of, voters),
            *map(PromoteToActive, voters),
            ClusterVersionBump(leader.metadata.cluster.cluster_version, WIRE_VERSION),
            SetGroups(tuple(GroupReplicas(group_id, voters) for group_id in self.groups)),
        )
        proposed = leader.leadership.propose(Batch(members))
        proposed.on_done(lambda: proposed.error and self.time.later(0.05, self._bootstrap))

    def elect(self, node_id: int) -> Any:
        """Also wait until the members that it reaches may coordinate."""
        node = super().elect(node_id)
        reached = [self.node(n) for n in node.metadata.cluster.nodes if node.is_live(n)]
        self.wait_for(lambda: all(n.manager.epoch for n in reached) and node.may_serve)
        return node

    def order(self, command: Command) -> None:
        """Have the metadata group take a command."""
        leader = self.newest_leader(METADATA_GROUP)
        waiter = leader.replicator.propose(METADATA_GROUP, encode_command(command), command)
        self.wait_for(lambda: waiter.done)
        assert waiter.error is None
        assert leader.metadata.refusal(waiter.value) == ""

    def outcome(self, task: Task, seconds: float = 20.0) -> str:
        """Wait for a task, and return "ok" or its SQLSTATE."""
        self.wait_for(lambda: task.done, seconds)
        return task.outcome

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        """Return the result of work that must succeed."""
        task = Task(work)
        assert self.outcome(task) == "ok", task.error
        return task.value

    def settle(self) -> None:
        """Undo all faults, and wait until nothing is undecided and the replicas are level."""
        self.network.heal()
        for node in self.nodes.values():
            node.on_place = None
            node.disk.quota = 1 << 30
            if not node.is_running:
                node.start()
        self.server()
        self.wait_for(self._is_settled, 60)

    def _is_settled(self) -> bool:
        nodes = self.nodes.values()
        if any(node.group.records.intents or node.group.chunks.counts for node in nodes):
            return False
        return all(
            len({i for n in nodes for i in (n.wal.last_index(g), n.replicator.applied_index(g))})
            == 1
            for g in self.groups
        )


def join_of(node_id: int) -> NodeJoin:
    address = f"n{node_id}:9400"
    return NodeJoin(node_id, f"store{node_id}", address, wire_version=WIRE_VERSION, incarnation=1)


def row_key(number: int, storage_id: int = 20_000) -> bytes:
    return index_prefix(storage_id, 1) + number.to_bytes(4, "big")

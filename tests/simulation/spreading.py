"""Groups spread over machines that come and go: replicas are moved, removed and opened again.

On top of ``PlacementWorld`` four more registers are bootstrapped, so the product plans, exchanges
gossiped statuses, and keeps replicas only where they belong. The operator also changes the replication
factor back and forth, and the clients' load shifts. Raft's properties are watched in every group.
At the end each is on as many machines as it should be, all hold and lead their share and know who
leads, and nothing is left of a replica that was removed.
"""

from __future__ import annotations

from collections import Counter
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import msgspec

from cluster.follower_read import Pair
from cluster.ids import METADATA_GROUP, VSHARD_COUNT
from cluster.membership.spreading import copies_wanted
from cluster.metadata.command import (
    Batch,
    BootstrapGroup,
    ReassignVshards,
    Setting,
    StartDecommission,
    VshardRange,
)
from cluster.metadata.machines import MACHINE
from cluster.metadata.topology import processes_of
from cluster.raft.message import NO_ENTRY, Configuration
from cluster.transport.api import PeerUnavailable
from nodedb.kv.replication.removal import floor_of
from nodedb.server.member.groups.local_replicas import LocalReplicas
from nodedb.server.member.reads.follower_reads import FollowerReads
from tests.lib.raft_checks import History, Violation
from tests.simulation.node import Machine
from tests.simulation.placement import PlacementMember, PlacementWorld, _applied, _join
from tests.simulation.snapshots import Snapshots
from tests.simulation.world import TIGHT, World

if TYPE_CHECKING:
    from cluster.raft.core import RaftCore

SPREAD = (2, 3, 4, 5)
FURTHER = {6: 1, 7: 4}
"""Processes that share a machine, and its first one."""
WRITES = 120


class SpreadingMember(PlacementMember):
    """A process with the product's ``LocalReplicas``; implements its ``StoredGroups``."""

    world: SpreadingWorld

    def start(self) -> None:
        super().start()
        self.groups: dict[int, Any] = {}
        self.statement_count = 0
        if self.world.keeps_logs:  # So that a replica which comes back reads all of its past.
            self.replicator.retention.compact = lambda _: None
        nothing = SimpleNamespace(forget=lambda _: None)
        self.reads = FollowerReads(
            self.replicator,
            SimpleNamespace(router=None),
            self.metadata,
            None,
            None,
            self,
            str,
            self.placing.directory,
        )
        member: Any = SimpleNamespace(
            directory=self.placing.directory,
            placing=self.placing,
            incarnation=self.incarnation,
            timers=self,
            transport=SimpleNamespace(on_call=self._on_call, call=self._call),
            address_of=str,
            follower_reads=self.reads,
            snapshots=nothing,
        )
        router: Any = SimpleNamespace(local=SimpleNamespace(leaders={}))
        router.mirrors = SimpleNamespace(drop_misplaced=lambda: None)
        router.replica_snapshots = SimpleNamespace(readers=SimpleNamespace(leave=lambda _: None))
        router.routing, self.reads.router = SimpleNamespace(groups=SPREAD), router
        self.replicas = LocalReplicas(
            member,
            self,
            self.metadata,
            router,
            self,
            lambda _: SimpleNamespace(
                state=SimpleNamespace(is_handing_over=False, is_in_use=False), hand_over=None
            ),
            lambda: self.statement_count,
        )
        self.replicas.attach()

    def _on_call(self, method: int, handler: Any) -> None:
        self.calls.handlers[str(method)] = lambda n, data: handler(SimpleNamespace(node_id=n), data)

    async def _call(self, address: str, method: int, payload: bytes, _seconds: float) -> bytes:
        if not self.world.nodes[int(address)].is_running:
            raise PeerUnavailable("refused, without a turn of the loop")
        return await self.calls.call(int(address), str(method), payload)

    def _place(self) -> None:
        self.statement_count += 100 * (self.world.busy == self.node_id)
        super()._place()
        self.replicas.tick()
        self._read_stale()

    def _read_stale(self) -> None:
        """What a replica takes for closed it has (rule 82); here an index is its own timestamp."""
        for group_id in SPREAD:
            index = self.world.acknowledged_max[group_id]
            self.reads.take_pair(Pair(group_id, term=1, timestamp=index, index=index))
            closed = self.reads.closed_in(group_id)
            if closed and closed > self.replicator.applied_index(group_id):
                raise Violation(f"group {group_id}: node {self.node_id} lacks what it would read")
        if self.metadata.cluster.groups.keys() >= set(SPREAD):
            for group_id in self.metadata.cluster.groups.keys() - set(SPREAD) | {0}:
                self.reads.take_pair(Pair(group_id, term=1, timestamp=1 << 60, index=0))
            if min(self.reads.usable()) > min(self.world.acknowledged_max[g] for g in SPREAD):
                raise Violation(f"node {self.node_id} reads where a group has not closed")

    def has_log(self, group_id: int) -> bool:
        return bool(self.wal.last_index(group_id) or self.engine.applied(group_id)[0])

    def open_group(self, group_id: int) -> Any:
        initial_voters = self.metadata.cluster.groups[group_id].initial_voters
        was_here = floor_of(self.engine, group_id) != NO_ENTRY
        self.world.counts["opened again"] += was_here
        voters = initial_voters if self.node_id in initial_voters and not was_here else ()
        machine = self.machines[group_id] = Machine(group_id, self.engine, self._on_apply)
        self.replicator.start_group(group_id, machine, Configuration(voters, ()))
        self.world.histories[group_id].on_restart(self.node_id)
        self.cores.append((group_id, self.core(group_id)))
        if was_here and self.random.random() < 0.3:
            self._cut_off_amid_its_past(self.core(group_id), 1000)
        return machine

    def _cut_off_amid_its_past(self, core: RaftCore, looks: int) -> None:
        """Leave a replica alone that has just read of a time in which it was the only voter."""
        world = self.world
        if world.is_healed or not looks:
            return
        if core.configuration.voters == (self.node_id,):
            cut = {(other, self.node_id) for other in world.nodes}
            world.network.cut |= cut
            world.time.later(3, lambda: world.network.cut.difference_update(cut))
        else:
            self.later(0.0005, lambda: self._cut_off_amid_its_past(core, looks - 1))

    def collect_in(self, leader: Any) -> None:
        pass

    def close_group(self, group_id: int) -> None:
        del self.machines[group_id]
        self.cores = [each for each in self.cores if each[0] != group_id]
        world = self.world
        world.counts["removed"] += 1
        if not world.is_healed and self.random.random() < 0.2:
            self.freeze(0.002)  # Between the engine's commit and the log's flush.
            world.time.later(0.001, lambda: world.crash(self, power_loss=True, down_seconds=0.5))

    def leads(self, group_id: int) -> bool:
        return self.is_running and group_id in self.machines and super().leads(group_id)


class _SnapshotsOfThoseHere(Snapshots):
    def receive(self, node: Any, sender: int, kind: str, payload: bytes) -> None:
        if msgspec.msgpack.decode(payload)[0] in node.machines:
            super().receive(node, sender, kind, payload)


class SpreadingWorld(PlacementWorld):
    """One run."""

    member_type = SpreadingMember
    name = " WORLD=spreading"
    change_count = 16

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.snapshots = _SnapshotsOfThoseHere(self)
        self.keeps_logs = self.random.random() < 0.5
        if self.keeps_logs:
            self.config = TIGHT
        self.counts: Counter[str] = Counter()
        self.busy = 0
        self.is_healed = False
        for group_id in SPREAD:
            self.histories[group_id] = History()
            self.acknowledged[group_id], self.refused[group_id] = {}, set()
            self.acknowledged_max[group_id] = 0

    def _plan(self) -> None:
        super()._plan()
        self._found_groups()
        for _ in range(WRITES):
            self.time.later(self.random.uniform(1, self.safety_seconds - 1), self._write_some)

    def _cluster(self) -> Any:
        return max((node.metadata.cluster for node in self.nodes.values()), key=_applied)

    def _found_groups(self) -> None:
        if self._cluster().is_distributed:
            return
        width = VSHARD_COUNT // len(SPREAD)
        ranges = tuple(VshardRange(n * width, (n + 1) * width, g) for n, g in enumerate(SPREAD))
        self._order(Batch((*(BootstrapGroup(g, (1,)) for g in SPREAD), ReassignVshards(ranges))))
        self.time.later(0.5, self._found_groups)

    def _operate(self) -> None:
        if self.random.random() < 0.1:  # The first two groups have a world of their own.
            super()._operate()

    def _write_some(self) -> None:
        group_id = self.random.choice(SPREAD)
        for _ in range(self.random.choice((1, 1, 10))):
            self.write(group_id, 100)

    def change_members(self) -> None:
        chance, cluster = self.random, self._cluster()
        if not cluster.is_distributed:
            return
        node_id = chance.choice(list(self.nodes))
        self.busy = chance.choice((0, node_id))
        machine = cluster.nodes.get(FURTHER.get(node_id))
        command: Any = Setting(0, "replication_factor", chance.choice("11233"))
        if node_id in cluster.nodes:
            if chance.random() < 0.2 and not self._has_joiners(cluster, node_id):
                command = Batch(tuple(map(StartDecommission, processes_of(cluster, node_id))))
        elif node_id not in FURTHER:
            command = _join(node_id)
        elif machine is not None and machine.state == "active":
            command = Batch((_join(node_id), Setting(node_id, MACHINE, str(machine.node_id))))
        self.note(f"operator: {command}")
        self._order(command)

    @staticmethod
    def _has_joiners(cluster: Any, node_id: int) -> bool:
        return any(first == node_id and n not in cluster.nodes for n, first in FURTHER.items())

    # Watching

    on_cycle = World.on_cycle

    def _check_server(self, node: Any, group_id: int, core: RaftCore) -> None:
        if core.may_serve(node.now()) and core.applied_index < self.acknowledged_max[group_id]:
            raise Violation(f"group {group_id}: node {node.node_id} may serve, and is behind")

    def _heal(self) -> None:
        self.is_healed, self.busy = True, 0
        super()._heal()

    def _compare(self) -> None:
        self.groups = (*self.groups, *SPREAD)
        super()._compare()

    def _unplaced(self) -> str:
        why = super()._unplaced()
        if why:
            return why
        cluster = self.newest_leader(METADATA_GROUP).metadata.cluster
        active = [self.nodes[n] for n, record in cluster.nodes.items() if record.state == "active"]
        for group_id in SPREAD:
            leader = self.newest_leader(group_id)
            holders = {node.node_id for node in self._members(group_id)}
            if (
                not len(holders)
                == len(set(map(cluster.machine_of, holders)))
                == copies_wanted(cluster)
            ):
                return f"group {group_id} is on {sorted(holders)}"
            for node in active:
                has_rows = node.engine.space(f"group{group_id}.rows").count()
                if bool(has_rows or node.has_log(group_id)) != (node.node_id in holders):
                    return f"node {node.node_id} disagrees that {holders} have group {group_id}"
                if node.placing.directory.leader_of(group_id) != leader.node_id:
                    return f"node {node.node_id} does not know who leads group {group_id}"
        leads = Counter(self.newest_leader(group_id).node_id for group_id in SPREAD)
        return f"the leads are {leads}" if max(leads.values()) > 2 else ""

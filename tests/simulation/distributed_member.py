"""A simulated process with all that the product has below sessions and above the transport.

That is placement, leadership and liveness, the data groups (``nodedb.server.member.data_groups``),
transactions (``nodedb.txn.manager``) and relocation. A replica that leaves its group stays open
here; ``tests.simulation.spreading`` removes them.
"""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.departure import is_emptied
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.transport.methods import CATALOG
from nodedb.runtime.waiter import Runner
from nodedb.server.member.data_groups import DataGroups
from nodedb.server.member.leadership.leadership import DataLeadership
from nodedb.server.member.leadership.serving import Serving, make_liveness
from nodedb.server.member.transactions.global_locks import GlobalLockWiring
from nodedb.txn.manager import TransactionManager
from nodedb.txn.snapshots.mvcc_gc import GarbageCollector, Horizon, LeaderVersions
from tests.simulation.calls import raise_bugs
from tests.simulation.keyed_transactions import Statements
from tests.simulation.placement import ClusterMachine, PlacementMember
from tests.simulation.transactions import DATA_GROUPS, WatchedGroup
from tests.simulation.transport import SimulatedTransport

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests import request as r
    from tests.simulation.distributed import DistributedWorld

START_US = 1_700_000_000_000_000
SKEW_SECONDS = 0.2
KEPT_SECONDS = 10
"""So old are the versions that are collected."""


class DistributedMember(PlacementMember):
    """Stands for the ``ClusterMember`` of ``DataGroups``."""

    world: DistributedWorld

    def __init__(self, world: Any, node_id: int) -> None:
        super().__init__(world, node_id)
        self._skew_us = int(self.random.uniform(0, SKEW_SECONDS) * 1_000_000)

    def make_machine(self, group_id: int) -> Any:
        if group_id == METADATA_GROUP:
            return ClusterMachine(self.engine)
        return WatchedGroup(group_id, self.engine, self.world)

    def start(self) -> None:
        self.leadership: DataLeadership | None = None
        super().start()
        groups = {group_id: self.machines[group_id] for group_id in DATA_GROUPS}
        stored: Any = SimpleNamespace(
            groups=groups, collect_in=self._collect_in, shared_file=None, open_foreign=None
        )
        self.follower_reads = SimpleNamespace(newest_pairs={})
        self.directory = self.placing.directory
        member: Any = self
        self._open_collection(self.manager)
        self.groups = DataGroups(
            member, stored, self.manager, self.metadata, self, int, lambda _: 0
        )
        self.router = self.groups.router
        if self.world.is_staging:
            self.router.coordinator.long_keys, self.router.coordinator.chunk_keys_max = 1, 2
        self._allocate = self.manager.allocate_timestamp
        self.manager.allocate_timestamp = self._allocate_noted  # type: ignore[method-assign]
        self.router.coordinator.ask = self._ask
        self.groups.start()
        self.coordinator = Statements(self)
        self.replicator.remove_group = lambda *_: False
        self._give, self.manager.timestamps.give = self.manager.timestamps.give, self._give_noted
        self.metadata.on_cluster_change.append(partial(self.world.note_epochs, self))
        self.repeat("liveness", 0.2, partial(self.liveness.tick, self._is_live))
        self._has_drained = False
        self.repeat("leaving", 0.5, self._leave)
        # Groups ask for the outcome of a cutover; other global locks would need sessions.
        wiring = GlobalLockWiring.__new__(GlobalLockWiring)
        wiring._transactions, wiring._liveness = self.manager, self.liveness
        self.liveness.on_call(CATALOG, wiring._on_question)

    def make_leadership(self) -> DataLeadership:
        self.manager = TransactionManager(
            group=self.machines[FIRST_DATA_GROUP],
            replicator=self.replicator,
            oracle=TimestampOracle(pack_timestamp(1)),
            clock=self,
            timers=self,
            outcome_of=self.metadata.refusal,
        )
        leadership = DataLeadership(self.replicator, self.manager, self.metadata)
        self.transport: Any = SimulatedTransport(self)
        self.tasks = self.timers = self
        self.liveness = make_liveness(
            self.manager, self.metadata, leadership, self.transport, str, self.incarnation
        )
        self.serving = Serving(leadership, self.liveness, self.manager)
        self.horizon = Horizon()
        self.horizon.follow(self.liveness)
        self.leadership = leadership
        return leadership

    def _give_noted(self, count: int = 1) -> int:
        first = self._give(count)
        if first:
            self.world.note_given(first, count)
        return first

    def _allocate_noted(self, count: int = 1) -> int:
        first = self._allocate(count)
        self.world.note_given(first, count)
        return first

    async def _ask(self, group_id: int, request: r.Request, payer: Any = None) -> r.Answer:
        await self.world.hold_up(self, request)
        return await self.groups.calls.ask(group_id, request, payer)

    def _leave(self) -> None:
        """End a decommission as a node does: resign, and start again if it is taken back."""
        cluster = self.metadata.cluster
        self._has_drained |= is_emptied(cluster, self.node_id)
        record = cluster.nodes.get(self.node_id)
        if not self._has_drained or record is None:
            return
        if record.state == "active":
            self.world.crash(self, power_loss=False, down_seconds=0.1)
        elif record.state == "draining":
            Runner(self.liveness.resign(), raise_bugs).step()

    def _collect_in(self, leaseholder: GroupLeader) -> None:
        group = leaseholder.group
        if group.group_id != FIRST_DATA_GROUP:
            versions = LeaderVersions(group, self.replicator, leaseholder.lock_leases.readable_from)
            self._open_collection(versions)

    def _open_collection(self, versions: Any) -> None:
        GarbageCollector(versions, self, self, KEPT_SECONDS, horizon=self.horizon).schedule_rounds()

    def on_cycle(self) -> None:
        super().on_cycle()
        if self.leadership is not None:
            self.leadership.on_cycle()
            self.liveness.on_cycle()

    def crash(self, *, power_loss: bool) -> None:
        super().crash(power_loss=power_loss)
        self.transport.close()

    # Clock

    def wall_us(self) -> int:
        return START_US + int(self.world.time.now * 1_000_000) + self._skew_us

    def monotonic(self) -> float:
        return self.now()

    # Member

    def liveness_of(self, node_id: int) -> str:
        return "alive" if self._is_live(node_id) else "suspect"

    def address_of(self, node_id: int) -> str:
        return str(node_id)

    def repeat(self, name: str, seconds: float, step: Callable[[], None]) -> None:
        """Stand in for the supervisor."""

        def again() -> None:
            step()
            self.repeat(name, seconds, step)

        self.later(seconds, again)

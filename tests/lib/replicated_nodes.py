"""Three replicas of two groups in one process, on virtual time, whose tests say what happens.

Each member has the product's log, engine, replicator and state machines, and no transactions;
``tests.lib.small_cluster`` adds those. The network, the disks and the checkers are those of the
simulation (``tests/simulation``). Nothing fails unless the test makes it fail.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.raft.config import RaftConfig
from cluster.raft.message import Configuration
from nodedb.kv.group import DataGroup
from nodedb.kv.metadata.state import MetadataState
from nodedb.kv.replication.fault_log import FaultDirectory, FaultFlusher
from nodedb.kv.replication.replicator import Replicator
from nodedb.server.member.placement.placing import PERIOD_SECONDS
from nodedb.storage.wal.log import Wal
from tests.simulation.node import SEGMENT_BYTES, SimulatedMember
from tests.simulation.world import World

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.fault_points import Place


class Killed(BaseException):
    """The node dies here."""


class RaftMember(SimulatedMember):
    """A node of the cluster. ``on_place`` is called at each fault place it passes."""

    def __init__(self, world: Any, node_id: int) -> None:
        super().__init__(world, node_id)
        self.clock_rate = 1.0
        self.on_place: Callable[[Place], None] | None = None

    def pass_place(self, place: Place) -> None:
        if self.on_place is not None:
            self.on_place(place)

    def make_machine(self, group_id: int) -> Any:
        return DataGroup(group_id, self.engine) if group_id else MetadataState(self.engine)

    def start(self) -> None:
        super().start()
        self.metadata: MetadataState = self.machines[METADATA_GROUP]
        self.group: DataGroup = self.machines[FIRST_DATA_GROUP]
        self.repeat("placement", PERIOD_SECONDS, self.place_leaders)

    def repeat(self, name: str, seconds: float, step: Callable[[], None]) -> None:
        """Stand in for the supervisor of background tasks."""

        def again() -> None:
            step()
            self.repeat(name, seconds, step)

        self.later(seconds, again)

    def place_leaders(self) -> None:
        """Hand the metadata group to the leader of the data group."""
        leader_id = self.core(FIRST_DATA_GROUP).leader_id
        core = self.core(METADATA_GROUP)
        if core.is_leader and leader_id in core.progress and core.has_answered(leader_id):
            self.replicator.transfer_leadership(METADATA_GROUP, leader_id)

    @property
    def may_serve(self) -> bool:
        """Tell whether this node has the leader leases of both groups."""
        return self.is_running and all(core.may_serve(self.now()) for _, core in self.cores)

    def die_at(self, count: int) -> None:
        """Have this node killed when it has passed so many more fault places."""

        def count_down(_: Place) -> None:
            nonlocal count
            count -= 1
            if not count:
                raise Killed

        self.on_place = count_down

    def run(self, callback: Callable[[], None]) -> Callable[[], None]:
        guarded = super().run(callback)

        def mortal() -> None:
            try:
                guarded()
            except Killed:
                self.world.stop(self)

        return mortal


class RaftCluster(World):
    """Nodes 1 to ``size`` vote; node ``size + 1`` is there and no member."""

    member_type = RaftMember

    def __init__(
        self,
        size: int = 3,
        *,
        config: RaftConfig | None = None,
        kept_entries: int = 10_000,
        segment_bytes: int = SEGMENT_BYTES,
        has_spare: bool = False,
        initial: Configuration | None = None,
    ) -> None:
        self._segment_bytes = segment_bytes
        self._kept_entries = kept_entries
        super().__init__(1, size)
        self.initial = initial or Configuration(self.initial_voters, ())
        self.config = config or RaftConfig()
        if not has_spare:
            del self.nodes[size + 1]
        for node in self.nodes.values():
            node.start()

    def make_wal(self, node: SimulatedMember) -> Wal:
        assert isinstance(node, RaftMember)
        directory = FaultDirectory(node.disk, node.pass_place)
        wal = Wal(
            directory,
            segment_bytes=self._segment_bytes,
            compact_limit=node.engine.recyclable_applied,
            flusher=FaultFlusher(node.pass_place),
        )
        directory.is_recovering = False
        return wal

    def make_replicator(self, node: SimulatedMember) -> Replicator:
        assert isinstance(node, RaftMember)
        replicator = Replicator(
            node.wal,
            node.engine,
            node,
            node.on_fatal,
            node.pass_place,
            node_id=node.node_id,
            config=self.config,
            now=node.now,
            seed=node.node_id,
            outside=node,
        )
        replicator.retention.kept_entries = self._kept_entries
        replicator.retention.busy_bytes = 0
        return replicator

    # Driving

    def pass_time(self, seconds: float) -> None:
        """Let time pass, under the eyes of the simulation's checkers."""
        self.time.run_until(self.time.now + seconds, self._check)

    def wait_for(
        self, condition: Callable[[], object], seconds: float = 20.0, step_seconds: float = 0.01
    ) -> None:
        """Let time pass until something is so."""
        deadline = self.time.now + seconds
        while not condition():
            assert self.time.now < deadline, f"not so after {seconds} s"
            self.pass_time(step_seconds)

    def elect(self, node_id: int) -> Any:
        """Have a node lead the data, whom the metadata group follows, and take over."""
        node = self.node(node_id)
        deadline = self.time.now + 30
        while not node.may_serve:
            assert self.time.now < deadline, f"node {node_id} does not serve after 30 s"
            for other in self.nodes.values():
                if (
                    other is not node
                    and other.is_running
                    and other.core(FIRST_DATA_GROUP).is_leader
                ):
                    other.replicator.transfer_leadership(FIRST_DATA_GROUP, node_id)
            self.pass_time(0.1)
        return node

    def elect_among(self, *node_ids: int) -> Any:
        """Wait until one of these serves: the others cannot."""
        nodes = [self.node(node_id) for node_id in node_ids]
        self.wait_for(lambda: any(node.may_serve for node in nodes), 30)
        return next(node for node in nodes if node.may_serve)

    def node(self, node_id: int) -> Any:
        return self.nodes[node_id]

    def server(self) -> Any:
        """Wait until some node serves, and return it."""
        return self.elect_among(*self.nodes)

    def stop(self, node: SimulatedMember, *, power_loss: bool = True) -> None:
        """Kill a node, with its power."""
        node.crash(power_loss=power_loss)
        for group_id in self.groups:
            self._last_terms.pop((node.node_id, group_id), None)
            self.histories[group_id].on_restart(node.node_id)

    def isolate(self, node_id: int) -> None:
        """Cut a node off, both ways."""
        for other in self.nodes:
            self.network.cut |= {(node_id, other), (other, node_id)}

    def crash(self, node: SimulatedMember, **_: Any) -> None:
        raise AssertionError("the tests stop and start nodes themselves")

"""A new cluster without faults and clients, in which a test says what happens when."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.txn.liveness import leases
from nodedb.txn.participants import Level
from tests.lib.small_cluster import Task
from tests.simulation.distributed import DistributedWorld
from tests.simulation.scene import append, wait_for
from tests.simulation.world import USUAL

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from tests.simulation.distributed_member import DistributedMember


class Calm(DistributedWorld):
    """Three nodes that nothing strikes; all rows are in the group that ``leader`` leads."""

    node_count = 0
    stray_share = 0.0

    def __init__(self, seed: int = 1) -> None:
        super().__init__(seed)
        self.config, self.is_staging = USUAL, False
        self.network.delay_max = 0.002
        for node in self.nodes.values():
            node.start()
        members = [self.nodes[node_id] for node_id in self.initial_voters]
        self.pass_time(4)
        self._bootstrap()
        wait_for(self, lambda: all(node.manager.epoch for node in members))
        # The first leases must not lapse amid a begin: unlike a session, this client gives up then.
        self.pass_time(leases.LEASE_SECONDS + 0.1)
        self.other, self.third, self.leader = sorted(members, key=lambda n: n.manager.leader_term)

    def pass_time(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, self._check)

    def end_of(self, work: Coroutine[Any, Any, Any]) -> Task:
        task = Task(work)
        wait_for(self, lambda: task.done)
        return task

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = self.end_of(work)
        assert task.outcome == "ok", task.error
        return task.value

    def begin(self, node: DistributedMember, level: Level = Level.READ_COMMITTED) -> Any:
        return self.do(node.coordinator.begin(level))

    def write(self, node: DistributedMember, key: bytes) -> None:
        transaction = self.begin(node)
        self.do(append(transaction, key, b"x"))
        self.do(transaction.commit())

    def isolate(self, node: DistributedMember) -> None:
        self.network.cut |= {
            way for n in self.nodes for way in ((n, node.node_id), (node.node_id, n))
        }

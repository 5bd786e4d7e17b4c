"""A world whose disks also lie: damaged reads, damage amid an entry, and lost data files.

The damage is real: a struck replica loses rows, so the final comparison fails unless a snapshot has
replaced its state. Only one node at a time has such a replica, because somebody has to be healthy.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.replication.withdrawal import Withdrawal, stored_withdrawal, withdraw_all
from nodedb.runtime.errors import DamagedValue
from tests.lib.memory_engine import MemoryEngine
from tests.lib.raft_checks import Violation
from tests.simulation.node import Machine, SimulatedMember
from tests.simulation.world import SAFETY_SECONDS, World

if TYPE_CHECKING:
    from cluster.raft.core import RaftCore
    from nodedb.storage.wal.log import Wal

KINDS = "mended read", "damaged read", "damaged entry", "lost data file"
STRIKES = 10


class FragileMachine(Machine):
    """Meets a damaged value halfway through an entry, once it is told to."""

    is_doomed = False

    def apply(self, value: bytes, index: int) -> None:
        if self.is_doomed:
            self.is_doomed = False
            self.lose_rows()
            raise DamagedValue(self._rows.name, value)
        super().apply(value, index)

    def lose_rows(self) -> None:
        self._rows.delete_range(b"\0", None, 5)


class FragileMember(SimulatedMember):
    has_lost_data = False

    def make_machine(self, group_id: int) -> Any:
        self.replicator.can_replace = lambda _: True
        return FragileMachine(group_id, self.engine, self._on_apply)

    def is_damaged(self, group_id: int) -> bool:
        """Tell whether its replica is damaged, or about to be."""
        is_doomed = self.is_running and self.machines[group_id].is_doomed
        return is_doomed or self.has_lost_data or bool(stored_withdrawal(self.engine, group_id))


class DamagedWorld(World):
    member_type = FragileMember
    name = " WORLD=damage"
    nodes: dict[int, Any]

    def make_wal(self, node: Any) -> Wal:
        wal = super().make_wal(node)
        if node.has_lost_data:
            withdraw_all(wal, node.engine, "the data file is lost")
            node.has_lost_data = False
        return wal

    def _plan(self) -> None:
        super()._plan()
        for _ in range(STRIKES):
            self.time.later(self.random.uniform(1, SAFETY_SECONDS - 2), self._strike)

    def _strike(self) -> None:
        chance = self.random
        group_id, kind = chance.choice(self.groups), chance.choice(KINDS)
        leader = self.newest_leader(group_id)
        node = chance.choice([leader, chance.choice(list(self.nodes.values()))])
        if node is None or not node.is_running or self.time.now < node.frozen_until:
            return
        if kind != "mended read" and not self._may_lose(node):
            return
        self.faults.struck.append(kind)
        self.note(f"{kind}: node {node.node_id}, group {group_id}")
        if kind == "mended read":
            self._mend(node, group_id)
        elif kind == "damaged read":
            node.machines[group_id].lose_rows()
            node.replicator.withdraw(group_id, Withdrawal(kind))
        elif kind == "damaged entry":
            node.machines[group_id].is_doomed = True
            self.write(group_id)
        else:
            self.crash(node, power_loss=False)
            node.engine, node.has_lost_data = MemoryEngine(), True

    def _may_lose(self, node: FragileMember) -> bool:
        """Tell whether the other voters are healthy, and can catch up without this node's state."""
        for group_id in self.groups:
            leader = self.newest_leader(group_id)
            if leader is None or any(each.is_damaged(group_id) for each in self.nodes.values()):
                return False
            core = leader.core(group_id)
            others = set(core.configuration.voters) - {node.node_id}
            if not all(self.nodes[n].wal.last_index(group_id) >= core.commit_index for n in others):
                return False
        return True

    def _mend(self, node: FragileMember, group_id: int) -> None:
        replica = node.replicator.replicas[group_id]
        node.replicator.withdraw(group_id)

        def resume() -> None:
            if replica.core.is_withdrawn and replica.withdrawal is None:
                node.replicator.resume(group_id)

        node.later(self.random.choice((0.0, 0.002, 0.1, 2.0)), resume)

    def _check_server(self, node: SimulatedMember, group_id: int, core: RaftCore) -> None:
        if core.is_withdrawn and core.may_serve(node.now()):
            raise Violation(f"group {group_id}: node {node.node_id} may serve though withdrawn")
        super()._check_server(node, group_id, core)

    def _is_equal(self) -> bool:
        members = [(g, node) for g in self.groups for node in self._members(g)]
        return not any(node.core(g).is_withdrawn for g, node in members) and super()._is_equal()

"""Slow disks and broken links strike nodes that judge their own fitness to lead.

On top of ``SpreadingWorld`` each node has the product's ``FitnessWatch`` and hands its groups over.
The simulated network has no detours, so a cut link stays cut. After the random faults have healed
and all is in its place, three faults are made one after the other, and left in force:

* one leader's disk is slow: it must give up all its groups, and get none back;
* a leader's link to the metadata leader is cut, both ways or towards it: the same;
* all disks are equally slow: no leader may change.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import Setting
from nodedb.server.member.leadership.fitness import FitnessWatch
from nodedb.server.member.leadership.leadership_transfer import STEP_SECONDS, LeadershipTransfers
from tests.lib.raft_checks import Violation
from tests.simulation.spreading import SPREAD, SpreadingMember, SpreadingWorld

if TYPE_CHECKING:
    from collections.abc import Callable

HAND_OVER_SECONDS = 10.0
WATCHED_SECONDS = 10.0
WRITE_SECONDS = 0.25


class JudgingMember(SpreadingMember):
    """A process that reports its fitness, and acts on it."""

    world: UnfitWorld

    def start(self) -> None:
        super().start()
        board = self.placing.directory.fitness
        self.fitness = self.world.watch_type(
            self.replicator,
            self.metadata,
            board,
            self.flusher,
            f"/store{self.node_id}",
            lambda to, report: self.world.network.send(self.node_id, to, "fitness", report),
        )
        self.transfers = LeadershipTransfers(
            self.replicator, self.metadata, self._is_live, self.placing.hand_over, board
        )
        self._judge()

    def _judge(self) -> None:
        self.fitness.step()
        self.transfers.step()
        self.later(STEP_SECONDS, self._judge)

    def _on_message(self, sender: int, kind: str, payload: bytes) -> None:
        if kind != "fitness":
            super()._on_message(sender, kind, payload)
        elif self.is_running:
            self.run(lambda: self.fitness.receive(payload))()


class UnfitWorld(SpreadingWorld):
    """One run."""

    member_type = JudgingMember
    name = " WORLD=unfit"
    node_count = 4
    change_count = 0
    has_partial_faults = True
    watch_type: type[FitnessWatch] = FitnessWatch

    def change_members(self) -> None:
        self._order(Setting(0, "replication_factor", "3"))

    def _compare(self) -> None:
        super()._compare()
        chance, members = self.random, [self.nodes[n] for n in self.initial_voters]

        def slow(node: Any, seconds: float) -> None:
            node.sync_seconds = seconds

        def cut(node: Any) -> None:
            ends = self.newest_leader(METADATA_GROUP).node_id, node.node_id
            self.network.cut |= {ends, ends[::-1]} if chance.random() < 0.5 else {ends}

        self._expect_hand_over("a slow disk", lambda node: slow(node, chance.choice((0.2, 0.5))))
        self._expect_hand_over("a cut link", cut)
        self._recover()
        for node in members:
            slow(node, 0.2)
        self._expect_calm("all disks are slow")

    def _recover(self) -> None:
        self._heal()
        self._work(2 * WATCHED_SECONDS)

    def _work(self, seconds: float) -> None:
        for _ in range(round(seconds / WRITE_SECONDS)):
            self.write(self.random.choice(SPREAD))
            self.time.run_until(self.time.now + WRITE_SECONDS, self._check)

    def _leaders(self) -> dict[int, tuple[int, int]]:
        leaders = {group_id: self.newest_leader(group_id) for group_id in SPREAD}
        return {g: (n.node_id, n.core(g).term) if n else (0, 0) for g, n in leaders.items()}

    def _expect_hand_over(self, fault: str, strike: Callable[[Any], None]) -> None:
        self._recover()
        leading = {node_id for node_id, _ in self._leaders().values()}
        victim = self.random.choice(sorted(leading - {self.newest_leader(METADATA_GROUP).node_id}))
        self.note(f"{fault}: node {victim}")
        strike(self.nodes[victim])
        self._work(HAND_OVER_SECONDS)
        if {victim, 0} & {node_id for node_id, _ in self._leaders().values()}:
            raise Violation(f"node {victim} has {fault}, and the leaders are {self._leaders()}")
        self._expect_calm(f"node {victim} has {fault}")

    def _expect_calm(self, state: str) -> None:
        before = self._leaders()
        self._work(WATCHED_SECONDS)
        if self._leaders() != before:
            raise Violation(f"{state}, and the leaders flap from {before} to {self._leaders()}")


# Mistakes that the world has to notice


class _TellsNobody(FitnessWatch):
    def receive(self, payload: bytes) -> None:
        pass


class UnreportedWorld(UnfitWorld):
    """An unfit node hands over, but the others do not hear why."""

    watch_type = _TellsNobody

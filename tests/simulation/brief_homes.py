"""Short runs of all that a home's leader does, under faults that aim at it. A thousand are cheap.

Three nodes serve two homes and hashed tables, which transactions mix. Beside the local snapshots of
``tests.simulation.led_homes`` there are those of foreign key checks, early locks, and a sequence at
home. Within a few seconds homes and hashed vshards move, and the leaders of the homes and the oracle
crash, freeze, are cut off or hand over. Copies go as in ``tests.simulation.home_moves``.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any

from cluster.errors import ClusterError
from cluster.ids import METADATA_GROUP
from cluster.metadata.command import Batch, SetGroups, WantVshards
from nodedb.kv.locks.table import ROW_UPDATE
from tests.lib.raft_checks import Violation
from tests.simulation.home_moves import HOME, OTHER_HOME, small_copies
from tests.simulation.home_sequences import KeepingMember, serial_in
from tests.simulation.keyed_transactions import Statements
from tests.simulation.keyed_workloads import CHILDREN, PARENTS, place_of
from tests.simulation.led_homes import (
    CREATE_HOMES,
    HomeClients,
    HomeTransaction,
    HomeWorld,
)
from tests.simulation.transactions import DATA_GROUPS
from tests.simulation.workloads import MUTEXES, NUMBERS, Attempt
from tests.simulation.world import USUAL

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.groups.places import Place
    from tests.simulation.node import SimulatedMember
    from tests.simulation.world import World

PLACES = {PARENTS: HOME, CHILDREN: OTHER_HOME, MUTEXES: OTHER_HOME, NUMBERS: HOME}
"""What a lock protects is in the other home."""
SERIAL = serial_in(HOME)
STRIKES = 3
MOVES = 3


class EarlyTransaction(HomeTransaction):
    """Asks for half of its locks early."""

    async def lock(
        self, places: Sequence[Place], mode: int = ROW_UPDATE
    ) -> list[tuple[int, bytes | None]]:
        routed, world = self._store.routed, self._node.world
        if world.random.random() < 0.5:
            return await super().lock(places, mode)
        try:
            wanted = {key: (place_of(key), mode) for _, key in places}
            await self._store.locker.locks.take_early(wanted)
            early = routed.participants.early
            world.paths["early lock"] += early is not None and bool(early.granted)
            return await super().lock(places, mode)
        finally:
            routed.participants.take_back(())


class BriefMember(KeepingMember):
    defined = (SERIAL,)

    def start(self) -> None:
        super().start()
        self.coordinator = Statements(self, EarlyTransaction)
        self.repeat("sweep", 1.0, self.homes.sweep)


class Drawing(Attempt):
    """Draws values, which must be new, and above all that were drawn before it asked."""

    async def work(self, _transaction: Any) -> None:
        drawn = self.node.world.drawn
        for _ in range(3):
            before = max(drawn, default=0)
            first, count = await self.node.draw(SERIAL, self.chance.choice((1, 1, 20)))
            values = range(first, first + count)
            if first <= before or not drawn.isdisjoint(values):
                raise Violation(f"{self}: {first} is drawn twice, or after {before}")
            drawn.update(values)
            await self.think()


class BriefClients(HomeClients):
    long_reader_share = 0.0

    def __init__(self, world: Any, chance: Any) -> None:
        super().__init__(world, chance)
        self.kinds += [Drawing, Drawing]


class BriefHomesWorld(HomeWorld):
    """One run."""

    member_type = BriefMember
    clients_type = BriefClients
    name = " WORLD=brief-homes"
    node_count = 0
    start_seconds = 1.5
    safety_seconds = 5.0

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.config = USUAL
        self.drawn: set[int] = set()
        for spare in self.spares:
            del self.nodes[spare], self.network.receivers[spare]

    def run(self) -> World:
        with small_copies(PLACES):
            return super().run()

    def _order(self, command: Any) -> bool:
        if isinstance(command, Batch) and isinstance(command.members[-1], SetGroups):
            command = Batch((*command.members, *CREATE_HOMES.members))
        return super()._order(command)

    def _plan(self) -> None:
        self._bootstrap()
        self.clients.start()
        self._suspect()
        for act in (*[self._strike] * STRIKES, *[self.move_vshards] * MOVES):
            self.time.later(self.random.uniform(1, self.safety_seconds - 0.5), act)

    def _strike(self) -> None:
        chance, cluster = self.random, self.cluster
        homes = [home.group_id for home in cluster.homes]
        group_id = chance.choice((METADATA_GROUP, *homes))
        if (leader := self.newest_leader(group_id)) is None:
            return
        seconds = chance.uniform(0.1, 1.5)
        strikes = {
            "crash": partial(self.crash, leader, power_loss=False, down_seconds=seconds),
            "power loss": partial(self.crash, leader, power_loss=True, down_seconds=seconds),
            "freeze": partial(leader.freeze, seconds),
            "cut": partial(self._cut_off, leader, seconds),
            "transfer": partial(self._transfer, leader, group_id),
        }
        kind = chance.choice((*strikes, "transfer", "transfer"))
        self.faults.struck.append(kind)
        self.note(f"{kind}: node {leader.node_id}, the leader of group {group_id}")
        strikes[kind]()

    def _cut_off(self, node: SimulatedMember, seconds: float) -> None:
        here = node.node_id
        pairs = {pair for n in self.nodes if n != here for pair in ((here, n), (n, here))}
        self.network.cut |= pairs
        self.time.later(seconds, lambda: self.network.cut.difference_update(pairs))

    def _transfer(self, leader: SimulatedMember, group_id: int) -> None:
        successor = self.random.choice([n for n in self.nodes if n != leader.node_id])

        def transfer() -> None:
            with contextlib.suppress(ClusterError):
                leader.replicator.transfer_leadership(group_id, successor)

        leader.run(transfer)()

    def move_vshards(self) -> None:
        """Want a home in another group, or the hashed vshards that the clients use."""
        home = self.random.choice((HOME, HOME, OTHER_HOME, OTHER_HOME, 0))
        if not home or not self.cluster.homes:
            super().move_vshards()
            return
        here = self.cluster.group_of_vshard(home)
        group_id = self.random.choice([each for each in DATA_GROUPS if each != here])
        self.note(f"operator: home {home} to group {group_id}")
        self._order(WantVshards(group_id, (home,)))

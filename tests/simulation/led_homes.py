"""The world of ``tests.simulation.distributed`` with two homes, whose leaders spare the oracle.

Two lists in three are at home and the others are hashed, so transactions mix them. The homes move
between the groups. A READ COMMITTED statement takes its snapshot without the oracle where it can.
It must then show exactly what the oracle's newest timestamp would have shown when the statement
began, or a later one (PROTOCOL rule 98).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from cluster.metadata.command import Batch, CreateHome, WantVshards
from nodedb.txn.participants import Level
from tests.serializability.list_append import KEYS
from tests.simulation.distributed import DistributedWorld, LivingClients
from tests.simulation.distributed_member import DistributedMember
from tests.simulation.keyed_transactions import KeyedTransaction, Statements
from tests.simulation.keyed_workloads import (
    CHILDREN,
    HOME_LISTS,
    HOMES,
    LIST_HOMES,
    PARENTS,
    place_of,
)
from tests.simulation.transactions import DATA_GROUPS
from tests.simulation.workloads import LISTS, Lists

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.groups.places import Place

CREATE_HOMES = Batch((CreateHome(1, 2), CreateHome(2, 3)))


class StoredTable(NamedTuple):
    home: int
    storage_id: int
    is_replicated: bool = False


def table_of(key: bytes) -> StoredTable:
    return StoredTable(
        LIST_HOMES.get(key[:4]) or HOMES.get(key[:6], 0), int.from_bytes(key[:4], "big")
    )


class HomeTransaction(KeyedTransaction):
    """Takes each READ COMMITTED snapshot only when it knows the table, as a planned statement."""

    def __init__(self, node: Any, level: Level) -> None:
        super().__init__(node, level)
        self.participants.homes.update(LIST_HOMES)
        self._has_snapshot = False

    async def begin_statement(self) -> None:
        self._has_snapshot = False
        self._next_statement()

    async def take_snapshot(self, key: bytes) -> None:
        transaction, world = self._transaction, self._node.world
        if not transaction.is_snapshot and not self._has_snapshot:
            self._has_snapshot = True
            # A statement that begins with a parent goes on to its children.
            tables = [table_of(key), *[table_of(CHILDREN)] * key.startswith(PARENTS)]
            given, coordination = world.newest_given, self._manager.coordination
            is_local = await coordination.snapshots.catch_up_in(
                transaction, tables, transaction.interrupts
            )
            self._next_statement()
            self._read_at = max(given, self._store.timestamp)
            world.paths["local snapshot"] += is_local
            world.paths["local snapshot of the past"] += self._store.timestamp < given

    async def catch_up_in(self, key: bytes) -> None:
        snapshots = self._node.router.snapshots
        before = snapshots.count
        await self._store.catch_up(table_of(key))
        self._node.world.paths["local snapshot of a check"] += snapshots.count > before

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        key = places[0][1]
        await self.take_snapshot(key)
        if not table_of(key).home:
            return await self._store.routed.read_keys([(k, place_of(k)) for _, k in places])
        if self._node.world.random.random() < 0.5:
            items = await super().scan(0, key, key + b"\0", 1)
            return [items[0][1] if items else None]
        (payload,), skipped = await self._store.read_at([key], [place_of(key)])
        return [payload and payload[skipped:]]

    async def scan(
        self, group_id: int, start: bytes, end: bytes, limit: int, *, is_current: bool = False
    ) -> list[tuple[bytes, bytes]]:
        if not is_current:
            await self.take_snapshot(start)
        return await super().scan(group_id, start, end, limit, is_current=is_current)


class HomeMember(DistributedMember):
    def start(self) -> None:
        super().start()
        self.coordinator = Statements(self, HomeTransaction)


class LeaderRead(Lists):
    """Reads one list again and again, so that its process hears little from the oracle."""

    level = Level.READ_COMMITTED

    async def work(self, transaction: Any) -> None:
        key = self.clients.plan.slots[self.chance.randrange(KEYS)]
        for _ in range(30):
            self.done.clear()  # At the run's level they need not be one transaction.
            await transaction.begin_statement()
            await self.read(transaction, key)
            await self.node.coordinator.pause(0.01)


class HomeClients(LivingClients):
    """Clients of the members that know the homes."""

    list_prefixes = (*HOME_LISTS, LISTS)

    def __init__(self, world: Any, chance: Any) -> None:
        super().__init__(world, chance)
        self.kinds += [Lists, Lists, LeaderRead, LeaderRead, LeaderRead]

    def servers(self) -> list[Any]:
        return [node for node in super().servers() if node.metadata.cluster.homes]


class HomeWorld(DistributedWorld):
    """One run."""

    member_type = HomeMember
    clients_type = HomeClients
    name = " WORLD=led-homes"

    def _plan(self) -> None:
        super()._plan()
        self._create_homes()

    def _create_homes(self) -> None:
        if not any(
            node.incarnation and node.metadata.cluster.homes for node in self.nodes.values()
        ):
            self._order(CREATE_HOMES)
            self.time.later(0.3, self._create_homes)

    def move_vshards(self) -> None:
        if self.random.random() < 0.5:
            super().move_vshards()
            return
        home, group_id = (
            self.random.choice(list(LIST_HOMES.values())),
            self.random.choice(DATA_GROUPS),
        )
        self.note(f"operator: home {home} to group {group_id}")
        self._order(WantVshards(group_id, (home,)))

"""Clients of a ``DistributedWorld`` that need more than a coordinator: a node's manager and router."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import index_prefix, prefix_range, vshard_of
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.txn.participants import Level
from tests.lib.raft_checks import Violation
from tests.serializability.list_append import KEYS
from tests.simulation.workloads import LISTS, Attempt, Clients, Lists, put

if TYPE_CHECKING:
    from tests.serializability.history import Append

PARENTS, CHILDREN, STRANGERS = (index_prefix(110 + n, 1) for n in range(3))
HOME_LISTS = index_prefix(120, 1), index_prefix(121, 1)
LIST_HOMES = {prefix[:4]: home for home, prefix in enumerate(HOME_LISTS, VSHARD_COUNT)}
"""The homes of ``HOME_LISTS``, by their storages."""
PARENT = 0, PARENTS + bytes(4)
HOMES: dict[bytes, int] = {}
"""The homes of tables by their prefixes, while a world with homes runs."""


def place_of(key: bytes) -> int:
    """Return a key's vshard: some are distributed by a name, whatever follows in the key."""
    if key[:4] in LIST_HOMES:
        return LIST_HOMES[key[:4]]
    return HOMES.get(key[:6]) or vshard_of(
        key[6:10] if key.startswith((LISTS, STRANGERS)) else key[6:]
    )


class NewestRead(Lists):
    """Reads one list again and again, without a timestamp where it is local.

    That must show what a timestamp of the same moment does (rule 72).
    """

    level = Level.READ_COMMITTED

    async def work(self, transaction: Any) -> None:
        key = self.clients.plan.slots[self.chance.randrange(KEYS)]
        for _ in range(10):
            self.done.clear()  # At the run's level they need not be one transaction.
            await transaction.begin_statement()
            await self.read(transaction, key)
            await self.node.coordinator.pause(0.02)


class Relocking(Lists):
    """Gives a list's lock back with a savepoint, and takes it again to append (rule 75)."""

    async def _append(self, transaction: Any, append: Append) -> None:
        await transaction.lock_and_give_back(self._place(append.key))
        await super()._append(transaction, append)
        await self.think()


class ChildInsert(Attempt):
    """Inserts a row that refers to the parent, and the parent if there is none."""

    async def work(self, transaction: Any) -> None:
        ((_, parent),) = await transaction.lock([PARENT], ROW_KEY_SHARE)
        if parent is None:
            await transaction.lock([PARENT])
            put(transaction, PARENT, b"parent")
        child = 0, CHILDREN + transaction.id.to_bytes(8, "big")
        await transaction.lock([child])
        put(transaction, child, b"child")
        await self.think()


class ParentDelete(Attempt):
    """Deletes the parent with its children, in one statement (rule 81); looks for orphans first."""

    async def work(self, transaction: Any) -> None:
        span = prefix_range(CHILDREN)
        (parent,) = await transaction.read([PARENT])
        if parent is None and (orphans := await transaction.scan(0, *span, 100)):
            raise Violation(f"{self}: children without their parent: {orphans}")
        await self.think()
        await _delete(transaction, PARENT)
        for key, _ in await transaction.scan(0, *span, 100, is_current=True):
            await _delete(transaction, (0, key))


async def _delete(transaction: Any, place: tuple[int, bytes]) -> None:
    """Delete only what is there, as statements do: replicas' digests rely on it."""
    ((_, payload),) = await transaction.lock([place])
    if payload is not None:
        put(transaction, place, b"")


class Lockless(Attempt):
    """Inserts a row without any lock, as into a table without a key."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        self.key = STRANGERS + self.chance.randrange(8).to_bytes(4, "big")

    async def work(self, transaction: Any) -> None:
        self.key += transaction.id.to_bytes(8, "big")
        await self.think()
        transaction.put((0, self.key), b"stranger", 0)


class UnknownWriter(Lockless):
    """Inserts it where its vshard was a while ago, unknown to who moves vshards (rule 76)."""

    node: Any

    async def work(self, transaction: Any) -> None:
        self.key += transaction.id.to_bytes(8, "big")
        group_id = self.node.router.routing.group_at(place_of(self.key))
        await self.think()
        transaction.put_in(group_id, self.key, b"stranger")
        transaction.participants.is_long = self.clients.world.is_staging

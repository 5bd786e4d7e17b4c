"""Transactions of a process's own manager and router, for clients that name keys instead of SQL."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING

from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.participants import Level
from nodedb.txn.rows.routed_scan import RoutedScan
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import SerializationFailure, SqlError
from tests.lib.raft_checks import Violation
from tests.simulation.keyed_workloads import HOMES, place_of
from tests.simulation.workloads import LISTS

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.txn.groups.places import Place
    from tests.simulation.distributed_member import DistributedMember

LEASE_TRIES = 40


async def admit(node: DistributedMember) -> None:
    """Wait for the lease and take a timestamp, as a statement does."""
    for _ in range(LEASE_TRIES):
        if node.serving.may_serve:
            await node.manager.catch_up(Interrupts())
            return
        await node.manager.pause(0.05)
    raise leader_has_changed()


class KeyedTransaction:
    """A transaction of sessions, for clients that name keys; the groups they name mean nothing.

    Its methods are those of ``nodedb.txn.participants.Participants``.
    """

    locked_groups = ()
    catalog_change: Callable[[], bytes] | None = None

    def __init__(self, node: DistributedMember, level: Level) -> None:
        self._node = node
        self._manager = node.manager
        self._check_server()
        self._transaction = self._manager.begin(self._manager._next_id, Interrupts())
        self._transaction.is_snapshot = level is not Level.READ_COMMITTED
        self._transaction.is_validated = level is Level.SERIALIZABLE
        self.participants = node.router.participants_of(self._transaction)
        self.participants.homes.update((prefix[:4], home) for prefix, home in HOMES.items())
        self.id, self.epoch = self.participants.id, self._transaction.epoch
        self._store = self._manager.statement_store(self._transaction)
        self._writes: dict[int, dict[bytes, tuple[int, bytes, bytes]]] = {}
        self._read_at = 0
        if self.id in node.world.epoch_of:
            raise Violation(f"two transactions have the name {self.id}")
        node.world.epoch_of[self.id] = self.epoch

    @property
    def snapshot(self) -> int:
        return self._read_at or self._store.timestamp

    def _check_server(self) -> None:
        if not self._node.serving.may_serve:
            raise leader_has_changed()

    async def begin_statement(self) -> None:
        await admit(self._node)
        self._read_at = 0
        self._next_statement()

    def _next_statement(self) -> None:
        self._check_server()
        self._manager.check_epoch(self._transaction)
        self._transaction.interrupts.check()
        self._transaction.buffer.command += 1
        self._store = self._manager.statement_store(self._transaction)

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        """Read; without a timestamp that must show what the newest one of the oracle would."""
        transaction, key, world = self._transaction, places[0][1], self._node.world
        if len(places) == 1 and key not in transaction.buffer.writes:
            with contextlib.suppress(NotLocal):
                if transaction.is_snapshot and key > FIRST_TABLE_STORAGE_ID:
                    return [self._store.routed.read_now(key, place_of(key))]
                if key.startswith(LISTS):
                    payload = self._node.router.newest(key, place_of(key))
                    world.paths["read without a timestamp"] += 1
                    self._read_at = world.newest_given
                    return [payload]
        return await self._store.routed.read_keys(_placed(places))

    async def scan(
        self, _group_id: int, start: bytes, end: bytes, limit: int, *, is_current: bool = False
    ) -> list[tuple[bytes, bytes]]:
        if is_current:
            await self.catch_up_in(start)
        store = self._store.current() if is_current else self._store
        scan = store.scan_keys([(start, end)], reverse=False, limit=limit)
        if start.startswith(LISTS) and isinstance(scan, RoutedScan):
            scan.calls.vshards = frozenset((place_of(start),))
        found: list[tuple[bytes, bytes]] = []
        while batch := await scan.next_batch():
            found += batch
        self._node.world.paths["children found"] += is_current and bool(found)
        return found

    async def catch_up_in(self, _key: bytes) -> None:
        """Take the snapshot of a constraint check on the table of a key."""
        await self._store.catch_up()

    async def lock(
        self, places: Sequence[Place], mode: int = ROW_UPDATE
    ) -> list[tuple[int, bytes | None]]:
        placed = _placed(places)
        while left := await self._store.locker.lock_keys(placed, mode):
            await self._store.locker.acquire(left[0][0], mode)
        versions = [self.participants.known[key] for key, _ in placed]
        if self._transaction.is_snapshot and max(versions)[0] > self.snapshot:
            raise SerializationFailure("could not serialize access due to concurrent update")
        return versions

    async def lock_and_give_back(self, place: Place) -> None:
        """Lock a key behind a savepoint, and roll back to that."""
        mark = self._transaction.mark()
        await self.lock([place])
        self._manager.rollback_to(self._transaction, mark, release_locks=True)

    def put(self, place: Place, payload: bytes, _vshard: int) -> None:
        group_id, key = place
        self._writes.setdefault(group_id, {})[key] = place_of(key), key, payload
        self._transaction.buffer.put(key, payload, place_of(key))

    def put_in(self, group_id: int, key: bytes, payload: bytes) -> None:
        """Write to a group without a lock, as a process does that knows of no move (rule 76)."""
        self.participants.writes.setdefault(group_id, {})[key] = place_of(key), key, payload

    async def _commit_unrouted(self) -> None:
        try:
            await self.participants.commit(partial(self._manager.check_epoch, self._transaction))
        except SqlError:
            await self.rollback()
            raise
        await self.rollback()  # The manager has seen no write, and only has to forget it.

    async def rollback(self) -> None:
        self._manager.rollback(self._transaction)

    async def commit(self) -> int:
        if self.participants.writes:
            await self._commit_unrouted()
        else:
            await self._manager.commit(self._transaction, self.catalog_change)
        timestamp = self._node.world.outcomes.get(self.id, 0)
        if self._writes and not timestamp:
            raise Violation(f"transaction {self.id} is said to be committed, and is nowhere")
        return timestamp


def _placed(places: Sequence[Place]) -> list[tuple[bytes, int]]:
    return [(key, place_of(key)) for _, key in places]


class Statements:
    """Begins transactions of one kind at a process."""

    def __init__(
        self, node: DistributedMember, kind: type[KeyedTransaction] = KeyedTransaction
    ) -> None:
        self._node = node
        self._kind = kind
        self.pause = node.router.coordinator.pause

    async def begin(self, level: Level) -> KeyedTransaction:
        await admit(self._node)
        return self._kind(self._node, level)

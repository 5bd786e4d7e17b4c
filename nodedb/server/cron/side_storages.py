"""Clears the side storages that fills have left (PROTOCOL rule 112).

A former storage goes when no snapshot can need it any more, as replaced versions do. An unfinished
one goes when nobody holds the lock under which it was being filled: the change has failed, was
cancelled, or has lost its process. The metadata leader looks for both.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from nodedb.kv.keys import storage_prefix
from nodedb.kv.locks.table import SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import object_resource
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.locking.table_locks import Taken
from sql.catalog.changes import Author, CatalogOverlay
from sql.catalog.derived import derived
from sql.catalog.descriptor import FormerStorage, Table
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import NodeContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.snapshot import CatalogSnapshot

ROUND_SECONDS: Final = 3.0
REWRITTEN_SECONDS: Final = 30
"""AS OF SYSTEM TIME cannot go back past a rewrite, so its former storage need not stay as long."""


def _with_side_storages(catalog: CatalogSnapshot) -> list[Table]:
    return [table for table in catalog.all(Table) if table.former_storages or table.next_storage_id]


class _Unneeded(NamedTuple):
    """The timestamps up to which the two kinds of former storage may go."""

    redistributed: int
    rewritten: int


class SideStorages:
    """The rounds of one process. ``unneeded`` is ``GarbageCollector.unneeded_until``."""

    def __init__(
        self, node: NodeContext, unneeded: Callable[[int, int | None], Awaitable[int]]
    ) -> None:
        self._node = node
        self._unneeded = unneeded

    def run(self) -> None:
        """Begin with the rounds."""
        SupervisedTask(
            self._node.timers,
            "side storages",
            self._round,
            period=ROUND_SECONDS,
            expected=(SqlError, StorageError),
        ).schedule()

    async def _round(self) -> None:
        manager = self._node.transactions
        if not (manager.leader_term and manager.epoch) or self._node.is_draining:
            return
        metadata = self._node.metadata
        tables = derived(metadata.catalog, "with side storages", _with_side_storages)
        former = [each for table in tables for each in table.former_storages]
        until = _Unneeded(
            await self._until([each for each in former if each.rows is None], None),
            await self._until([each for each in former if each.rows], REWRITTEN_SECONDS),
        )
        if due := [table.id for table in tables if self._kept(table, until) != table]:
            await self._clear(due, until)

    async def _until(self, storages: list[FormerStorage], seconds_max: int | None) -> int:
        if not storages:
            return 0
        since = self._node.metadata.changed.storage_since
        until = await self._unneeded(min(since(s.successor_id) for s in storages), seconds_max)
        return min(until, self._node.transactions.oldest_snapshot())

    def _kept(self, table: Table, until: _Unneeded) -> Table:
        since = self._node.metadata.changed.storage_since
        former = tuple(
            each
            for each in table.former_storages
            if since(each.successor_id) > (until.rewritten if each.rows else until.redistributed)
        )
        return replace(table.without_next_storage(), former_storages=former)

    async def _clear(self, table_ids: list[int], until: _Unneeded) -> None:
        node, manager = self._node, self._node.transactions
        transaction = manager.begin(node.sessions.take_process_id(), Interrupts())
        try:
            locked = [each for each in table_ids if await self._try_lock(transaction, each)]
            if locked:
                await manager.catch_up(transaction.interrupts)
            overlay = CatalogOverlay(node.metadata.catalog)
            for table in filter(None, map(overlay.base.table, locked)):
                if (kept := self._kept(table, until)) != table:
                    overlay.put(kept)
                    gone = set(table.side_storage_ids) - set(kept.side_storage_ids)
                    transaction.buffer.cleared += map(storage_prefix, sorted(gone))
            overlay.statements.append("VACUUM")
            changes = overlay.changes(Author(committed_at=sql_timestamp(node.clock.wall_us())))
            if changes is None:
                await manager.commit(transaction)
                return
            await manager.commit(transaction, lambda: changes.encode(manager.recent_timestamp()))
        except BaseException:
            manager.rollback(transaction)
            raise

    async def _try_lock(self, transaction: Transaction, table_id: int) -> bool:
        take = self._node.transactions.table_locks.take
        for resource in (table_id, object_resource(table_id)):
            if await take(transaction, resource, SHARE_UPDATE_EXCLUSIVE, waits=False) is Taken.NOT:
                return False
        return True

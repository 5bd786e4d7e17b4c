"""Moments at which no catalog change is half committed, for those who copy a whole database."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand, NotifyingChange
from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.txn.global_locks.message import CATALOG_COMMIT

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction


class DdlExclusion(ABC):
    """Keeps the DDL of other transactions out for a moment."""

    @abstractmethod
    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Find a moment at which no catalog change is half committed; None means try again.

        The moment lasts for this event-loop iteration or, with global locks, until the caller
        releases ``CATALOG_COMMIT``. Returns its timestamp, or 0 if there is none to be had.
        """

    @abstractmethod
    async def quiet_timestamp(self, transaction: Transaction, interrupts: Interrupts) -> int | None:
        """Return a timestamp of now that no half committed DDL spans; None means try again."""

    @abstractmethod
    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Wait until the next snapshot has the rows and the catalog of one moment."""


class StandaloneDdlExclusion(DdlExclusion):
    """A moment is an event-loop iteration without a catalog change in flight."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Also take the moment's timestamp, unless the disk is too full to hand one out."""
        del transaction
        manager = self._manager
        in_flight = manager.replicator.in_flight(METADATA_GROUP)
        if any(isinstance(value, (CatalogCommand, NotifyingChange)) for value in in_flight):
            return None
        return manager.timestamps.sample() or (0 if manager.timestamps.is_disk_full else None)

    async def quiet_timestamp(self, transaction: Transaction, interrupts: Interrupts) -> int | None:
        """Return the timestamp of ``exclude_ddl``."""
        del interrupts
        now = await self.exclude_ddl(transaction)
        # A full disk gives no timestamp, and to read on is what frees space.
        return self._manager.group.last_timestamp if now == 0 else now

    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Do nothing, because one batch of the log has both."""


class DistributedDdlExclusion(DdlExclusion):
    """A moment lasts while the caller holds the global lock ``CATALOG_COMMIT``."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self._manager = router.running

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Take ``CATALOG_COMMIT`` in a shared mode."""
        await self._manager.table_locks.take(transaction, CATALOG_COMMIT, ACCESS_SHARE)
        return 0

    async def quiet_timestamp(self, transaction: Transaction, interrupts: Interrupts) -> int | None:
        """Take the timestamp while no process can commit a catalog change. Raises 40001."""
        await self.wait_for_ddl(transaction, interrupts)
        self._manager.check_epoch(transaction)
        return self._router.batches.recent

    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Catch up while no process can commit a catalog change."""
        await self.exclude_ddl(transaction)
        await self._router.batches.catch_up(interrupts)
        self._manager.table_locks.release(transaction, CATALOG_COMMIT, ACCESS_SHARE)

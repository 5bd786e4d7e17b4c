"""How a transaction commits: by one batch of this process's log, or in its participants."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

from nodedb.txn.commit import log_commit
from nodedb.txn.sharding import routed_commit

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction


class Committer(ABC):
    """Makes a transaction durable and visible."""

    @abstractmethod
    async def prepare_commit(self, transaction: Transaction) -> None:
        """Do what a long transaction needs before its commit. Raises OutOfMemory (53200)."""

    @abstractmethod
    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Begin to commit a short transaction that has only written or locked rows."""

    @abstractmethod
    async def commit(self, transaction: Transaction) -> None:
        """Commit a transaction of any length that does not change the catalog."""

    @abstractmethod
    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Commit a catalog change and the transaction's rows atomically.

        Returns the change's index in the metadata log, or 0 if there was nothing to change.
        """

    @abstractmethod
    def keep_table_locks(self, transaction: Transaction, until: int) -> None:
        """Keep the table locks of a commit of unknown outcome until a timestamp has passed."""

    @abstractmethod
    def note_moves(self, transaction: Transaction) -> None:
        """Record the new keys of a commit's rows, before their waiters are granted the locks."""


class StandaloneCommitter(Committer):
    """One flush of the log commits entries of both groups atomically."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self._group = manager.group

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Encode the writes of a long transaction."""
        await log_commit.encode_long_writes(self._manager, transaction)

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Propose the rows as one log entry."""
        return log_commit.commit_rows(self._manager, transaction)

    async def commit(self, transaction: Transaction) -> None:
        """Commit the rows in one batch of the log, after their chunks if they are long."""
        await log_commit.commit_standalone(self._manager, transaction, None)

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Put the catalog change into the same batch of the log as the rows."""
        return await log_commit.commit_standalone(self._manager, transaction, catalog_change)

    def keep_table_locks(self, transaction: Transaction, until: int) -> None:
        """Do nothing, because no other process could still commit it."""

    def note_moves(self, transaction: Transaction) -> None:
        """Remember the new keys in this process."""
        manager, moves = self._manager, transaction.buffer.moves
        timestamp = max(self._group.newest_version(move.key)[0] for move in moves)
        manager.moves.record(moves, timestamp, manager.oldest_snapshot())
        moves.clear()


class DistributedCommitter(Committer):
    """``nodedb.txn.sharding.routed_commit`` chooses the way."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self._manager = router.running

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Check that there is enough memory for the requests to the groups."""
        routed_commit.ensure_memory(self._router, transaction)

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Begin the commit in the groups, without a coroutine where possible."""
        return routed_commit.commit_rows(self._router, transaction)

    async def commit(self, transaction: Transaction) -> None:
        """Commit in all participants."""
        await routed_commit.commit(self._router, transaction, None)

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Hand the writes to their groups, and go on with ``decide_ddl``."""
        return await routed_commit.commit(self._router, transaction, catalog_change)

    def keep_table_locks(self, transaction: Transaction, until: int) -> None:
        """Keep the tables unchanged while the commit may still get a timestamp (rule 85)."""
        self._router.coordinator.later(self._keep_table_locks(transaction, until))

    def note_moves(self, transaction: Transaction) -> None:
        """Do nothing, because the leaders were told before the commit."""

    async def _keep_table_locks(self, transaction: Transaction, until: int) -> None:
        held, transaction.held = transaction.held, []
        try:
            with self._manager.ids.in_doubt(transaction):
                await self._router.coordinator.until_past(until)
        finally:
            transaction.held = held
            self._manager.table_locks.release_all(transaction)

"""What happens to a transaction's locks, in this process and at the leaders of groups.

``nodedb.txn.locking.table_locks`` grants table locks under both kinds of coordination.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING

from nodedb.runtime.errors import DamagedValue
from nodedb.txn.liveness.calls import started
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks

if TYPE_CHECKING:
    from collections.abc import Hashable, Sequence

    from nodedb.kv.locks.table import LockTable
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction


class Locks(ABC):
    """Releases and inspects locks."""

    @abstractmethod
    def has_row(self, key: bytes) -> bool:
        """Tell whether a key that a transaction has locked belongs to a committed row."""

    @abstractmethod
    def leader_lock_tables(self) -> list[LockTable]:
        """Return the lock tables that the group leaders in this process have of their own."""

    @abstractmethod
    async def waiting_for(self, holder: int, among: set[int], interrupts: Interrupts) -> set[int]:
        """Return those of some sessions that wait for one, directly or behind others."""

    @abstractmethod
    async def confirm_locks(self, transaction: Transaction) -> None:
        """Raise 40001 if a row lock that another process keeps for it has been lost."""

    @abstractmethod
    def release_elsewhere(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release in other processes the locks that a rollback to a savepoint has released here."""

    @abstractmethod
    def restart(self, transaction: Transaction) -> None:
        """Reset a transaction's state in the data groups before its statement is restarted."""

    @abstractmethod
    def let_go(self, transaction: Transaction) -> None:
        """Release all locks of a transaction that has lost some of them and will be restarted."""

    @abstractmethod
    def end(self, transaction: Transaction) -> None:
        """Release the locks of a transaction that has committed or rolled back."""


class StandaloneLocks(Locks):
    """All locks are in this process's lock table."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self._group = manager.group

    def has_row(self, key: bytes) -> bool:
        """Look the key up. A damaged row counts as there, so that a wait for it can be shown."""
        try:
            return self._group.newest(key) is not None
        except DamagedValue:
            return True

    def leader_lock_tables(self) -> list[LockTable]:
        """Return none."""
        return []

    async def waiting_for(self, holder: int, among: set[int], interrupts: Interrupts) -> set[int]:
        """Look at this process's waits."""
        del interrupts
        return {each for each in among if self._manager.locks.waits_for(str(each), str(holder))}

    async def confirm_locks(self, transaction: Transaction) -> None:
        """Do nothing, because no lock is ever lost."""

    def release_elsewhere(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Do nothing."""

    def restart(self, transaction: Transaction) -> None:
        """Do nothing."""

    def let_go(self, transaction: Transaction) -> None:
        """Do nothing, because no lock is ever lost."""

    def end(self, transaction: Transaction) -> None:
        """Release them in the lock table."""
        self._manager.locks.release_all(transaction)


class DistributedLocks(Locks):
    """A row is locked only at its group's leader, and a strong table lock at the lock server."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self._manager = router.running

    def has_row(self, key: bytes) -> bool:
        """Return False, because this process's own lock table has no rows."""
        del key
        return False

    def leader_lock_tables(self) -> list[LockTable]:
        """Return the lock table of each group that this process may lead."""
        return [leader.state.locks for leader in self._router.local.leaders.values()]

    async def waiting_for(self, holder: int, among: set[int], interrupts: Interrupts) -> set[int]:
        """Look at the waits of all processes."""
        asked = started(self._manager.lock_waits.who_waits_for(holder))
        return among & await interrupts.wait(asked)

    async def confirm_locks(self, transaction: Transaction) -> None:
        """Ask the leaders whether its lock leases still hold."""
        participants = transaction.participants
        if participants is not None and participants.epoch:
            await LeaderLocks(self._router, transaction, participants).confirm()

    def release_elsewhere(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release row locks at the leaders, and table locks at the global lock server."""
        if transaction.participants is not None:
            transaction.participants.give_back(released)
        self._manager.table_locks.follow(transaction)

    def restart(self, transaction: Transaction) -> None:
        """Forget the read sets. The transaction keeps its locks at the leaders."""
        if transaction.participants is not None:
            transaction.participants.reads.clear()
            transaction.participants.is_overtaken = False

    def let_go(self, transaction: Transaction) -> None:
        """Release the row locks at the leaders and all table locks."""
        self._router.leave(transaction)
        self._manager.table_locks.release_all(transaction)

    def end(self, transaction: Transaction) -> None:
        """Release the locks in this process, and tell the global lock server."""
        manager = self._manager
        manager.locks.release_all(transaction)
        manager.table_locks.follow(transaction)

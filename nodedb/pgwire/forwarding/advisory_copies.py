"""Holds a forwarded block's advisory locks at its gateway too (PROTOCOL rule 206).

A client takes an advisory lock as proof that nobody else acts, so a block may run again only if its
locks were never free. The upstream's locks end with its epoch. The gateway therefore takes each of
them a second time, which a session always can, and its client does not wait for that.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.locking.table_locks import Taken
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction

COPIES_MAX: Final = 64
AdvisoryLock = tuple[Any, int]
"""A resource and a mode."""


class AdvisoryCopies:
    """The copies of one session's locks. Each has an owner of its own."""

    def __init__(self, session: SessionContext) -> None:
        self.owners: dict[AdvisoryLock, Transaction] = {}
        self._session = session
        self._manager = session.node.transactions
        self._unproven: set[AdvisoryLock] = set()

    @property
    def are_unbroken(self) -> bool:
        """Tell whether each lock was taken while the upstream had it, and is held still."""
        epoch = self._manager.epoch
        return not self._unproven and all(each.epoch == epoch for each in self.owners.values())

    def follow(self, locks: Sequence[AdvisoryLock], link: ForwardingLink, epoch: int) -> None:
        """Hold those locks that an upstream has in its epoch, and no others."""
        for lock in [each for each in self.owners if each not in locks]:
            self._release(lock)
        for lock in locks:
            if lock not in self.owners:
                self.owners[lock] = self._manager.begin(self._session.process_id, Interrupts())
                self._unproven.add(lock)
                in_background(self._manager.timers, "advisory locks", self._take(lock, link, epoch))

    def release_all(self) -> None:
        """Give all of them back."""
        for lock in list(self.owners):
            self._release(lock)

    async def _take(self, lock: AdvisoryLock, link: ForwardingLink, epoch: int) -> None:
        owner, liveness = self.owners[lock], self._session.node.liveness
        assert liveness is not None
        with suppress(SqlError):
            taken = await self._manager.table_locks.take(owner, *lock, waits=False)
            if self.owners.get(lock) is not owner:
                self._manager.rollback(owner)
            elif taken is not Taken.NOT and not (link.is_over or liveness.has_ended(epoch)):
                self._unproven.discard(lock)

    def _release(self, lock: AdvisoryLock) -> None:
        owner = self.owners.pop(lock)
        self._unproven.discard(lock)
        owner.interrupts.interrupt(LeaderChanged())  # That withdraws a request.
        owner.is_active = False  # No client's transaction is rolled back.
        self._manager.rollback(owner)

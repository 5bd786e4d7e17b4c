"""Carries the locks of a block that has only read so far to its executor (PROTOCOL rule 166).

They are ACCESS SHARE locks, which each process grants by itself. The gateway keeps them until the
first batch is answered, so DDL always finds them in one of the two processes. An executor at which
DDL is waiting for such a table refuses the batch, and the block goes on at its gateway.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction


class CarriedLocks:
    """Holds them at the gateway, while the block is on its way."""

    def __init__(self, session: SessionContext, relations: tuple[int, ...]) -> None:
        self._session = session
        self._relations = relations
        self._holder = session.node.transactions.begin(session.process_id, Interrupts())
        _impose(session, self._holder, relations)

    def give_back(self) -> None:
        """Give them to the block, which is here again. Raises 40001 if they have lapsed."""
        session, holder = self._session, self._holder
        if holder.has_lost_locks or holder.epoch != session.node.transactions.epoch:
            raise LeaderChanged
        _impose(session, session.block.transaction, self._relations)

    def release(self) -> None:
        """Stop holding them."""
        self._holder.is_active = False  # No client's transaction is rolled back.
        self._session.node.transactions.rollback(self._holder)


def take_over(session: SessionContext, relations: tuple[int, ...]) -> bool:
    """Take them for the block that an executor has adopted; False if one is not free."""
    locks = session.node.transactions.locks
    if not all(locks.is_free(each, ACCESS_SHARE) for each in relations):
        return False
    _impose(session, session.block.transaction, relations)
    return True


def _impose(session: SessionContext, owner: Transaction | None, relations: tuple[int, ...]) -> None:
    assert owner is not None
    for each in relations:
        session.node.transactions.locks.impose(owner, each, ACCESS_SHARE)

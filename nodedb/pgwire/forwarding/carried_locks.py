"""Carries a block that has only read so far to its upstream (PROTOCOL rules 166, 197).

Its locks are ACCESS SHARE locks, which each process grants by itself. The gateway keeps them until
the first batch is answered, so DDL always finds them in one of the two processes. Savepoints, a
snapshot and read sets travel with the locks. An upstream that cannot take all that over refuses the
batch, and the block goes on at its gateway.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.kv.recent_writes import ReadSet
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.peers.message import BlockSnapshot, BlockState
    from nodedb.txn.transaction import Transaction
    from sql.catalog.snapshot import CatalogSnapshot


def is_needed_by(block: BlockState) -> bool:
    """Tell whether a block has more than ``TransactionBlock.adopt`` gives it."""
    return bool(block.relations or block.savepoints or block.snapshot)


class CarriedLocks:
    """Holds them at the gateway, while the block is on its way."""

    def __init__(self, session: SessionContext, block: BlockState) -> None:
        self._session = session
        self._block = block
        self._catalog = session.node.metadata.catalog
        self._holder = session.node.transactions.begin(session.process_id, Interrupts())
        _impose(session, self._holder, block.relations)

    def give_back(self) -> None:
        """Give them to the block, which is here again. Raises 40001 if they have lapsed."""
        session, holder = self._session, self._holder
        has_lapsed = holder.has_lost_locks or holder.epoch != session.node.transactions.epoch
        if has_lapsed or not _go_on(session, self._block, self._catalog):
            session.block.is_lost = True  # So are its savepoints.
            raise LeaderChanged

    def release(self) -> None:
        """Stop holding them."""
        self._holder.is_active = False  # No client's transaction is rolled back.
        self._session.node.transactions.rollback(self._holder)


def take_over(session: SessionContext, block: BlockState) -> bool:
    """Take them for the block that an upstream has adopted. False: it has to refuse the block."""
    if not is_needed_by(block):
        return True
    locks, catalog = session.node.transactions.locks, session.node.metadata.catalog
    return (
        all(locks.is_free(each, ACCESS_SHARE) for each in block.relations)
        and (block.snapshot is None or block.snapshot.schema_version == catalog.schema_version)
        and _go_on(session, block, catalog)
    )


def _go_on(session: SessionContext, block: BlockState, catalog: CatalogSnapshot) -> bool:
    if block.snapshot is not None and not _read_at(session, block.snapshot, catalog):
        return False
    _impose(session, session.block.transaction, block.relations)
    session.block.adopt_savepoints(block.savepoints or ())
    return True


def _read_at(session: SessionContext, snapshot: BlockSnapshot, catalog: CatalogSnapshot) -> bool:
    """Give the adopted block its snapshot. False: this process has no name for the transaction."""
    transaction = session.block.transaction
    assert transaction is not None
    transaction.snapshot = snapshot.timestamp
    transaction.catalog = session.block.first_catalog = catalog
    session.node.transactions.statement_store(transaction)
    participants = transaction.participants
    assert participants is not None
    participants.coordinator.newest.observe(snapshot.timestamp)
    for group_id, keys, ranges in snapshot.reads:
        participants.reads[group_id] = ReadSet.of(keys, ranges)
    return participants.id != 0


def _impose(session: SessionContext, owner: Transaction | None, relations: tuple[int, ...]) -> None:
    assert owner is not None
    for each in relations:
        session.node.transactions.locks.impose(owner, each, ACCESS_SHARE)

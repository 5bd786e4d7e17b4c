"""Transaction ids, and when a transaction counts as one that has written."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.held import has_rows

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


def has_transaction_id(session: SessionContext) -> bool:
    """Tell whether PostgreSQL would have given the session's transaction an id.

    It does with the first row that is written or locked, or awaited for that, and with the first
    change of a catalog.
    """
    block = session.block
    transaction = block.transaction
    if transaction is None or not transaction.is_active:
        # One whose commit is under way still has its id.
        return transaction is not None and bool(
            transaction.buffer.writes or transaction.buffer.encoded_writes.slices
        )
    return bool(
        transaction.buffer.writes
        or transaction.buffer.cleared
        or transaction.number
        or (block.overlay is not None and block.overlay.is_changed)
        or (
            transaction.waiting is not None and isinstance(transaction.waiting.lock.resource, bytes)
        )
        or (transaction.participants is not None and transaction.participants.wait is not None)
        or has_rows(transaction.held)
    )

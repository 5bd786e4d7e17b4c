"""Transaction ids, and when a transaction counts as one that has written.

Limits and differences: Transaction numbers

* Numbers grow in the order in which transactions begin. A snapshot lists all that are running, also
  those that only read.
* ``pg_xact_status`` knows the last 100,000 transactions that have asked for their number since the
  process started; of others it says NULL.
* With several data groups, numbers have an order only among the clients of one process, and
  ``pg_current_snapshot()`` is refused (0A000). So is the status of a number that neither this
  process nor the one that gave it remembers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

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
        return transaction is not None and bool(transaction.writes or transaction.encoded)
    return bool(
        transaction.writes
        or transaction.cleared
        or session.numbered_transaction == transaction.id
        or (block.overlay is not None and block.overlay.is_changed)
        or (
            transaction.waiting is not None and isinstance(transaction.waiting.lock.resource, bytes)
        )
        or (transaction.participants is not None and transaction.participants.wait is not None)
        or any(isinstance(resource, bytes) for resource in transaction.held)
    )

"""``pg_current_snapshot()`` and ``pg_xact_status``, for the transactions of all processes.

``nodedb.txn.transaction_outcomes`` answers both from stored rows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.context.attachments import TRANSACTION, Attachment

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


class _ShownSnapshot(Attachment):
    """The last ``pg_current_snapshot()``, and the transaction and timestamp that it was for."""

    lifetime = TRANSACTION
    key, text = (0, 0), ""


async def current_snapshot(session: SessionContext, timestamp: int) -> str:
    """Return the ``pg_snapshot`` of a statement that reads at a timestamp."""
    node, own = session.node, session.block.ensure_transaction(session.query_start)
    shown = session.block.attached.ensure(_ShownSnapshot)
    if not own.is_snapshot or shown.key != (own.id, timestamp):
        parts = await node.outcomes.snapshot(own, timestamp)
        shown.key, shown.text = (own.id, timestamp), parts.text()
    return shown.text


async def transaction_status(session: SessionContext, number: int) -> str | None:
    """Return a transaction's status, or None if its outcome is unknown. Errors: 22023, 0A000."""
    return await session.node.outcomes.status(number, session.interrupts)

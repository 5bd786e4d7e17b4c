"""Holds a statement back until its node may serve rows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers.retry import budget_seconds

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


async def wait_until_served(session: SessionContext) -> None:
    """Return in an event-loop iteration in which this node may serve rows.

    Raises LeaderChanged (40001) when the running transaction's leader is no more, and
    CannotConnectNow (57P03) when that stays unknown for too long.
    """
    if session.block.is_placed:
        return
    forwarding = session.node.forwarding
    while not session.leadership.may_serve:
        transaction, manager = session.block.transaction, session.node.transactions
        is_over = not manager.epoch or (transaction and transaction.epoch != manager.epoch)
        if is_over and transaction not in manager.spared:
            raise LeaderChanged
        assert forwarding is not None, "a standalone node may always serve"
        await forwarding.retry.until_served(
            budget_seconds(session.settings.statement_timeout_ms), session.interrupts
        )

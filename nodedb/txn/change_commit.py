"""The commit of a change of the catalog, where rows are in several data groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.command import CatalogChangeWithRows, CatalogCommand, Command

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.participants import Participants
    from nodedb.txn.router import Router
    from nodedb.txn.transaction import Transaction


async def commit_change(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None]
) -> int:
    """Commit a catalog change, and the rows that come with it; returns its index."""
    participants = transaction.participants if transaction.writes else None
    if router.running.is_distributed:
        assert router.decisions.ordered is not None
        index = await router.decisions.ordered.commit(transaction, participants, catalog_change)
    else:
        index = await _commit_as_only_coordinator(router, transaction, participants, catalog_change)
    if participants is None:
        router.leave(transaction)
    return index


async def _commit_as_only_coordinator(
    router: Router,
    transaction: Transaction,
    participants: Participants | None,
    catalog_change: Callable[[], bytes | None],
) -> int:
    running = router.running
    committed_at = 0

    def make(timestamp: int) -> Command:
        nonlocal committed_at
        committed_at = timestamp
        running.check_epoch(transaction)
        change = catalog_change()
        assert change is not None, "there was something to change a moment ago"
        if participants is None:
            return CatalogCommand(change, running.fence)
        return CatalogChangeWithRows(change, running.fence, participants.id, timestamp)

    await router.gateway_transactions.block(transaction)
    running.change_count += 1
    try:
        index = await router.decisions.decide_with(participants, make)
    finally:
        running.change_count -= 1
    running.note_moves(transaction, committed_at)
    return index

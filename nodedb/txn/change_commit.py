"""The commit of a change of the catalog, where rows are in several data groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.command import CatalogChangeWithRows, CatalogCommand, Command

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.participants import Part
    from nodedb.txn.router import Router
    from nodedb.txn.transaction import Transaction


async def commit_change(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None]
) -> int:
    """Commit a catalog change, and the rows that come with it; returns its index."""
    part = transaction.part if transaction.writes else None
    if router.running.has_lives:
        assert router.decisions.ordered is not None
        index = await router.decisions.ordered.commit(transaction, part, catalog_change)
    else:
        index = await _commit_as_only_coordinator(router, transaction, part, catalog_change)
    if part is None:
        router.leave(transaction)
    return index


async def _commit_as_only_coordinator(
    router: Router,
    transaction: Transaction,
    part: Part | None,
    catalog_change: Callable[[], bytes | None],
) -> int:
    running = router.running
    committed_at = 0

    def make(timestamp: int) -> Command:
        nonlocal committed_at
        committed_at = timestamp
        running.check_life(transaction)
        change = catalog_change()
        assert change is not None, "there was something to change a moment ago"
        if part is None:
            return CatalogCommand(change, running.fence)
        return CatalogChangeWithRows(change, running.fence, part.id, timestamp)

    await router.gateway_transactions.bar(transaction)
    running.change_count += 1
    try:
        index = await router.decisions.decide_with(part, make)
    finally:
        running.change_count -= 1
    running.note_moves(transaction, committed_at)
    return index

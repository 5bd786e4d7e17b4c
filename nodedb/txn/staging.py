"""A long commit of a node by itself puts its rows in place first, and decides then (ADR 0096).

Until the decision it can be cancelled, and others commit: with timestamps that were kept free below
its own (``nodedb.txn.timestamp_gaps``). What is in the engine meanwhile says
``nodedb.kv.staged_rows``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.waiter import Runner
from nodedb.txn.prepared_rows import drop, note_dropped

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

STAGED_WRITES_MIN: Final = 32_768
"""Fewer are applied in about a tenth of a second."""
RETRY_SECONDS: Final = 0.002
COMMIT_BYTES: Final = 4 << 20
"""Of the engine, while a start takes rows back."""


def is_to_be_staged(running: RunningTransactions, transaction: Transaction) -> bool:
    """Tell whether a transaction that ``prepare_commit`` has seen is worth it, and may.

    Not while there is a journal: its readers take timestamps for the times of commits.
    """
    return sum(transaction.encoded_counts) >= STAGED_WRITES_MIN and not running.group.journal.is_on


async def stage(running: RunningTransactions, transaction: Transaction, name: int) -> None:
    """Put the rows of a transaction's pieces in place. Raises QueryCanceled (57014)."""
    staged, gaps = running.group.staged, running.timestamps.gaps
    while (staged.timestamp or gaps.owner) and not running.replicator.applier.is_stopped:
        await running.pause(RETRY_SECONDS)
        transaction.check_cancel()
    if running.group.journal.is_on or running.replicator.applier.is_stopped:
        return
    gaps.forget_below(running.group.watermark)
    timestamp = running.timestamps.open_gap(name)
    await _run(running, staged.stage(name, timestamp), transaction.check_cancel)


def abandon(running: RunningTransactions, name: int) -> None:
    """Take back the rows of a transaction without a decision, and its pieces; returns at once."""

    async def take_back() -> None:
        if running.group.staged.transaction_id == name:
            await _run(running, running.group.staged.unstage(), lambda: None)
        running.timestamps.close_gap(name)
        drop(running, name)  # Behind a decision it changes nothing.

    Runner(take_back(), note_dropped).step()


def unstage_left_over(running: RunningTransactions) -> None:
    """Take back the rows of a commit that the node did not live to decide."""
    uncommitted = 0
    for byte_count in running.group.staged.unstage():
        uncommitted += byte_count
        if uncommitted >= COMMIT_BYTES or not running.group.staged.timestamp:
            uncommitted = 0
            running.replicator.note_local_change(0)
            running.replicator.commit()
            if running.replicator.applier.is_stopped:
                return


async def _run(
    running: RunningTransactions, steps: Iterator[int], check: Callable[[], None]
) -> None:
    """Take a step in each turn in which the engine has room for it."""
    applier = running.replicator.applier
    while not applier.is_stopped:
        if not applier.has_free_space:
            await running.pause(RETRY_SECONDS)
        elif applier.change_locally(steps):
            await running.give_way()
        else:
            return
        check()

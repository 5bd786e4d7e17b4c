"""A long commit of a standalone node puts its rows in place first, and decides then (ADR 0096).

Until the decision it can be cancelled, and other transactions can commit. They get timestamps that
were kept free below its own (``nodedb.txn.timestamp_gaps``). ``nodedb.kv.staged_rows`` describes
what the storage engine holds meanwhile.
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
"""The size of the storage engine's transactions while a starting node removes staged rows."""


def is_to_be_staged(running: RunningTransactions, transaction: Transaction) -> bool:
    """Tell whether a transaction that ``prepare_commit`` has encoded should be staged.

    It is not while there is a journal, whose readers take timestamps for the times of commits.
    """
    return sum(transaction.encoded_counts) >= STAGED_WRITES_MIN and not running.group.journal.is_on


async def stage(running: RunningTransactions, transaction: Transaction, name: int) -> None:
    """Put the rows of a transaction's chunks in place. Raises QueryCanceled (57014)."""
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
    """Remove an undecided transaction's staged rows and chunks, in the background."""

    async def take_back() -> None:
        if running.group.staged.transaction_id == name:
            await _run(running, running.group.staged.unstage(), lambda: None)
        running.timestamps.close_gap(name)
        drop(running, name)  # Behind a decision it changes nothing.

    Runner(take_back(), note_dropped).step()


def unstage_left_over(running: RunningTransactions) -> None:
    """Remove the staged rows of a commit that was undecided when the node stopped."""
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
    """Take one step in each iteration in which the storage engine has space for it."""
    applier = running.replicator.applier
    while not applier.is_stopped:
        if not applier.has_free_space:
            await running.pause(RETRY_SECONDS)
        elif applier.change_locally(steps):
            await running.give_way()
        else:
            return
        check()

"""Where one log orders all commits, a long one puts its rows in place before it decides (ADR 0096).

Until the decision it can be cancelled, and other transactions can commit. They get timestamps that
were kept free below its own (``nodedb.txn.snapshots.timestamp_gaps``).
``nodedb.kv.transactions.staged_rows`` describes what the storage engine holds meanwhile.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.txn.snapshots.timestamps import leader_has_changed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

STAGED_WRITES_MIN: Final = 32_768
"""Fewer are applied in about a tenth of a second."""
RETRY_SECONDS: Final = 0.002
COMMIT_BYTES: Final = 4 << 20
"""The size of the storage engine's transactions while a starting node removes staged rows."""


def is_to_be_staged(running: RunningTransactions, buffer: WriteBuffer) -> bool:
    """Tell whether a transaction that ``prepare_commit`` has encoded should be staged.

    It is not while there is a journal, whose readers take timestamps for the times of commits.
    """
    is_large = sum(buffer.encoded_writes.counts) >= STAGED_WRITES_MIN
    return is_large and not running.group.journal.is_on


async def stage(running: RunningTransactions, transaction: Transaction, name: int) -> None:
    """Put the rows of a transaction's chunks in place. Raises 40001 or 57014."""

    def check() -> None:
        running.check_epoch(transaction)
        transaction.check_cancel()

    staged, gaps = running.group.staged, running.timestamps.gaps
    while (staged.timestamp or gaps.owner) and not running.replicator.applier.is_stopped:
        await running.pause(RETRY_SECONDS)
        check()
    if running.group.journal.is_on or running.replicator.applier.is_stopped:
        return
    gaps.forget_below(running.group.watermark)
    timestamp = running.timestamps.open_gap(name)
    await _run(running, staged.stage(name, timestamp), check)


async def take_back(running: RunningTransactions, name: int) -> None:
    """Remove an undecided transaction's staged rows and end its gap. 40001 if the term ends."""
    leader_term = running.leader_term

    def check() -> None:
        if running.leader_term != leader_term:
            raise leader_has_changed()

    if running.group.staged.transaction_id == name:
        await _run(running, running.group.staged.unstage(), check)
    if running.timestamps.gaps.owner == name:
        running.timestamps.close_gap(name)


def unstage_left_over(running: RunningTransactions) -> None:
    """Remove the staged rows of a commit that was undecided when the node stopped."""
    uncommitted = 0
    for byte_count in running.group.staged.unstage():
        if fetch := running.group.cold.take_awaited():
            fetch.block()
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
            fetch = running.group.cold.take_awaited()
            await (running.give_way() if fetch is None else fetch.wait())
        else:
            return
        check()

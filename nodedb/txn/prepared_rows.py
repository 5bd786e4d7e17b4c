"""Commits of a cluster that take several entries of the data group's log.

What a transaction does to rows is first kept aside there, durable and invisible, and a last entry
makes it visible. Two kinds of transactions need that:

* Those that change the catalog too: the metadata group decides between (``catalog_commit``).
* Those that have written more than ``LONG_BYTES``: an entry goes to each peer as one message, and
  what is behind it waits. Their rows come in pieces; the last entry is the decision.

A new leader drops what its predecessors left without a decision (``catalog_commit``). A node by
itself has long transactions come in pieces too (``log_commit``), and drops them when it starts.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.log_commands import (
    ClearStorage,
    Completed,
    FinishPrepared,
    PreparedRows,
    RowsChunk,
    RowWrites,
    encode_log_command,
    encode_long,
)
from nodedb.runtime.waiter import Runner
from nodedb.txn.timestamps import leader_has_changed
from sql.errors import DiskFull, SerializationFailure, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

LONG_BYTES: Final = 4 << 20
"""An entry is copied and checksummed for the log in one turn, and other commits wait for it."""
CHUNK_BYTES: Final = 1 << 20
RETRY_SECONDS: Final = 0.2
_ID_BITS: Final = 40


def name_of(manager: RunningTransactions, transaction: Transaction) -> int:
    """Return the transaction's name in the log, which no leader gives twice."""
    return manager.leader_term << _ID_BITS | transaction.id


def is_long(transaction: Transaction) -> bool:
    """Tell whether a transaction that ``prepare_commit`` has seen comes in pieces."""
    return sum(map(len, transaction.encoded)) > LONG_BYTES


async def prepare(
    manager: RunningTransactions, transaction: Transaction, transaction_id: int
) -> None:
    """Keep aside what a transaction does to rows.

    Raises 40001, 53100 and 57014: then nothing comes of it.
    """
    leader_term = manager.leader_term
    try:
        if is_long(transaction):
            await send_chunks(manager, transaction, transaction_id)
        await propose(manager, PreparedRows(transaction_id, tuple(_commands(transaction))))
    except StatementCompletionUnknown as error:
        # Whatever becomes of it: without a decision, which nobody asks for, it is dropped.
        raise leader_has_changed() from error
    except BaseException:
        if manager.leader_term == leader_term and transaction_id in manager.group.chunks.counts:
            drop(manager, transaction_id)
        raise


async def send_chunks(
    manager: RunningTransactions, transaction: Transaction, transaction_id: int
) -> None:
    """Send the encoded rows, one piece after the other; they leave the buffer as they go."""
    encoded, transaction.encoded = transaction.encoded, []
    encoded.reverse()
    first = 0
    while encoded:
        slices: list[bytes] = []
        byte_count = 0
        while encoded and byte_count < CHUNK_BYTES:
            slices.append(encoded.pop())
            byte_count += len(slices[-1])
        await propose(manager, RowsChunk(transaction_id, first, tuple(slices)))
        manager.check_epoch(transaction)  # A later one has dropped what was there.
        transaction.check_cancel()
        first += len(slices)


async def commit_in_chunks(manager: RunningTransactions, transaction: Transaction) -> None:
    """Commit rows that are too many for one entry.

    Raises 40001, 53100 and 57014 when surely nothing is committed, 40003 when nobody knows.
    """
    manager.validate(transaction)
    leader_term = manager.leader_term
    transaction_id = name_of(manager, transaction)
    await prepare(manager, transaction, transaction_id)
    try:
        # One step from here to the proposal: nobody else commits between.
        manager.check_epoch(transaction)
        manager.validate(transaction)
        await propose(
            manager, FinishPrepared(transaction_id, manager.timestamp_of_long(transaction))
        )
    except (DiskFull, SerializationFailure):
        if manager.leader_term == leader_term:
            drop(manager, transaction_id)
        raise


def _commands(transaction: Transaction) -> Iterable[bytes]:
    """Encode what a transaction does to rows, without a timestamp."""
    if transaction.encoded:
        counts, parts = transaction.encoded_counts, transaction.encoded
        yield encode_long(0, transaction.id, counts, parts)
    elif transaction.writes:
        writes = [
            (vshard, key, payload) for key, (_, payload, vshard, _) in transaction.writes.items()
        ]
        yield encode_log_command(RowWrites(0, transaction.id, writes))
    if transaction.cleared:
        yield encode_log_command(ClearStorage(tuple(transaction.cleared)))
    if transaction.completion is not None:
        yield encode_log_command(Completed(*transaction.completion, b""))


async def propose(
    manager: RunningTransactions, command: PreparedRows | RowsChunk | FinishPrepared
) -> None:
    """Have an entry in the log of the data group, and applied."""
    payload = encode_log_command(command)
    await manager.replicator.propose(manager.group.group_id, payload, command)


def drop(manager: RunningTransactions, transaction_id: int) -> None:
    """Forget prepared rows without a decision, however long the disk is full; returns at once."""
    leader_term = manager.leader_term

    async def until_done() -> None:
        while manager.leader_term == leader_term:
            try:
                await propose(manager, FinishPrepared(transaction_id, 0))
            except DiskFull:
                await manager.pause(RETRY_SECONDS)
            else:
                return

    Runner(until_done(), note_dropped).step()


def drop_left_over(manager: RunningTransactions) -> None:
    """Forget the pieces of commits that a node by itself did not live to finish."""
    group = manager.group
    for transaction_id in sorted(
        group.chunks.counts.keys() - group.prepared - group.records.intents.keys()
    ):
        drop(manager, transaction_id)


def note_dropped(error: BaseException | None) -> None:
    """Take note of the end: if this node has lost the lead, the next leader drops the rows."""
    if error is not None and not isinstance(error, SqlError):
        raise error

"""Commits of single-group coordination that take several entries of the data group's log.

The transaction's writes are first prepared, which makes them durable but invisible. A last entry
makes them visible. Two kinds of transactions need that:

* Those that also change the catalog. The metadata group decides in between (``catalog_commit``).
* Long ones. An entry goes to each peer as one message and delays all behind it, so their rows are
  sent in chunks. The last entry is the decision.

Only the leader stages very many rows (``nodedb.txn.commit.staging``). Its followers apply them at
the decision, which delays nobody's commit. A deposed leader stops where it is, and its successor's
entry about the transaction removes the rows (PROTOCOL rule 121).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.log_commands import (
    ClearStorage,
    Completed,
    FinishPrepared,
    PreparedRows,
    RowWrites,
    encode_log_command,
    encode_long,
)
from nodedb.txn.commit.prepared_rows import comes_in_chunks, drop, propose, send_and_stage
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import DiskFull, SerializationFailure, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

_ID_BITS: Final = 40


def name_of(manager: RunningTransactions, transaction: Transaction) -> int:
    """Return the transaction's name in the log, which no leader gives twice."""
    return manager.leader_term << _ID_BITS | transaction.id


async def prepare(
    manager: RunningTransactions, transaction: Transaction, transaction_id: int
) -> None:
    """Prepare a transaction's writes.

    Raises 40001, 53100 or 57014, and then the transaction will not commit.
    """
    leader_term = manager.leader_term
    try:
        if comes_in_chunks(manager, transaction.buffer):
            await send_and_stage(manager, transaction, transaction_id)
        await propose(manager, PreparedRows(transaction_id, tuple(_commands(transaction))))
    except GeneratorExit:
        raise  # The node is stopping. The next leader drops the chunks.
    except BaseException as error:
        if manager.leader_term == leader_term and transaction_id in manager.group.chunks.counts:
            drop(manager, transaction_id)
        if isinstance(error, StatementCompletionUnknown):
            # Even if the entry is applied, no decision will follow, so the rows will be dropped.
            raise leader_has_changed() from error
        raise


async def commit_single_group_in_chunks(
    manager: RunningTransactions, transaction: Transaction
) -> None:
    """Commit rows that are too many for one entry.

    After 40001, 53100 or 57014 nothing has committed. After 40003 the outcome is unknown.
    """
    manager.validate(transaction)
    leader_term = manager.leader_term
    transaction_id = name_of(manager, transaction)
    await prepare(manager, transaction, transaction_id)
    try:
        # One step from here to the proposal: no other commit comes in between.
        manager.check_epoch(transaction)
        manager.validate(transaction)
        timestamp = manager.timestamp_of_long(transaction, transaction_id)
        await propose(manager, FinishPrepared(transaction_id, timestamp))
    except (DiskFull, SerializationFailure):
        if manager.leader_term == leader_term:
            drop(manager, transaction_id)
        raise


def _commands(transaction: Transaction) -> Iterable[bytes]:
    """Encode what a transaction does to rows, without a timestamp."""
    buffer = transaction.buffer
    if buffer.encoded_writes.slices:
        counts, parts = buffer.encoded_writes.counts, buffer.encoded_writes.slices
        yield encode_long(0, transaction.id, counts, parts)
    elif buffer.writes:
        writes = [(vshard, key, payload) for key, (_, payload, vshard, _) in buffer.writes.items()]
        yield encode_log_command(RowWrites(0, transaction.id, writes))
    if buffer.cleared:
        yield encode_log_command(ClearStorage(tuple(buffer.cleared)))
    if transaction.completion is not None:
        yield encode_log_command(Completed(*transaction.completion, b""))

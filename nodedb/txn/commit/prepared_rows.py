"""Sends the rows of a long transaction to the one log ahead of its commit, chunk by chunk.

One entry with all rows would hold up every other commit while it is copied and checksummed. The
chunks are durable but invisible until a last entry decides (``log_commit``). Very many rows are
also put in place beforehand (``staging``). A node drops undecided chunks when it starts.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.log_commands import (
    FinishPrepared,
    PreparedRows,
    RowsChunk,
    encode_log_command,
)
from nodedb.runtime.supervised import run_once
from nodedb.txn.buffer.large_buffer import ended_amid_commit
from nodedb.txn.commit import staging
from nodedb.txn.commit.slices import encode_ahead
from sql.errors import DiskFull, SqlError

if TYPE_CHECKING:
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

LONG_BYTES: Final = 4 << 20
"""An entry is copied and checksummed for the log in one iteration, while other commits wait."""
CHUNK_BYTES: Final = 1 << 20
RETRY_SECONDS: Final = 0.2


def comes_in_chunks(manager: RunningTransactions, buffer: WriteBuffer) -> bool:
    """Tell whether a transaction that ``prepare_commit`` has seen is sent in chunks."""
    is_long = buffer.encoded_writes.byte_count > LONG_BYTES
    has_more = bool(buffer.encoded_writes.slices and buffer.writes)
    return is_long or has_more or staging.is_to_be_staged(manager, buffer)


async def send_and_stage(
    manager: RunningTransactions, transaction: Transaction, transaction_id: int
) -> None:
    """Move the encoded rows into the log, chunk by chunk, and stage them if they are many."""
    buffer = transaction.buffer
    encoded, first = buffer.encoded_writes.slices, 0
    while encoded:
        slices: list[bytes] = []
        byte_count = 0
        while encoded and byte_count < CHUNK_BYTES:
            slices.append(encoded.pop(0))
            byte_count += len(slices[-1])
        await propose(manager, RowsChunk(transaction_id, first, tuple(slices)))
        manager.check_epoch(transaction)  # A later leader term has dropped what was there.
        transaction.check_cancel()
        if not manager.is_running(transaction):
            raise ended_amid_commit()
        first += len(slices)
        if not encoded and buffer.writes:
            await encode_ahead(manager, transaction)
    if staging.is_to_be_staged(manager, buffer):
        await staging.stage(manager, transaction, transaction_id)


async def propose(
    manager: RunningTransactions, command: PreparedRows | RowsChunk | FinishPrepared
) -> None:
    """Propose an entry to the data group, and wait until it is applied."""
    payload = encode_log_command(command)
    await manager.replicator.propose(manager.group.group_id, payload, command)


def drop(manager: RunningTransactions, transaction_id: int) -> None:
    """Drop undecided rows, staged ones too, in the background, retrying while the disk is full."""
    leader_term = manager.leader_term

    async def until_done() -> None:
        await staging.take_back(manager, transaction_id)
        while manager.leader_term == leader_term:
            try:
                await propose(manager, FinishPrepared(transaction_id, 0))
            except DiskFull:
                await manager.pause(RETRY_SECONDS)
            else:
                return

    # If this node loses the leadership, the next leader drops the rows.
    run_once(manager.timers, "dropping undecided rows", until_done(), (SqlError,))


def drop_left_over(manager: RunningTransactions) -> None:
    """Drop the chunks of commits that a standalone node had not finished when it stopped."""
    group = manager.group
    for transaction_id in sorted(
        group.chunks.counts.keys() - group.prepared - group.records.intents.keys()
    ):
        drop(manager, transaction_id)

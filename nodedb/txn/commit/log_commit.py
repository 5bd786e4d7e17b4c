"""The commits of a standalone node, which one log orders.

All rows are in the first data group. Timestamps grow along its log, so there are no pending writes
and no reader waits. A commit validates (``nodedb.kv.recent_writes``), takes a timestamp and is
proposed in one step.

A transaction with DDL has two entries, one for its rows and one for the metadata group. Both go
into one batch of the log, so a crash keeps both or neither. If the oracle's window has to be
raised, that entry comes before them.

Every release can take over a group with these entries (PROTOCOL rule 83).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import (
    CatalogChangeWithRows,
    CatalogCommand,
    encode_command,
)
from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.log_commands import (
    ClearStorage,
    FinishPrepared,
    LongWrites,
    PreparedRows,
    RowWrites,
    encode_log_command,
    long_writes,
)
from nodedb.storage.files.wal_format import ENTRY_BYTES_MAX
from nodedb.txn.commit.prepared_rows import (
    LONG_BYTES,
    comes_in_chunks,
    drop,
    send_and_stage,
)
from nodedb.txn.commit.slices import encode_ahead
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

LONG_ROWS: Final = 4 * APPLY_SLICE_ROWS
"""A transaction of more writes is encoded and applied in slices."""
CHUNKS_FACTOR: Final = 6
"""A transaction in chunks takes this many times its size on disk: log, chunks and versions."""


def commit_rows(running: RunningTransactions, transaction: Transaction) -> Waiter[int]:
    """Propose a short transaction that has only rows, as one entry."""
    if transaction.reads is not None:
        running.validate(transaction)
    payload, command = rows_entry(running, transaction)
    if running.has_siblings:
        return running.replicator.propose_batched(FIRST_DATA_GROUP, payload, command)
    return running.replicator.propose(FIRST_DATA_GROUP, payload, command)


async def commit_standalone(
    running: RunningTransactions,
    transaction: Transaction,
    catalog_change: Callable[[], bytes | None] | None,
) -> int:
    """Commit any transaction of a standalone node. Returns the index of its catalog change."""
    if transaction.buffer.encoded_writes.slices and await _fits_in_chunks(running, transaction):
        return await _commit_standalone_in_chunks(running, transaction, catalog_change)
    return await commit_in_one_batch(running, transaction, catalog_change)


async def commit_in_one_batch(
    running: RunningTransactions,
    transaction: Transaction,
    catalog_change: Callable[[], bytes | None] | None,
) -> int:
    """Propose all of a transaction's entries together. Returns the index of its catalog change."""
    has_rows = transaction.has_rows
    change = None if catalog_change is None else catalog_change()
    if not has_rows and change is None:
        return 0
    return await _decide(running, transaction, change)


async def _fits_in_chunks(running: RunningTransactions, transaction: Transaction) -> bool:
    """Tell whether to commit in chunks. That takes more disk space than one entry does.

    Otherwise encode all the rest. Raises DiskFull (53100) if that does not fit into memory.
    """
    buffer = transaction.buffer
    if not comes_in_chunks(running, buffer):
        return False
    byte_count = buffer.byte_count if buffer.writes else buffer.encoded_writes.byte_count
    try:
        running.replicator.ensure_free_space(CHUNKS_FACTOR * byte_count)
    except DiskFull:
        if not buffer.writes:
            return False
        if byte_count > ENTRY_BYTES_MAX or not running.memory.has_room(2 * byte_count):
            raise
        while buffer.writes:
            await encode_ahead(running, transaction)
        running.disposal.finish()  # The entry may need the space of the temporary file.
        return False
    return True


async def _commit_standalone_in_chunks(
    running: RunningTransactions,
    transaction: Transaction,
    catalog_change: Callable[[], bytes | None] | None,
) -> int:
    """Commit a long transaction so that no event-loop iteration writes more than one chunk."""
    running.validate(transaction)
    name = running.allocate_timestamp()  # No later start gives it again.
    try:
        await send_and_stage(running, transaction, name)
        change = None if catalog_change is None else catalog_change()
        return await _decide(running, transaction, change, name)
    except GeneratorExit:
        raise  # The node is stopping. Its next start drops the chunks.
    except BaseException:
        drop(running, name)  # Behind a decision it changes nothing.
        raise


async def _decide(
    running: RunningTransactions, transaction: Transaction, change: bytes | None, name: int = 0
) -> int:
    """Propose the entries that commit a transaction, and wait. ``name`` identifies its chunks."""
    index, entries = 0, entries_of(running, transaction, change, name)
    for waiter in running.replicator.propose_together(entries):
        index = await waiter
    if change is None:
        return 0
    if running.outcome_of(index):
        raise leader_has_changed()
    return index


async def encode_long_writes(running: RunningTransactions, transaction: Transaction) -> None:
    """Begin to encode the writes of a long transaction for the log.

    The transaction can only commit or roll back afterwards.
    Without this call the commit encodes everything in one iteration. Raises OutOfMemory (53200) and
    QueryCanceled (57014).
    """
    if len(transaction.buffer.writes) <= LONG_ROWS and transaction.buffer.byte_count <= LONG_BYTES:
        return
    await encode_ahead(running, transaction)


def entries_of(
    running: RunningTransactions, transaction: Transaction, catalog_change: bytes | None, name: int
) -> list[tuple[int, bytes, Any]]:
    """Validate a transaction and return all its entries, each with its group and its command.

    The caller proposes them in the same step, so that no other transaction commits in between.
    """
    buffer = transaction.buffer
    running.validate(transaction)
    entries: list[tuple[int, bytes, Any]] = []
    group_id = running.group.group_id
    if name:
        timestamp = running.timestamp_of_long(transaction, name)
        steps = PreparedRows(name, ()), FinishPrepared(name, timestamp)
        entries += [(group_id, encode_log_command(step), step) for step in steps]
    elif buffer.encoded_writes.slices:
        entries.append((group_id, *_long_entry(running, transaction)))
    elif buffer.writes:
        entries.append((group_id, *rows_entry(running, transaction)))
    rows_at = entries[-1][2].commit_timestamp if entries else 0
    if buffer.cleared:
        clear = ClearStorage(tuple(buffer.cleared))
        entries.append((group_id, encode_log_command(clear), clear))
    if catalog_change is not None:
        command = CatalogCommand(catalog_change)
        if rows_at:
            command = CatalogChangeWithRows(catalog_change, 0, 0, rows_at)
        entries.append((METADATA_GROUP, encode_command(command), command))
    return entries


def _long_entry(running: RunningTransactions, transaction: Transaction) -> tuple[bytes, LongWrites]:
    """Return the entry of what ``prepare_commit`` has encoded, for the log and to apply."""
    timestamp = running.timestamp_of_long(transaction)
    encoded = transaction.buffer.encoded_writes
    command = long_writes(timestamp, transaction.id, encoded.counts, encoded.slices)
    del encoded.slices[1:], encoded.counts[1:]  # One stays: there is something to write.
    return command.payload, command


def rows_entry(running: RunningTransactions, transaction: Transaction) -> tuple[bytes, RowWrites]:
    """Give a short transaction its timestamp, and return its entry, for the log and to apply."""
    writes = [
        (vshard, key, payload) for key, (_, payload, vshard, _) in transaction.buffer.writes.items()
    ]
    if transaction.record is not None:
        running.timestamps.make_room(transaction.record)
    timestamp = transaction.commit_timestamp = running.allocate_timestamp()
    if running.recent_writes.is_watched:
        running.recent_writes.note(timestamp, list(transaction.buffer.writes))
    command = RowWrites(timestamp, transaction.id, writes)
    return encode_log_command(command), command

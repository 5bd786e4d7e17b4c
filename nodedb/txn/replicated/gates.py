"""What a commit does about replicated tables (PROTOCOL rules 168, 170).

Writers are found by the keys in the buffer, so it does not matter which statement has put them
there. They share a table's gate, and keep it as they keep their table locks: until their commit has
its timestamp, or can get none any more.
"""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import prefix_range
from nodedb.kv.recent_writes import ReadSet
from nodedb.txn.global_locks.message import RELYING_MODE, REVOKING_MODE

if TYPE_CHECKING:
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.participants import Participants
    from nodedb.txn.replicated.mirrors import MirroredTable, Mirrors
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

_storage_of: Final = itemgetter(slice(4))


def written_tables(mirrors: Mirrors, buffer: WriteBuffer) -> list[MirroredTable]:
    """Return the replicated tables of which a transaction has written any key."""
    by_prefix, writes = mirrors.by_prefix, buffer.writes
    if isinstance(writes, dict) and by_prefix.keys().isdisjoint(map(_storage_of, writes)):
        return []
    return [each for prefix, each in by_prefix.items() if buffer.has_written_under(prefix)]


async def take_gate(
    running: RunningTransactions, transaction: Transaction, table: MirroredTable
) -> None:
    """Revoke all mirrors of a table. This waits for no client, so ``lock_timeout`` is ignored."""
    timeout_ms, transaction.lock_timeout_ms = transaction.lock_timeout_ms, 0
    try:
        await running.table_locks.take(transaction, table.gate, REVOKING_MODE)
    finally:
        transaction.lock_timeout_ms = timeout_ms


def validate_here(
    running: RunningTransactions,
    mirrors: Mirrors,
    transaction: Transaction,
    participants: Participants,
) -> None:
    """Take the tables that are unchanged since the snapshot out of a commit's read sets.

    The commit keeps writers from their gates instead, so it must take no gate itself. The reads
    of all other tables are validated at their homes.
    """
    for group_id, reads in list(participants.reads.items()):
        keys, ranges = list(reads.keys), reads.ranges
        read = {*map(_storage_of, keys), *(_storage_of(start) for start, _ in ranges)}
        for prefix in sorted(read & mirrors.by_prefix.keys()):
            found, (first, last) = mirrors.by_prefix[prefix], prefix_range(prefix)
            if mirrors.at(found.table, participants.snapshot) and running.locks.try_acquire(
                transaction, found.gate, RELYING_MODE
            ):
                keys = [key for key in keys if not first <= key < last]
                ranges = [(start, end) for start, end in ranges if start < first or end > last]
                participants.reads[group_id] = ReadSet.of(keys, ranges)
        if not (keys or ranges):
            del participants.reads[group_id]

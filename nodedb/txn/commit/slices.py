"""Encodes the writes of a long transaction for the one log, a few megabytes ahead of the log."""

from __future__ import annotations

from itertools import accumulate
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.txn.buffer.encoded_writes import NOT_ENCODED, EncodedWrites
from nodedb.txn.buffer.large_buffer import KeyBatch, in_key_order

if TYPE_CHECKING:
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

AHEAD_BYTES: Final = 8 << 20
SLICE_BYTES: Final = 1 << 20


async def encode_ahead(running: RunningTransactions, transaction: Transaction) -> None:
    """Add the next slices to ``encoded_writes``, and free the buffer after the last.

    They are in the order of their keys, so that the engine writes each page once. Raises
    OutOfMemory (53200) and QueryCanceled (57014).
    """
    buffer = transaction.buffer
    if buffer.encoded_writes is NOT_ENCODED:
        buffer.encoded_writes = EncodedWrites()
    writes, encoded, byte_count = buffer.writes, buffer.encoded_writes, 0
    start = encoded.next_key
    for batch in in_key_order(writes) if isinstance(writes, dict) else writes.in_order(start):
        if byte_count >= AHEAD_BYTES and not isinstance(writes, dict):
            break
        at = 0
        while at < len(batch.keys):
            end = _slice_end(batch, at)
            encoded.add_slice(batch, at, end)
            at = end
            byte_count += len(encoded.slices[-1])
            if at < len(batch.keys):
                await running.give_way()
        await running.give_way()
        transaction.check_cancel()
    else:
        running.disposal.add(buffer.free_in_steps())
    # The entry, and the batch of the log that it is in.
    running.memory.ensure(2 * encoded.byte_count)


def _slice_end(batch: KeyBatch, start: int) -> int:
    """Return where the slice ends that begins with a batch's write at ``start``."""
    payloads = batch.payloads[start : start + APPLY_SLICE_ROWS]
    if sum(map(len, payloads)) <= SLICE_BYTES:
        return start + len(payloads)
    sizes = accumulate(map(len, payloads))
    return start + next(n for n, size in enumerate(sizes, 1) if size > SLICE_BYTES)

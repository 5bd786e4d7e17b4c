"""Encodes the writes of a long transaction for the one log, a few megabytes ahead of the log."""

from __future__ import annotations

from itertools import accumulate
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.keys import PREFIX, widen_spans
from nodedb.kv.log_commands import encode_slice
from nodedb.txn.buffer.large_buffer import KeyBatch, in_key_order

if TYPE_CHECKING:
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

AHEAD_BYTES: Final = 8 << 20
SLICE_BYTES: Final = 1 << 20


async def encode_ahead(running: RunningTransactions, transaction: Transaction) -> None:
    """Add the next slices to ``Transaction.encoded``, and free the buffer after the last.

    They are in the order of their keys, so that the engine writes each page once. Raises
    OutOfMemory (53200) and QueryCanceled (57014).
    """
    writes, byte_count = transaction.writes, 0
    start = max((last + b"\0" for _, last in transaction.encoded_spans.values()), default=b"")
    for batch in in_key_order(writes) if isinstance(writes, dict) else writes.in_order(start):
        if byte_count >= AHEAD_BYTES and not isinstance(writes, dict):
            break
        at = 0
        while at < len(batch.keys):
            at = _encode_slice(transaction, batch, at)
            byte_count += len(transaction.encoded[-1])
            if at < len(batch.keys):
                await running.give_way()
        await running.give_way()
        transaction.check_cancel()
    else:
        running.disposal.add(transaction.free_buffer())
    # The entry, and the batch of the log that it is in.
    running.memory.ensure(2 * sum(map(len, transaction.encoded)))


def _encode_slice(transaction: Transaction, batch: KeyBatch, start: int) -> int:
    """Make a slice of the writes from ``start`` on; returns where it ends."""
    payloads = batch.payloads[start : start + APPLY_SLICE_ROWS]
    if sum(map(len, payloads)) > SLICE_BYTES:
        sizes = accumulate(map(len, payloads))
        payloads = payloads[: next(n for n, size in enumerate(sizes, 1) if size > SLICE_BYTES)]
    end = start + len(payloads)
    keys = list(batch.keys[start:end])
    writes = list(zip(batch.vshards[start:end], keys, payloads, strict=True))
    is_one_index = keys[0][: PREFIX.size] == keys[-1][: PREFIX.size]
    widen_spans(transaction.encoded_spans, [keys[0], keys[-1]] if is_one_index else keys)
    transaction.encoded.append(encode_slice(writes))
    transaction.encoded_counts.append(len(writes))
    return end

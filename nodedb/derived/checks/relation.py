"""Verifies one index, or the rows of one table, within a client's transaction (``amcheck``).

All reads are at one timestamp, and see the transaction's own writes. So one pass is enough: each
entry that a row calls for is looked up, and any further entry of the index is superfluous.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.checks.entries import CheckBatch, entries_in, missing_among, row_for_entries
from nodedb.kv.estimates.range_size import NODE_BYTES
from nodedb.kv.keys import HEADER_BYTES
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.codecs.long_values import MARK
from sql.errors import DataCorrupted

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.kv.group import Item
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess

FAULTS_MAX: Final = 1000


async def index_faults(store: StatementStore, access: TableAccess, index_id: int) -> list[str]:
    """Say what is wrong with a secondary index. Raises what its expressions raise."""
    codec = store.codec_of(access.table)
    index = codec.index_by_id[index_id]
    batch = CheckBatch(store, codec, dict(access.makers), [index])
    missing = superfluous = 0
    async for items in _batches(store, codec.rows.whole()):
        entries = []
        for key, payload in items:
            entries += entries_in(batch, index, key, await row_for_entries(batch, payload))
        absent = len(await missing_among(batch, entries))
        missing += absent
        superfluous -= len(entries) - absent
    async for items in _batches(store, index.entries.whole()):
        superfluous += len(items)
    is_wrong = missing or superfluous
    return [f"it has {missing} missing and {superfluous} superfluous entries"] if is_wrong else []


async def row_faults(store: StatementStore, table: Table, *, with_long_values: bool) -> list[str]:
    """Say which rows are out of order or under another row's key. Damage ends the scan."""
    codec, last = store.codec_of(table), b""
    faults: list[str] = []
    try:
        async for items in _batches(store, codec.rows.whole()):
            for key, payload in items:
                row = codec.decode_unfetched(payload)
                if with_long_values and MARK in payload:
                    await store.fetching(table, [row]).all()
                if key <= last or codec.key_of(row) != key:
                    faults.append("a row is not where its key belongs")
                last = key
            if len(faults) >= FAULTS_MAX:
                break
    except (DamagedValue, DataCorrupted):
        faults.append("a stored value is damaged; CHECK CLUSTER REPLICAS names all that are")
    return faults


async def count_keys(store: StatementStore, keys: tuple[bytes, bytes]) -> tuple[int, int]:
    """Return how many keys a range has, and what they take in the engine with their values."""
    count = byte_count = 0
    async for items in _batches(store, keys):
        count += len(items)
        byte_count += sum([len(key) + len(payload) for key, payload in items])
    return count, byte_count + count * (HEADER_BYTES + NODE_BYTES)


async def _batches(store: StatementStore, keys: tuple[bytes, bytes]) -> AsyncIterator[list[Item]]:
    scan = store.scan_keys([keys])
    while items := await scan.next_batch():
        yield items
        await store.let_others_run()

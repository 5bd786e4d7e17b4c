"""What a SERIALIZABLE writer gets when it meets a row that its snapshot does not see.

If the transaction has read a place where that row now stands, in the table or in any of its
indexes, it has *overlooked* the row. In a serial order it would have seen the row, and might not
have written. So it gets 40001 instead of the constraint's violation, and its client tries again.
The place need not be the key that the rows share: a row's key in a sharded table begins with its
tenant, while a search by the primary key reads an index (ADR 0014).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.encoding.violations import reads_have_changed
from nodedb.txn.rows.reads.row_reads import count_under

if TYPE_CHECKING:
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.rows.row_locker import RowLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.errors import SqlError, UniqueViolation
    from sql.types.base import Row


def is_unseen(locker: RowLocker, key: bytes) -> bool:
    """Tell whether another has written a locked key since a SERIALIZABLE transaction's snapshot."""
    transaction = locker.transaction
    return (
        key not in locker.buffer.writes
        and locker.reads_beside(key) is not None
        and locker.latest.newest_version(key)[0] > transaction.snapshot
    )


def taken(locker: RowLocker, codec: TableCodec, key: bytes, violation: UniqueViolation) -> SqlError:
    """Return the error for a row's key or a unique entry that is in use, by a settled row.

    Unless a SERIALIZABLE transaction has overlooked that row, it has now learned that the key is
    taken, so the key joins its read set.
    """
    reads = locker.reads_beside(key)
    if reads is None:
        return violation
    if is_unseen(locker, key):
        payload = locker.latest.newest(key)
        if payload is not None and not key.startswith(codec.rows.prefix):
            payload = locker.latest.newest(locker.row_key(codec, codec.decode_clustering(payload)))
        if _has_read(locker, key) or (payload and _has_sought_payload(locker, codec, payload, key)):
            return reads_have_changed()
    reads.add_key(key)
    return violation


def refuse_overlooked(store: RowView, table: Table, row: Row) -> None:
    """Raise 40001 if the transaction has overlooked a row, which it has locked."""
    codec = store.codec_of(table)
    if is_unseen(store.locker, codec.key_of(row)) and _has_sought(store.locker, codec, row):
        raise reads_have_changed()


async def refuse_overlooked_holders(codec: TableCodec, store: RowView, shared: bytes) -> None:
    """Raise 40001 if it has overlooked a row with a deferrable key. ``store`` has caught up."""
    if not _read_sets(store.locker):
        return
    current, sought = store.current(), []
    scan = current.scan_keys([(shared, prefix_end(shared))])
    while entries := await scan.next_batch():
        for entry, pointer in entries:
            if entry not in store.buffer.writes:
                row = await current.get(codec.table, codec.decode_clustering(pointer))
                if row is not None and _has_sought(store.locker, codec, row):
                    sought.append(entry)
    if sought and 0 in (await count_under(store.parents(), sought)).values():
        raise reads_have_changed()


def _has_sought_payload(locker: RowLocker, codec: TableCodec, payload: bytes, key: bytes) -> bool:
    """Do as ``_has_sought`` for a stored row, but for the index of a key that was looked at."""
    try:
        row, is_whole = codec.decode(payload), True
    except HasLongValues:
        row, is_whole = codec.decode_unfetched(payload), False
    return _has_sought(locker, codec, row, is_whole=is_whole, skipped=key[: PREFIX.size])


def _has_sought(
    locker: RowLocker, codec: TableCodec, row: Row, *, is_whole: bool = True, skipped: bytes = b""
) -> bool:
    """Tell whether the transaction has read the place of a row, or of one of its entries.

    Where an entry would take a user's function or a long value to compute, any read of its index
    counts. That may cost a needless retry.
    """
    if _has_read(locker, codec.key_of(row)):
        return True
    for index in codec.indexes:
        if index.entries.prefix == skipped:
            continue
        if is_whole and index.columns is not None and index.tokens is None:
            if _has_read(locker, index.entry_key(index.columns(row), codec.clustering_of(row))[0]):
                return True
        elif any(reads.overlaps(*index.entries.whole()) for reads in _read_sets(locker)):
            return True
    return False


def _has_read(locker: RowLocker, key: bytes) -> bool:
    return any(key in reads.keys or reads.covers(key) for reads in _read_sets(locker))


def _read_sets(locker: RowLocker) -> list[ReadSet]:
    transaction = locker.transaction
    of_groups = () if transaction.participants is None else transaction.participants.reads.values()
    return [reads for reads in (transaction.reads, *of_groups) if reads]

"""The locks and writes of compiled plans, which are done in the calling step or not at all.

Each function does what its namesake in ``row_locks`` or ``row_writes`` does if every lock is free
and no row has changed since it was read. Otherwise it raises GivesUp, or NotLocal in a cluster
whose process does not lead the table's home. It may have locked and written some keys by then, and
the caller takes those back.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ROW_KEY_SHARE, ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.encoding.table_codec import index_values
from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN, BatchWriter
from nodedb.txn.rows.writes.long_writes import has_long_values, has_references
from nodedb.txn.rows.writes.row_locks import STRENGTHS
from nodedb.txn.rows.writes.row_writes import delete_row, insert_row, update_row
from sql.executor.at_once import GivesUp

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.rows.row_locker import RowLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.executor.store import LockStrength, TableAccess
    from sql.types.base import Row


# Locks


def _lock_keys(locker: RowLocker, codec: TableCodec, keys: Sequence[bytes], mode: int) -> None:
    if not locker.try_lock_all(codec, keys, mode):
        raise GivesUp


def lock_now(store: RowView, table: Table, rows: Sequence[Row], strength: LockStrength) -> None:
    """Lock rows that were read in this step, and still are as this view sees them."""
    locker = store.locker
    codec, mode = store.codec_now(table), STRENGTHS[strength]
    keys, buffer = codec.keys_of(rows), store.buffer
    _lock_keys(locker, codec, keys, mode)
    if locker.is_newest() and not buffer.has_written(keys):
        return
    writes, newest_version = buffer.writes, locker.latest.newest_version
    for key in keys:
        if (write := writes.get(key)) is not None:
            is_same = write[COMMAND] < store.before_command
        else:
            timestamp, payload = newest_version(key)
            is_same = payload is not None and timestamp <= store.timestamp
        if not is_same:
            raise GivesUp


def keep_now(store: RowView, table: Table, clusterings: Sequence[Values]) -> None:
    """Lock the rows of some clustering keys FOR KEY SHARE, as parents of new rows.

    Each must exist now, and under REPEATABLE READ be unchanged since the snapshot.
    """
    locker = store.locker
    codec, transaction = store.codec_now(table), store.transaction
    keys = codec.rows.keys(clusterings)
    _lock_keys(locker, codec, keys, ROW_KEY_SHARE)
    if len(keys) >= BATCH_ROWS_MIN and locker.are_unchanged(keys):
        return
    for key in keys:
        if (write := store.buffer.writes.get(key)) is not None:
            is_there = bool(write[PAYLOAD])
        else:
            timestamp, payload = locker.latest.newest_version(key)
            is_too_new = transaction.is_snapshot and timestamp > store.timestamp
            is_there = payload is not None and not is_too_new
        if not is_there:
            raise GivesUp


# Writes


def _batches(
    locker: RowLocker,
    codec: TableCodec,
    makers: dict[int, Any],
    gone: Sequence[Row],
    come: Sequence[Row],
) -> BatchWriter:
    """Return the writer of many rows, for which a leader has granted the unique keys."""
    if not locker.lock_ahead_now(codec, makers, gone, come):
        raise GivesUp
    return locker.batch_writer(codec, makers)


def insert_now(store: RowView, access: TableAccess, rows: Sequence[Row]) -> None:
    """Insert rows with their index entries; UniqueViolation (23505) on a key that exists."""
    locker = store.locker
    codec, makers = store.codec_now(access.table), dict(access.makers)
    if has_long_values(codec, rows):
        raise GivesUp
    locker.require_checked_keys(codec, makers, (), rows)
    is_batch = len(rows) >= BATCH_ROWS_MIN and codec.rowid_position < 0
    if not (is_batch and _batches(locker, codec, makers, (), rows).insert(rows)):
        for row in rows:
            if not insert_row(locker, codec, makers, row):
                raise GivesUp
    store.count_written(access.table, "insert", len(rows))


def update_now(
    store: RowView, access: TableAccess, olds: Sequence[Row], news: Sequence[Row]
) -> None:
    """Replace locked rows, one after the other. Raises GivesUp if one of them comes twice."""
    locker = store.locker
    codec, makers = store.codec_now(access.table), dict(access.makers)
    if len(olds) > 1 and len(set(codec.keys_of(olds))) < len(olds):
        raise GivesUp
    if has_long_values(codec, news) or has_references(store, codec, olds):
        raise GivesUp
    locker.require_checked_keys(codec, makers, olds, news)
    is_batch = len(olds) >= BATCH_ROWS_MIN
    if not (is_batch and _batches(locker, codec, makers, olds, news).update(olds, news)):
        for old, new in zip(olds, news, strict=True):
            if not update_row(locker, codec, makers, old, new):
                raise GivesUp
    store.count_written(access.table, "update", len(olds))


def delete_now(store: RowView, access: TableAccess, rows: Sequence[Row]) -> None:
    """Delete locked rows and their index entries."""
    codec, makers = store.codec_now(access.table), dict(access.makers)
    if has_references(store, codec, rows):
        raise GivesUp
    is_batch = len(rows) >= BATCH_ROWS_MIN
    if not (is_batch and _batches(store.locker, codec, makers, rows, ()).delete(rows)):
        for row in rows:
            if not delete_row(store.locker, codec, makers, row):
                raise GivesUp
    store.count_written(access.table, "delete", len(rows))


# ON CONFLICT


def conflict_now(
    store: RowView,
    access: TableAccess,
    row: Row,
    arbiters: tuple[int, ...],
    strength: LockStrength | None,
) -> Row | None:
    """Return the row that a new one conflicts with; without one, lock the new one's keys.

    The row is locked in ``strength``. With None it is not, and may lack its long values.
    """
    locker = store.locker
    codec = store.codec_now(access.table)
    if not codec.has_settled_indexes:
        raise GivesUp
    mode = None if strength is None else STRENGTHS[strength]
    clustering = codec.clustering_of(row)
    if not arbiters or codec.key_index_id in arbiters:
        if codec.rowid_position < 0:
            key = codec.rows.key(clustering)
            if _unless_free(locker, codec, key) is not None:
                return _present_row(locker, codec, key, mode)
        elif row[codec.rowid_position] is not None:
            raise GivesUp
    for index in codec.indexes:
        if index.is_unique and (not arbiters or index.index_id in arbiters):
            values = index_values(index, dict(access.makers), row)
            if values is None or (index.nulls_distinct and None in values):
                continue
            pointer = _unless_free(locker, codec, index.entry_key(values, clustering)[0])
            if pointer is not None:
                key = codec.rows.key(codec.decode_clustering(pointer))
                return _present_row(locker, codec, key, mode)
    return None


def _unless_free(locker: RowLocker, codec: TableCodec, key: bytes) -> bytes | None:
    """Return the newest payload of a key, or lock the key for an insert if it has none."""
    payload = locker.peek(codec, key)
    if payload is None:
        _lock_keys(locker, codec, (key,), ROW_UPDATE)
    return payload


def _present_row(locker: RowLocker, codec: TableCodec, key: bytes, mode: int | None) -> Row:
    """Lock and return a row. Without a mode, only make sure that nobody is changing it."""
    mark = len(locker.transaction.held)
    _lock_keys(locker, codec, (key,), mode or ROW_SHARE_LOCK)
    payload = locker.newest_payload(key)
    if payload is None:
        raise GivesUp
    locker.check_serializable(key)
    if mode is not None:
        return codec.decode(payload)
    locker.locks.release_since(locker.transaction, mark)
    if (reads := locker.reads_beside(key)) is not None:
        reads.add_key(key)
    return codec.decode_unfetched(payload)

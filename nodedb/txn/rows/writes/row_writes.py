"""INSERT, UPDATE and DELETE: put rows and their index entries into the write buffer.

A write locks its keys, checks their newest state under those locks, and then buffers. Unique checks
look at the newest state rather than the snapshot, because the lock on a key, present or absent,
makes that state final.

``insert_row``, ``update_row`` and ``delete_row`` never wait, so the fast path can call them. If
another transaction holds a lock that they need, they write nothing, record the key in the locker's
``contended`` and return False. The coroutines for batches then wait for that key and try again.

``makers`` maps the id of an expression index or partial index to the function that computes its
key.
"""

from __future__ import annotations

from functools import partial
from itertools import repeat
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import VSHARDS
from nodedb.kv.locks.table import (
    ACCESS_EXCLUSIVE,
    ROW_SHARE_LOCK,
    ROW_UPDATE,
)
from nodedb.storage.codecs.long_values import (
    NAME_BYTES,
)
from nodedb.storage.codecs.packed_rows import PLAIN_BYTES_MAX
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.unique_checks import UniqueCheck
from nodedb.txn.encoding.table_codec import (
    IndexCodec,
    TableCodec,
    Values,
    former_values,
    index_values,
    token_changes,
)
from nodedb.txn.encoding.violations import entry_violation, primary_violation
from nodedb.txn.rows.routed_locker import AHEAD_KEYS
from nodedb.txn.rows.row_batches import (
    BATCH_ROWS_MIN,
    TOKEN_ROWS_MAX,
    RowChange,
    portions,
)
from nodedb.txn.rows.row_ids import fetch_rowids, with_rowid, with_rowids
from nodedb.txn.rows.row_locker import count_holders
from nodedb.txn.rows.writes.long_writes import ChunkWrites, has_long_values, has_references
from nodedb.txn.rows.writes.outdated_entries import OutdatedEntries, write_around
from nodedb.txn.rows.writes.overlooked import is_unseen, refuse_overlooked_holders, taken
from nodedb.txn.rows.writes.row_locks import STRENGTHS, is_settled, lock_holder, lock_present
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.key_versions.key_changes import UNTRUSTED
from sql.errors import (
    ObjectNotInPrerequisiteState,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.txn.rows.row_locker import RowLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.store import LockStrength, TableAccess
    from sql.types.base import Row

_NO_MAKERS: Final[dict[int, Any]] = {}


def _long_writes(store: RowView, codec: TableCodec) -> ChunkWrites:
    return ChunkWrites(store, codec, partial(_fresh_name, store))


async def _fresh_name(store: RowView, _key: bytes, _position: int) -> bytes:
    """Return a name for a long value. Names increase, so chunks fill LMDB's pages in order."""
    return (await fetch_rowids(store, 1)).to_bytes(NAME_BYTES, "big")


async def insert(store: RowView, access: TableAccess, rows: Sequence[Row]) -> None:
    """Insert rows with their index entries; raise UniqueViolation (23505) if a key exists.

    It waits only at a key that another transaction has locked. The rows before that key are
    inserted without a pause.
    """
    codec = store.codec_of(access.table)
    store.count_written(access.table, "insert", len(rows))
    makers = dict(access.makers) if access.makers else _NO_MAKERS
    position = codec.rowid_position
    is_fresh = False
    if rows and position >= 0:
        is_fresh = all(row[position] is None for row in rows)
        rows = await with_rowids(store, codec, rows)
    if not has_long_values(codec, rows):
        write = _insert(store, codec, makers, rows, is_fresh=is_fresh)
        await (write_around(store, access, (), rows, write) if codec.outdated_indexes else write)
        return
    long = _long_writes(store, codec)
    for row in rows:
        await long.come(row)
    write = _insert(store, long.codec, makers, rows, is_fresh=is_fresh)
    await long.write(write_around(store, access, (), rows, write))


async def _insert(
    store: RowView,
    codec: TableCodec,
    makers: dict[int, Any],
    rows: Sequence[Row],
    *,
    is_fresh: bool,
) -> None:
    locker = store.locker
    if len(rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
        async for part in portions(store.let_others_run, len(rows)):
            await _insert(store, codec, makers, rows[part], is_fresh=is_fresh)
        return
    if is_fresh and not codec.filled_indexes:
        # No other transaction knows fresh row ids, so there is nothing to lock or look up.
        _put_fresh(locker, codec, codec.keys_of(rows), rows)
        return
    if len(rows) >= BATCH_ROWS_MIN and await _insert_alone(locker, codec, rows):
        return
    mark = len(store.transaction.held)
    await locker.lock_ahead(codec, makers, (), rows)
    if len(rows) >= BATCH_ROWS_MIN and locker.batch_writer(codec, makers).insert(rows):
        return
    at = 0
    while (at := _insert_from(locker, codec, makers, rows, at)) < len(rows):
        _release_new_keys(locker, codec, rows, at, mark)
        await locker.acquire(*locker.contended)
        count = 1 if codec.key_index_id == PRIMARY_INDEX_ID else AHEAD_KEYS
        await locker.lock_ahead(codec, makers, (), rows[at : at + count])


def _release_new_keys(
    locker: RowLocker, codec: TableCodec, rows: Sequence[Row], at: int, mark: int
) -> None:
    """Unlock the empty keys of the rows from ``at`` on, before a wait for a primary key's holder.

    That transaction may have the row in another tenant, and go on to put it under one of these.
    After the wait the caller locks them again, ``AHEAD_KEYS`` rows at a time.
    """
    if codec.key_index_id == PRIMARY_INDEX_ID or locker.contended[0] == codec.key_of(rows[at]):
        return
    writes, keys = locker.buffer.writes, dict.fromkeys(codec.keys_of(rows[at:]))
    vacant = [key for key in keys if key not in writes and locker.latest.newest(key) is None]
    locker.release_vacant(vacant, mark)


async def _insert_alone(locker: RowLocker, codec: TableCodec, rows: Sequence[Row]) -> bool:
    """Insert rows without row locks; return False, with nothing written, if that is unsafe.

    It is safe if the transaction has locked the table exclusively and the keys' range is empty.
    """
    is_alone = locker.manager.locks.holds(locker.transaction, codec.table.id, ACCESS_EXCLUSIVE)
    if not is_alone or codec.filled_indexes:
        return False
    keys = codec.keys_of(rows)
    if not await locker.is_vacant(keys):
        return False
    if len(set(keys)) < len(keys) or locker.buffer.has_written(keys):
        return False
    _put_fresh(locker, codec, keys, rows)
    return True


def insert_row(locker: RowLocker, codec: TableCodec, makers: dict[int, Any], row: Row) -> bool:
    """Insert one row as ``insert`` does; return False if another transaction locks a key."""
    position = codec.rowid_position
    if position >= 0 and row[position] is None:
        rowid = locker.rowid_nearby(codec)
        row = (*row[:position], rowid, *row[position + 1 :])
        if not codec.filled_indexes:
            # No other transaction knows a fresh row id, so there is nothing to lock or look up.
            clustering = codec.clustering_of(row)
            key = codec.rows.key(clustering)
            payload = codec.payload_of(row)
            locker.buffer.put(key, payload, codec.vshard(key, clustering))
            return True
    locker.note_place(codec, row)
    mark = len(locker.transaction.held)
    if _insert_from(locker, codec, makers, (row,), 0):
        return True
    _release_new_keys(locker, codec, (row,), 0, mark)  # The general path will have a later mark.
    return False


def _is_row_settled(locker: RowLocker, codec: TableCodec, entry_key: bytes) -> bool:
    """Like ``is_settled``, for the row that a unique entry points to.

    If the row is not settled it becomes ``contended``: a transaction that is changing its other
    columns may still go on to delete it.
    """
    if entry_key in locker.buffer.writes:
        return True
    pointer = locker.latest.newest(entry_key)
    assert pointer is not None
    row_key = locker.row_key(codec, codec.decode_clustering(pointer))
    if row_key in locker.buffer.writes or is_settled(locker, row_key):
        return True
    locker.release_entry(entry_key)
    locker.contended = row_key, ROW_SHARE_LOCK
    return False


def _claim_stray(locker: RowLocker, entry_key: bytes) -> bool:
    """Lock a unique entry if its row, which is ``contended``, is gone for good.

    After a failed index build, other transactions delete rows without maintaining the index that
    this statement still knows.
    """
    row_key, mode = locker.contended
    return (
        locker.try_lock(row_key, mode)
        and locker.newest_payload(row_key) is None
        and _claim_all(locker, entry_key)
    )


def _insert_from(
    locker: RowLocker, codec: TableCodec, makers: dict[int, Any], rows: Sequence[Row], at: int
) -> int:
    """Insert rows from position ``at`` until a key is locked; return the position reached."""
    transaction, buffer = locker.transaction, locker.buffer
    claim, writes, undo = locker.locks.claim, buffer.writes, buffer.undo
    clustering_of, encode_key, encode = codec.clustering_of, codec.rows.key, codec.encode
    indexes, command = codec.filled_indexes, buffer.command
    is_plain, home = not codec.vshard_positions, codec.home
    keys = [encode_key(clustering_of(row)) for row in (rows[at:] if at else rows)]
    get: Callable[[bytes], bytes | None] = locker.latest.newest
    # An index expression or a collation may be suspended, and others may then write to this range.
    if (
        len(keys) >= BATCH_ROWS_MIN
        and not makers
        and not any(index.entries.is_collated for index in indexes)
        and not codec.table.has_unordered_indexes
        and locker.is_vacant_now(keys)
    ):
        get = _absent
    byte_count = 0
    try:
        for key in keys:
            row = rows[at]
            if not claim(transaction, key):
                if is_settled(locker, key):
                    raise taken(locker, codec, key, primary_violation(codec, clustering_of(row)))
                locker.contended = key, ROW_UPDATE
                return at
            write = writes.get(key)
            if get(key) if write is None else write[PAYLOAD]:
                raise taken(locker, codec, key, primary_violation(codec, clustering_of(row)))
            if indexes and not _enter(locker, codec, makers, row, key):
                return at
            writes, undo = buffer.writes, buffer.undo  # A maker may have rolled back.
            if write is not None:
                buffer.note_move(len(undo), key, None)
            payload = encode(row)
            if len(payload) > PLAIN_BYTES_MAX:  # ``payload_of``, without a call for every row.
                payload = codec.pack(payload)
            vshard = home or (
                VSHARDS[crc32(key[6:]) % VSHARD_COUNT]
                if is_plain
                else codec.vshard(key, clustering_of(row))
            )
            writes[key] = (command, payload, vshard, write)
            undo.append(key)
            byte_count += len(key) + len(payload)
            at += 1
    finally:
        buffer.byte_count += byte_count
    buffer.check_size()
    return at


def _put_fresh(
    locker: RowLocker, codec: TableCodec, keys: Sequence[bytes], rows: Sequence[Row]
) -> None:
    """Buffer rows under keys that no other transaction can know."""
    payloads, vshards = codec.payloads_of(rows), codec.vshards_of(keys, rows)
    locker.buffer.put_all(keys, payloads, vshards, are_new=True)


def _enter(
    locker: RowLocker, codec: TableCodec, makers: dict[int, Any], row: Row, key: bytes
) -> bool:
    """Write a new row's index entries.

    Return False, with nothing written, if another transaction has locked one of them.
    """
    clustering = codec.clustering_of(row)
    vshard = codec.vshard(key, clustering)
    tokens: tuple[tuple[bytes, bytes], ...] = ()
    entries: list[tuple[bytes, int]] = []
    for index in codec.filled_indexes:
        values = index_values(index, makers, row)
        if values is None:
            continue
        if index.tokens is not None:
            pointer = index.tokens.pointer(key, vshard)
            tokens += tuple(zip(index.tokens.keys(values, key), repeat(pointer)))
            continue
        entry_key, exclusive = index.entry_key(values, clustering)
        if exclusive:
            if not _claim_all(locker, entry_key) and not is_settled(locker, entry_key):
                return False
            if locker.newest_payload(entry_key) is not None:
                if _is_row_settled(locker, codec, entry_key):
                    raise taken(locker, codec, entry_key, entry_violation(codec, index, values))
                if index.is_public or not _claim_stray(locker, entry_key):
                    return False
            entries.append((entry_key, index.vshard_of(entry_key)))
        elif index.is_deferrable and (shared := index.shared_key(values)) is not None:
            if not _claim_all(locker, shared):
                return False
            _check_later(locker, codec, index, values, shared)
            entries.append((entry_key, index.vshard_of(shared)))
        else:
            entries.append((entry_key, vshard))
    payload = codec.encode_clustering(clustering)
    for entry_key, entry_vshard in entries:
        locker.buffer.put(entry_key, payload, entry_vshard)
    for entry_key, pointer in tokens:
        locker.buffer.put(entry_key, pointer, vshard)
    return True


def _check_later(
    locker: RowLocker, codec: TableCodec, index: IndexCodec, values: Values, shared: bytes
) -> None:
    """Schedule the check of a deferrable constraint's locked key, if it may have a row."""
    checks = locker.transaction.unique_checks
    if checks is not None and checks.check_of(shared) is not None:
        return
    has_holders = locker.has_holders(shared)
    is_optimistic = has_holders is None
    if is_optimistic or has_holders:
        violation = partial(entry_violation, codec, index)
        refuse = partial(refuse_overlooked_holders, codec)
        check = UniqueCheck(codec.table.id, index.index, violation, refuse, values, is_optimistic)
        locker.transaction.check_later(shared, check)


async def add_index_entries(
    store: RowView, access: TableAccess, index_id: int, rows: Sequence[Row]
) -> None:
    """Write one index's entries of existing rows.

    UniqueViolation (23505) when two have the same key, unless the index is untrusted.

    The caller holds a table lock that keeps all writers out, so the entries need no locks of
    their own.
    """
    locker = store.locker
    codec = store.codec_of(access.table)
    index, makers = codec.index_by_id[index_id], dict(access.makers)
    if index.tokens is not None:
        async for part in portions(store.let_others_run, len(rows)):
            locker.batch_writer(codec, makers).put_tokens(index, rows[part])
        return
    if len(rows) >= BATCH_ROWS_MIN and locker.batch_writer(codec, makers).enter(
        index, rows, is_alone=True
    ):
        return
    put = store.buffer.put
    for row in rows:
        values = index_values(index, makers, row)
        if values is None:
            continue
        clustering = codec.clustering_of(row)
        key, exclusive = index.entry_key(values, clustering)
        shared = index.shared_key(values) if index.is_deferrable else None
        is_taken = (
            locker.newest_payload(key) is not None
            if exclusive
            else shared is not None and count_holders(store.group, store.transaction, shared, 1)
        )
        if is_taken and index.index.key_version != UNTRUSTED:
            raise entry_violation(codec, index, values)
        vshard = codec.entry_vshard(index, key if exclusive else shared, clustering)
        put(key, codec.encode_clustering(clustering), vshard)


async def insert_or_conflict(
    store: RowView,
    access: TableAccess,
    row: Row,
    arbiters: tuple[int, ...],
    strength: LockStrength | None = "update",
) -> Row | None:
    """Insert one row, or lock and return the row that it conflicts with.

    Without ``strength`` (DO NOTHING) that row is not locked; the call only waits while a
    transaction is changing it.

    An arbiter index never raises a unique violation. Either its key belongs to an existing row, or
    the key is absent and stays locked by this transaction until the new row is in.
    """
    mode = None if strength is None else STRENGTHS[strength]
    codec = store.codec_of(access.table)
    makers = dict(access.makers)
    if codec.rowid_position >= 0:
        row = await with_rowid(store, codec, row)
    clustering, mark = codec.clustering_of(row), len(store.transaction.held)
    if not arbiters or codec.key_index_id in arbiters:
        found = await lock_present(store, codec, store.locker.row_key(codec, clustering), mode)
        if found is not None:
            return found
    for index in codec.filled_indexes:
        if arbiters and index.index_id not in arbiters:
            continue
        if index.is_deferrable:
            raise ObjectNotInPrerequisiteState(
                "ON CONFLICT does not support deferrable unique constraints/exclusion "
                "constraints as arbiters",
                table=codec.table.name,
                constraint=index.index.name,
            )
        if not index.is_unique:
            continue
        values = index_values(index, makers, row)
        if values is None:
            continue
        entry_key, exclusive = index.entry_key(values, clustering)
        if exclusive:
            if index in codec.outdated_indexes:
                found = await OutdatedEntries(store, access, index).lock_holder(row, mode)
            else:
                is_key = index.index_id == codec.key_index_id  # Then it is the first index.
                found = await lock_holder(store, codec, entry_key, mode, mark if is_key else None)
            if found is not None:
                return found
    await insert(store, access, (row,))
    return None


async def update(
    store: RowView, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
) -> None:
    """Replace locked rows, one after the other."""
    codec = store.codec_of(access.table)
    store.count_written(access.table, "update", len(old_rows))
    makers = dict(access.makers) if access.makers else _NO_MAKERS
    if not has_long_values(codec, new_rows) and not has_references(store, codec, old_rows):
        write = _update(store, codec, makers, old_rows, new_rows)
        if codec.outdated_indexes:
            write = write_around(store, access, old_rows, new_rows, write)
        await write
        return
    long = _long_writes(store, codec)
    for old, new in zip(old_rows, new_rows, strict=True):
        await long.come(new, old)
    write = _update(store, long.codec, makers, old_rows, new_rows)
    await long.write(write_around(store, access, old_rows, new_rows, write))


async def _update(
    store: RowView,
    codec: TableCodec,
    makers: dict[int, Any],
    old_rows: Sequence[Row],
    new_rows: Sequence[Row],
) -> None:
    locker = store.locker
    if len(old_rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
        async for part in portions(store.let_others_run, len(old_rows)):
            await _update(store, codec, makers, old_rows[part], new_rows[part])
        return
    await locker.lock_ahead(codec, makers, old_rows, new_rows)
    if len(old_rows) >= BATCH_ROWS_MIN and locker.batch_writer(codec, makers).update(
        old_rows, new_rows
    ):
        return
    mark = len(store.transaction.held)
    for at, (old, new) in enumerate(zip(old_rows, new_rows, strict=True)):
        while not update_row(locker, codec, makers, old, new):
            _release_new_keys(locker, codec, new_rows, at, mark)
            await locker.acquire(*locker.contended)
            if codec.key_index_id != PRIMARY_INDEX_ID:
                ahead = slice(at, at + AHEAD_KEYS)
                await locker.lock_ahead(codec, makers, old_rows[ahead], new_rows[ahead])


def update_row(
    locker: RowLocker,
    codec: TableCodec,
    makers: dict[int, Any],
    old: Row,
    new: Row,
    kept_key: bytes = b"",
) -> bool:
    """Replace a locked row. ``kept_key`` is its key, if that is known not to change.

    Return False, with nothing written, if another transaction has locked one of its new keys.
    """
    clustering = codec.clustering_of(new)
    old_clustering = clustering if kept_key else codec.clustering_of(old)
    key = old_key = kept_key or codec.rows.key(old_clustering)
    if not kept_key and clustering != old_clustering:
        key = locker.row_key(codec, clustering)
    vshard = codec.vshard(key, clustering)
    if key == old_key and not codec.indexes:
        locker.buffer.put(key, codec.payload_of(new), vshard)
        return True
    change, mark = RowChange(), 0
    if key != old_key:
        mark = len(locker.transaction.held)
        if not _claim_all(locker, key, old_key) and not (
            locker.contended[0] == key and is_settled(locker, key)
        ):
            return False
        if locker.newest_payload(key) is not None:
            raise taken(locker, codec, key, primary_violation(codec, clustering))
        change.gone.append((old_key, codec.vshard(old_key, old_clustering)))
    change.come.append((key, codec.payload_of(new), vshard))
    for index in codec.indexes:
        if index.tokens is not None:
            gone, come = token_changes(index, makers, (old_key, old), (key, new))
            change.gone += zip(gone, repeat(codec.vshard(old_key, old_clustering)))
            change.come += zip(come, repeat(index.tokens.pointer(key, vshard)), repeat(vshard))
            continue
        before = (index_values if index.is_public else former_values)(index, makers, old)
        after = index_values(index, makers, new)
        is_same = before == after and key == old_key
        if is_same and (codec.has_one_form or not codec.is_respelled(old, new)):
            continue
        if not _change_entry(locker, codec, index, before, after, (old, new), change):
            if key != old_key:
                _release_new_keys(locker, codec, (new,), 0, mark)
            return False
    if key != old_key:
        buffer = locker.buffer
        if key in buffer.writes:
            buffer.note_move(len(buffer.undo), key, None)
        buffer.note_move(len(buffer.undo), old_key, key)
        buffer.note_key_change()
    _carry_out(locker, change)
    return True


def _change_entry(
    locker: RowLocker,
    codec: TableCodec,
    index: IndexCodec,
    before: Values | None,
    after: Values | None,
    rows: tuple[Row, Row],
    change: RowChange,
) -> bool:
    """Add one index's changes to ``change``; False if another transaction locks a key."""
    old_clustering, clustering = codec.clustering_of(rows[0]), codec.clustering_of(rows[1])
    old_locked: bytes | None = None
    if before is not None:
        entry, exclusive = index.entry_key(before, old_clustering)
        old_locked = _locked_key(index, before, entry, exclusive=exclusive)
        if old_locked is not None and not _claim_all(locker, old_locked):
            return False
        if index.is_public or not exclusive or _may_take(locker, codec, entry, old_clustering):
            change.gone.append((entry, codec.entry_vshard(index, old_locked, old_clustering)))
    if after is not None and index.is_filled:
        entry, exclusive = index.entry_key(after, clustering)
        locked = _locked_key(index, after, entry, exclusive=exclusive)
        if locked is not None and locked != old_locked:
            if not _claim_all(locker, locked):
                return False
            if not exclusive:
                _check_later(locker, codec, index, after, locked)
            elif locker.newest_payload(entry) is not None:
                if (
                    index.is_public
                    and is_unseen(locker, entry)
                    and not _is_row_settled(locker, codec, entry)
                ):
                    return False  # The error depends on that row.
                raise taken(locker, codec, entry, entry_violation(codec, index, after))
        elif (
            exclusive
            and not index.is_public
            and not _may_take(locker, codec, entry, old_clustering)
        ):
            raise entry_violation(codec, index, after)
        pointer = codec.encode_clustering(clustering)
        change.come.append((entry, pointer, codec.entry_vshard(index, locked, clustering)))
    return True


def _may_take(locker: RowLocker, codec: TableCodec, entry: bytes, clustering: Values) -> bool:
    """Tell whether a row may write or remove a unique entry, because no other row owns it.

    In a public index that is always so. In an index under construction the row may have no entry
    yet, while another row with the same key has one. Only the build finds that conflict.
    """
    pointer = locker.newest_payload(entry)
    return pointer is None or pointer == codec.encode_clustering(clustering)


def _claim_all(locker: RowLocker, *keys: bytes) -> bool:
    for key in keys:
        if not locker.locks.claim(locker.transaction, key):
            locker.contended = key, ROW_UPDATE
            return False
    return True


def _carry_out(locker: RowLocker, change: RowChange) -> None:
    """Buffer the deletions of a change, and then its insertions."""
    put = locker.buffer.put
    for key, vshard in change.gone:
        put(key, b"", vshard)
    for key, payload, vshard in change.come:
        put(key, payload, vshard)


async def delete(store: RowView, access: TableAccess, rows: Sequence[Row]) -> None:
    """Delete locked rows and their index entries."""
    codec = store.codec_of(access.table)
    store.count_written(access.table, "delete", len(rows))
    makers = dict(access.makers) if access.makers else _NO_MAKERS
    if not has_references(store, codec, rows):
        write = _delete(store, codec, makers, rows)
        await (write_around(store, access, rows, (), write) if codec.outdated_indexes else write)
        return
    long = _long_writes(store, codec)
    for row in rows:
        long.go(row)
    await long.write(write_around(store, access, rows, (), _delete(store, codec, makers, rows)))


async def _delete(
    store: RowView, codec: TableCodec, makers: dict[int, Any], rows: Sequence[Row]
) -> None:
    locker = store.locker
    if len(rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
        async for part in portions(store.let_others_run, len(rows)):
            await _delete(store, codec, makers, rows[part])
        return
    await locker.lock_ahead(codec, makers, rows, ())
    if len(rows) >= BATCH_ROWS_MIN and locker.batch_writer(codec, makers).delete(rows):
        return
    for row in rows:
        while not delete_row(locker, codec, makers, row):
            await locker.acquire(*locker.contended)


def delete_row(locker: RowLocker, codec: TableCodec, makers: dict[int, Any], row: Row) -> bool:
    """Delete a row; return False, with nothing written, if another transaction locks a key."""
    clustering = codec.clustering_of(row)
    key = codec.rows.key(clustering)
    if not _claim_all(locker, key):
        return False
    change = RowChange()
    for index in codec.indexes:
        if index.tokens is not None:
            gone, _ = token_changes(index, makers, (key, row), None)
            change.gone += zip(gone, repeat(codec.vshard(key, clustering)))
            continue
        values = former_values(index, makers, row)
        if values is not None and not _change_entry(
            locker, codec, index, values, None, (row, row), change
        ):
            return False
    change.gone.append((key, codec.vshard(key, clustering)))
    _carry_out(locker, change)
    return True


def _absent(key: bytes) -> None:
    """Stand in for a lookup that is known to find nothing."""
    del key


def _locked_key(
    index: IndexCodec, values: Values, entry_key: bytes, *, exclusive: bool
) -> bytes | None:
    """Return the key to lock for writing an index entry, None when its row's lock is enough."""
    if exclusive:
        return entry_key
    return index.shared_key(values) if index.is_deferrable else None

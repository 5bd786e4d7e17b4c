"""Row locks: lock the rows that a statement has read, and find out whether they have changed.

Once locked, a row is either reported as gone, or returned in its newest version, which stays the
newest until the transaction ends. As in PostgreSQL, READ COMMITTED returns a row that has changed
since the statement's snapshot, so that the executor can check it again. REPEATABLE READ and
SERIALIZABLE never lock a version that they do not see; they fail with 40001.

An UPDATE of the primary key or the tenant moves a row to another key. ``nodedb.txn.buffer.moves``
records that, and the functions here follow the row. They let go of the keys that it has left,
because its holder may want to move it back. They also tell an INSERT whether a key in use is worth
waiting for.

Sources: PostgreSQL docs, "Read Committed Isolation Level", "Repeatable Read Isolation Level",
"Row-Level Locks".
"""

from __future__ import annotations

from functools import partial
from hashlib import blake2b
from itertools import compress
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import index_prefix
from nodedb.kv.locks.table import (
    ROW_KEY_SHARE,
    ROW_NO_KEY_UPDATE,
    ROW_SHARE_LOCK,
    ROW_UPDATE,
)
from nodedb.storage.codecs.long_values import (
    HasLongValues,
)
from nodedb.storage.codecs.stamps import xmin_and_serial
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.buffer.moves import OTHER_TABLE, follow_own, lost_track, unnoted_from
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.encoding.token_entries import value_encoder
from nodedb.txn.locking.waiting import log_failure
from nodedb.txn.rows.row_batches import (
    BATCH_ROWS_MIN,
)
from nodedb.txn.rows.row_locker import RowLocker, not_serializable
from sql.catalog.keys import key_positions
from sql.errors import (
    LockNotAvailable,
    ProgramLimitExceeded,
)
from sql.executor.store import LockedRow, LockStrength, WaitPolicy

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.txn.encoding.table_codec import (
        TableCodec,
        Values,
    )
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.routed_locker import RoutedLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.types.base import Datum, Row, SqlType

UNSPILLED_RENEWALS_MAX: Final = 4096
_DIGEST_BYTES: Final = 16
STRENGTHS: Final[dict[str, int]] = {
    "key share": ROW_KEY_SHARE,
    "share": ROW_SHARE_LOCK,
    "no key update": ROW_NO_KEY_UPDATE,
    "update": ROW_UPDATE,
}


async def lock_here(
    store: RowView,
    table: Table,
    rows: Sequence[Row],
    strength: LockStrength,
    wait: WaitPolicy,
    purpose: str = "locking",
) -> list[LockedRow]:
    """Lock rows of this process's only group, and tell which changed since they were read."""
    codec = store.codec_of(table)
    mode = STRENGTHS[strength]
    if len(rows) >= BATCH_ROWS_MIN:
        keys, locks = codec.keys_of(rows), store.manager.locks
        # Only the checks of constraints, which share their locks, have read through another view.
        if mode >= ROW_NO_KEY_UPDATE and store.locker.is_newest():
            are_unchanged = not store.buffer.has_written(keys)
        else:
            are_unchanged = store.locker.are_unchanged(keys)
        if are_unchanged and locks.claim_all(store.transaction, keys, mode):
            return _unchanged(rows)
    return await _lock_each(store, codec, rows, mode, wait, purpose)


async def lock_at_leaders(
    store: RowView,
    locker: RoutedLocker,
    table: Table,
    rows: Sequence[Row],
    strength: LockStrength,
    wait: WaitPolicy,
    purpose: str,
) -> list[LockedRow]:
    """Like ``lock_here``, in a cluster. All free rows take one request for each group."""
    codec, mode = store.codec_of(table), STRENGTHS[strength]
    places = locker.routed.row_places(codec, rows)
    if wait == "skip" and (inherited := locker.participants.inherited) is not None:
        # The lost run has skipped the rows that it does not hold, though they may be free by now.
        are_held = [key in inherited or key in locker.buffer.writes for key, _ in places]
        if not all(are_held):
            held = list(compress(rows, are_held))
            found = iter(await lock_at_leaders(store, locker, table, held, strength, wait, purpose))
            return [next(found) if each else LockedRow(None, changed=True) for each in are_held]
    if len(rows) > 1 or wait != "wait":
        left = await locker.lock_keys(places, mode, wait)
        if len(rows) >= BATCH_ROWS_MIN and not left and _are_as_read(locker, places):
            return _unchanged(rows)
    on_move = (
        partial(_release_vacated, locker, places) if len(rows) > 1 and wait == "wait" else None
    )
    while True:
        locked = await _lock_each(store, codec, rows, mode, wait, purpose, on_move)
        if store.transaction.is_snapshot or not await locker.must_follow_again(places):
            break
    if wait != "wait" and locker.changed_keys():
        # Any earlier, NOWAIT and SKIP LOCKED would take a released key for another's.
        await _release_vacated(locker, places, mode)
    return locked


async def _release_vacated(locker: RoutedLocker, places: Sequence[ShardedKey], mode: int) -> None:
    """Unlock the empty keys that were locked ahead for rows which have moved, and lock no more."""
    writes = locker.buffer.writes
    left = [key for key, _ in places if locker.follow(key) != key]
    locker.release_keys(
        [key for key in left if locker.latest.newest(key) is None and key not in writes]
    )
    await locker.lock_keys((), mode)


async def _lock_each(
    store: RowView,
    codec: TableCodec,
    rows: Sequence[Row],
    mode: int,
    wait: WaitPolicy,
    purpose: str,
    on_first_move: Callable[[int], Awaitable[None]] | None = None,
) -> list[LockedRow]:
    """Go row by row. ``moves`` is empty for as long as no row is known to have left its key."""
    table, locker = codec.table, store.locker
    try_acquire, moves = locker.locks.try_acquire, locker.changed_keys()
    locked: list[LockedRow] = []
    for row in rows:
        key, mark = codec.key_of(row), len(store.transaction.held)
        if not try_acquire(store.transaction, key, mode) and not await _wait_for_row(
            locker, table, key, mode, wait, purpose
        ):
            locked.append(LockedRow(None, changed=True))
        elif moves and _has_moved(locker, key, mode, purpose):
            locker.locks.release_since(store.transaction, mark)
            if on_first_move is not None:
                await on_first_move(mode)
                on_first_move = None
            locked.append(await _lock_moved(store, table, key, mode, wait, purpose))
        else:
            try:
                locked.append(_relook(locker, codec, key, row, mode, purpose))
            except HasLongValues:
                locked.append(LockedRow(await store.fetch_newest(codec, row), changed=True))
    return locked


async def _whole(store: RowView, codec: TableCodec, payload: bytes) -> Row | None:
    """Decode a locked key's newest payload, fetching its long values."""
    try:
        return codec.decode(payload)
    except HasLongValues:
        return await store.fetch_newest(codec, codec.decode_unfetched(payload))


def _are_as_read(locker: RoutedLocker, places: Sequence[ShardedKey]) -> bool:
    """Tell whether rows just locked at their leaders are unchanged since they were read."""
    if locker.changed_keys() or locker.before_command == COMMAND_MAX:
        return False
    keys = list(map(itemgetter(0), places))
    timestamps, payloads = zip(*locker.participants.versions_of(keys), strict=True)
    return (
        max(timestamps) <= locker.timestamp
        and all(payloads)
        and not locker.buffer.has_written(keys)
    )


async def _wait_for_row(
    locker: RowLocker, table: Table, key: bytes, mode: int, wait: WaitPolicy, purpose: str
) -> bool:
    """Wait for a lock that another transaction holds; return False for SKIP LOCKED.

    Raises LockNotAvailable (55P03) for NOWAIT.
    """
    if wait == "skip":
        return False
    if wait == "nowait":
        failure = f'could not obtain lock on row in relation "{table.name}"'
        if locker.transaction.logs_lock_failures:
            log_failure(locker.transaction, failure, locker.manager.locks.holders(key, mode))
        raise LockNotAvailable(failure)
    await locker.acquire(key, mode, purpose)
    if locker.may_have_changed(key) and locker.renewed is None:
        locker.renewed = {}
    return True


def _has_moved(locker: RowLocker, key: bytes, mode: int, purpose: str) -> bool:
    """Tell whether a row that was just locked has changed its key; 40001 if that is unknown."""
    # A foreign key's check looks for its parent again by itself.
    is_check = mode == ROW_KEY_SHARE and locker.before_command == COMMAND_MAX
    if not (
        locker.manager.moves.is_complete(key, locker.timestamp)
        or is_check
        or locker.transaction.is_snapshot
        or key in locker.buffer.writes
        or locker.latest.newest_version(key)[0] <= locker.timestamp
    ):
        raise lost_track()
    return locker.where_now(key, purpose) != key


async def _lock_moved(
    store: RowView, table: Table, key: bytes, mode: int, wait: WaitPolicy, purpose: str
) -> LockedRow:
    """Lock a row whose key was changed since it was read, wherever it is."""
    locker = store.locker
    locks, transaction = locker.locks, store.transaction
    gone = LockedRow(None, changed=True)
    current: bytes | None = b""
    mark = len(transaction.held)
    while (following := locker.where_now(key, purpose)) != current:
        if current:
            locks.release_since(transaction, mark)
        current = following
        if current is None:
            return gone
        if wait != "wait":
            await locker.request(current, mode, wait)
        if not locks.try_acquire(transaction, current, mode) and not await _wait_for_row(
            locker, table, current, mode, wait, purpose
        ):
            return gone
    assert current is not None
    payload = locker.newest_payload(current)
    if payload is None:
        return gone
    _note_renewed(locker, current, purpose)
    return LockedRow(await _whole(store, store.codec_of(table), payload), changed=True)


def renewal_key(key: bytes, *, is_for_write: bool) -> bytes:
    """Return a key of ``RowLocker.renewed``.

    A write and a FOR UPDATE of one statement each keep the old version until their own lock.
    """
    return key + (b"w" if is_for_write else b"l")


def _note_renewed(locker: RowLocker, key: bytes, purpose: str) -> None:
    if locker.renewed is None:
        locker.renewed = {}
    renewed, (timestamp, payload) = locker.renewed, locker.latest.newest_version(key)
    version = (None, None) if payload is None else xmin_and_serial(timestamp, payload)
    key = renewal_key(key, is_for_write=purpose != "locking")
    if not isinstance(renewed, dict):
        renewed.put(key, version, len(key))
        return
    renewed[key] = version
    if len(renewed) > UNSPILLED_RENEWALS_MAX:
        locker.renewed = locker.transaction.new_map()
        locker.renewed.put_all(list(renewed), renewed.values(), sum(map(len, renewed)))


def _relook(
    locker: RowLocker, codec: TableCodec, key: bytes, row: Row, mode: int, purpose: str
) -> LockedRow:
    """Compare a locked row with the version that the statement has read.

    Raises SerializationFailure (40001) if the transaction's snapshot does not see the newest
    version. The exception is a KEY SHARE lock on a row whose keys are unchanged: at every isolation
    level it returns the row as it was read, provided that the statement has not waited.
    """
    write = locker.buffer.writes.get(key)
    if write is not None:
        if write[COMMAND] >= locker.before_command:
            if purpose == "locking":
                # Changed since the cursor was opened, by its own transaction: as PostgreSQL
                # does, pass over the row rather than show what the query has not found.
                return LockedRow(None, changed=True)
            own: bytes = write[PAYLOAD]
            return LockedRow(codec.decode(own) if own else None, changed=True)
        return LockedRow(row, changed=False)
    checks = locker.manager.checks
    timestamp, payload = locker.latest.newest_version(key)
    if locker.transaction.is_snapshot:
        if timestamp > locker.timestamp and checks.first_committer_wins:
            if mode == ROW_KEY_SHARE and _has_same_keys(codec, row, payload):
                return LockedRow(row, changed=False)
            is_gone = payload is None and purpose != "locking"
            raise not_serializable("delete" if is_gone else "update")
    elif not checks.looks_again:
        return LockedRow(row, changed=False)
    if locker.has_read(timestamp):
        return LockedRow(row if payload is not None else None, changed=payload is None)
    if mode == ROW_KEY_SHARE and locker.renewed is None and _has_same_keys(codec, row, payload):
        return LockedRow(row, changed=False)
    _note_renewed(locker, key, purpose)
    return LockedRow(None if payload is None else codec.decode(payload), changed=True)


async def lock_values(
    store: RowView, table: Table, index_id: int, values: Sequence[tuple[SqlType, Datum]]
) -> None:
    """Lock values of an index, so that a transaction that locks equal ones waits."""
    store.codec_of(table)  # Every writer must ask at the same place: the home, if it has one.
    encoded = b"".join([value_encoder(sql_type)(value) for sql_type, value in values])
    digest = blake2b(encoded, digest_size=_DIGEST_BYTES).digest()
    await store.locker.acquire(index_prefix(table.storage_id, index_id) + digest, ROW_UPDATE)


def successor(store: RowView, table: Table, key: Values, since: int, undo: int) -> Values | None:
    """Return the key that a cursor's row has for this statement; None if it was deleted.

    The cursor read the row under ``key`` at the timestamp ``since``, when the transaction's undo
    list had ``undo`` entries.
    """
    locker = store.locker
    codec = store.codec_of(table)
    encoded = locker.row_key(codec, key)
    current = locker.committed_key(encoded, since)
    if current is not None:
        current = _follow_own(locker, current, undo)
    if current is None or current in (encoded, OTHER_TABLE):
        return key if current == encoded else None
    payload = locker.newest_payload(current)
    if payload is not None:
        return codec.clustering_of(codec.decode_unfetched(payload))
    # The row is in another group: its key tells, unless it has a numeric or the like.
    return codec.clustering_in(current)


def _follow_own(locker: RowLocker, key: bytes, undo: int) -> bytes | None:
    """Like ``follow_own``, but raise 54000 if the row may have moved without a record."""
    buffer = locker.buffer
    if key not in buffer.writes:
        return key
    current, unnoted = (
        follow_own(buffer.moves, key, undo),
        unnoted_from(buffer.moves, key),
    )
    if current and unnoted is not None and buffer.has_emptied(current, max(undo, unnoted)):
        raise ProgramLimitExceeded(
            "cannot follow the row of a cursor",
            detail="The transaction has changed too many primary keys to remember them all.",
        )
    return current


def is_settled(locker: RowLocker, key: bytes) -> bool:
    """Tell whether a key has a row that no transaction is changing, though one may lock it.

    An INSERT of that key can then fail at once, without waiting for the lock.
    """
    if key in locker.buffer.writes or locker.latest.newest(key) is None:
        return False
    return locker.has_no_writer(key)


async def lock_holder(
    store: RowView,
    codec: TableCodec,
    entry_key: bytes,
    mode: int | None,
    new_row_mark: int | None = None,
) -> Row | None:
    """Lock and return the row that a unique entry points to.

    If there is no such row, lock the entry and return None. Rows are locked before their entries,
    as UPDATE and DELETE do it; the opposite order would deadlock with them. The locks from
    ``new_row_mark`` on are needed only for an insert, and an existing row may be moving there.
    """
    locker = store.locker
    locks, transaction = locker.locks, store.transaction
    while True:
        mark = len(transaction.held)
        await locker.inspect(entry_key)
        pointer = locker.newest_payload(entry_key)
        if pointer is None:
            if new_row_mark is not None:
                place = entry_key, codec.index_by_id[codec.key_index_id].vshard_of(entry_key)
                if not await locker.lock_free((place,), ROW_UPDATE):
                    locks.release_since(transaction, mark := new_row_mark)
            await locker.acquire(entry_key, ROW_UPDATE)
            if locker.newest_payload(entry_key) is None:
                return None
        else:
            if new_row_mark is not None:
                locks.release_since(transaction, mark := new_row_mark)
            row_key = locker.row_key(codec, codec.decode_clustering(pointer))
            found = await lock_present(store, codec, row_key, mode)
            await locker.inspect(entry_key)
            if found is not None and locker.newest_payload(entry_key) == pointer:
                return found
        locks.release_since(transaction, mark)


async def lock_present(
    store: RowView, codec: TableCodec, key: bytes, mode: int | None
) -> Row | None:
    """Lock and return a row. If there is none, lock its key for an insert and return None.

    Without ``mode`` the row is not locked; the call only waits while a transaction is changing it.
    """
    locker = store.locker
    locks, transaction = locker.locks, store.transaction
    while True:
        await locker.inspect(key, to_insert=mode is None)
        is_there = locker.newest_payload(key) is not None
        if mode is None and is_settled(locker, key):
            break
        mark = len(transaction.held)
        await locker.acquire(key, (mode or ROW_SHARE_LOCK) if is_there else ROW_UPDATE)
        if is_there == (locker.newest_payload(key) is not None):
            if not is_there:
                return None
            if mode is None:
                locks.release_since(transaction, mark)
            break
        # The row was inserted or deleted meanwhile, so the other lock mode is needed.
        locks.release_since(transaction, mark)
    locker.check_serializable(key)
    if mode is None and (reads := locker.reads_beside(key)) is not None:
        reads.add_key(key)
    payload = locker.newest_payload(key)
    assert payload is not None, "an index entry without its row"
    # If the row is not locked, the caller only needs to know that it exists.
    return codec.decode_unfetched(payload) if mode is None else await _whole(store, codec, payload)


def _unchanged(rows: Sequence[Row]) -> list[LockedRow]:
    # Three times as fast as the class's own constructor.
    return [tuple.__new__(LockedRow, (row, False)) for row in rows]


def _has_same_keys(codec: TableCodec, row: Row, payload: bytes | None) -> bool:
    """Tell whether a row's newest version has the keys that foreign keys may refer to."""
    if payload is None:
        return False
    newest = codec.decode_unfetched(payload)
    return all(row[p] == newest[p] for p in key_positions(codec.table))

"""One statement's view of single rows: read as of its snapshot, locked, looked at again.

The locking half of ``nodedb.txn.rows.store.StatementStore``. Guarantees: after ``lock`` a row is as
it is now and stays so until the transaction ends, or it is said to be gone; a transaction with one
snapshot for all its statements locks no row that it does not see (40001). Insertions learn here
whether a key that is in use is worth waiting for.

Sources: PostgreSQL docs, "Read Committed Isolation Level", "Repeatable Read Isolation Level",
"Row-Level Locks".
"""

from __future__ import annotations

from hashlib import blake2b
from inspect import CO_COROUTINE, currentframe
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, TypeVar

from nodedb.kv.keys import HEADER_BYTES, TIMESTAMP_MAX, index_prefix
from nodedb.kv.locks.table import (
    ROW_KEY_SHARE,
    ROW_NO_KEY_UPDATE,
    ROW_SHARE_LOCK,
    ROW_UPDATE,
    LockTable,
)
from nodedb.runtime.fibers import own_fiber
from nodedb.storage.long_values import HasLongValues
from nodedb.txn.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.liveness.calls import started
from nodedb.txn.moves import OTHER_TABLE, follow, follow_own, lost_track, unnoted_from
from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN
from nodedb.txn.table_codec import TableCodec, Values, codec_of
from nodedb.txn.token_entries import value_encoder
from nodedb.txn.transaction import COMMAND_MAX, Transaction
from sql.catalog.keys import key_positions
from sql.errors import LockNotAvailable, ProgramLimitExceeded, SerializationFailure
from sql.executor.store import LockedRow, LockStrength, WaitPolicy
from sql.functions.long_calls import FALLING_BACK, TakesLong

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence, Sized

    from nodedb.kv.group import DataGroup
    from nodedb.kv.locks.table import LockOwner
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.checks import Checks
    from nodedb.txn.participants import RowWait
    from nodedb.txn.rows.routed_keys import RoutedKeys, ShardedKey
    from nodedb.txn.running import RunningTransactions
    from sql.catalog.descriptor import Table
    from sql.types.base import Datum, Row, SqlType

_Result = TypeVar("_Result")
_DIGEST_BYTES: Final = 16
STRENGTHS: Final[dict[str, int]] = {
    "key share": ROW_KEY_SHARE,
    "share": ROW_SHARE_LOCK,
    "no key update": ROW_NO_KEY_UPDATE,
    "update": ROW_UPDATE,
}


class RowLocks:
    """Rows as one statement sees them, and as they are under its locks."""

    __slots__ = (
        "_group",
        "_locks",
        "_manager",
        "_reads",
        "_routed",
        "_transaction",
        "_versions",
        "before_command",
        "contended",
        "renewed",
        "timestamp",
        "xmins",
    )

    def __init__(
        self,
        manager: RunningTransactions,
        transaction: Transaction,
        timestamp: int,
        before_command: int,
        reads: ReadSet | None = None,
        routed: RoutedKeys | None = None,
    ) -> None:
        """Look at the rows as of ``timestamp``; ``reads`` takes down what is read.

        ``routed`` is the way to the keys unless all are in the first data group.
        """
        self._routed = routed
        self._versions: DataGroup | RoutedKeys = routed or manager.group
        self._locks: LockTable | RoutedKeys = routed or manager.locks
        self._manager = manager
        self._group = manager.group
        self._transaction = transaction
        self.contended = b"", 0
        """The key whose lock has stopped a write, and the mode that is wanted."""
        self.renewed: dict[bytes, tuple[int, bytes | None]] | None = None
        """The newer versions that ``lock`` has handed out in place of those that were read.

        None until it has done that, or has waited for a row.
        """
        self.xmins: dict[bytes, int | None] | None = None
        self._reads = reads
        self.timestamp = timestamp
        self.before_command = before_command

    @property
    def checks(self) -> Checks:
        """What keeps transactions apart; tests of the tests leave some out."""
        return self._manager.checks

    def read_payload(self, key: bytes) -> bytes | None:
        """Return what a key holds for this statement."""
        if self._transaction.writes:
            write = self._transaction.visible(key, self.before_command)
            if write is not None:
                return write[PAYLOAD] or None
        if self._reads is not None:
            self._reads.add_key(key)
        return self._group.read(key, self.timestamp)

    def read_payloads(self, keys: Sequence[bytes]) -> tuple[list[bytes | None], int]:
        """Return what keys hold for this statement, and how many bytes to skip in each."""
        if not self._transaction.writes and self._reads is None:
            found = self._group.read_values(keys, self.timestamp)
            if found is not None:
                return list(found), HEADER_BYTES
        return list(map(self.read_payload, keys)), 0

    def read_run(self, first: bytes, last: bytes, count: int) -> list[bytes] | None:
        """Return the values from one key to another, headers included, if there are so many.

        None also where more than committed rows has to be looked at.
        """
        if self._transaction.writes or self._reads is not None or self._routed is not None:
            return None
        end = last + b"\0"
        values, _ = self._group.scan_values(first, end, self.timestamp, count, 1 << 30)
        return values if len(values) == count else None

    def newest_payload(self, key: bytes) -> bytes | None:
        """Return what a key holds now.

        This transaction's last write, else the newest committed version.
        """
        write = self._transaction.writes.get(key)
        if write is not None:
            return write[PAYLOAD] or None
        return self._versions.newest(key)

    def check_serializable(self, key: bytes) -> None:
        """In a snapshot transaction refuse to change a locked key that is newer than the snapshot.

        Raises SerializationFailure (40001).
        """
        transaction = self._transaction
        if transaction.is_snapshot and key not in transaction.writes:
            timestamp, payload = self._versions.newest_version(key)
            if timestamp > self.timestamp and self._manager.checks.first_committer_wins:
                self.where_now(key, "updating")  # A row that has left its key was updated.
                raise _not_serializable("delete" if payload is None else "update")

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return the one row that a statement is about. Raises NotLocal.

        Where each statement has its own snapshot it may as well begin now, so that is the newest.
        """
        transaction = self._transaction
        write, routed = transaction.writes.get(key), self._routed
        if routed is not None and codec.vshard_positions:
            routed.row_place(codec, clustering)
        if write is not None:
            return write[PAYLOAD] or None
        if routed is not None:
            return routed.read_now(key, codec.vshard(key, clustering))
        if transaction.is_snapshot:
            return self.read_payload(key)
        return self._group.newest(key)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock a row that is not at hand, and so have it, by one request; False: not so simple."""
        routed = self._routed
        assert routed is not None
        if routed.at_leaders is None:
            return await routed.lock_unseen(codec, clustering, mode, is_alone=True) is not None
        purpose = "deleting" if mode == ROW_UPDATE else "updating"
        key, _ = routed.row_place(codec, clustering)
        if (wait := self.ask_for_row(codec, key, clustering, mode, purpose)) is not None:
            await routed.wait_for_present(wait)
        if not self._transaction.is_snapshot:
            return True
        return (
            routed.participants.modes.get(key, 0) >= mode
            and routed.participants.known[key][0] <= self.timestamp
        )

    def ask_for_row(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int, purpose: str
    ) -> RowWait | None:
        """Ask for the one row of an UPDATE or DELETE, if it is there; None: it is locked.

        ``take_row`` follows when the call is done. Then ``read_now`` tells the rest.
        """
        routed = self._routed
        assert routed is not None
        assert routed.at_leaders is not None
        if routed.participants.modes.get(key, 0) >= mode:
            return None
        vshard = codec.vshard(key, clustering)
        present_at = self.timestamp if self._transaction.is_snapshot else TIMESTAMP_MAX
        return routed.at_leaders.ask_for(key, vshard, mode, purpose, present_at)

    def take_row(self, wait: RowWait) -> Waiter[None] | None:
        """Have the row that was asked for; only an answer out of the ordinary is awaited."""
        routed = self._routed
        assert routed is not None
        assert routed.at_leaders is not None
        if routed.at_leaders.take_if_free(wait):
            return None
        return started(routed.wait_for_present(wait))

    def begin_lock(self, places: Sequence[ShardedKey], mode: int) -> Waiter[None] | None:
        """Begin to lock keys as far as they are free; None: they are locked already."""
        assert self._routed is not None
        return self._routed.begin_free(places, mode)

    def places_to_write(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> list[ShardedKey]:
        """Return what has to be locked as rows go and come."""
        assert self._routed is not None
        return self._routed.places_to_write(codec, makers, gone, come)

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether a row that is not at hand is about to be changed by who has its lock."""
        return self._routed is not None and self._routed.is_being_committed(key)

    def try_lock(self, key: bytes, mode: int) -> bool:
        """Lock a key if that takes no waiting; otherwise it is ``contended``."""
        if self._locks.try_acquire(self._transaction, key, mode):
            return True
        self.contended = key, mode
        return False

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Lock keys up to the first that somebody else has; returns how many."""
        if self._routed is not None:
            return len(places) - len(await self._routed.lock_keys(places, mode))
        taken = (n for n, (key, _) in enumerate(places) if not self.try_lock(key, mode))
        return next(taken, len(places))

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Lock a key, in line with all others."""
        if self._routed is not None:
            await self._routed.acquire(key, mode, purpose)
        elif not self._manager.locks.try_acquire(self._transaction, key, mode):
            await self._manager.wait_for_lock(self._transaction, key, mode, purpose)

    async def lock_values(
        self, table: Table, index_id: int, values: Sequence[tuple[SqlType, Datum]]
    ) -> None:
        """Lock values in the name of an index: whoever asks for equal ones waits."""
        encoded = b"".join([value_encoder(sql_type)(value) for sql_type, value in values])
        digest = blake2b(encoded, digest_size=_DIGEST_BYTES).digest()
        await self.acquire(index_prefix(table.storage_id, index_id) + digest, ROW_UPDATE)

    def _reads_beside(self, key: bytes) -> ReadSet | None:
        """Return where a serializable transaction takes down that it has read a key."""
        return self._transaction.reads if self._routed is None else self._routed.reads_beside(key)

    async def lock(
        self,
        table: Table,
        rows: Sequence[Row],
        strength: LockStrength,
        wait: WaitPolicy,
        purpose: str = "locking",
    ) -> list[LockedRow]:
        """Lock rows by their clustering key and tell which changed since they were read."""
        codec = codec_of(table)
        mode = STRENGTHS[strength]
        if len(rows) >= BATCH_ROWS_MIN and self._lock_unchanged(codec, rows, mode):
            return _unchanged(rows)
        places: Sequence[ShardedKey] = ()
        moves: Sized = self._manager.moves
        if (routed := self._routed) is not None:
            places = routed.row_places(codec, rows)
            if len(rows) > 1 or wait != "wait":
                left = await routed.lock_keys(places, mode, wait)
                if len(rows) >= BATCH_ROWS_MIN and not left and self._are_as_read(routed, places):
                    return _unchanged(rows)
            if routed.at_leaders is not None:
                moves = routed.participants.left
        try_acquire = self._locks.try_acquire
        locked: list[LockedRow] = []
        for row in rows:
            key = codec.key_of(row)
            if not try_acquire(self._transaction, key, mode) and not await self._wait_for_row(
                table, key, mode, wait, purpose
            ):
                locked.append(LockedRow(None, changed=True))
            elif moves and self._has_moved(key, mode, purpose):
                locked.append(await self._lock_moved(table, key, mode, wait, purpose))
            else:
                try:
                    locked.append(self._relook(codec, key, row, mode, purpose))
                except HasLongValues:
                    locked.append(LockedRow(await self.fetch_newest(codec, row), changed=True))
        if routed and routed.at_leaders and not self._transaction.is_snapshot:
            await routed.check_followed(places)
        return locked

    async def fetch_newest(self, codec: TableCodec, row: Row) -> Row | None:
        """Read the locked row with the key of ``row`` as it is now, with its long values."""
        raise NotImplementedError

    async def _whole(self, codec: TableCodec, payload: bytes) -> Row | None:
        """Return the row of a locked key's newest payload."""
        try:
            return codec.decode(payload)
        except HasLongValues:
            return await self.fetch_newest(codec, codec.decode_unfetched(payload))

    def _lock_unchanged(self, codec: TableCodec, rows: Sequence[Row], mode: int) -> bool:
        """Lock rows without a step for each, if all are free and as this statement has read them.

        False, and none is locked, otherwise.
        """
        if self._routed is not None:
            return False
        keys, transaction = codec.keys_of(rows), self._transaction
        return (
            not transaction.has_written(keys)
            and self._group.read_values(keys, self.timestamp) is not None
            and self._manager.locks.claim_all(transaction, keys, mode)
        )

    def _are_as_read(self, routed: RoutedKeys, places: Sequence[ShardedKey]) -> bool:
        """Tell whether rows just locked at their leaders are as this statement has read them."""
        if (
            routed.at_leaders is None
            or routed.participants.left
            or self.before_command == COMMAND_MAX
        ):
            return False
        keys = list(map(itemgetter(0), places))
        timestamps, payloads = zip(*routed.versions_of(keys), strict=True)
        return (
            max(timestamps) <= self.timestamp
            and all(payloads)
            and not self._transaction.has_written(keys)
        )

    async def _wait_for_row(
        self, table: Table, key: bytes, mode: int, wait: WaitPolicy, purpose: str
    ) -> bool:
        """Wait for a lock that somebody has; False when it is to be skipped.

        Raises LockNotAvailable (55P03) when it is not to be waited for.
        """
        if wait == "skip":
            return False
        if wait == "nowait":
            raise LockNotAvailable(f'could not obtain lock on row in relation "{table.name}"')
        await self.acquire(key, mode, purpose)
        routed = self._routed
        has_waited = routed is None or routed.at_leaders is None or routed.has_changed(key)
        if has_waited and self.renewed is None:
            self.renewed = {}
        return True

    def _has_moved(self, key: bytes, mode: int, purpose: str) -> bool:
        """Tell whether a row that was just locked has left its key; 40001 if nobody knows."""
        # A foreign key's check looks for its parent again by itself.
        is_check = mode == ROW_KEY_SHARE and self.before_command == COMMAND_MAX
        if not (
            self._manager.moves.is_complete(key, self.timestamp)
            or is_check
            or self._transaction.is_snapshot
            or key in self._transaction.writes
            or self._versions.newest_version(key)[0] <= self.timestamp
        ):
            raise lost_track()
        return self.where_now(key, purpose) != key

    def where_now(self, key: bytes, purpose: str) -> bytes | None:
        """Return the key that a row read under this one has now; None: it was deleted.

        Raises SerializationFailure (40001) where a snapshot transaction does not see that.
        """
        if key in self._transaction.writes or not self._manager.checks.looks_again:
            return key
        if self._routed is not None and self._routed.at_leaders is not None:
            current = follow(self._routed.participants.left, key, self.timestamp, TIMESTAMP_MAX)
        else:
            current = self._manager.moves.follow(key, self.timestamp)
        if (
            current != key
            and self._transaction.is_snapshot
            and self._manager.checks.first_committer_wins
        ):
            is_gone = current is None and purpose != "locking"
            raise _not_serializable("delete" if is_gone else "update")
        if current == OTHER_TABLE:
            raise _moved_away()
        return current

    def note_departures(self, table: Table, rows: Sequence[Row]) -> None:
        """Have those who wait for some rows learn that these go to another partition."""
        transaction = self._transaction
        for key in codec_of(table).keys_of(rows):
            transaction.note_move(len(transaction.undo), key, OTHER_TABLE)

    def has_left(self, key: bytes, purpose: str) -> bool:
        """Tell whether a statement's one row has left its key while ``acquire`` waited for it."""
        routed = self._routed
        if routed is None or routed.at_leaders is None or self._transaction.is_snapshot:
            return self.where_now(key, purpose) != key
        return routed.has_left(key)  # Such a statement has taken no timestamp.

    def successor(self, table: Table, key: Values, since: int, undo: int) -> Values | None:
        """Return the key that a cursor's row has for this statement; None: it is deleted.

        The cursor has read it under ``key`` at the timestamp ``since``, when the transaction's undo
        list was ``undo`` long.
        """
        codec = codec_of(table)
        encoded = self._row_key(codec, key)
        if self._routed is not None and self._routed.at_leaders is not None:
            current = _on_own_fiber(self._routed.successor(encoded, since))
        else:
            self._check_cursor_row(encoded, since)
            current = self._manager.moves.follow(encoded, since, self.timestamp)
        if current is not None:
            current = self._follow_own(current, undo)
        if current is None or current in (encoded, OTHER_TABLE):
            return key if current == encoded else None
        payload = self.newest_payload(current)
        if payload is not None:
            return codec.clustering_of(codec.decode_unfetched(payload))
        # The row is in another group: its key tells, unless it has a numeric or the like.
        return codec.clustering_in(current)

    def _check_cursor_row(self, key: bytes, since: int) -> None:
        """Raise 40001 if a row that was read at a timestamp may have left its key unnoted."""
        if self._manager.moves.is_complete(key, since) or self._transaction.is_snapshot:
            return
        if self._routed is not None:
            _on_own_fiber(self._look_up(key))
        timestamp, payload = self._versions.newest_version(key)
        if timestamp > since or (payload is None and key not in self._transaction.writes):
            raise lost_track()

    def _follow_own(self, key: bytes, undo: int) -> bytes | None:
        """As ``follow_own``; ProgramLimitExceeded (54000) if the row may have moved unnoted."""
        transaction = self._transaction
        if key not in transaction.writes:
            return key
        current, unnoted = (
            follow_own(transaction.moves, key, undo),
            unnoted_from(transaction.moves, key),
        )
        if current and unnoted is not None and transaction.has_emptied(current, max(undo, unnoted)):
            raise ProgramLimitExceeded(
                "cannot follow the row of a cursor",
                detail="The transaction has changed too many primary keys to remember them all.",
            )
        return current

    async def _lock_moved(
        self, table: Table, key: bytes, mode: int, wait: WaitPolicy, purpose: str
    ) -> LockedRow:
        """Lock a row whose key was changed since it was read, wherever it is."""
        locks, transaction = self._locks, self._transaction
        gone = LockedRow(None, changed=True)
        current: bytes | None = key
        while (following := self.where_now(key, purpose)) != current:
            current = following
            if current is None:
                return gone
            if self._routed is not None and wait != "wait":
                place = current, self._routed.participants.vshard_of(current)
                await self._routed.lock_keys([place], mode, wait)
            if not locks.try_acquire(transaction, current, mode) and not await self._wait_for_row(
                table, current, mode, wait, purpose
            ):
                return gone
        assert current is not None
        payload = self.newest_payload(current)
        if payload is None:
            return gone
        self._note_renewed(current)
        return LockedRow(await self._whole(codec_of(table), payload), changed=True)

    def _note_renewed(self, key: bytes) -> None:
        if self.renewed is None:
            self.renewed = {}
        self.renewed[key] = self._versions.newest_version(key)

    def _relook(
        self, codec: TableCodec, key: bytes, row: Row, mode: int, purpose: str
    ) -> LockedRow:
        """Compare a locked row with what the statement read.

        Raises SerializationFailure (40001) in a snapshot transaction that does not see the row as
        it is now, unless KEY SHARE is wanted and the keys are the same. That lock is on the row as
        it was read at every level, as long as the statement has not waited.
        """
        write = self._transaction.writes.get(key)
        if write is not None:
            if write[COMMAND] >= self.before_command:
                if purpose == "locking":
                    # Changed since the cursor was opened, by its own transaction: as PostgreSQL
                    # does, pass over the row rather than show what the query has not found.
                    return LockedRow(None, changed=True)
                own: bytes = write[PAYLOAD]
                return LockedRow(codec.decode(own) if own else None, changed=True)
            return LockedRow(row, changed=False)
        checks = self._manager.checks
        timestamp, payload = self._versions.newest_version(key)
        if self._transaction.is_snapshot:
            if timestamp > self.timestamp and checks.first_committer_wins:
                if mode == ROW_KEY_SHARE and _has_same_keys(codec, row, payload):
                    return LockedRow(row, changed=False)
                is_gone = payload is None and purpose != "locking"
                raise _not_serializable("delete" if is_gone else "update")
        elif not checks.looks_again:
            return LockedRow(row, changed=False)
        # A foreign key's check has read the row through an earlier view than this one.
        is_same_view = self._routed is None or self.before_command != COMMAND_MAX
        if timestamp <= self.timestamp and is_same_view:
            return LockedRow(row if payload is not None else None, changed=payload is None)
        if mode == ROW_KEY_SHARE and self.renewed is None and _has_same_keys(codec, row, payload):
            return LockedRow(row, changed=False)
        self._note_renewed(key)
        return LockedRow(None if payload is None else codec.decode(payload), changed=True)

    # Keys in use

    async def _look_up(self, key: bytes, *, to_insert: bool = False) -> None:
        """Have the newest payload of a key at hand, locked or not."""
        if self._routed is not None:
            await self._routed.look(
                [(key, self._routed.participants.vshard_of(key))], to_insert=to_insert
            )

    def _row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Return the key of a row that is about to be locked, or looked at."""
        if codec.vshard_positions and self._routed is not None:
            return self._routed.row_place(codec, clustering)[0]
        return codec.rows.key(clustering)

    def _is_settled(self, key: bytes) -> bool:
        """Tell whether a key has a row that nobody is changing: whoever locks it, just locks it.

        Then its being there is final for whoever wants to insert the key, and need not be waited
        for.
        """
        if key in self._transaction.writes or self._versions.newest(key) is None:
            return False
        if self._routed is not None and self._routed.at_leaders is not None:
            return key in self._routed.participants.known or key in self._routed.settled
        return not any(
            _writes(owner, key) for owner in self._manager.locks.holders(key, ROW_UPDATE)
        )

    async def _lock_holder(
        self, codec: TableCodec, entry_key: bytes, mode: int | None
    ) -> Row | None:
        """Lock the row that a unique entry points to; without one lock the entry: None.

        Rows are locked before their entries, as UPDATE and DELETE do: the other way round would
        deadlock with them.
        """
        locks, transaction = self._locks, self._transaction
        while True:
            mark = len(transaction.held)
            await self._look_up(entry_key)
            pointer = self.newest_payload(entry_key)
            if pointer is None:
                await self.acquire(entry_key, ROW_UPDATE)
                if self.newest_payload(entry_key) is None:
                    return None
            else:
                row_key = self._row_key(codec, codec.decode_clustering(pointer))
                found = await self._lock_present(codec, row_key, mode)
                await self._look_up(entry_key)
                if found is not None and self.newest_payload(entry_key) == pointer:
                    return found
            locks.release_since(transaction, mark)

    async def _lock_present(self, codec: TableCodec, key: bytes, mode: int | None) -> Row | None:
        """Lock a row and return it; without one lock the key for its insertion: None.

        Without ``mode`` the row is not locked, only waited for while somebody changes it.
        """
        locks, transaction = self._locks, self._transaction
        while True:
            await self._look_up(key, to_insert=mode is None)
            is_there = self.newest_payload(key) is not None
            if mode is None and self._is_settled(key):
                break
            mark = len(transaction.held)
            await self.acquire(key, (mode or ROW_SHARE_LOCK) if is_there else ROW_UPDATE)
            if is_there == (self.newest_payload(key) is not None):
                if not is_there:
                    return None
                if mode is None:
                    locks.release_since(transaction, mark)
                break
            # It came or went meanwhile: the other lock is wanted.
            locks.release_since(transaction, mark)
        self.check_serializable(key)
        if mode is None and (reads := self._reads_beside(key)) is not None:
            reads.add_key(key)
        payload = self.newest_payload(key)
        assert payload is not None, "an index entry without its row"
        # Of a row that is not locked nothing is wanted but that it is there.
        return (
            codec.decode_unfetched(payload) if mode is None else await self._whole(codec, payload)
        )


def _on_own_fiber(work: Coroutine[Any, None, _Result]) -> _Result:
    """Await something amid a plain function of a statement.

    The short ways get TakesLong and decline: they have no timestamp, and maybe no fiber.
    """
    fiber, frame = own_fiber(), currentframe()
    while frame and frame.f_code not in FALLING_BACK and not frame.f_code.co_flags & CO_COROUTINE:
        frame = frame.f_back
    if fiber is None or frame is None or frame.f_code in FALLING_BACK:
        work.close()
        raise TakesLong
    return fiber.wait(work)


def _moved_away() -> SerializationFailure:
    return SerializationFailure(
        "tuple to be locked was already moved to another partition due to concurrent update"
    )


def _not_serializable(what: str) -> SerializationFailure:
    return SerializationFailure(f"could not serialize access due to concurrent {what}")


def _unchanged(rows: Sequence[Row]) -> list[LockedRow]:
    # Three times as fast as the class's own constructor.
    return [tuple.__new__(LockedRow, (row, False)) for row in rows]


def _writes(owner: LockOwner, key: bytes) -> bool:
    """Tell whether the holder of a key's lock is about to change what is there."""
    return isinstance(owner, Transaction) and (key in owner.writes or bool(owner.encoded_counts))


def _has_same_keys(codec: TableCodec, row: Row, payload: bytes | None) -> bool:
    """Tell whether a row's newest version has the keys that foreign keys may refer to."""
    if payload is None:
        return False
    newest = codec.decode_unfetched(payload)
    return all(row[p] == newest[p] for p in key_positions(codec.table))

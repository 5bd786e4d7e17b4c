"""The executor's view of rows: one statement of one transaction, over buffer, locks and versions.

Implements ``sql.executor.store.Store``. A read merges the transaction's earlier writes over the
groups' state at the statement's timestamp. A write locks its keys first, then checks the newest
state under those locks, then buffers.

READ COMMITTED as PostgreSQL has it: a row changed since the statement's snapshot is handed back in
its newest version for the executor to check again; unique checks always look at the newest state,
because the lock on the key (present or absent) makes that state final for us.
"""

from __future__ import annotations

from contextlib import suppress
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final, Self

from nodedb.kv.keys import HEADER_BYTES, TIMESTAMP_MAX, index_prefix
from nodedb.kv.locks.table import (
    ROW_UPDATE,
    LockTable,
)
from nodedb.storage.long_values import (
    HasLongValues,
    chunks_prefix,
)
from nodedb.txn.counts import INSERTED, REWRITTEN, SCANS, WRITE_KINDS, write_key
from nodedb.txn.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.liveness.calls import started
from nodedb.txn.moves import OTHER_TABLE, follow
from nodedb.txn.rows.long_reads import LongRows
from nodedb.txn.rows.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_scan import (
    RoutedScan,
)
from nodedb.txn.rows.scan import (
    BufferedScan,
)
from nodedb.txn.rows.table_versions import RoutedVersions, TableVersions
from nodedb.txn.table_codec import (
    TableCodec,
    Values,
    codec_of,
)
from nodedb.txn.token_entries import value_encoder
from nodedb.txn.transaction import COMMAND_MAX, COMMAND_STEP, Transaction
from sql.errors import (
    FeatureNotSupported,
    SerializationFailure,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.posting_cache import CachedToken
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.checks import Checks
    from nodedb.txn.participants import RowWait
    from nodedb.txn.preconditions import Preconditions
    from nodedb.txn.rows.routed_keys import ShardedKey
    from nodedb.txn.running import RunningTransactions
    from sql.catalog.descriptor import Table
    from sql.executor.scan_counts import Scanned
    from sql.types.base import Datum, Row, SqlType

CHUNKS_AT_ONCE: Final = 256
_DIGEST_BYTES: Final = 16


class RowView:
    """Rows."""

    __slots__ = (
        "before_command", "contended", "group", "latest", "locks", "manager", "reads",
        "renewed", "routed", "timestamp", "transaction", "xmins",
    )  # fmt: skip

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
        self.routed = routed
        self.latest: DataGroup | RoutedKeys = routed or manager.group
        self.locks: LockTable | RoutedKeys = routed or manager.locks
        self.manager = manager
        self.group = manager.group
        self.transaction = transaction
        self.contended = b"", 0
        """The key whose lock has stopped a write, and the mode that is wanted."""
        self.renewed: dict[bytes, tuple[int, bytes | None]] | None = None
        """The newer versions that ``lock`` has handed out in place of those that were read.

        None until it has done that, or has waited for a row.
        """
        self.xmins: dict[bytes, int | None] | None = None
        """The ``xmin`` values that ``row_facts`` has fetched ahead from the leaders."""
        self.reads = reads
        self.timestamp = timestamp
        self.before_command = before_command

    @property
    def checks(self) -> Checks:
        """What keeps transactions apart; tests of the tests leave some out."""
        return self.manager.checks

    @property
    def is_routed(self) -> bool:
        """Tell whether the rows are asked of their groups' leaders."""
        return self.routed is not None

    def use_preconditions(self, keys: Preconditions) -> None:
        """Write one row without locks, which keeps its key; no index is deferrable or in work."""
        self.transaction.preconditions = keys
        self.latest = self.locks = keys  # type: ignore[assignment]  # such a row takes no more

    # Other views of the same transaction

    def newest(self) -> Self:
        """Return a view of the newest rows, whatever the transaction's snapshot; not validated.

        For schema changes, which hold the table's lock.
        """
        return self._view(self.fresh_timestamp(), self.before_command)

    def current(self) -> Self:
        """Return a view of the newest state, this statement's writes included.

        What is read there is not validated: whoever looks, a foreign key's check, holds locks that
        keep the answer true until the transaction ends. Its timestamp is taken now, after they were
        granted (PROTOCOL rule 81); with lives by ``catch_up``.
        """
        if self.routed is not None and self.manager.coordination.needs_catch_up:
            return self._view(max(self.timestamp, self.routed.participants.checked_at), COMMAND_MAX)
        return self._view(self.fresh_timestamp(), COMMAND_MAX)

    def parents(self) -> Self:
        """Return a view for finding the parents of this statement's rows, and locking children.

        As ``current``, but no newer than a snapshot transaction's snapshot: as in PostgreSQL a row
        cannot refer to one that its transaction does not see, nor can a cascade change such a one.
        """
        if not self.transaction.is_snapshot:
            return self.current()
        return self._view(self.timestamp, COMMAND_MAX)

    def following(self) -> Self:
        """End the command, and return the rows as a next one sees them."""
        transaction = self.transaction
        transaction.command += COMMAND_STEP
        timestamp = self.timestamp if transaction.is_snapshot else self.fresh_timestamp()
        routed, command = self.routed, transaction.command
        if routed is not None:
            routed = RoutedKeys(routed.router, transaction, timestamp, command)
        return type(self)(self.manager, transaction, timestamp, command, self.reads, routed)

    async def catch_up(self) -> None:
        """Have the views below show all that is committed by now. 57P03."""
        if self.routed is not None and self.manager.coordination.needs_catch_up:
            router = self.routed.router
            await router.coordination.catch_up(self.transaction.interrupts)
            self.routed.participants.checked_at = router.coordination.fresh_timestamp()

    def fresh_timestamp(self) -> int:
        """Return the newest timestamp that this process can read at without waiting."""
        if self.routed is None:
            return self.group.last_timestamp
        # A gateway transaction is given no other than its own, and knows those of what it has
        # locked.
        return max(self.timestamp, self.routed.router.coordination.fresh_timestamp())

    def _view(self, timestamp: int, before_command: int) -> Self:
        transaction, routed = self.transaction, self.routed
        if routed is not None:
            routed = RoutedKeys(routed.router, transaction, timestamp, before_command)
        return type(self)(self.manager, transaction, timestamp, before_command, None, routed)

    # Reads by key

    def read_payload(self, key: bytes) -> bytes | None:
        """Return what a key holds for this statement."""
        if self.transaction.writes:
            write = self.transaction.visible(key, self.before_command)
            if write is not None:
                return write[PAYLOAD] or None
        if self.reads is not None:
            self.reads.add_key(key)
        return self.group.read(key, self.timestamp)

    def read_payloads(self, keys: Sequence[bytes]) -> tuple[list[bytes | None], int]:
        """Return what keys hold for this statement, and how many bytes to skip in each."""
        if not self.transaction.writes and self.reads is None:
            found = self.group.read_values(keys, self.timestamp)
            if found is not None:
                return list(found), HEADER_BYTES
        return list(map(self.read_payload, keys)), 0

    def read_run(self, first: bytes, last: bytes, count: int) -> list[bytes] | None:
        """Return the values from one key to another, headers included, if there are so many.

        None also where more than committed rows has to be looked at.
        """
        if self.transaction.writes or self.reads is not None or self.routed is not None:
            return None
        end = last + b"\0"
        values, _ = self.group.scan_values(first, end, self.timestamp, count, 1 << 30)
        return values if len(values) == count else None

    async def read_at(
        self, keys: list[bytes], vshards: list[int] | None
    ) -> tuple[list[bytes | None], int]:
        """Return what keys hold, and how many bytes to skip in each; routed ones need vshards."""
        if self.routed is None:
            return self.read_payloads(keys)
        assert vshards is not None
        return await self.routed.read_keys(list(zip(keys, vshards, strict=True))), 0

    async def read_rows(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int]:
        """Return what clustering keys hold, and how many bytes to skip in each."""
        routed = self.routed
        if routed is None:
            return self.read_payloads(list(map(codec.rows.key, keys)))
        return await routed.read_keys([routed.row_place(codec, key) for key in keys]), 0

    async def get(self, table: Table, key: Values) -> Row | None:
        """Return the row with this clustering key."""
        if None in key:
            return None
        if self.routed is not None:
            return (await self.get_many(table, (key,)))[0]
        codec = codec_of(table)
        payload = self.read_payload(codec.rows.key(key))
        try:
            return None if payload is None else codec.decode(payload)
        except HasLongValues:
            return (await self.get_many(table, (key,)))[0]

    async def get_many(
        self, table: Table, keys: Sequence[Values], columns: frozenset[int] | None = None
    ) -> list[Row | None]:
        """Return rows by clustering key, in order."""
        codec = codec_of(table)
        whole = [key for key in keys if None not in key]
        payloads, skipped = await self.read_rows(codec, whole)
        present = [payload for payload in payloads if payload is not None]
        try:
            made = iter(codec.batch_decoder(columns)(present, skipped) if present else ())
        except HasLongValues as long:
            made = iter(await self.fetching(table, long.rows, columns).all())
        rows = [None if payload is None else next(made) for payload in payloads]
        if len(whole) < len(keys):
            found = iter(rows)
            rows = [None if None in key else next(found) for key in keys]
        return rows

    def newest_payload(self, key: bytes) -> bytes | None:
        """Return what a key holds now.

        This transaction's last write, else the newest committed version.
        """
        write = self.transaction.writes.get(key)
        if write is not None:
            return write[PAYLOAD] or None
        return self.latest.newest(key)

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return the one row that a statement is about. Raises NotLocal.

        Where each statement has its own snapshot it may as well begin now, so that is the newest.
        """
        transaction = self.transaction
        write, routed = transaction.writes.get(key), self.routed
        if routed is not None and codec.vshard_positions:
            routed.row_place(codec, clustering)
        if write is not None:
            return write[PAYLOAD] or None
        if routed is not None:
            return routed.read_now(key, codec.vshard(key, clustering))
        if transaction.is_snapshot:
            return self.read_payload(key)
        return self.group.newest(key)

    async def fetch_newest(self, codec: TableCodec, row: Row) -> Row | None:
        """Read the locked row with the key of ``row`` as it is now, with its long values."""
        await self.catch_up()
        return await self.current().get(codec.table, codec.clustering_of(row))

    def row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Return the key of a row that is about to be locked, or looked at."""
        if codec.vshard_positions and self.routed is not None:
            return self.routed.row_place(codec, clustering)[0]
        return codec.rows.key(clustering)

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return where a serializable transaction takes down that it has read a key."""
        return self.transaction.reads if self.routed is None else self.routed.reads_beside(key)

    def has_written_in(self, ranges: Sequence[tuple[bytes, bytes]]) -> bool:
        """Tell whether earlier commands have written to the tables or indexes of the ranges."""
        keys_between, before = self.transaction.keys_between, self.before_command
        return any(keys_between(start, before) is not None for start, _ in ranges)

    # Scans of keys

    def scan_keys(
        self, ranges: list[tuple[bytes, bytes]], *, reverse: bool = False, limit: int | None = None
    ) -> BufferedScan:
        """Scan ranges of keys, wherever they are; ``limit`` is the size of the first batch."""
        if self.routed is not None:
            return RoutedScan(self.routed, ranges, reverse=reverse, limit=limit)
        return BufferedScan(
            self.group,
            self.transaction,
            ranges,
            timestamp=self.timestamp,
            before_command=self.before_command,
            reverse=reverse,
            limit=limit,
            reads=self.reads,
            give_way=self.manager.give_way,
        )

    async def count_keys(self, start: bytes, end: bytes, enough: int) -> int:
        """Count the keys of a range, up to ``enough``."""
        scan, count = self.scan_keys([(start, end)], limit=enough), 0
        while count < enough and (items := await scan.next_batch()):
            count += len(items)
        return min(count, enough)

    async def row_count(self, table: Table) -> int:
        """Return the approximate number of rows."""
        return self.manager.approximate_rows(table)

    def versions(self, table: Table) -> TableVersions:
        """Return the way to a copy of a table."""
        keys = codec_of(table).rows.whole()
        if self.routed is not None:
            return RoutedVersions(self.routed, keys)
        return TableVersions(
            self.group, self.transaction, keys, self.timestamp, self.before_command, self.reads
        )

    def keep_pointers(
        self, token: CachedToken, pointers: list[bytes], following: bytes | None
    ) -> None:
        """Add to what ``cached_token`` has given, if there is room."""
        if not self.manager.memory.is_short:
            self.group.row_cache.postings.add(token, pointers, following)

    # Long values

    def may_meet_chunks(self, codec: TableCodec) -> bool:
        """Tell whether any version of a table's rows may refer to values outside it."""
        if not codec.may_have_references:
            return False
        if self.routed is not None or self.transaction.has_chunks:
            return True
        prefix = chunks_prefix(codec.table.storage_id)
        return self.group.has_keys(prefix, prefix + b"\xff" * 32)

    def fetching(
        self, table: Table, rows: Sequence[Row], columns: frozenset[int] | None = None
    ) -> LongRows:
        """Return what completes rows of this view whose long values are missing."""
        return LongRows(self, table, rows, columns)

    def scan_chunks(self, keys: tuple[bytes, bytes], vshard: int) -> BufferedScan:
        """Scan a range of the chunks of one value."""
        scan = self.scan_keys([keys], limit=CHUNKS_AT_ONCE)
        if isinstance(scan, RoutedScan):
            scan.vshards = frozenset((vshard,))
        return scan

    async def let_others_run(self) -> None:
        """Pause amid a long value, or many rows. Raises what ends the statement."""
        with suppress(FeatureNotSupported):  # The answer to a program that cannot wait.
            await self.manager.give_way()
        self.transaction.interrupts.check()

    def ensure_memory(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node has room for a value."""
        self.manager.memory.ensure(byte_count)

    # Locks

    def try_lock(self, key: bytes, mode: int) -> bool:
        """Lock a key if that takes no waiting; otherwise it is ``contended``."""
        if self.locks.try_acquire(self.transaction, key, mode):
            return True
        self.contended = key, mode
        return False

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Lock a key, in line with all others."""
        if self.routed is not None:
            await self.routed.acquire(key, mode, purpose)
        elif not self.manager.locks.try_acquire(self.transaction, key, mode):
            await self.manager.wait_for_lock(self.transaction, key, mode, purpose)

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Lock keys up to the first that somebody else has; returns how many."""
        if self.routed is not None:
            return len(places) - len(await self.routed.lock_keys(places, mode))
        taken = (n for n, (key, _) in enumerate(places) if not self.try_lock(key, mode))
        return next(taken, len(places))

    async def lock_values(
        self, table: Table, index_id: int, values: Sequence[tuple[SqlType, Datum]]
    ) -> None:
        """Lock values in the name of an index: whoever asks for equal ones waits."""
        encoded = b"".join([value_encoder(sql_type)(value) for sql_type, value in values])
        digest = blake2b(encoded, digest_size=_DIGEST_BYTES).digest()
        await self.acquire(index_prefix(table.storage_id, index_id) + digest, ROW_UPDATE)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock a row that is not at hand, and so have it, by one request; False: not so simple."""
        routed = self.routed
        assert routed is not None
        if routed.at_leaders is None:
            return await routed.lock_unseen(codec, clustering, mode, is_alone=True) is not None
        purpose = "deleting" if mode == ROW_UPDATE else "updating"
        key, _ = routed.row_place(codec, clustering)
        if (wait := self.ask_for_row(codec, key, clustering, mode, purpose)) is not None:
            await routed.wait_for_present(wait)
        if not self.transaction.is_snapshot:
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
        routed = self.routed
        assert routed is not None
        assert routed.at_leaders is not None
        if routed.participants.modes.get(key, 0) >= mode:
            return None
        vshard = codec.vshard(key, clustering)
        present_at = self.timestamp if self.transaction.is_snapshot else TIMESTAMP_MAX
        return routed.at_leaders.ask_for(key, vshard, mode, purpose, present_at)

    def take_row(self, wait: RowWait) -> Waiter[None] | None:
        """Have the row that was asked for; only an answer out of the ordinary is awaited."""
        routed = self.routed
        assert routed is not None
        assert routed.at_leaders is not None
        if routed.at_leaders.take_if_free(wait):
            return None
        return started(routed.wait_for_present(wait))

    def begin_lock(self, places: Sequence[ShardedKey], mode: int) -> Waiter[None] | None:
        """Begin to lock keys as far as they are free; None: they are locked already."""
        assert self.routed is not None
        return self.routed.begin_free(places, mode)

    def places_to_write(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> list[ShardedKey]:
        """Return what has to be locked as rows go and come."""
        assert self.routed is not None
        return self.routed.places_to_write(codec, makers, gone, come)

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether a row that is not at hand is about to be changed by who has its lock."""
        return self.routed is not None and self.routed.is_being_committed(key)

    def check_serializable(self, key: bytes) -> None:
        """In a snapshot transaction refuse to change a locked key that is newer than the snapshot.

        Raises SerializationFailure (40001).
        """
        transaction = self.transaction
        if transaction.is_snapshot and key not in transaction.writes:
            timestamp, payload = self.latest.newest_version(key)
            if timestamp > self.timestamp and self.manager.checks.first_committer_wins:
                self.where_now(key, "updating")  # A row that has left its key was updated.
                raise not_serializable("delete" if payload is None else "update")

    def where_now(self, key: bytes, purpose: str) -> bytes | None:
        """Return the key that a row read under this one has now; None: it was deleted.

        Raises SerializationFailure (40001) where a snapshot transaction does not see that.
        """
        if key in self.transaction.writes or not self.manager.checks.looks_again:
            return key
        if self.routed is not None and self.routed.at_leaders is not None:
            current = follow(self.routed.participants.left, key, self.timestamp, TIMESTAMP_MAX)
        else:
            current = self.manager.moves.follow(key, self.timestamp)
        if (
            current != key
            and self.transaction.is_snapshot
            and self.manager.checks.first_committer_wins
        ):
            is_gone = current is None and purpose != "locking"
            raise not_serializable("delete" if is_gone else "update")
        if current == OTHER_TABLE:
            raise _moved_away()
        return current

    def has_left(self, key: bytes, purpose: str) -> bool:
        """Tell whether a statement's one row has left its key while ``acquire`` waited for it."""
        routed = self.routed
        if routed is None or routed.at_leaders is None or self.transaction.is_snapshot:
            return self.where_now(key, purpose) != key
        return routed.has_left(key)  # Such a statement has taken no timestamp.

    # Writes

    def note_departures(self, table: Table, rows: Sequence[Row]) -> None:
        """Have those who wait for some rows learn that these go to another partition."""
        transaction = self.transaction
        for key in codec_of(table).keys_of(rows):
            transaction.note_move(len(transaction.undo), key, OTHER_TABLE)

    def written_by_command(self, table: Table, row: Row) -> bool:
        """Tell whether this command has written the row with this clustering key."""
        return self._writer_depth(table, row) == 0

    def written_by_nested(self, table: Table, row: Row) -> bool:
        """Tell whether the row was last written by a program that this command has called."""
        return self._writer_depth(table, row) > 0

    def _writer_depth(self, table: Table, row: Row) -> int:
        """Return how far below this statement the row was written; -1: not since it began."""
        command = self.transaction.command
        write = self.transaction.writes.get(codec_of(table).key_of(row))
        if write is None or write[COMMAND] < min(self.before_command, command):
            return -1
        return (write[COMMAND] - command) % COMMAND_STEP

    # Statistics

    def count_scan(self, scanned: Scanned, scans: int, rows: int) -> None:
        """Count scans that have begun, and rows that they have read."""
        counts = self.transaction.counts
        oid, kind = scanned
        if scans:
            key = oid, SCANS, 0
            counts[key] = counts.get(key, 0) + scans
        if rows:
            key = oid, kind, 0
            counts[key] = counts.get(key, 0) + rows

    def count_written(self, table: Table, kind: str, rows: int) -> None:
        """Count rows of an "insert", "update" or "delete": for the views, and for ANALYZE."""
        self.manager.written.of(table.id)[kind] += rows
        self.transaction.count(write_key(table, WRITE_KINDS[kind]), rows)

    def count_as_rewritten(self, table: Table, rows: int) -> None:
        """Say of rows just inserted that they are no new ones."""
        self.transaction.count(write_key(table, INSERTED), -rows)
        self.transaction.count(write_key(table, REWRITTEN), rows)


def _moved_away() -> SerializationFailure:
    """Return the error for a row that another transaction has moved to another partition."""
    return SerializationFailure(
        "tuple to be locked was already moved to another partition due to concurrent update"
    )


def not_serializable(what: str) -> SerializationFailure:
    """Return the error for a concurrent "update" or "delete" after the snapshot."""
    return SerializationFailure(f"could not serialize access due to concurrent {what}")

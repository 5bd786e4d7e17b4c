"""The rows that one statement sees, and its access to single keys and their locks.

A read merges the transaction's earlier writes over the data groups' state at the statement's
timestamp. A key that the statement has locked can also be read as it is now, because the lock makes
that state final, whether the key is present or absent.

Source: PostgreSQL docs, "Transaction Isolation".
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from contextlib import suppress
from hashlib import blake2b
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, Self, cast

from nodedb.kv.keys import HEADER_BYTES, PREFIX, index_prefix
from nodedb.kv.locks.table import (
    ROW_UPDATE,
    LockTable,
)
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.long_values import (
    HasLongValues,
    chunks_prefix,
)
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.buffer.moves import OTHER_TABLE, lost_track
from nodedb.txn.encoding.table_codec import (
    TableCodec,
    Values,
    codec_of,
)
from nodedb.txn.encoding.token_entries import value_encoder
from nodedb.txn.groups.confinement import UNCONFINED, Confinement
from nodedb.txn.groups.local_groups import ColdKey, NotLocal
from nodedb.txn.rows.checked_keys import checked_keys
from nodedb.txn.rows.deferred import count_holders
from nodedb.txn.rows.long_reads import LongRows
from nodedb.txn.rows.routed_scan import (
    RoutedScan,
)
from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN, BatchWriter
from nodedb.txn.rows.scan import (
    BATCH_ROWS,
    BufferedScan,
)
from nodedb.txn.rows.table_versions import TableVersions
from nodedb.txn.rows.warm_reads import WarmRows
from nodedb.txn.statistics.counts import INSERTED, REWRITTEN, SCANS, WRITE_KINDS, write_key
from nodedb.txn.transaction import COMMAND_MAX, COMMAND_STEP, Transaction
from sql.errors import (
    FeatureNotSupported,
    SerializationFailure,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.kv.caches.posting_cache import CachedToken
    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.kv.group import DataGroup
    from nodedb.kv.locks.table import LockOwner
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.storage.spill.spilling_map import SpillingMap
    from nodedb.txn.buffer.preconditions import Preconditions
    from nodedb.txn.checks import Checks
    from nodedb.txn.encoding.table_codec import KeySpace
    from nodedb.txn.rows.routed_keys import RoutedKeys, ShardedKey
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from sql.catalog.descriptor import Table
    from sql.executor.lanes import LaneState
    from sql.executor.scan_counts import Scanned
    from sql.executor.store import KeySpan, WaitPolicy
    from sql.types.base import Datum, Row, SqlType

PayloadReader = Callable[[list[bytes]], tuple[list[bytes | None], int]]
CHUNKS_AT_ONCE: Final = 256
_DIGEST_BYTES: Final = 16


class RowView:
    """The rows committed at or below ``timestamp``, and those of earlier commands.

    Short statements create a view each time they run, so it must stay cheap to create.

    ``latest`` gives the newest version of a key and ``locks`` grants its lock. Here these are
    the only data group and the process's lock table, so nothing takes a request. In a cluster
    ``nodedb.txn.rows.routed_store.RoutedStore`` overrides the methods that reach keys.
    """

    __slots__ = (
        "before_command", "contended", "group", "latest", "locks", "manager", "reads",
        "renewed", "timestamp", "transaction",
    )  # fmt: skip

    def __init__(
        self,
        manager: RunningTransactions,
        transaction: Transaction,
        timestamp: int,
        before_command: int,
        reads: ReadSet | None = None,
    ) -> None:
        """Create a view as of ``timestamp`` that records what it reads in ``reads``."""
        self.latest: DataGroup | RoutedKeys = manager.group
        self.locks: LockTable | RoutedKeys = manager.locks
        self.manager = manager
        self.group = manager.group
        self.transaction = transaction
        self.contended = b"", 0
        """The key whose lock has stopped a write, and the mode that the write needs."""
        self.renewed: dict[bytes, tuple[int | None]] | SpillingMap[tuple[int | None]] | None = None
        """The ``xmin`` of each newer version that ``lock`` has returned in place of the one read.

        It is None until ``lock`` has returned such a version or has waited for a row.
        """
        self.reads = reads
        self.timestamp = timestamp
        self.before_command = before_command

    @property
    def checks(self) -> Checks:
        """The isolation checks in force. Tests turn some off to prove that they matter."""
        return self.manager.checks

    @property
    def asks_for_each_range(self) -> bool:
        """Tell whether every range of a scan costs a request of its own."""
        return False

    @property
    def lanes(self) -> LaneState | None:
        """What lanes share with this view; None unless it can send their reads together."""
        return None

    @property
    def is_partial(self) -> bool:
        """Tell whether the snapshot is recent only for the tables of the statement's plan."""
        return False

    def note_snapshot(self, tables: Sequence[Table] | None, *, is_partial: bool) -> None:
        """Note the tables of the statement's plan, if known, and whether it ``is_partial``."""

    def note_led_here(self, *, is_partial: bool) -> None:
        """Do the same for a plan that gives up unless this process leads all its tables."""

    def read_by(self, granted: GrantedSnapshot) -> None:
        """Read a follower's replica, whose leader has granted this view's timestamp."""

    @property
    def is_at_follower(self) -> bool:
        """Tell whether it does."""
        return False

    # Tenants, which matter only where there are several groups

    @property
    def confinement(self) -> Confinement:
        """The tenants to which its scans are confined. Views that are made from it have none."""
        return UNCONFINED

    def confine(self, confinement: Confinement) -> None:
        """Confine a new view. From then on no other statement may read through it."""

    def within(self, confinement: Confinement) -> Self:
        """Return the same snapshot for another statement."""
        del confinement
        return self

    def of_tenant(self, table: Table, values: Values) -> Self:
        """Return a view for a constraint's check that concerns one tenant's rows of a table."""
        del table, values
        return self

    def likely_tenant(self, table: Table) -> Values | None:
        """Return the tenant that is worth trying first for the parents in a table, if any is."""
        del table
        return None

    @property
    def is_tenant_elsewhere(self) -> bool:
        """Tell whether the statement's tenant is unknown, or is led by another process."""
        return False

    def read_in_tenant(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int] | None:
        """Read rows by primary keys without their index; None: use that. Raises NotLocal."""
        del codec, keys
        return None

    # Tables

    def use_preconditions(self, keys: Preconditions) -> None:
        """Record preconditions instead of locking, for an optimistic write of one row.

        The row must keep its key, and none of its indexes may be deferrable or under construction.
        """
        self.transaction.preconditions = keys
        self.latest = self.locks = keys  # type: ignore[assignment]  # such a row takes no more

    def codec_of(self, table: Table) -> TableCodec:
        """Return a table's codec, and let the transaction route the table's keys from now on."""
        return codec_of(table)

    def codec_now(self, table: Table) -> TableCodec:
        """Like ``codec_of``, for writes that never wait. Raises NotLocal."""
        return codec_of(table)

    # Other views of the same transaction

    def newest(self) -> Self:
        """Return a view of the newest rows, whatever the transaction's snapshot is.

        Schema changes use it while they hold the table's lock. What they read is not validated.
        """
        return self._view(self.fresh_timestamp(), self.before_command)

    def current(self) -> Self:
        """Return a view of the newest state, this statement's writes included.

        What is read through it is not validated, because the reader (a foreign key check) holds
        locks that keep the answer true until the transaction ends. The timestamp is taken after
        those locks were granted (PROTOCOL rule 81): now, or in a cluster by ``catch_up``.
        """
        return self._view(self.fresh_timestamp(), COMMAND_MAX)

    def committed(self) -> Self:
        """Return this view without the transaction's own writes."""
        return self._view(self.timestamp, 0)

    def parents(self) -> Self:
        """Return a view for finding the parents of this statement's rows, and locking children.

        It is like ``current``, but never newer than the snapshot of a REPEATABLE READ or
        SERIALIZABLE transaction. As in PostgreSQL, a row cannot refer to a row that its transaction
        does not see, and a cascade cannot change such a row.
        """
        if not self.transaction.is_snapshot:
            return self.current()
        return self._view(self.timestamp, COMMAND_MAX)

    def before(self, command: int) -> Self:
        """Return this view with the transaction's writes before another command."""
        return self._view(self.timestamp, command, self.reads)

    def following(self) -> Self:
        """End the current command, and return the view of the next one."""
        transaction = self.transaction
        transaction.command += COMMAND_STEP
        timestamp = self.timestamp if transaction.is_snapshot else self.fresh_timestamp()
        return self._view(timestamp, transaction.command, self.reads)

    async def catch_up(self, *tables: Table) -> None:
        """Make later calls of ``current`` see all that is committed by now. Raises 57P03.

        A caller that names the tables which it will read may spare the oracle (rule 98).
        """

    def catch_up_now(self, table: Table) -> None:
        """Like ``catch_up``, but raise NotLocal instead of waiting."""

    def direct(self, codec: TableCodec) -> RowView:
        """Return a view whose ``group`` has a table's rows. It and its reads may raise NotLocal."""
        del codec
        return self.without_waits() if self.group.cold.pages.may_miss else self

    def without_waits(self) -> RowView:
        """Return this view of one group, with reads that raise NotLocal at a cold page."""
        view = RowView(
            self.manager, self.transaction, self.timestamp, self.before_command, self.reads
        )
        view.group = cast("DataGroup", WarmRows(self.group))  # It has the methods that reads call.
        return view

    def quiet_group(self, prefix: bytes) -> tuple[DataGroup, ReadSet | None] | None:
        """Return an index's group and read set, if it is here and has no pending writes."""
        del prefix
        return self.group, self.reads

    def is_tenant(self, space: KeySpace, spans: Sequence[KeySpan]) -> bool:
        """Tell whether spans are all keys of the tenant to which the statement is confined."""
        del space, spans
        return False

    def cached_scan(
        self, space: KeySpace, spans: Sequence[KeySpan] | None, form: object
    ) -> CachedScan | None:
        """Return the row cache's entry for scans of a whole index, or of a tenant's spans."""
        del spans
        return self.group.row_cache.open(space.prefix, form, self.manager.memory)

    def fresh_timestamp(self) -> int:
        """Return the newest timestamp that this process can read at without waiting."""
        return self.group.last_timestamp

    def _view(self, timestamp: int, before_command: int, reads: ReadSet | None = None) -> Self:
        return type(self)(self.manager, self.transaction, timestamp, before_command, reads)

    # Pages that are not in memory

    def _lacks(self, keys: Sequence[bytes], timestamp: int = -1) -> bool:
        cold = self.group.cold
        return cold.pages.may_miss and cold.lacks_keys(keys, timestamp)

    def _point_timestamp(self) -> int:
        return self.timestamp if self.transaction.is_snapshot else -1

    async def await_pages(self, keys: Sequence[bytes]) -> None:
        """Wait until some keys of ``group`` can be read without the disk. Raises 57014."""
        cold = self.group.cold
        if cold.pages.may_miss and (
            fetch := cold.fetch_keys(keys, self.timestamp, self.transaction.interrupts)
        ):
            await fetch.wait()

    def require_checked_keys(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Raise NotLocal if the unique checks of a write that cannot wait would read cold pages."""
        if self.group.cold.pages.may_miss and self._lacks(checked_keys(codec, makers, gone, come)):
            raise NotLocal

    # Reads by key

    def read_payload(self, key: bytes) -> bytes | None:
        """Return the payload that this statement sees under a key, or None."""
        if self.transaction.writes:
            write = self.transaction.visible(key, self.before_command)
            if write is not None:
                return write[PAYLOAD] or None
        if self.reads is not None:
            self.reads.add_key(key)
        return self.group.read(key, self.timestamp)

    def read_payloads(self, keys: Sequence[bytes]) -> tuple[list[bytes | None], int]:
        """Return the payloads of many keys, and how many header bytes to skip in each."""
        transaction = self.transaction
        if self.reads is None and not (transaction.writes and transaction.has_written(keys)):
            found = self.group.read_values(keys, self.timestamp)
            if found is not None:
                return list(found), HEADER_BYTES
        return list(map(self.read_payload, keys)), 0

    def read_run(self, first: bytes, last: bytes, count: int) -> list[bytes] | None:
        """Return the values from one key to another, with headers, if there are ``count``.

        Otherwise return None. Also return None if the write buffer, a read set or other processes
        would have to be consulted.
        """
        if self.transaction.writes or self.reads is not None:
            return None
        end, cold = last + b"\0", self.group.cold
        if cold.pages.may_miss and cold.lacks_ranges(((first, end),), count, self.timestamp):
            return None
        values, _ = self.group.scan_values(first, end, self.timestamp, count, 1 << 30)
        return values if len(values) == count else None

    def reader_of(self, keys: list[bytes]) -> PayloadReader | None:
        """Return what reads any of these keys later without a wait; None if nothing can."""
        if self.group.cold.pages.may_miss and (
            len(keys) > BATCH_ROWS or self._lacks(keys, self.timestamp)
        ):
            return None
        return self.read_payloads

    async def read_at(
        self, keys: list[bytes], vshards: Iterable[int]
    ) -> tuple[list[bytes | None], int]:
        """Like ``read_payloads``, for keys in any group."""
        del vshards
        await self.await_pages(keys)
        return self.read_payloads(keys)

    async def read_rows(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int]:
        """Like ``read_at``, for rows given by their clustering keys."""
        encoded = codec.rows.keys(keys)
        if self.group.cold.pages.may_miss:
            await self.await_pages(encoded)
        return self.read_payloads(encoded)

    async def get(self, table: Table, key: Values) -> Row | None:
        """Return the row with this clustering key."""
        if None in key:
            return None
        codec = self.codec_of(table)
        encoded = codec.rows.key(key)
        if self.group.cold.pages.may_miss:
            await self.await_pages((encoded,))
        payload = self.read_payload(encoded)
        try:
            return None if payload is None else codec.decode(payload)
        except HasLongValues:
            return (await self.get_many(table, (key,)))[0]

    async def get_many(
        self, table: Table, keys: Sequence[Values], columns: frozenset[int] | None = None
    ) -> list[Row | None]:
        """Return rows by clustering key, in order."""
        codec = self.codec_of(table)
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
        """Return this transaction's last write to a key, else its newest committed payload."""
        write = self.transaction.writes.get(key)
        if write is not None:
            return write[PAYLOAD] or None
        return self.latest.newest(key)

    def locked_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Like ``newest_payload``, for many keys that are locked."""
        if not keys or self.transaction.has_written(keys):
            return list(map(self.newest_payload, keys))
        return self._newest_payloads(keys)

    def _newest_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        if self.is_vacant_now(keys):
            return [None] * len(keys)
        if (values := self.group.read_values(keys, self.group.last_timestamp)) is None:
            return list(map(self.group.newest, keys))
        return [value[HEADER_BYTES:] for value in values]

    def peek(self, codec: TableCodec, key: bytes) -> bytes | None:
        """Like ``newest_payload``, for a key that need not be locked. Raises NotLocal."""
        del codec
        if self._lacks((key,)):
            raise NotLocal
        return self.newest_payload(key)

    async def inspect(self, key: bytes, *, to_insert: bool = False) -> None:
        """Have ``latest`` know a key that need not be locked; ``to_insert``: and its writers."""
        del to_insert
        if self.group.cold.pages.may_miss:
            await self.await_pages((key,))

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return the only row that a statement reads. Raises NotLocal.

        Under READ COMMITTED the statement may as well begin now, so it gets the newest version.
        """
        del codec, clustering
        transaction = self.transaction
        if (write := transaction.writes.get(key)) is not None:
            return write[PAYLOAD] or None
        if self.group.cold.pages.may_miss and self._lacks((key,), self._point_timestamp()):
            raise ColdKey(self.group, key, self._point_timestamp())
        if transaction.is_snapshot:
            return self.read_payload(key)
        return self.group.newest(key)

    async def fetch_newest(self, codec: TableCodec, row: Row) -> Row | None:
        """Read the newest version of a locked row, with its long values."""
        await self.catch_up(codec.table)
        return await self.current().get(codec.table, codec.clustering_of(row))

    def row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Return the key of a row that is about to be locked or inspected."""
        return codec.rows.key(clustering)

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return the read set for a key's group; None unless SERIALIZABLE."""
        del key
        return self.transaction.reads

    def has_written_in(self, ranges: Sequence[tuple[bytes, bytes]]) -> bool:
        """Tell whether earlier commands have written to the tables or indexes of the ranges."""
        keys_between, before = self.transaction.keys_between, self.before_command
        return any(keys_between(start, before) is not None for start, _ in ranges)

    # Scans of keys

    def scan_keys(
        self, ranges: list[tuple[bytes, bytes]], *, reverse: bool = False, limit: int | None = None
    ) -> BufferedScan:
        """Scan ranges of keys, wherever they are; ``limit`` is the size of the first batch."""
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

    async def count_under(self, prefixes: Sequence[bytes]) -> dict[bytes, int]:
        """Count the keys under each of some sorted prefixes, with one scan for each index."""
        counts = dict.fromkeys(prefixes, 0)
        for _, of_index in groupby(prefixes, itemgetter(slice(PREFIX.size))):
            scan = self.scan_keys([(prefix, prefix_end(prefix)) for prefix in of_index])
            while items := await scan.next_batch():
                for key, _ in items:
                    counts[prefixes[bisect_right(prefixes, key) - 1]] += 1
        return counts

    async def row_count(self, table: Table) -> int:
        """Return the approximate number of rows."""
        return self.manager.approximate_rows(table)

    def versions(self, table: Table) -> TableVersions:
        """Return the source from which a shared copy of the table is kept up to date."""
        keys = self.codec_of(table).rows.whole()
        return TableVersions(
            self.group, self.transaction, keys, self.timestamp, self.before_command, self.reads
        )

    def keep_pointers(
        self, token: CachedToken, pointers: list[bytes], following: bytes | None
    ) -> None:
        """Add pointers to a token's cached postings, unless memory is short."""
        if not self.manager.memory.is_short:
            self.group.row_cache.postings.add(token, pointers, following)

    # Long values

    def may_meet_chunks(self, codec: TableCodec) -> bool:
        """Tell whether any version of a table's rows may refer to values outside it."""
        if not codec.may_have_references:
            return False
        if self.transaction.has_chunks:
            return True
        prefix = chunks_prefix(codec.table.storage_id)
        found = self.quiet_group(prefix)
        return found is None or found[0].has_keys(prefix, prefix + b"\xff" * 32)

    def scans_may_meet_chunks(self, codec: TableCodec) -> bool:
        """Tell that of the rows which a scan reads here. A write may reach other tenants' too."""
        return self.may_meet_chunks(codec)

    def fetching(
        self, table: Table, rows: Sequence[Row], columns: frozenset[int] | None = None
    ) -> LongRows:
        """Return an object that fetches the missing long values of these rows."""
        return LongRows(self, table, rows, columns)

    def scan_chunks(self, keys: tuple[bytes, bytes], vshard: int) -> BufferedScan:
        """Scan a range of the chunks of one value."""
        scan = self.scan_keys([keys], limit=CHUNKS_AT_ONCE)
        if isinstance(scan, RoutedScan):
            scan.calls.vshards = (vshard,)
        return scan

    async def let_others_run(self) -> None:
        """Yield to the event loop during long work. Raises if the statement was interrupted."""
        with suppress(FeatureNotSupported):  # Raised if the caller cannot wait.
            await self.manager.give_way()
        self.transaction.interrupts.check()

    def ensure_memory(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node has that much memory available."""
        self.manager.memory.ensure(byte_count)

    # Locks

    def try_lock(self, key: bytes, mode: int) -> bool:
        """Lock a key if that needs no waiting; otherwise record it in ``contended``."""
        if self.locks.try_acquire(self.transaction, key, mode):
            return True
        self.contended = key, mode
        return False

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Lock a key, waiting in its queue if necessary."""
        if not self.manager.locks.try_acquire(self.transaction, key, mode):
            await self.manager.wait_for_lock(self.transaction, key, mode, purpose)

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Lock keys up to the first that another transaction holds; return how many."""
        keys, locks = [key for key, _ in places], self.manager.locks
        if len(keys) >= BATCH_ROWS_MIN and locks.claim_all(self.transaction, keys, mode):
            return len(keys)
        taken = (n for n, key in enumerate(keys) if not self.try_lock(key, mode))
        return next(taken, len(places))

    async def lock_values(
        self, table: Table, index_id: int, values: Sequence[tuple[SqlType, Datum]]
    ) -> None:
        """Lock values of an index, so that a transaction that locks equal ones waits."""
        self.codec_of(table)  # Every writer must ask at the same place: the home, if it has one.
        encoded = b"".join([value_encoder(sql_type)(value) for sql_type, value in values])
        digest = blake2b(encoded, digest_size=_DIGEST_BYTES).digest()
        await self.acquire(index_prefix(table.storage_id, index_id) + digest, ROW_UPDATE)

    def lock_unread(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int
    ) -> bytes | None:
        """Lock and return a row, where a lock brings its row along. After None nothing is done."""
        del codec, key, clustering, mode
        return None

    def try_lock_all(self, codec: TableCodec, keys: Sequence[bytes], mode: int) -> bool:
        """Lock keys of one table without a wait. After False some of them may be locked."""
        del codec
        if self.group.cold.pages.may_miss and self._lacks(keys):
            return False  # Their versions are read next.
        locks, transaction = self.manager.locks, self.transaction
        if len(keys) >= BATCH_ROWS_MIN and locks.claim_all(transaction, keys, mode):
            return True
        for key in keys:  # noqa: SIM110  A generator would cost short statements more.
            if not locks.try_acquire(transaction, key, mode):
                return False
        return True

    async def request(self, key: bytes, mode: int, wait: WaitPolicy) -> None:
        """Have ``locks`` grant a key next, if it is free."""

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Get a row for which ``read_now`` has raised NotLocal; False if it would do so again."""
        del mode
        keys = (codec.rows.key(clustering),)
        await self.await_pages(keys)
        return not self._lacks(keys, self._point_timestamp())

    def is_newest(self) -> bool:
        """Tell whether surely nothing has been committed since this view's timestamp."""
        return self.timestamp >= self.group.last_timestamp

    def are_unchanged(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one call can show that all keys have rows, and none has a newer version."""
        return (
            not self.transaction.has_written(keys)
            and self.group.read_values(keys, self.timestamp) is not None
        )

    def has_read(self, timestamp: int) -> bool:
        """Tell whether the statement has read a locked row's version of this timestamp."""
        return timestamp <= self.timestamp

    def may_have_changed(self, key: bytes) -> bool:
        """Tell whether a row may have got a new version while ``acquire`` waited for it."""
        del key
        return True

    def has_no_writer(self, key: bytes) -> bool:
        """Tell whether nobody is changing a key that was locked or inspected."""
        return not any(writes(owner, key) for owner in self.manager.locks.holders(key, ROW_UPDATE))

    def release_entry(self, key: bytes) -> None:
        """Give up a unique entry that was locked ahead, before a wait for its row's holder."""

    def release_vacant(self, keys: Sequence[bytes], mark: int) -> None:
        """Unlock keys without rows. Entries of ``held`` below ``mark`` stay, for savepoints."""
        locks, owner = self.manager.locks, self.transaction
        locks.release_rows(owner, locks.taken_since(owner, keys, mark))

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether the holder of a row's lock has a pending write to it."""
        del key
        return False

    def check_serializable(self, key: bytes) -> None:
        """Raise 40001 if a locked key has changed since the transaction's snapshot.

        This is the rule that the first committer wins. It does not apply under READ COMMITTED.
        """
        transaction = self.transaction
        if transaction.is_snapshot and key not in transaction.writes:
            timestamp, payload = self.latest.newest_version(key)
            if timestamp > self.timestamp and self.manager.checks.first_committer_wins:
                self.where_now(key, "updating")  # A row that has left its key was updated.
                raise not_serializable("delete" if payload is None else "update")

    def where_now(self, key: bytes, purpose: str) -> bytes | None:
        """Return the current key of the row that was read under ``key``; None if deleted.

        Raises SerializationFailure (40001) if the transaction's snapshot does not see that change.
        """
        if key in self.transaction.writes or not self.manager.checks.looks_again:
            return key
        current = self._follow(key)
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
        """Tell whether a statement's only row changed its key while ``acquire`` waited."""
        return self.where_now(key, purpose) != key

    def _follow(self, key: bytes) -> bytes | None:
        return self.manager.moves.follow(key, self.timestamp)

    def committed_key(self, key: bytes, since: int) -> bytes | None:
        """Return the committed key of the row that had ``key`` at ``since``; None if deleted.

        Raises 40001 if the row may have changed its key without a record.
        """
        moves, transaction = self.manager.moves, self.transaction
        if not (moves.is_complete(key, since) or transaction.is_snapshot):
            timestamp, payload = self.latest.newest_version(key)
            if timestamp > since or (payload is None and key not in transaction.writes):
                raise lost_track()
        return moves.follow(key, since, self.timestamp)

    # Writes

    def take_rowids(self, count: int) -> int:
        """Return the first of ``count`` consecutive new row ids. Raises NotLocal."""
        return self.manager.timestamps.allocate_fresh(count)

    def rowid_nearby(self, codec: TableCodec) -> int:
        """Return a row id that adds no participant to the commit, if it can. Raises NotLocal."""
        del codec
        return self.manager.timestamps.allocate_fresh(1)

    def early_rowid(self, codec: TableCodec) -> int | None:
        """Take the next of the row ids that were chosen for early locks, if there is one."""
        del codec
        return None

    def note_place(self, codec: TableCodec, row: Row) -> None:
        """Let the transaction route the key of a row that is about to be inserted."""

    async def lock_ahead(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Have ``locks`` grant the free keys that it takes to replace ``gone`` by ``come``."""
        if come and self.group.cold.pages.may_miss:
            await self.await_pages(checked_keys(codec, makers, gone, come))

    def lock_ahead_now(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> bool:
        """Do the same for all those keys, or return False if that would have to wait."""
        del codec, makers, gone, come
        return True

    def batch_writer(self, codec: TableCodec, makers: dict[int, Any]) -> BatchWriter:
        """Return what writes many rows at once, after ``lock_ahead``."""
        return BatchWriter(self.manager, self.transaction, codec, makers)

    def is_vacant_now(self, keys: Sequence[bytes]) -> bool:
        """Tell whether surely no committed row lies between the least and the greatest key."""
        return not self.group.has_keys(min(keys), max(keys))

    async def is_vacant(self, keys: Sequence[bytes]) -> bool:
        """Like ``is_vacant_now``, but find it out wherever the rows are."""
        return self.is_vacant_now(keys)

    def has_holders(self, key: bytes) -> bool | None:
        """Tell whether a deferrable constraint's locked key has a row; None if that is unknown."""
        return count_holders(self.group, self.transaction, key, 1) > 0

    def note_departures(self, table: Table, rows: Sequence[Row]) -> None:
        """Record that rows move to another partition, for transactions that wait for them."""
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
        """Return the nesting depth of the row's writer below this statement.

        Return -1 if the row was not written since the statement began.
        """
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
            self.transaction.interrupts.rows_read += rows

    def count_rows_elsewhere(self, rows: int) -> None:
        """Count rows that another process has read for the statement, and has not sent."""
        self.transaction.interrupts.rows_read += rows

    def count_written(self, table: Table, kind: str, rows: int) -> None:
        """Count rows of an "insert", "update" or "delete": for the views, and for ANALYZE."""
        self.manager.written.of(table.id)[kind] += rows
        self.transaction.count(write_key(table, WRITE_KINDS[kind]), rows)

    def count_as_rewritten(self, table: Table, rows: int) -> None:
        """Count rows that were just inserted as rewritten instead of new."""
        self.transaction.count(write_key(table, INSERTED), -rows)
        self.transaction.count(write_key(table, REWRITTEN), rows)


def writes(owner: LockOwner, key: bytes) -> bool:
    """Tell whether the holder of a key's lock may be about to change the key."""
    return isinstance(owner, Transaction) and (key in owner.writes or bool(owner.encoded_counts))


def _moved_away() -> SerializationFailure:
    """Return the error for a row that another transaction has moved to another partition."""
    return SerializationFailure(
        "tuple to be locked was already moved to another partition due to concurrent update"
    )


def not_serializable(what: str) -> SerializationFailure:
    """Return the error for a concurrent "update" or "delete" after the snapshot."""
    return SerializationFailure(f"could not serialize access due to concurrent {what}")

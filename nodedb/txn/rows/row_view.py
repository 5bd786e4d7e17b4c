"""The rows that one statement sees.

A read merges the transaction's earlier writes over the data groups' state at the statement's
timestamp. The view's ``locker`` (``nodedb.txn.rows.row_locker``) reads locked keys as they are now.

Source: PostgreSQL docs, "Transaction Isolation".
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Self, cast

from nodedb.kv.keys import HEADER_BYTES
from nodedb.storage.codecs.long_values import (
    HasLongValues,
    chunks_prefix,
)
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.encoding.clustering import may_be_row_key
from nodedb.txn.encoding.table_codec import (
    TableCodec,
    Values,
    codec_of,
)
from nodedb.txn.rows.cursors.long_reads import LongRows
from nodedb.txn.rows.cursors.scan import (
    BATCH_ROWS,
    BufferedScan,
)
from nodedb.txn.rows.cursors.table_versions import TableVersions
from nodedb.txn.rows.cursors.warm_reads import WarmRows, await_pages
from nodedb.txn.rows.routed_scan import (
    RoutedScan,
)
from nodedb.txn.rows.row_locker import RowLocker
from nodedb.txn.statistics.counts import SCANS, WRITE_KINDS, write_key
from sql.errors import (
    FeatureNotSupported,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.kv.group import DataGroup
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.encoding.table_codec import KeySpace
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.executor.lanes import LaneState
    from sql.executor.scan_counts import Scanned
    from sql.executor.store import KeySpan
    from sql.types.base import Row

PayloadReader = Callable[[list[bytes]], tuple[list[bytes | None], int]]
CHUNKS_AT_ONCE: Final = 256


class RowView:
    """The rows committed at or below ``timestamp``, and those of earlier commands.

    Short statements create a view each time they run, so it must stay cheap to create.

    It reads ``group``, so nothing takes a request. In a cluster
    ``nodedb.txn.rows.routed_store.RoutedStore`` overrides the methods that reach keys.
    """

    __slots__ = (
        "before_command", "buffer", "group", "locker", "manager", "reads", "timestamp",
        "transaction",
    )  # fmt: skip

    def __init__(
        self,
        manager: RunningTransactions,
        transaction: Transaction,
        timestamp: int,
        before_command: int,
        reads: ReadSet | None = None,
        locker: RowLocker | None = None,
    ) -> None:
        """Create a view as of ``timestamp`` that records what it reads in ``reads``."""
        self.manager = manager
        self.group = manager.group
        self.transaction = transaction
        self.buffer = transaction.buffer
        self.reads = reads
        self.timestamp = timestamp
        self.before_command = before_command
        self.locker = locker or RowLocker(manager, transaction, timestamp, before_command)

    @property
    def asks_for_each_range(self) -> bool:
        """Tell whether every range of a scan costs a request of its own."""
        return False

    @property
    def lanes(self) -> LaneState | None:
        """What lanes share with this view; None unless it can send their reads together."""
        return None

    # Tables

    def codec_of(self, table: Table) -> TableCodec:
        """Return a table's codec, and let the transaction route the table's keys from now on."""
        return codec_of(table)

    def codec_now(self, table: Table) -> TableCodec:
        """Like ``codec_of``, for writes that never wait. Raises NotLocal."""
        return codec_of(table)

    # Other views of the same transaction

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

    async def catch_up(self, *tables: Table) -> None:
        """Make later calls of ``current`` see all that is committed by now. Raises 57P03.

        A caller that names the tables which it will read may spare the oracle (rule 98).
        """

    def direct(self, codec: TableCodec) -> RowView:
        """Return a view whose ``group`` has a table's rows. It and its reads may raise NotLocal."""
        del codec
        return self.without_waits() if self.group.cold.pages.may_miss else self

    def without_waits(self) -> RowView:
        """Return this view of one group, with reads that raise NotLocal at a cold page."""
        view = RowView(
            self.manager,
            self.transaction,
            self.timestamp,
            self.before_command,
            self.reads,
            self.locker,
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

    # Reads by key

    async def await_pages(self, keys: Sequence[bytes]) -> None:
        """Wait until some keys of ``group`` can be read without the disk. Raises 57014."""
        await await_pages(self.group, keys, self.timestamp, self.transaction.interrupts)

    def read_payload(self, key: bytes) -> bytes | None:
        """Return the payload that this statement sees under a key, or None."""
        if self.buffer.writes:
            write = self.buffer.visible(key, self.before_command)
            if write is not None:
                return write[PAYLOAD] or None
        if self.reads is not None:
            self.reads.add_key(key)
        return self.group.read(key, self.timestamp)

    def read_payloads(self, keys: Sequence[bytes]) -> tuple[list[bytes | None], int]:
        """Return the payloads of many keys, and how many header bytes to skip in each."""
        buffer = self.buffer
        if self.reads is None and not (buffer.writes and buffer.has_written(keys)):
            found = self.group.read_values(keys, self.timestamp)
            if found is not None:
                return list(found), HEADER_BYTES
        return list(map(self.read_payload, keys)), 0

    def read_run(self, first: bytes, last: bytes, count: int) -> list[bytes] | None:
        """Return the values from one key to another, with headers, if there are ``count``.

        Otherwise return None. Also return None if the write buffer, a read set or other processes
        would have to be consulted.
        """
        if self.buffer.writes or self.reads is not None:
            return None
        end, cold = last + b"\0", self.group.cold
        if cold.pages.may_miss and cold.lacks_ranges(((first, end),), count, self.timestamp):
            return None
        values, _ = self.group.scan_values(first, end, self.timestamp, count, 1 << 30)
        return values if len(values) == count else None

    def reader_of(self, keys: list[bytes]) -> PayloadReader | None:
        """Return what reads any of these keys later without a wait; None if nothing can."""
        cold = self.group.cold
        if cold.pages.may_miss and (
            len(keys) > BATCH_ROWS or cold.lacks_keys(keys, self.timestamp)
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

    def read_in_tenant(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int] | None:
        """Read rows by primary keys without their index; None: use that. Raises NotLocal."""
        del codec, keys
        return None

    async def get(self, table: Table, key: Values) -> Row | None:
        """Return the row with this clustering key."""
        if None in key and not may_be_row_key(table, key):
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
        whole = [key for key in keys if None not in key or may_be_row_key(table, key)]
        payloads, skipped = await self.read_rows(codec, whole)
        present = [payload for payload in payloads if payload is not None]
        try:
            made = iter(codec.batch_decoder(columns)(present, skipped) if present else ())
        except HasLongValues as long:
            made = iter(await self.fetching(table, long.rows, columns).all())
        rows = [None if payload is None else next(made) for payload in payloads]
        if len(whole) < len(keys):
            found = iter(rows)
            rows = [next(found) if may_be_row_key(table, key) else None for key in keys]
        return rows

    async def fetch_newest(self, codec: TableCodec, row: Row) -> Row | None:
        """Read the newest version of a locked row, with its long values."""
        await self.catch_up(codec.table)
        return await self.current().get(codec.table, codec.clustering_of(row))

    def has_written_in(self, ranges: Sequence[tuple[bytes, bytes]]) -> bool:
        """Tell whether earlier commands have written to the tables or indexes of the ranges."""
        keys_between, before = self.buffer.keys_between, self.before_command
        return any(keys_between(start, before) is not None for start, _ in ranges)

    # Scans of keys

    def scan_keys(
        self, ranges: list[tuple[bytes, bytes]], *, reverse: bool = False, limit: int | None = None
    ) -> BufferedScan:
        """Scan ranges of keys, wherever they are; ``limit`` is the size of the first batch."""
        return BufferedScan(
            self.group,
            self.buffer,
            self.transaction.interrupts,
            ranges,
            timestamp=self.timestamp,
            before_command=self.before_command,
            reverse=reverse,
            limit=limit,
            reads=self.reads,
            give_way=self.manager.give_way,
        )

    def versions(self, table: Table) -> TableVersions:
        """Return the source from which a shared copy of the table is kept up to date."""
        keys = self.codec_of(table).rows.whole()
        return TableVersions(
            self.group,
            self.buffer,
            self.transaction.interrupts,
            keys,
            self.timestamp,
            self.before_command,
            self.reads,
        )

    # Long values

    def may_meet_chunks(self, codec: TableCodec) -> bool:
        """Tell whether any version of a table's rows may refer to values outside it."""
        if not codec.may_have_references:
            return False
        if self.buffer.has_chunks:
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

    # Row ids

    def take_rowids(self, count: int) -> int:
        """Return the first of ``count`` consecutive new row ids. Raises NotLocal."""
        return self.manager.timestamps.allocate_fresh(count)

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

    def count_written(self, table: Table, kind: str, rows: int) -> None:
        """Count rows of an "insert", "update" or "delete": for the views, and for ANALYZE."""
        self.manager.written.of(table.id)[kind] += rows
        self.transaction.count(write_key(table, WRITE_KINDS[kind]), rows)

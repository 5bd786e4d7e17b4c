"""A statement's store in a cluster: it reaches each key at the leader of the key's group.

The logic of reads, locks and writes is the same as on a standalone node. It reaches keys only
through methods of ``RowView`` and ``StatementStore``, which document them, and through the view's
``locker``. ``RoutedStore`` overrides those methods, and its locker is a ``RoutedLocker``.
"""

from __future__ import annotations

from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Any, Self, cast

from nodedb.kv.keys import storage_prefix
from nodedb.storage.codecs.long_values import chunks_prefix
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.confinement import UNCONFINED, Confinement, RowTenant, storages_of
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.cursors.home_reads import HomeScan, TenantRows
from nodedb.txn.rows.cursors.scan import BATCH_ROWS, FIRST_BATCH_ROWS, BufferedScan
from nodedb.txn.rows.cursors.table_versions import RoutedVersions
from nodedb.txn.rows.mirror_reads import mirrored
from nodedb.txn.rows.reads import routed_reads, row_reads
from nodedb.txn.rows.reads.rows_by_key import rows_by_key
from nodedb.txn.rows.reads.tenant_lookups import (
    TenantFirstScan,
    WrongGuess,
    first_try,
    keys_in_order,
    likely_tenant,
)
from nodedb.txn.rows.reads.token_search import TokenSearch
from nodedb.txn.rows.routed_locker import RoutedLocker
from nodedb.txn.rows.routed_scan import (
    LockedScan,
    RoutedAggregate,
    RoutedScan,
    only_key,
    vshards_of,
)
from nodedb.txn.rows.row_versions import RoutedRowVersions
from nodedb.txn.rows.row_view import PayloadReader, RowView
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.rows.writes import parent_locks, row_locks, row_writes, short_writes
from nodedb.txn.rows.writes.damaged_rows import RoutedLostRow
from nodedb.txn.rows.writes.early_locks import EarlyRowLocks
from sql.executor.constraints.tenant_keys import follows_tenant_in_rows

if TYPE_CHECKING:
    from collections.abc import Coroutine, Iterable, Sequence

    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.kv.group import DataGroup
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.encoding.table_codec import KeySpace, TableCodec, Values
    from nodedb.txn.rows.cursors.home_reads import HomeRows
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from sql.catalog.descriptor import Table
    from sql.executor.lanes import LaneState
    from sql.executor.store import (
        Cursor,
        GroupCursor,
        KeySpan,
        LockedRow,
        LockStrength,
        Pushdown,
        TableAccess,
        WaitPolicy,
    )
    from sql.types.base import Row


class RoutedStore(StatementStore):
    """The rows of all data groups, as of the timestamp and the command of ``routed``."""

    __slots__ = ("routed", "scope")
    locker: RoutedLocker

    def __init__(self, routed: RoutedKeys, reads: ReadSet | None = None) -> None:
        RowView.__init__(
            self,
            routed.router.running,
            routed.transaction,
            routed.timestamp,
            routed.before_command,
            reads,
            RoutedLocker(routed),
        )
        self.routed = self.scope = routed

    @property
    def asks_for_each_range(self) -> bool:
        """It does, unless it sends ranges together."""
        return self.lanes is None

    @property
    def lanes(self) -> LaneState | None:
        """Reads are sent together, unless all are expected to be local."""
        return None if self.routed.is_led_here else self.routed.batch.lanes

    @property
    def row_facts(self) -> RoutedRowVersions:
        """System columns come from the leaders."""
        return RoutedRowVersions(self, self.routed)

    @property
    def early_locks(self) -> EarlyRowLocks | None:
        """What requests the locks of several steps together."""
        return EarlyRowLocks(self, self.locker)

    def codec_of(self, table: Table) -> TableCodec:
        """Also remember the table's home."""
        codec = codec_of(table)
        self.routed.note_home(codec)
        return codec

    def codec_now(self, table: Table) -> TableCodec:
        """Refuse a table unless it is at home, or its keys tell their tenants.

        The writers of a replicated one may have to wait for ``parent_locks``.
        """
        codec = codec_of(table)
        if codec.home and not table.is_replicated:
            self.routed.participants.homes[codec.storage_prefix] = codec.home
            return codec
        self.routed.note_home(codec)
        if table.is_replicated or not _shows_tenants(codec):
            raise NotLocal
        return codec

    # Tenants

    def within(self, confinement: Confinement) -> Self:
        """Make another view, unless this one will do."""
        if confinement is self.routed.within:
            return self
        view = self.before(self.before_command)
        view.routed.within = confinement
        return view

    def of_tenant(self, table: Table, values: Values) -> Self:
        """Return a view that catches up with the tenant's vshard alone, and reads no other."""
        tenant = RowTenant(codec_of(table).tenant_vshard(values), table, values)
        tenants = {table.storage_id: tenant}
        return self.within(Confinement(tenants, storages_of(table), is_of_check=True))

    def likely_tenant(self, table: Table) -> Values | None:
        """Return the statement's tenant, or that of an earlier one."""
        tenant = likely_tenant(self.routed, table)
        return None if tenant is None else tenant.values

    def read_in_tenant(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int]:
        """Read them at a tenant that this process leads, or not at all."""
        self.routed.note_home(codec)
        first = first_try(self.routed, codec.table)
        if first is None or (rows := self.routed.led_rows(first.tenant.vshard)) is None:
            raise NotLocal
        found = self._view_now(rows).read_payloads(codec.rows.keys(first.row_keys(keys)))
        if not first.is_final(found[0]):
            raise WrongGuess if self.routed.within.is_guess else NotLocal
        return found

    # Other views of the same transaction

    def _view(self, timestamp: int, before_command: int, reads: ReadSet | None = None) -> Self:
        routed = type(self.routed)(self.routed.router, self.transaction, timestamp, before_command)
        if self.routed.within.is_of_check:
            routed.within = self.routed.within
        if timestamp == self.timestamp:
            routed.granted = self.routed.granted
        return type(self)(routed, reads)

    def current(self) -> Self:
        """Return the view as of the last ``catch_up``."""
        return self._view(self.routed.checking_timestamp(), COMMAND_MAX)

    async def catch_up(self, *tables: Table) -> None:
        """Take a timestamp as the leader of the tables, or else from the oracle."""
        await self.routed.catch_up(tables)

    def catch_up_now(self, table: Table) -> None:
        """Take a timestamp as the leader of the table."""
        routed = self.routed
        within = routed.within if routed.within.is_of_check else UNCONFINED
        if not (timestamp := routed.router.snapshots.take_now((table,), within)):
            raise NotLocal
        routed.participants.checked_at = max(routed.participants.checked_at, timestamp)

    def fresh_timestamp(self) -> int:
        """Return the process's newest timestamp, unless this view has a later one."""
        return max(self.timestamp, self.routed.router.batches.recent)

    def _at_home(self, key: bytes) -> RowView | None:
        """Return a view that reads a key's table as a standalone node would, if it may.

        Its reads raise NotLocal if they meet a pending write, or the home is no longer led here.
        """
        home = self.routed.home_rows(key)
        return None if home is None else self._view_of(home)

    def _view_of(self, home: HomeRows) -> RowView:
        view = RowView(
            self.manager,
            self.transaction,
            self.timestamp,
            self.before_command,
            home.reads,
            self.locker,
        )
        view.group = cast("DataGroup", home)  # It has the methods that reads call.
        return view

    def _view_now(self, home: HomeRows) -> RowView:
        view = self._view_of(home)
        return view.without_waits() if home.cold.pages.may_miss else view

    def direct(self, codec: TableCodec) -> RowView:
        """Return the view of a mirror, or of a home or a tenant that this process leads."""
        self.routed.note_home(codec)
        if codec.table.is_replicated and (view := mirrored(self.routed, codec.table)):
            return view
        if (home := self.routed.home_rows(codec.rows.prefix)) is None:
            raise NotLocal
        led = self._view_of(home)  # As ``_view_now`` does, without a call for each scan.
        return led.without_waits() if home.cold.pages.may_miss else led

    def quiet_group(self, prefix: bytes) -> tuple[DataGroup, ReadSet | None] | None:
        """Return the group of a home that this process leads."""
        home = self.routed.home_rows(prefix)
        if home is None or type(home) is TenantRows or not home.is_quiet(prefix):
            return None
        return home.group, home.reads

    def scans_may_meet_chunks(self, codec: TableCodec) -> bool:
        """Look into the group of a tenant, which has the chunks of its rows."""
        home = self.routed.home_rows(codec.rows.prefix)
        if type(home) is not TenantRows or not codec.may_have_references:
            return self.may_meet_chunks(codec)
        return self.buffer.has_chunks or home.may_have(chunks_prefix(codec.table.storage_id))

    def is_tenant(self, space: KeySpace, spans: Sequence[KeySpan]) -> bool:
        """Tell whether spans are all keys of the tenant to which the statement is confined."""
        within = self.routed.within
        if within is UNCONFINED or len(spans) != 1:
            return False
        tenant = within.tenant_under(space.prefix)
        return tenant is not None and spans[0] == (tenant.values, tenant.values, True, True)

    def cached_scan(
        self, space: KeySpace, spans: Sequence[KeySpan] | None, form: object
    ) -> CachedScan | None:
        """Cache a tenant's rows under its own keys, and never as those of the whole index."""
        home = self.routed.home_rows(space.prefix)
        if type(home) is not TenantRows:
            return super().cached_scan(space, None, form) if spans is None else None
        if spans is None:
            return None
        start, end = space.range_of(spans[0])
        if end != prefix_end(start):
            return None
        return self.group.row_cache.open(start, (form, home.stay), self.manager.memory)

    # Reads by key

    async def await_pages(self, keys: Sequence[bytes]) -> None:
        """Wait for keys of one table, if this process leads them. Other leaders wait themselves."""
        if keys and (view := self._at_home(keys[0])) is not None:
            await view.await_pages(keys)

    def _read_at_home(self, keys: Sequence[bytes]) -> tuple[list[bytes | None], int] | None:
        """Like ``read_payloads``, for keys of one table; None if that takes a request."""
        view = self._at_home(keys[0]) if keys else None
        try:
            return None if view is None else view.read_payloads(keys)
        except NotLocal:
            return None

    def read_run(self, first: bytes, last: bytes, count: int) -> list[bytes] | None:
        """Read the run only from a home that this process leads."""
        view = self._at_home(first)
        try:
            return None if view is None else view.read_run(first, last, count)
        except NotLocal:
            return None

    def reader_of(self, keys: list[bytes]) -> PayloadReader | None:
        """Read a batch of keys at home now, because later a pending write could be in the way."""
        home = self.routed.home_rows(keys[0]) if 0 < len(keys) <= BATCH_ROWS else None
        if home is None:
            return None
        try:
            found = self._view_now(home).read_payloads(keys)
        except NotLocal:
            return None
        by_key, skipped = dict(zip(keys, found[0], strict=True)), found[1]
        return lambda some: (list(map(by_key.__getitem__, some)), skipped)

    async def read_at(
        self, keys: list[bytes], vshards: Iterable[int]
    ) -> tuple[list[bytes | None], int]:
        """Read the keys at home, or else ask their leaders."""
        if (self.routed.granted or self).group.cold.pages.may_miss:
            await self.await_pages(keys)
        if (found := self._read_at_home(keys)) is not None:
            return found
        return await self.routed.read_keys(list(zip(keys, vshards, strict=True))), 0

    async def read_rows(
        self, codec: TableCodec, keys: Sequence[Values]
    ) -> tuple[list[bytes | None], int]:
        """Read the rows at home, or else ask their leaders."""
        if codec.home or self.routed.home_rows(codec.rows.prefix):
            encoded = codec.rows.keys(keys)
            if (self.routed.granted or self).group.cold.pages.may_miss:
                await self.await_pages(encoded)
            if found := self._read_at_home(encoded):
                return found
        return await self.routed.read_keys([self.routed.row_place(codec, key) for key in keys]), 0

    async def get(self, table: Table, key: Values) -> Row | None:
        """Read one row as a batch."""
        return (await self.get_many(table, (key,)))[0]

    def get_many(
        self, table: Table, keys: Sequence[Values], columns: frozenset[int] | None = None
    ) -> Coroutine[Any, Any, list[Row | None]]:
        """Prefer a mirror."""
        view = mirrored(self.routed, table) if table.is_replicated else None
        return RowView.get_many(view or self, table, keys, columns)

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return a row that is written, locked or mirrored, or whose leader is this process."""
        if codec.home or codec.rows.prefix in codec.distributions:
            self.routed.note_home(codec)
        elif codec.vshard_positions:
            self.routed.row_place(codec, clustering)
        if (write := self.buffer.writes.get(key)) is not None:
            return write[PAYLOAD] or None
        if codec.table.is_replicated:
            if not self.transaction.is_snapshot:
                if mirror := self.routed.router.mirrors.current(codec.table):
                    return mirror.newest(key)
            elif view := mirrored(self.routed, codec.table):
                return view.read_payload(key)
        return self.routed.read_now(key, codec.vshard(key, clustering))

    # Scans

    async def has_rows(self, table: Table) -> bool:
        """Also remember the table's home."""
        self.routed.participants.homes[storage_prefix(table.storage_id)] = table.home
        return await super().has_rows(table)

    def scan_keys(
        self, ranges: list[tuple[bytes, bytes]], *, reverse: bool = False, limit: int | None = None
    ) -> BufferedScan:
        """Scan at home for as long as this process leads it, and otherwise by requests."""
        routed = self.routed
        home = routed.home_rows(ranges[0][0]) if ranges else None
        if home is None:
            return RoutedScan(routed, ranges, reverse=reverse, limit=limit)
        return HomeScan(
            home,
            self.buffer,
            self.transaction.interrupts,
            ranges,
            lambda rest, count: RoutedScan(routed, rest, reverse=reverse, limit=count),
            before_command=self.before_command,
            reverse=reverse,
            limit=limit,
            give_way=self.manager.give_way,
        )

    def scan(
        self,
        table: Table,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Pushdown | None = None,
        lock: LockStrength | None = None,
    ) -> Cursor:
        """Away from home, leaders filter the rows, and lock a single one as they read it."""
        codec, routed = self.codec_of(table), self.routed
        if table.is_replicated:
            if view := mirrored(routed, table):
                size = limit or FIRST_BATCH_ROWS  # That keeps the scan out of the row cache.
                return row_reads.scan(
                    view, table, spans, reverse=reverse, limit=size, columns=columns
                )
            lock = None  # ``parent_locks`` come first.
        if routed.home_rows(codec.rows.prefix) is not None:
            return row_reads.scan(self, table, spans, reverse=reverse, limit=limit, columns=columns)
        asked = RoutedScan.of_spans(routed, codec, None, spans, reverse=reverse, limit=limit)
        rows = routed_reads.rows_of(self, asked, codec, columns, pushdown)
        if lock is not None and (key := only_key(codec, spans)) is not None:
            return LockedScan(self.locker, codec, key, row_locks.STRENGTHS[lock], rows)
        return rows

    def scan_index(
        self,
        access: TableAccess,
        index_id: int,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Pushdown | None = None,
    ) -> Cursor:
        """Away from home, leaders look up the rows of their entries."""
        codec, routed = self.codec_of(access.table), self.routed
        if access.table.is_replicated and (view := mirrored(routed, access.table)):
            size = limit or FIRST_BATCH_ROWS  # As in ``scan``.
            return row_reads.scan_index(
                view, access, index_id, spans, reverse=reverse, limit=size, columns=columns
            )
        index = codec.index_by_id[index_id]
        if routed.home_rows(index.entries.prefix) is not None:
            return row_reads.scan_index(
                self, access, index_id, spans, reverse=reverse, limit=limit, columns=columns
            )

        def by_index(some: Sequence[KeySpan] | None) -> Cursor:
            asked = RoutedScan.of_spans(routed, codec, index, some, reverse=reverse, limit=limit)
            return routed_reads.rows_of_entries(self, asked, codec, index, columns, pushdown)

        if (
            follows_tenant_in_rows(access.table, index_id)
            and (first := first_try(routed, access.table))
            and (keys := keys_in_order(index, spans, reverse=reverse))
        ):
            return TenantFirstScan(self, codec, columns, first, keys, by_index)
        return by_index(spans)

    def aggregate(
        self, table: Table, spans: Sequence[KeySpan] | None, pushdown: Pushdown
    ) -> GroupCursor | None:
        """Away from home, leaders aggregate rows that the transaction has not written."""
        if spans is not None and not spans:
            return None
        codec = self.codec_of(table)
        if self.routed.home_rows(codec.rows.prefix) is not None:
            return None
        if table.is_replicated and mirrored(self.routed, table):
            return None
        ranges = codec.rows.ranges(spans)
        form = None if self.has_written_in(ranges) else pushdown()
        if form is None:
            return None
        return RoutedAggregate(self.routed, ranges, form, vshards_of(codec, spans))

    async def get_by_index(
        self,
        access: TableAccess,
        index_id: int,
        keys: Sequence[Values],
        columns: frozenset[int] | None = None,
        bytes_max: float = inf,
    ) -> list[list[Row]]:
        """Look the keys up at home, or else all by one scan."""
        codec = self.codec_of(access.table)
        if access.table.is_replicated and (mirror := mirrored(self.routed, access.table)):
            return await row_reads.get_by_index(mirror, access, index_id, keys, columns)
        view = self._at_home(codec.rows.prefix)
        if view is not None and (bytes_max == inf or self.lanes is None):
            if view.group.cold.pages.may_miss:  # One scan fetches the pages of many keys at once.
                return await rows_by_key(self, codec, access, index_id, keys, columns, inf)
            with suppress(NotLocal):
                return await row_reads.get_by_index(view, access, index_id, keys, columns)
        return await rows_by_key(self, codec, access, index_id, keys, columns, bytes_max)

    def searcher(self, table: Table) -> TokenSearch:
        """Prefer a mirror."""
        view = mirrored(self.routed, table) if table.is_replicated else None
        return TokenSearch(view or self, self.codec_of(table))

    def versions(self, table: Table) -> RoutedVersions:
        """Versions and changes come from the leaders."""
        return RoutedVersions(self.routed, self.codec_of(table).rows.whole())

    # Locks

    def lock(
        self,
        table: Table,
        rows: Sequence[Row],
        strength: LockStrength,
        wait: WaitPolicy,
        purpose: str = "locking",
    ) -> Coroutine[Any, Any, list[LockedRow]]:
        """Lock the rows at their leaders."""
        lock = parent_locks.lock if table.is_replicated else row_locks.lock_at_leaders
        return lock(self, self.locker, table, rows, strength, wait, purpose)

    def lock_now(self, table: Table, rows: Sequence[Row], strength: LockStrength) -> None:
        """Lock parents in a replicated table in this process."""
        if table.is_replicated and strength == "key share":
            keys = codec_of(table).keys_of(rows)
            if parent_locks.try_parents(self.routed, table, keys, are_read=True):
                return
        short_writes.lock_now(self, table, rows, strength)

    def keep_now(self, table: Table, clusterings: Sequence[Values]) -> None:
        """Do the same for parents that were not read."""
        if table.is_replicated:
            keys = codec_of(table).rows.keys(clusterings)
            if parent_locks.try_parents(self.routed, table, keys, are_read=False):
                return
        short_writes.keep_now(self, table, clusterings)

    # Writes

    def insert_or_conflict(
        self,
        access: TableAccess,
        row: Row,
        arbiters: tuple[int, ...],
        strength: LockStrength | None = "update",
    ) -> Coroutine[Any, Any, Row | None]:
        """In a replicated table, the strongest lock waits for those who rely on the row."""
        if access.table.is_replicated and strength == "update":
            return parent_locks.insert_or_conflict(self, self.routed, access, row, arbiters)
        return row_writes.insert_or_conflict(self, access, row, arbiters, strength)

    def update(
        self, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
    ) -> Coroutine[Any, Any, None]:
        """In a replicated table, first wait for those who rely on the keys that change."""
        if access.table.is_replicated:
            return parent_locks.update(self, self.routed, access, old_rows, new_rows)
        return row_writes.update(self, access, old_rows, new_rows)

    def delete(self, access: TableAccess, rows: Sequence[Row]) -> Coroutine[Any, Any, None]:
        """In a replicated table, first wait for those who rely on the rows."""
        if access.table.is_replicated:
            return parent_locks.delete(self, self.routed, access, rows)
        return row_writes.delete(self, access, rows)

    def take_rowids(self, count: int) -> int:
        """Take them from the stock that the oracle has sent."""
        return self.routed.router.take_rowids(count)

    def lost_row(self, codec: TableCodec, clustering: Values) -> RoutedLostRow:
        """Return what deletes the row at its leader."""
        return RoutedLostRow(self, self.locker, codec, clustering)


def _shows_tenants(codec: TableCodec) -> bool:
    """Tell whether a table has tenants, and the vshard of a row follows from its key alone."""
    is_measured = not codec.vshard_positions or codec.rows.prefix in codec.distributions
    return is_measured and bool(codec.table.distribute_by)

"""A statement's store in a cluster: it reaches each key at the leader of the key's group.

The logic of reads, locks and writes is the same as on a standalone node. It reaches keys only
through methods of ``RowView`` and ``StatementStore``, which document them. ``RoutedStore``
overrides those, mostly by calls of ``RoutedKeys``.
"""

from __future__ import annotations

from contextlib import suppress
from inspect import CO_COROUTINE, currentframe
from itertools import groupby
from math import inf
from typing import TYPE_CHECKING, Any, Final, Self, TypeVar, cast

from nodedb.kv.keys import vshard_of
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.fibers import own_fiber
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.long_values import chunks_prefix
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.confinement import UNCONFINED, Confinement, RowTenant, storages_of
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows import (
    parent_locks,
    routed_reads,
    row_locks,
    row_reads,
    row_writes,
    short_writes,
)
from nodedb.txn.rows.damaged_rows import RoutedLostRow
from nodedb.txn.rows.early_locks import EarlyRowLocks
from nodedb.txn.rows.home_reads import HomeScan, TenantRows
from nodedb.txn.rows.mirror_reads import mirrored
from nodedb.txn.rows.routed_scan import (
    LockedScan,
    RoutedAggregate,
    RoutedScan,
    only_key,
    vshards_of,
)
from nodedb.txn.rows.row_batches import RoutedBatchWriter
from nodedb.txn.rows.row_versions import RoutedRowVersions
from nodedb.txn.rows.row_view import PayloadReader, RowView
from nodedb.txn.rows.rows_by_key import rows_by_key
from nodedb.txn.rows.scan import BATCH_ROWS, BufferedScan
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.rows.table_versions import RoutedVersions
from nodedb.txn.rows.tenant_lookups import (
    TenantFirstScan,
    WrongGuess,
    first_try,
    keys_in_order,
    likely_tenant,
)
from nodedb.txn.rows.token_search import TokenSearch
from nodedb.txn.transaction import COMMAND_MAX
from sql.executor.tenant_keys import follows_tenant_in_rows
from sql.functions.long_calls import FALLING_BACK, TakesLong

if TYPE_CHECKING:
    from collections.abc import Coroutine, Iterable, Sequence

    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.kv.group import DataGroup
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.encoding.table_codec import KeySpace, TableCodec, Values
    from nodedb.txn.rows.home_reads import HomeRows
    from nodedb.txn.rows.routed_keys import RoutedKeys, ShardedKey
    from nodedb.txn.snapshots.granted import GrantedSnapshot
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

_Result = TypeVar("_Result")
_ROWID_TRIES: Final = 16


class RoutedStore(StatementStore):
    """The rows of all data groups, as of the timestamp and the command of ``routed``."""

    __slots__ = ("routed",)

    def __init__(self, routed: RoutedKeys, reads: ReadSet | None = None) -> None:
        RowView.__init__(
            self,
            routed.router.running,
            routed.transaction,
            routed.timestamp,
            routed.before_command,
            reads,
        )
        self.routed = routed
        self.latest = self.locks = routed

    @property
    def asks_for_each_range(self) -> bool:
        """It does, unless it sends ranges together."""
        return self.lanes is None

    @property
    def lanes(self) -> LaneState | None:
        """Reads are sent together, unless all are expected to be local."""
        if self.routed.is_led_here or (batch := self.routed.batch) is None:
            return None
        return batch.lanes

    @property
    def is_partial(self) -> bool:
        """Tell whether the snapshot was taken without the oracle, for some tables or for none."""
        return self.routed.is_partial

    @property
    def row_facts(self) -> RoutedRowVersions:
        """System columns come from the leaders."""
        return RoutedRowVersions(self, self.routed)

    @property
    def early_locks(self) -> EarlyRowLocks | None:
        """What requests the locks of several steps together."""
        return EarlyRowLocks(self, self.routed, self.routed.at_leaders)

    def note_snapshot(self, tables: Sequence[Table] | None, *, is_partial: bool) -> None:
        """Also find out whether this process leads all those tables."""
        routed = self.routed
        routed.is_partial = is_partial
        if tables:
            routed.is_led_here = routed.leads(tables)

    def note_led_here(self, *, is_partial: bool) -> None:
        """Expect all reads to be local."""
        self.routed.is_partial, self.routed.is_led_here = is_partial, True

    def read_by(self, granted: GrantedSnapshot) -> None:
        """Also keep garbage collection from passing the snapshot."""
        self.routed.granted, transaction = granted, self.transaction
        transaction.snapshot = transaction.snapshot or self.timestamp

    @property
    def is_at_follower(self) -> bool:
        """Tell whether it has a grant."""
        return self.routed.granted is not None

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

    @property
    def confinement(self) -> Confinement:
        """That of its keys."""
        return self.routed.within

    def confine(self, confinement: Confinement) -> None:
        """Have its keys routed by it."""
        self.routed.within = confinement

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

    @property
    def is_tenant_elsewhere(self) -> bool:
        """Look for its leader in this process."""
        tenant = self.routed.within.tenant
        return tenant is None or self.routed.led_rows(tenant.vshard) is None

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
        return max(self.timestamp, self.routed.router.coordination.fresh_timestamp())

    def _at_home(self, key: bytes) -> RowView | None:
        """Return a view that reads a key's table as a standalone node would, if it may.

        Its reads raise NotLocal if they meet a pending write, or the home is no longer led here.
        """
        home = self.routed.home_rows(key)
        return None if home is None else self._view_of(home)

    def _view_of(self, home: HomeRows) -> RowView:
        view = RowView(
            self.manager, self.transaction, self.timestamp, self.before_command, home.reads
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
        return self.transaction.has_chunks or home.may_have(chunks_prefix(codec.table.storage_id))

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

    # Pages that are not in memory

    async def await_pages(self, keys: Sequence[bytes]) -> None:
        """Wait for keys of one table, if this process leads them. Other leaders wait themselves."""
        if keys and (view := self._at_home(keys[0])) is not None:
            await view.await_pages(keys)

    def require_checked_keys(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Do nothing: a leader grants no lock at once whose version is cold."""

    # Reads by key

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
        return None if None in key else (await self.get_many(table, (key,)))[0]

    def get_many(
        self, table: Table, keys: Sequence[Values], columns: frozenset[int] | None = None
    ) -> Coroutine[Any, Any, list[Row | None]]:
        """Prefer a mirror."""
        view = mirrored(self.routed, table) if table.is_replicated else None
        return RowView.get_many(view or self, table, keys, columns)

    def _newest_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        return [payload for _, payload in self.routed.versions_of(keys)]

    def peek(self, codec: TableCodec, key: bytes) -> bytes | None:
        """Read the key from a group that this process leads."""
        if key in self.transaction.writes:
            return self.newest_payload(key)
        return self.routed.router.newest(key, codec.home or self.routed.participants.vshard_of(key))

    async def inspect(self, key: bytes, *, to_insert: bool = False) -> None:
        """Fetch the key's newest version from its leader."""
        await self.routed.look([self._place(key)], to_insert=to_insert)

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return a row that is written, locked or mirrored, or whose leader is this process."""
        if codec.home or codec.rows.prefix in codec.distributions:
            self.routed.note_home(codec)
        elif codec.vshard_positions:
            self.routed.row_place(codec, clustering)
        if (write := self.transaction.writes.get(key)) is not None:
            return write[PAYLOAD] or None
        if codec.table.is_replicated:
            if not self.transaction.is_snapshot:
                if mirror := self.routed.router.mirrors.current(codec.table):
                    return mirror.newest(key)
            elif view := mirrored(self.routed, codec.table):
                return view.read_payload(key)
        return self.routed.read_now(key, codec.vshard(key, clustering))

    def row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Also remember the row's vshard, if its key does not tell it."""
        if codec.home or codec.vshard_positions:
            return self.routed.row_place(codec, clustering)[0]
        return codec.rows.key(clustering)

    def _place(self, key: bytes) -> ShardedKey:
        return key, self.routed.participants.vshard_of(key)

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return the read set that the key's group will validate."""
        return self.routed.reads_beside(key)

    # Scans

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
            self.transaction,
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
                return view.rows(table, spans, limit, columns, reverse=reverse)
            lock = None  # ``parent_locks`` come first.
        if routed.home_rows(codec.rows.prefix) is not None:
            return row_reads.scan(self, table, spans, reverse=reverse, limit=limit, columns=columns)
        asked = RoutedScan.of_spans(routed, codec, None, spans, reverse=reverse, limit=limit)
        rows = routed_reads.rows_of(self, asked, codec, columns, pushdown)
        if lock is not None and (key := only_key(codec, spans)) is not None:
            return LockedScan(routed, codec, key, row_locks.STRENGTHS[lock], rows)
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
            return view.rows_by_index(access, index_id, spans, limit, columns, reverse=reverse)
        index = codec.index_by_id[index_id]
        if routed.home_rows(index.entries.prefix) is not None:
            return row_reads.scan_index(
                self, access, index_id, spans, reverse=reverse, limit=limit, columns=columns
            )

        def by_index(some: Sequence[KeySpan] | None) -> Cursor:
            asked = RoutedScan.of_spans(routed, codec, index, some, reverse=reverse, limit=limit)
            return routed_reads.rows_of_entries(
                self, routed, asked, codec, index, columns, pushdown
            )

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
        return lock(self, self.routed, table, rows, strength, wait, purpose)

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

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Wait in the key's queue at its leader."""
        await self.routed.acquire(key, mode, purpose)

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Try the keys with one request for each group."""
        return len(places) - len(await self.routed.lock_keys(places, mode))

    def lock_unread(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int
    ) -> bytes | None:
        """Do so under READ COMMITTED, beside the transaction's last lock at a local leader."""
        routed, transaction = self.routed, self.transaction
        if transaction.is_snapshot or key in routed.participants.modes or key in transaction.writes:
            return None
        if vshard := codec.home:
            routed.participants.homes[codec.storage_prefix] = vshard
        else:
            if codec.rows.prefix not in codec.distributions:
                self.row_key(codec, clustering)
            routed.note_home(codec)
            vshard = codec.vshard(key, clustering)
        if not routed.at_leaders.try_another(key, vshard, mode, if_present=True):
            return None
        return routed.participants.known[key][1]

    def try_lock_all(self, codec: TableCodec, keys: Sequence[bytes], mode: int) -> bool:
        """Lock keys in vshards that this process leads."""
        if len(keys) == 1:
            return self.routed.try_acquire(self.transaction, keys[0], mode)
        leaders = self.routed.at_leaders
        if codec.home:
            return leaders.try_at_home(keys, codec.home, mode)
        for vshard, some in groupby(keys, self.routed.participants.vshard_of):
            if not leaders.try_at_home(list(some), vshard, mode):
                return False
        return True

    async def request(self, key: bytes, mode: int, wait: WaitPolicy) -> None:
        """Try the key at its leader."""
        await self.routed.lock_keys([self._place(key)], mode, wait)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock and fetch the row with one request."""
        return await self.routed.fetch_locked(codec, clustering, mode)

    def is_newest(self) -> bool:
        """Return False, because no single log has all commits."""
        return False

    def are_unchanged(self, keys: Sequence[bytes]) -> bool:
        """Return False, because versions come with each key's lock."""
        del keys
        return False

    def has_read(self, timestamp: int) -> bool:
        """Deny it for a foreign key's check, which has read the row through an earlier view."""
        return timestamp <= self.timestamp and self.before_command != COMMAND_MAX

    def may_have_changed(self, key: bytes) -> bool:
        """Compare the versions that the leader had before and after the wait."""
        return self.routed.has_changed(key)

    def has_no_writer(self, key: bytes) -> bool:
        """Return what the key's lock or inspection has found."""
        return self.routed.is_settled(key)

    def release_entry(self, key: bytes) -> None:
        """Unlock the entry at its leader."""
        self.routed.release_keys((key,))

    def release_vacant(self, keys: Sequence[bytes], mark: int) -> None:
        """Unlock the keys at their leaders, which leaves ``held`` as it is."""
        del mark
        self.routed.release_keys(keys)

    def is_being_committed(self, key: bytes) -> bool:
        """Look among the transactions of this process."""
        return self.routed.is_being_committed(key)

    def has_left(self, key: bytes, purpose: str) -> bool:
        """Go by the leader's answer: under READ COMMITTED such a statement has no timestamp."""
        has_left = None if self.transaction.is_snapshot else self.routed.has_left(key)
        return self.where_now(key, purpose) != key if has_left is None else has_left

    def _follow(self, key: bytes) -> bytes | None:
        return self.routed.where_now(key)

    def committed_key(self, key: bytes, since: int) -> bytes | None:
        """Follow the row from leader to leader."""
        return _on_own_fiber(self.routed.successor(key, since))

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
        return self.routed.router.coordination.take_rowids(count)

    def rowid_nearby(self, codec: TableCodec) -> int:
        """Try a few ids for one whose group has locks of the transaction."""
        router, groups = self.routed.router, self.routed.participants.lock_leases
        if not groups or codec.home or len(codec.table.clustering_key) > 1:
            return router.coordination.take_rowids(1)
        first = router.coordination.take_rowids(_ROWID_TRIES)
        for rowid in range(first, first + _ROWID_TRIES):
            if router.routing.group_at(vshard_of(codec.rows.key((rowid,))[6:])) in groups:
                return rowid
        return first

    def early_rowid(self, codec: TableCodec) -> int | None:
        """Take it from the early locks, while they are held."""
        early = self.routed.participants.early
        ids = None if early is None else early.rowids.get(codec.table.storage_id)
        return ids.popleft() if ids else None

    def note_place(self, codec: TableCodec, row: Row) -> None:
        """Remember the row's vshard, if its key does not tell it."""
        if codec.home or codec.rows.prefix in codec.distributions:
            self.routed.note_home(codec)
        elif codec.vshard_positions:
            self.routed.row_place(codec, codec.clustering_of(row))

    def lock_ahead(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> Coroutine[Any, Any, None]:
        """Try the keys with one request for each group."""
        return self.routed.lock_to_write(codec, makers, gone, come)

    def lock_ahead_now(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> bool:
        """Lock the keys in a home that this process leads."""
        places = self.routed.places_to_write(codec, makers, gone, come)
        return self.try_lock_all(codec, [key for key, _ in places], ROW_UPDATE)

    def batch_writer(self, codec: TableCodec, makers: dict[int, Any]) -> RoutedBatchWriter:
        """Return a writer that relies on the leaders' locks."""
        return RoutedBatchWriter(self.routed, codec, makers)

    def is_vacant_now(self, keys: Sequence[bytes]) -> bool:
        """Return False, because it would take requests."""
        del keys
        return False

    async def is_vacant(self, keys: Sequence[bytes]) -> bool:
        """Scan the range at a fresh timestamp."""
        await self.catch_up()
        return not await self.routed.has_rows(min(keys), max(keys) + b"\0", self.fresh_timestamp())

    def has_holders(self, key: bytes) -> bool | None:
        """Return None, because it would take a request."""
        del key
        return None

    def lost_row(self, codec: TableCodec, clustering: Values) -> RoutedLostRow:
        """Return what deletes the row at its leader."""
        return RoutedLostRow(self, self.routed, codec, clustering)


def _shows_tenants(codec: TableCodec) -> bool:
    """Tell whether a table has tenants, and the vshard of a row follows from its key alone."""
    is_measured = not codec.vshard_positions or codec.rows.prefix in codec.distributions
    return is_measured and bool(codec.table.distribute_by)


def _on_own_fiber(work: Coroutine[Any, None, _Result]) -> _Result:
    """Await a coroutine from a synchronous function, by suspending the statement's fiber.

    Point statements get TakesLong instead and fall back, because they have no timestamp and may
    have no fiber.
    """
    fiber, frame = own_fiber(), currentframe()
    while frame and frame.f_code not in FALLING_BACK and not frame.f_code.co_flags & CO_COROUTINE:
        frame = frame.f_back
    if fiber is None or frame is None or frame.f_code in FALLING_BACK:
        work.close()
        raise TakesLong
    return fiber.wait(work)

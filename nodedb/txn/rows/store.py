"""The executor's interface to rows, for one statement of one transaction.

The state is in ``nodedb.txn.rows.row_view``. The operations on whole batches of rows are functions
over that state, in ``row_reads``, ``row_locks`` and ``row_writes``. This module joins them.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Any

from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows import overlooked, row_locks, row_reads, row_writes, short_reads, short_writes
from nodedb.txn.rows.damaged_rows import LostRow
from nodedb.txn.rows.row_versions import RowVersions
from nodedb.txn.rows.row_view import RowView
from nodedb.txn.rows.rows_by_key import rows_by_key
from nodedb.txn.rows.token_search import TokenSearch

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from nodedb.kv.caches.posting_cache import CachedToken
    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.txn.encoding.table_codec import (
        TableCodec,
        Values,
    )
    from nodedb.txn.rows.early_locks import EarlyRowLocks
    from nodedb.txn.rows.scan import (
        StoredScan,
    )
    from sql.catalog.descriptor import Table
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


class StatementStore(RowView):
    """Implements ``sql.executor.store.Store``. It adds no state to the view."""

    __slots__ = ()

    scan_now = short_reads.scan_now
    scan_each_now = short_reads.scan_each_now
    find_now = short_reads.find_now
    lock_now = short_writes.lock_now
    keep_now = short_writes.keep_now
    insert_now = short_writes.insert_now
    conflict_now = short_writes.conflict_now
    update_now = short_writes.update_now
    delete_now = short_writes.delete_now
    refuse_overlooked = overlooked.refuse_overlooked

    @property
    def row_facts(self) -> RowVersions:
        """The source of system columns such as ``xmin``. Few statements need it."""
        return RowVersions(self)

    @property
    def early_locks(self) -> EarlyRowLocks | None:
        """What requests the locks of several steps together, where leaders grant them."""
        return None

    def lost_row(self, codec: TableCodec, clustering: Values) -> LostRow:
        """Return what deletes a row that is damaged on every replica."""
        return LostRow(self, codec, clustering)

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
        """Scan the clustered rows in key order."""
        del pushdown, lock
        return row_reads.scan(self, table, spans, reverse=reverse, limit=limit, columns=columns)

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
        """Scan a secondary index in its order; yields the table's rows."""
        del pushdown
        return row_reads.scan_index(
            self, access, index_id, spans, reverse=reverse, limit=limit, columns=columns
        )

    def scan_stored(self, table: Table) -> StoredScan:
        """Scan all clustered rows in key order, in the form in which they are stored."""
        return row_reads.scan_stored(self, table)

    def aggregate(
        self, table: Table, spans: Sequence[KeySpan] | None, pushdown: Pushdown
    ) -> GroupCursor | None:
        """Have each data group aggregate its rows; None leaves it to the executor."""
        del table, spans, pushdown
        return None

    def get_by_index(
        self,
        access: TableAccess,
        index_id: int,
        keys: Sequence[Values],
        columns: frozenset[int] | None = None,
        bytes_max: float = inf,
    ) -> Coroutine[Any, Any, list[list[Row]]]:
        """For each full or prefix key, return the matching rows."""
        del bytes_max
        if self.group.cold.pages.may_miss:  # One scan fetches the pages of many keys at once.
            return rows_by_key(self, codec_of(access.table), access, index_id, keys, columns, inf)
        return row_reads.get_by_index(self, access, index_id, keys, columns)

    def first_rows(
        self,
        table: Table,
        index_id: int,
        spans: Sequence[KeySpan],
        count: int,
        *,
        reverse: bool = False,
        columns: frozenset[int] | None = None,
    ) -> list[Row] | None:
        """Return the first rows of some spans, or None if that would have to wait."""
        try:
            view = self.direct(codec_of(table))
            return row_reads.first_rows(
                view, table, index_id, spans, count, reverse=reverse, columns=columns
            )
        except NotLocal:
            return None

    def searcher(self, table: Table) -> TokenSearch:
        """Return what answers token queries from a table's inverted indexes."""
        return TokenSearch(self, self.codec_of(table))

    def cached_fetches(
        self, codec: TableCodec, columns: frozenset[int] | None
    ) -> CachedScan | None:
        """Return the rows that earlier index searches have cached, if they can be used."""
        return row_reads.cached_fetches(self, codec, columns)

    def cached_token(self, start: bytes, end: bytes) -> CachedToken | None:
        """Return a token's cached postings; their range then counts as read."""
        return row_reads.cached_token(self, start, end)

    def lock(
        self,
        table: Table,
        rows: Sequence[Row],
        strength: LockStrength,
        wait: WaitPolicy,
        purpose: str = "locking",
    ) -> Coroutine[Any, Any, list[LockedRow]]:
        """Lock rows by their clustering key and tell which changed since they were read."""
        return row_locks.lock_here(self, table, rows, strength, wait, purpose)

    def successor(self, table: Table, key: Values, since: int, undo: int) -> Values | None:
        """Return the key that a cursor's row has for this statement; None: it is deleted."""
        return row_locks.successor(self, table, key, since, undo)

    def insert(self, access: TableAccess, rows: Sequence[Row]) -> Coroutine[Any, Any, None]:
        """Insert rows with their index entries; UniqueViolation (23505) on a key that exists."""
        return row_writes.insert(self, access, rows)

    def insert_or_conflict(
        self,
        access: TableAccess,
        row: Row,
        arbiters: tuple[int, ...],
        strength: LockStrength | None = "update",
    ) -> Coroutine[Any, Any, Row | None]:
        """Insert one row, or return the row that it conflicts with."""
        return row_writes.insert_or_conflict(self, access, row, arbiters, strength)

    def update(
        self, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
    ) -> Coroutine[Any, Any, None]:
        """Replace locked rows, one after the other."""
        return row_writes.update(self, access, old_rows, new_rows)

    def delete(self, access: TableAccess, rows: Sequence[Row]) -> Coroutine[Any, Any, None]:
        """Delete locked rows and their index entries."""
        return row_writes.delete(self, access, rows)

    async def move_out(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete locked rows that go to another partition."""
        self.note_departures(access.table, rows)
        await self.delete(access, rows)

    def add_index_entries(
        self, access: TableAccess, index_id: int, rows: Sequence[Row]
    ) -> Coroutine[Any, Any, None]:
        """Write one index's entries of existing rows."""
        return row_writes.add_index_entries(self, access, index_id, rows)

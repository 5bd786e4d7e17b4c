"""The executor's interface to rows, for one statement of one transaction.

The state is in ``row_view`` and ``row_locker``. The operations on whole batches of rows are
functions over those, in ``row_reads``, ``row_locks`` and ``row_writes``. This module joins them.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Any, Self

from nodedb.kv.keys import index_prefix
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.buffer.moves import OTHER_TABLE
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from nodedb.txn.encoding.table_codec import (
    TableCodec,
    Values,
    codec_of,
)
from nodedb.txn.groups.local_groups import ColdKey, NotLocal
from nodedb.txn.rows.read_scope import ReadScope
from nodedb.txn.rows.reads import row_reads, short_reads
from nodedb.txn.rows.reads.rows_by_key import rows_by_key
from nodedb.txn.rows.reads.token_search import TokenSearch
from nodedb.txn.rows.row_versions import RowVersions
from nodedb.txn.rows.row_view import RowView
from nodedb.txn.rows.writes import overlooked, row_locks, row_writes, short_writes
from nodedb.txn.rows.writes.damaged_rows import LostRow
from nodedb.txn.statistics.counts import INSERTED, REWRITTEN, write_key
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.rows.writes.early_locks import EarlyRowLocks
    from sql.catalog.descriptor import Table
    from sql.executor.store import (
        Cursor,
        GroupCursor,
        ImmediateStore,
        KeySpan,
        LockStrength,
        Pushdown,
        Store,
        TableAccess,
    )
    from sql.types.base import Row


class StatementStore(RowView):
    """The view with what only the executor and sessions call. It adds no state.

    It implements ``Store`` and ``ImmediateStore`` of ``sql.executor.store``.
    """

    __slots__ = ()

    scope = ReadScope()

    lock = row_locks.lock_here
    lock_values = row_locks.lock_values
    successor = row_locks.successor
    refuse_overlooked = overlooked.refuse_overlooked
    insert = row_writes.insert
    insert_or_conflict = row_writes.insert_or_conflict
    update = row_writes.update
    delete = row_writes.delete
    add_index_entries = row_writes.add_index_entries
    scan_stored = row_reads.scan_stored

    # For compiled plans
    scan_now = short_reads.scan_now
    scan_each_now = short_reads.scan_each_now
    find_now = short_reads.find_now
    lock_now = short_writes.lock_now
    keep_now = short_writes.keep_now
    insert_now = short_writes.insert_now
    conflict_now = short_writes.conflict_now
    update_now = short_writes.update_now
    delete_now = short_writes.delete_now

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

    async def move_out(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete locked rows that go to another partition. Their waiters learn of that."""
        buffer = self.buffer
        for key in codec_of(access.table).keys_of(rows):
            buffer.note_move(len(buffer.undo), key, OTHER_TABLE)
        await self.delete(access, rows)

    # Other views of the same transaction

    def newest(self) -> Self:
        """Return a view of the newest rows, whatever the transaction's snapshot is.

        Schema changes use it while they hold the table's lock. What they read is not validated.
        """
        return self._view(self.fresh_timestamp(), self.before_command)

    def before(self, command: int) -> Self:
        """Return this view with the transaction's writes before another command."""
        return self._view(self.timestamp, command, self.reads)

    def following(self) -> Self:
        """End the current command, and return the view of the next one."""
        transaction = self.transaction
        self.buffer.command += COMMAND_STEP
        participants = transaction.participants
        is_fixed = transaction.is_snapshot or (
            participants is not None and participants.replayed_at
        )
        timestamp = self.timestamp if is_fixed else self.fresh_timestamp()
        return self._view(timestamp, self.buffer.command, self.reads)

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

    def catch_up_now(self, table: Table) -> None:
        """Like ``catch_up``, but raise NotLocal instead of waiting."""

    # Reads

    def read_now(self, codec: TableCodec, key: bytes, clustering: Values) -> bytes | None:
        """Return the only row that a statement reads. Raises NotLocal.

        Under READ COMMITTED the statement may as well begin now, so it gets the newest version.
        """
        del codec, clustering
        transaction = self.transaction
        if (write := self.buffer.writes.get(key)) is not None:
            return write[PAYLOAD] or None
        if self.group.cold.pages.may_miss:
            timestamp = self.timestamp if transaction.is_snapshot else -1
            if self.group.cold.lacks_keys((key,), timestamp):
                raise ColdKey(self.group, key, timestamp)
        if transaction.is_snapshot:
            return self.read_payload(key)
        return self.group.newest(key)

    async def has_rows(self, table: Table) -> bool:
        """Tell whether a table has any row. Unlike a scan, this compiles no codec."""
        prefix = index_prefix(table.storage_id, PRIMARY_INDEX_ID)
        return bool(await self.scan_keys([(prefix, prefix_end(prefix))], limit=1).next_batch())

    # The transaction's own writes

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
        command = self.buffer.command
        write = self.buffer.writes.get(codec_of(table).key_of(row))
        if write is None or write[COMMAND] < min(self.before_command, command):
            return -1
        return (write[COMMAND] - command) % COMMAND_STEP

    # Statistics

    def count_rows_elsewhere(self, rows: int) -> None:
        """Count rows that another process has read for the statement, and has not sent."""
        self.transaction.interrupts.rows_read += rows

    def count_as_rewritten(self, table: Table, rows: int) -> None:
        """Count rows that were just inserted as rewritten instead of new."""
        self.transaction.count(write_key(table, INSERTED), -rows)
        self.transaction.count(write_key(table, REWRITTEN), rows)


if TYPE_CHECKING:
    _CHECKED: tuple[type[Store], type[ImmediateStore]] = StatementStore, StatementStore

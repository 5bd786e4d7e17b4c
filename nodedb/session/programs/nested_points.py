"""A volatile program's statements on one row, run in one synchronous call as the fast path would.

Under READ COMMITTED they use the row's newest version, and so take no snapshot. A statement that
would have to wait, or a write that fails, leaves only locks behind and then runs the general way.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.runtime.errors import DamagedValue
from nodedb.session.execution import admission
from nodedb.session.execution.point import blind_mode, lock_row
from nodedb.session.execution.tenants import note_row
from nodedb.storage.codecs.long_values import LONG_LENGTH, HasLongValues
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.writes.row_writes import delete_row, insert_row, update_row
from sql.errors import SqlError
from sql.executor.at_once import GivesUp
from sql.executor.scan_counts import by_index
from sql.functions.long_calls import falls_back

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def is_plain_point(plan: PreparedPlan) -> bool:
    """Tell whether a plan uses one row, may be run again, and leaves nothing to check."""
    point = plan.plan.point
    if point is None or not plan.is_by_key or plan.bound.volatile:
        return False
    return plan.is_read_only or not (
        point.access.makers
        or point.table.triggers
        or point.table.is_replicated
        or codec_of(point.table).outdated_indexes
    )


class NestedPoint:
    """One such plan in one session. Its methods return None if the statement takes more."""

    __slots__ = (
        "_blind_mode",
        "_codec",
        "_decode",
        "_locks",
        "_long_positions",
        "_plan",
        "_point",
        "_scanned",
        "_session",
    )

    def __init__(self, session: SessionContext, plan: PreparedPlan) -> None:
        self._session = session
        self._plan = plan
        assert plan.plan.point is not None
        self._point: Any = plan.plan.point
        self._codec = codec_of(self._point.table)
        self._decode = self._codec.decoder(self._point.read_positions)
        self._locks = admission.point_locks(plan, self._point)
        self._scanned = by_index(self._point.table)
        self._blind_mode = blind_mode(self._point)
        columns = self._point.table.columns
        self._long_positions = [
            at for at in self._codec.long_positions if not 0 <= columns[at].typmod <= LONG_LENGTH
        ]
        """Without the columns whose declared length keeps their values short."""

    def read(self, context: ExecutionContext) -> Sequence[Row] | None:
        """Return the row, if there is one."""
        point, session = self._point, self._session
        key, transaction = point.make_key(context), self._transaction(context)
        if (
            key is None
            or transaction is None
            or not admission.take_now(session, transaction, self._locks)
        ):
            return None
        if point.table.distribute_by:
            self._note_tenant(key)
        try:
            store = admission.shared_point_store(session, transaction)
            payload = self._payload(store, key)
            row = self._decode(payload) if payload else None
        except (NotLocal, HasLongValues):
            return None
        store.count_scan(self._scanned, 1, row is not None)
        if row is None:
            return ()
        is_wanted = point.condition is None or point.condition(row, context)
        return (point.project(row, context),) if is_wanted else ()

    def write(self, context: ExecutionContext) -> Sequence[Row] | None:
        """Write the row as a command of its own. Return one row for each that it has affected."""
        session, transaction = self._session, self._transaction(context)
        if transaction is None or session.tables_in_work:
            return None
        if not admission.admit_nested_write(session, self._plan, transaction):
            return None
        if session.recent_rows.vshard < 0:
            session.recent_rows.vshard = self._plan.counted_vshard
        undo, context.may_wait = len(transaction.buffer.undo), False
        transaction.buffer.enter_nested()
        try:
            return self._write(admission.shared_point_store(session, transaction), context)
        except (SqlError, NotLocal, DamagedValue):
            if len(transaction.buffer.undo) != undo:
                transaction.buffer.undo_to(undo)
            return None
        finally:
            transaction.buffer.leave_nested()
            context.may_wait = True

    def _transaction(self, context: ExecutionContext) -> Transaction | None:
        """Return the running transaction, if ``context`` is current and this node may serve."""
        session = self._session
        if (
            session.catalog() is not context.catalog
            or session.settings.format is not context.format
        ):
            return None
        return admission.running_transaction(session)

    def _payload(self, store: StatementStore, key: Row) -> bytes | None:
        """Read a row. At a snapshot ``read_row`` would validate, which a loop cannot afford."""
        codec, transaction = self._codec, store.transaction
        encoded = codec.rows.key(key)
        if not transaction.is_snapshot:
            try:
                return self._session.node.transactions.read_row(transaction, codec, encoded, key)
            except NotLocal:
                pass  # The store also knows the remote rows that are locked.
        return store.read_now(codec, encoded, key)

    def _is_long(self, row: Row) -> bool:
        """Tell whether a row has a value that should be stored outside it."""
        for at in self._long_positions:  # noqa: SIM110  a generator costs more than the loop
            if len(row[at] or "") > LONG_LENGTH:
                return True
        return False

    def _note_tenant(self, key: Row) -> None:
        """Count the calling statement for a row's tenant, unless it has one already."""
        session, codec = self._session, self._codec
        if session.recent_rows.tenant_named_at != session.query_start:
            vshard = codec.tenant_vshard(key[: len(codec.table.distribute_by)])
            note_row(session, codec, key, vshard)

    @falls_back()
    def _write(self, store: StatementStore, context: ExecutionContext) -> Sequence[Row]:
        point = self._point
        is_insert = point.kind == "insert"
        row = self._insert(store, context) if is_insert else self._change(store, context)
        rows: Sequence[Row] = ()
        if row:
            rows = (point.project(row, context) if self._plan.bound.has_returning else row,)
            store.count_written(point.table, point.kind, 1)
        if not is_insert:
            store.count_scan(self._scanned, 1, len(rows))
        return rows

    @falls_back()
    def _insert(self, store: StatementStore, context: ExecutionContext) -> Row:
        row: Row = self._point.make_row(None, context)
        if store.group.cold.pages.may_miss:
            store.locker.require_checked_keys(self._codec, {}, (), (row,))
        if self._is_long(row) or not insert_row(store.locker, self._codec, {}, row):
            raise GivesUp
        if self._point.table.distribute_by:
            self._note_tenant(self._codec.clustering_of(row))
        return row

    @falls_back()
    def _change(self, store: StatementStore, context: ExecutionContext) -> Row:
        """Return the new row of an UPDATE or the old one of a DELETE; () if there is none."""
        point, codec = self._point, self._codec
        if (key := point.make_key(context)) is None:
            raise GivesUp
        if point.table.distribute_by:
            self._note_tenant(key)
        encoded = codec.rows.key(key)
        payload = (
            store.locker.lock_unread(codec, encoded, key, self._blind_mode)
            if self._blind_mode
            else None
        )
        old = (
            codec.decode(payload)
            if payload
            else lock_row(store, point, codec, encoded, key, context)
        )
        if old is None:
            raise GivesUp
        if not old:
            return old
        if point.kind == "delete":
            if not delete_row(store.locker, codec, {}, old):
                raise GivesUp
            return old
        new: Row = point.make_row(old, context)
        if point.key_columns:
            store.locker.require_checked_keys(codec, {}, (old,), (new,))
        if self._is_long(new) or not update_row(store.locker, codec, {}, old, new, encoded):
            raise GivesUp
        return new

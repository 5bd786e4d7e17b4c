"""The hot path: one row by its whole clustering key, read or written, without operators.

The planner compiled the key, the condition and the new row into plain functions (``PointPlan``). A
read outside any transaction needs none: it sees the newest applied state in one event-loop
iteration, which is a snapshot (PROTOCOL rules 6, 11). A row whose group another process leads is
read by one request, and changed by one that also locks it.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ROW_NO_KEY_UPDATE, ROW_UPDATE
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.session.context.api import Result
from nodedb.session.execution import admission
from nodedb.session.execution.counting import PointCounts, place_row
from nodedb.session.execution.older_storages import older_storages
from nodedb.storage.codecs.compression import DamagedFrame
from nodedb.txn.encoding.table_codec import TableCodec, codec_of
from nodedb.txn.groups.local_groups import NotLocal
from sql.errors import SqlError
from sql.executor.scan_counts import by_index
from sql.functions.long_calls import TakesLong, falls_back

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row


async def run(session: Session, plan: PreparedPlan, parameters: tuple[Datum, ...]) -> Result | None:
    """Run a point plan; None when it has to be planned again or to take the general path."""
    point = plan.plan.point or _point_of_partition(session, plan, parameters)
    if point is None:
        return None
    if not await admission.admit_point(session, plan, point) or point.needs_foreign_keys:
        _note_unrun(session, point, parameters)
        return None
    return await (_get if point.kind == "get" else _write)(session, plan, point, parameters)


def _point_of_partition(
    session: Session, plan: PreparedPlan, parameters: tuple[Datum, ...]
) -> PointPlan | None:
    route = plan.plan.route
    assert route is not None
    if older_storages(session):
        return None
    try:
        return route.plan_of(route.find(parameters), session.catalog())
    except SqlError:
        return None  # It is for operators to fail, if it comes to that.


def _context(session: Session, parameters: tuple[Datum, ...], store: Any) -> Any:
    """Return the session's reusable context: point functions keep nothing of it."""
    context = session.point_context
    if context is None or context.format is not session.settings.format:
        context = session.point_context = session.make_context(parameters, store)
        context.may_wait = False
        return context
    context.parameters = parameters
    context.store = store
    context.statement_timestamp = session.query_start
    context.transaction_timestamp = session.block.started_at or session.query_start
    return context


@falls_back()
async def _get(
    session: Session, plan: PreparedPlan, point: Any, parameters: tuple[Datum, ...]
) -> Result | None:
    manager = session.node.transactions
    transaction = session.block.transaction
    store = None
    if transaction is not None and transaction.is_snapshot:
        store = await admission.point_store(session)
    context = _context(session, parameters, store)
    result = Result("SELECT 0", session.result_columns(plan))
    key, row = point.make_key(context), None
    if key is not None:
        codec = codec_of(point.table)
        if not point.table.is_replicated:
            session.recent_rows.vshard = place_row(session, codec, key)
        try:
            payload = manager.read_row(transaction, codec, codec.rows.key(key), key)
            row = None if payload is None else codec.decoder(point.read_positions)(payload)
        except NotLocal:
            if plan.has_waiting_calls:
                return None
            transaction = session.block.ensure_transaction(session.query_start)
            if not admission.take_now(session, transaction, admission.point_locks(plan, point)):
                return None
            row = await admission.fetch_row(session, codec, key, point.read_positions)
    PointCounts(session, point).add_lookup(row is not None)
    if row is None:
        return result
    condition = point.condition
    if condition is None or condition(row, context):
        result.rows = (point.project(row, context),)
        result.tag = "SELECT 1"
    return result


@falls_back()
async def _write(
    session: Session, plan: PreparedPlan, point: Any, parameters: tuple[Datum, ...]
) -> Result | None:
    store = await admission.point_store(session)
    manager, transaction = session.node.transactions, store.transaction
    context = _context(session, parameters, store)
    kind: str = point.kind
    undo = len(store.buffer.undo)
    result = Result("INSERT 0 1", session.result_columns(plan))
    if kind == "insert":
        row = point.make_row(None, context)
        await store.insert(point.access, (row,))
        if codec_of(point.table).rowid_position < 0:
            _note_vshard(session, point, codec_of(point.table).clustering_of(row))
    else:
        result.tag = f"{kind.upper()} 1"
        key = point.make_key(context)
        _note_vshard(session, point, key)
        try:
            row = None if key is None else await _change(store, point, key, context)
        except NotLocal:
            return None
        except (DamagedValue, DamagedFrame) as damage:
            is_blind = kind == "delete" and point.condition is None and not plan.bound.has_returning
            if not is_blind or len(store.buffer.undo) != undo or not _is_lost(point, key, damage):
                raise
            return await _delete_lost(session, store, point, key, result)
        if row is None:
            result.tag = f"{kind.upper()} 0"
            return result
    if point.project is not None and plan.bound.has_returning:
        try:
            result.rows = (point.project(row, context),)
        except TakesLong:
            store.buffer.undo_to(undo)  # It is written again.
            raise
    manager.end_statement(transaction)
    return result


def _is_lost(point: Any, key: Row, damage: DamagedValue | DamagedFrame) -> bool:
    """Tell whether the damage may be in a row of which there is no other copy."""
    if isinstance(damage, DamagedFrame):
        return True
    is_of_row = damage.key == codec_of(point.table).rows.key(key)
    return is_of_row and not isinstance(damage, ReplicaWithdrawn)


async def _delete_lost(
    session: Session, store: StatementStore, point: Any, key: Row, result: Result
) -> Result | None:
    """Delete a damaged row, which is how an operator gets rid of it."""
    if not await store.lost_row(codec_of(point.table), key).delete():
        return None
    session.notice("WARNING", "XX001", f'deleting a damaged row of table "{point.table.name}"')
    session.node.transactions.end_statement(store.transaction)
    return result


@falls_back()
async def write_row(store: StatementStore, point: Any, context: Any) -> Row | None:
    """Write the row of a statement that is admitted already; see ``_change``."""
    if point.kind == "insert":
        row: Row = point.make_row(None, context)
        await store.insert(point.access, (row,))
        return row
    key = point.make_key(context)
    return None if key is None else await _change(store, point, key, context)


def _note_vshard(session: Session, point: Any, key: tuple[Datum, ...] | None) -> None:
    """Note where the one row of the statement is, for the counts by vshard."""
    if key is not None:
        session.recent_rows.vshard = place_row(session, codec_of(point.table), key)


@falls_back()
def _note_unrun(session: Session, point: Any, parameters: tuple[Datum, ...]) -> None:
    """Note where the row of a statement is that takes the general path; see ``note_inserted``."""
    if point.kind != "insert" and not point.table.is_replicated:
        with contextlib.suppress(SqlError):  # Its own to raise.
            _note_vshard(session, point, point.make_key(_context(session, parameters, None)))


def note_inserted(session: Session, transaction: Transaction) -> None:
    """Note where the one row is that the statement has just inserted by the general path.

    Its own key is the first that the statement has written; entries of indexes follow.
    """
    buffer = transaction.buffer
    for key in reversed(buffer.undo):
        command, _, vshard, _ = buffer.writes[key]
        if command != buffer.command:
            break
        session.recent_rows.vshard = vshard


@falls_back()
def lock_mode(point: Any, row: Row, context: Any) -> int:
    """Return how an UPDATE or DELETE has to lock a row, which depends on whether its keys change.

    PostgreSQL docs, "Row-Level Locks". ROW_UPDATE is above ROW_NO_KEY_UPDATE.
    """
    if point.kind == "delete":
        return ROW_UPDATE
    if not point.key_columns:
        return ROW_NO_KEY_UPDATE
    if point.make_keys is None:
        return ROW_UPDATE
    old = tuple([row[position] for position in point.key_columns])
    return ROW_NO_KEY_UPDATE if point.make_keys(row, context) == old else ROW_UPDATE


def purpose_of(point: Any) -> str:
    """Return what is done to the row, as errors call it."""
    return "deleting" if point.kind == "delete" else "updating"


@falls_back()
def lock_row(
    store: StatementStore, point: Any, codec: TableCodec, encoded: bytes, key: Row, context: Any
) -> Row | None:
    """Find and lock the row of an UPDATE or DELETE; () if there is none to change.

    None: ``locker.contended`` has to be waited for. After that it is asked again, for the newest
    version counts, which may need a stronger lock. Raises NotLocal, SerializationFailure (40001).
    """
    try:
        payload = store.read_now(codec, encoded, key)
    except NotLocal:
        mode = blind_mode(point)
        if (
            mode
            and store.locker.is_being_committed(encoded)
            and not store.locker.try_lock(encoded, mode)
        ):
            return None
        raise
    if payload is None:
        return ()
    old = codec.decode(payload)
    if point.condition is not None and not point.condition(old, context):
        return ()
    if not store.locker.try_lock(encoded, lock_mode(point, old, context)):
        return None
    if store.transaction.is_snapshot:
        store.locker.check_serializable(encoded)
    return old


def blind_mode(point: Any) -> int:
    """Return how a row is locked whatever it holds; 0: it has to be looked at first."""
    if point.condition is not None or point.key_columns:
        return 0
    return ROW_UPDATE if point.kind == "delete" else ROW_NO_KEY_UPDATE


@falls_back()
async def _change(store: StatementStore, point: Any, key: Row, context: Any) -> Row | None:
    """Update or delete one row; returns the new (deleted: the old) one, None if there was none.

    Raises NotLocal where operators have to do it: nothing but locks has been taken then.
    """
    codec, purpose = codec_of(point.table), purpose_of(point)
    encoded = codec.rows.key(key)
    old = None
    while old is None:
        try:
            old = lock_row(store, point, codec, encoded, key, context)
        except NotLocal:
            mode = blind_mode(point)
            if not mode or not await store.locker.fetch_locked(codec, key, mode):
                raise
            continue
        if old is None:
            await store.locker.acquire(*store.locker.contended, purpose)
            if not store.manager.checks.looks_again and (seen := await store.get(point.table, key)):
                old = seen
            if store.locker.has_left(encoded, purpose):
                return None
    store.count_scan(by_index(point.table), 1, bool(old))
    if not old:
        return None
    if point.kind == "delete":
        await store.delete(point.access, (old,))
        return old
    new: Row = point.make_row(old, context)
    await store.update(point.access, (old,), (new,))
    return new

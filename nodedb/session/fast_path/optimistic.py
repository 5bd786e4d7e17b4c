"""Optimistic writes: one row, outside a block, without row locks, under distributed coordination.

The statement reads the row, unless it inserts a new one or the leader can do the read-modify-write
(``nodedb.kv.leader.read_modify_write``). Its commit carries preconditions
(``nodedb.txn.buffer.preconditions``), which the leader checks. If they hold, the statement has
taken effect at one instant, which is correct at every isolation level.

If they fail, nothing has happened, and the statement runs again with locks. Its next executions
then lock too, and their number grows with each failure, so that a contended row is not tried
optimistically over and over.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.leader.read_modify_write import NEVER_HELD
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session.fast_path.base import FastStatement
from nodedb.session.fast_path.local import FastWrite
from nodedb.txn.buffer.preconditions import Preconditions
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.rows.writes.row_writes import delete_row, insert_row, update_row
from sql.errors import SqlError
from sql.functions.long_calls import falls_back

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointModification
    from sql.types.base import Datum, Row

LOCKING_RUNS_MAX: Final = 256
MODIFICATION_TEXT_MAX: Final = 4096
"""The longest statement that is compiled as a modification, which cannot be interrupted."""
ROW_BYTES_MAX: Final = 1 << 14
"""The limit for the row that is read, which travels twice, and for what is written."""


def may_be_optimistic(write: FastWrite) -> bool:
    """Tell whether a statement's table and kind allow it to write without locks."""
    return (
        write.codec.rowid_position < 0
        and not write.point.changes_key
        and not write.session.settings.is_watched  # No time limit ends a commit.
        and not write.codec.table.is_replicated  # Its commit has to take the gate.
        and all(index.is_public and not index.is_deferrable for index in write.codec.indexes)
    )


class OptimisticWrite:
    """The optimistic attempts of one ``routed.RoutedWrite``, which passes itself as ``write``.

    An INSERT or a modification is only a commit. Any other statement is a read and then a commit.
    """

    __slots__ = (
        "_modification",
        "_penalty",
        "_row_key",
        "committing",
        "given",
        "locking_runs",
        "reading",
        "router",
    )

    def __init__(self, write: FastWrite, text: str) -> None:
        assert write.manager.router is not None
        self.router = write.manager.router
        make = write.point.make_modification
        self._modification = make() if make and len(text) <= MODIFICATION_TEXT_MAX else None
        self.locking_runs = self._penalty = 0
        """How many more executions take locks, and how many will after the next failure."""
        self.given: tuple[Datum, ...] = ()
        self._row_key = b""
        self.reading: Waiter[r.Answer | None] | None = None
        self.committing: Waiter[Any] | None = None

    @falls_back()
    def find(self, write: FastWrite, context: Any) -> FastPathOutcome:
        """Ask the leader for the row of an UPDATE or DELETE, unless it can modify the row."""
        try:
            key = write.key = write.point.make_key(context)
            if key is None:
                return None
            encoded = self._row_key = write.encode_key(key)
        except SqlError:
            return None
        if self._modification is not None:
            return self.begin_commit(write, NEVER_HELD, context)
        router, vshard = self.router, write.codec.vshard(encoded, key)
        reading = self.reading = Waiter()
        group_id = router.routing.group_at(vshard)
        interrupts = write.session.interrupts
        interrupts.round_trips += router.coordinator.distances.to_leader(group_id)
        router.coordinator.send(group_id, r.Get(encoded, vshard), reading.set_result, interrupts)
        if reading.done:
            return self.finish(write, None)
        interrupts.watch(reading)
        write.session.is_running = True
        return reading

    def finish(self, write: FastWrite, failure: BaseException | None) -> FastPathOutcome:
        """Continue when the row has arrived, or when the commit has ended."""
        session, reading, committing = write.session, self.reading, self.committing
        if committing is not None:
            self.committing = None
            error = failure or committing.error
            if not isinstance(error, SurelyNotCommitted):
                self.given, self._penalty = (), self._penalty * 7 // 8
                if error is None:
                    write.counts.add_written()
                return FastStatement.finish(write, failure)
            session.is_running = False
            session.block.abandon()
            write.note_waits(retries=1)
            return self._lock_instead(write)
        assert reading is not None
        self.reading, answer = None, reading.value
        error = failure or reading.error if answer is None else None
        session.is_running = False
        session.interrupts.unwatch(error)
        if error is not None:
            raise error
        payload = answer.payloads[0] if type(answer) is r.Payloads else None
        if not payload or len(payload) > ROW_BYTES_MAX or not write.admission.admit():
            return self._lock_instead(write)
        return self.begin_commit(write, payload, session.point_context)

    def _lock_instead(self, write: FastWrite) -> FastPathOutcome:
        self.locking_runs = self._penalty
        self._penalty = min(2 * self._penalty + 2, LOCKING_RUNS_MAX)
        parameters, self.given = self.given, ()
        return FastWrite.run_with(write, parameters)

    def begin_commit(
        self, write: FastWrite, payload: bytes | None, context: Any
    ) -> FastPathOutcome:
        """Write the row that has this payload, or a new one, and begin the commit."""
        session = write.session
        transaction = session.block.ensure_transaction(session.query_start)
        try:
            row = self._write_optimistically(write, transaction, payload, context)
        except SqlError:
            row = None  # The row may be outdated or locked, so the locking run decides.
        if row is None or transaction.buffer.byte_count > ROW_BYTES_MAX:
            write.fall_back(transaction)
            return self._lock_instead(write)
        write.tag, write.row_count = write.tags[1], 1
        committing = self.committing = session.block.commit_rows()
        session.is_running = True
        return committing

    @falls_back()
    def _write_optimistically(
        self, write: FastWrite, transaction: Transaction, payload: bytes | None, context: Any
    ) -> Row | None:
        manager, point, codec = write.manager, write.point, write.codec
        keys = Preconditions(self.router.batches.take_name(), transaction.epoch)
        if not keys.id or not write.admission.lock_for(transaction):
            return None
        if self._modification is not None:
            return self._write_modification(write, transaction, keys, self._modification, context)
        row: Row | None
        if payload is None and not codec.table.has_unordered_indexes:
            row = point.make_row(None, context)
            transaction.preconditions = keys
            write.key = keys.insert(transaction.buffer.put, codec, write.makers, row)
        else:
            store = StatementStore(manager, transaction, 0, transaction.buffer.command)
            store.locker.use_preconditions(keys)
            if payload is not None:
                keys.payloads[self._row_key] = payload
            row = self._write_through(write, store, payload, context)
        if row is not None and write.columns is not None:
            write.rows = (point.project(row, context),)
        return row

    def _write_through(
        self, write: FastWrite, store: StatementStore, payload: bytes | None, context: Any
    ) -> Row | None:
        point, codec = write.point, write.codec
        if payload is None:
            row: Row = point.make_row(None, context)
            write.key = codec.clustering_of(row)
            insert_row(store.locker, codec, write.makers, row)
            return row
        old: Row = codec.decode(payload)
        if point.condition is not None and not point.condition(old, context):
            return None
        if point.kind == "delete":
            delete_row(store.locker, codec, write.makers, old)
            return old
        new: Row = point.make_row(old, context)
        update_row(store.locker, codec, write.makers, old, new, self._row_key)
        return new

    def _write_modification(
        self,
        write: FastWrite,
        transaction: Transaction,
        keys: Preconditions,
        modification: PointModification,
        context: Any,
    ) -> Row | None:
        operands = modification.make_operands(context)
        if operands is not None:
            assert write.key is not None
            codec, key = write.codec, self._row_key
            keys.payloads[key], keys.modifications, transaction.preconditions = (
                NEVER_HELD,
                modification.changes,
                keys,
            )
            encoded = codec.payload_of(operands)
            transaction.buffer.put(key, encoded, codec.vshard(key, write.key))
        return operands

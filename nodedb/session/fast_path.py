"""The fast path: prepared statements that run between two turns of the loop, without a coroutine.

A client in a steady state sends the same few prepared statements over and over: a row read or
written by its key, BEGIN, COMMIT. Each has a ``FastStatement``, bound to its session, that does all
of it in one plain call. Two things are to be waited for: a commit, whose entry must be durable, and
a row that another transaction has locked. ``run`` returns a waiter then, and ``finish`` goes on
once that is complete.

The fast path declines (``run`` returns None) whenever something is out of the ordinary: a table
that is locked, a timeout that must be armed, a changed catalog, rows that another node serves
(asked in the turn that reads them: PROTOCOL rule 37), and almost everything that would raise. Then
nothing has happened that the ordinary path would not do as well, which runs the statement again
from the start and words its errors: there is one place that does. The exception is 40001 in a
block, which under contention is nothing out of the ordinary.

Source: PostgreSQL docs, "Extended Query".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.clock import POSTGRES_EPOCH_US
from nodedb.execution import as_of
from nodedb.execution.point import lock_row, purpose_of
from nodedb.kv.locks import ACCESS_SHARE, ROW_EXCLUSIVE
from nodedb.session.specializing import OwnMethods
from nodedb.transaction_control import transactions
from nodedb.txn.local_groups import NotAtHand
from nodedb.txn.table_codec import codec_of
from nodedb.txn.transaction import COMMAND_STEP
from sql.ast.utility import Begin, CommitStatement, Rollback, TransactionModes
from sql.errors import SerializationFailure, SqlError
from sql.functions.long_calls import gives_up

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.context.api import FastPathOutcome, ResultColumn
    from nodedb.context.context import SessionContext as Session
    from nodedb.context.prepared import PreparedStatement
    from nodedb.gateway.plan_cache import PreparedPlan
    from nodedb.txn.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from nodedb.waiter import Waiter
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row

_PLAIN_MODES: Final = TransactionModes()
_BLOCK_STATES: Final = ("open", "failed")
_RECENT_MAX: Final = 64
_NO_ROWS: Final[tuple[Row, ...]] = ()


def fast_path_of(session: Session, prepared: PreparedStatement) -> FastStatement | None:
    """Return a statement's fast path, None when it is of a kind that has none.

    Its plan has just been found to stand. It is good for as long as the catalog and the search path
    stay what they are.
    """
    node = session.node
    if session.settings.is_watched or node.tracer is not None:
        return None
    if as_of.text_of(session, prepared.statement):
        return None
    plan = prepared.plan
    if plan is None:
        statement = prepared.statement
        if isinstance(statement, Begin):
            return _FastBegin(session, prepared, statement)
        if isinstance(statement, CommitStatement) and not statement.chain:
            return _FastCommit(session, prepared, "COMMIT")
        if isinstance(statement, Rollback) and not statement.chain:
            return _FastRollback(session, prepared, "ROLLBACK")
        return None
    point = plan.plan.point
    if point is None or point.needs_foreign_keys or not plan.checked_privileges:
        return None
    if point.kind == "get":
        return _FastRead(session, prepared, plan, point) if plan.is_point_read else None
    if point.kind == "insert":
        is_possible = point.make_row is not None and point.make_row_async is None
        return _FastInsert(session, prepared, plan, point) if is_possible else None
    return _FastChange(session, prepared, plan, point)


class FastStatement(OwnMethods):
    """One prepared statement of one session. Implements ``nodedb.context.api.FastPath``.

    ``rows`` and ``tag`` hold the answer of the last ``run``, complete after ``finish`` where that
    gave a waiter.
    """

    __slots__ = (
        "_decode",
        "_entry",
        "_epoch",
        "_format",
        "_formats",
        "_key",
        "_latency",
        "_leadership",
        "_load",
        "_monotonic",
        "_node",
        "_plan",
        "_prepared",
        "_row_count",
        "_session",
        "_snapshot",
        "_started",
        "_wall_us",
        "columns",
        "rows",
        "tag",
    )

    def __init__(
        self, session: Session, prepared: PreparedStatement, plan: PreparedPlan | None
    ) -> None:
        self._session = session
        self._node = session.node
        self._leadership = session.leadership
        self._monotonic = session.node.clock.monotonic
        self._wall_us = session.node.clock.wall_us
        self._prepared = prepared
        self._plan = plan
        self._snapshot = session.node.metadata.catalog
        self._epoch = session.settings.search_path_version
        self._started = 0.0
        self._row_count = 0
        self._key: tuple[Datum, ...] | None = None
        """The primary key that the last run was about."""
        self._decode: Callable[..., tuple[Datum, ...]] = tuple
        self._formats: Sequence[int] | None = None
        self._format = session.settings.format
        """How the parameters of the last run were read: in these formats, by these settings."""
        self._latency = session.node.latency
        self._load = session.node.load
        self._entry = session.node.statement_statistics.entry(session, prepared.text)
        self.columns: tuple[ResultColumn, ...] | None = None
        self.rows: Sequence[Row] = _NO_ROWS
        self.tag = ""

    def run(self, values: Sequence[bytes | None], formats: Sequence[int]) -> FastPathOutcome:
        """Execute with parameters as they came; see ``run_with``."""
        session, prepared = self._session, self._prepared
        if session.prepared.get(prepared.name) is not prepared:
            return None
        try:
            if formats is not self._formats or session.settings.format is not self._format:
                self._decode = prepared.decoder(len(values), formats, session.settings.format)
                self._formats, self._format = formats, session.settings.format
            elif len(values) != len(prepared.parameter_types):
                return None
            decode = self._decode
            parameters = decode(values) if values else ()
        except SqlError:
            return None
        return self.run_with(parameters)

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Execute; True when it is done, a waiter while it commits, None when it declines."""
        raise NotImplementedError

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Complete a commit whose waiter is done. Raises what it failed with."""
        session = self._session
        session.is_running = False
        session.block.finish_commit(failure)
        self._note(self._row_count)
        return True

    def _stands(self) -> bool:
        """Tell whether this is still what its statement means, and nothing has to be timed."""
        session = self._session
        settings = session.settings
        return (
            self._snapshot is self._node.metadata.catalog
            and self._epoch == settings.search_path_version
            and self._prepared.plan is self._plan
            and not settings.is_watched
            and session.interrupts.pending is None
        )

    def _begin(self) -> int:
        """Start the clock; returns the statement's time."""
        session = self._session
        monotonic, wall_us = self._monotonic, self._wall_us  # Not looked up as methods.
        self._started = monotonic()
        session.query_text = self._prepared.text
        # ``session.now()``, without the frames around it.
        now = session.query_start = session.state_change = wall_us() - POSTGRES_EPOCH_US
        return now

    def _context(self, parameters: tuple[Datum, ...], now: int, began: int) -> Any:
        """Return the session's reusable context: point functions keep nothing of it."""
        session = self._session
        context = session.point_context
        if (
            context is None
            or context.format is not session.settings.format
            or context.catalog.snapshot is not self._snapshot
        ):
            context = session.point_context = session.make_context(parameters, None)
            context.may_wait = False
            return context
        context.parameters = parameters
        context.store = None
        context.statement_timestamp = now
        context.transaction_timestamp = began
        return context

    def _note(self, row_count: int) -> None:
        """Count what has just been executed: its time, its rows, now and then its vshard."""
        latency, entry, monotonic = self._latency, self._entry, self._monotonic
        seconds = monotonic() - self._started
        if entry.is_dropped:
            statistics = self._node.statement_statistics
            entry = self._entry = statistics.entry(self._session, self._prepared.text)
        if latency.count + 1 < self._load.next_count:
            latency.count += 1
            latency.recent.append(seconds)
            entry.rows += row_count
            entry.recent.append(seconds)
            return
        bucket = latency.record(seconds)
        entry.note_time(bucket, self._load.add(self._vshard(), bucket))
        entry.add(seconds * 1000, row_count)
        if len(entry.recent) > _RECENT_MAX:
            entry.fold()
        if len(latency.recent) > 8 * _RECENT_MAX:
            latency.fold()

    def _vshard(self) -> int:
        """Return the vshard that the last run was about, -1 for none."""
        return -1

    def _commit(self) -> FastPathOutcome:
        """Commit the running transaction, which ``is_plain``."""
        session = self._session
        if session.block.completes is not None:
            self._note(self._row_count)
            return True  # It is committed with its answer, by who sends that.
        waiter = session.block.commit_rows()
        if waiter is None:
            self._note(self._row_count)
            return True
        session.is_running = True
        return waiter


class _FastControl(FastStatement):
    """BEGIN, COMMIT or ROLLBACK."""

    __slots__ = ()

    def __init__(self, session: Session, prepared: PreparedStatement, tag: str) -> None:
        super().__init__(session, prepared, None)
        self.tag = tag

    def _is_free(self, parameters: tuple[Datum, ...]) -> bool:
        """Tell whether nothing has to be timed, reported or refused."""
        session = self._session
        return (
            not parameters
            and not session.settings.is_watched
            and session.interrupts.pending is None
        )


class _FastBegin(_FastControl):
    """BEGIN outside a block."""

    __slots__ = ("_is_plain", "_statement")

    def __init__(self, session: Session, prepared: PreparedStatement, statement: Begin) -> None:
        super().__init__(session, prepared, "START TRANSACTION" if statement.start else "BEGIN")
        self._statement = statement
        self._is_plain = statement.modes == _PLAIN_MODES

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        session = self._session
        block = session.block
        if block.state != "idle" or not self._is_free(parameters):
            return None
        now = self._begin()
        if self._is_plain:
            block.begin(now)
        else:
            transactions.begin(session, self._statement)
        self._note(0)
        return True


class _FastRollback(_FastControl):
    """ROLLBACK of a block, failed or not."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        session = self._session
        if session.block.state not in _BLOCK_STATES or not self._is_free(parameters):
            return None
        self._begin()
        session.rollback()
        self._note(0)
        return True


class _FastCommit(_FastControl):
    """COMMIT of a block that has only written rows, or nothing."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        session = self._session
        block = session.block
        if (
            block.state != "open"
            or not self._is_free(parameters)
            or session.portals
            or session.has_on_commit_tables
            or not block.is_plain()
        ):
            return None
        if session.settings.is_serializable:
            try:
                block.validate()
            except SerializationFailure:
                session.rollback()
                raise
        self._begin()
        return self._commit()


class _FastPoint(FastStatement):
    """A statement on one row of a known key."""

    __slots__ = ("_codec", "_encode_key", "_manager", "_point", "_table_id")

    def __init__(
        self,
        session: Session,
        prepared: PreparedStatement,
        plan: PreparedPlan,
        point: PointPlan,
    ) -> None:
        super().__init__(session, prepared, plan)
        self.columns = session.result_columns(plan)
        self._point: Any = point
        self._codec = codec_of(point.table)
        self._encode_key = self._codec.rows.key
        self._manager = session.node.transactions
        self._table_id = point.table.id

    def _vshard(self) -> int:
        key = self._key
        return -1 if key is None else self._codec.vshard(self._encode_key(key), key)

    def _usable(self, block: Any) -> Transaction | None:
        """Return an open block's transaction if statements may run in it without further ado."""
        if block.state != "open":
            return None
        overlay = block.overlay
        if overlay is not None and overlay.is_changed:
            return None
        transaction: Transaction = block.transaction
        return transaction if transaction.leader_term == self._manager.leader_term else None


class _FastRead(_FastPoint):
    """SELECT of one row, in a block or outside."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        if not self._stands() or not self._leadership.may_serve:
            return None
        block = self._session.block
        locks = self._manager.locks
        transaction = None
        if block.state == "idle":
            if not locks.is_free(self._table_id, ACCESS_SHARE):
                return None
        else:
            transaction = self._usable(block)
            if transaction is None or not locks.try_acquire(
                transaction, self._table_id, ACCESS_SHARE
            ):
                return None
        now = self._begin()
        context = self._context(parameters, now, now if transaction is None else block.started_at)
        try:
            row = self._read(context, transaction)
        except SerializationFailure:
            raise  # Only in a block, which has failed.
        except (SqlError, NotAtHand):
            return None
        if transaction is not None:
            block.has_snapshot = True
        else:
            block.outcomes.commits += 1
        if row is None:
            self.rows, self.tag = _NO_ROWS, "SELECT 0"
            self._note(0)
        else:
            self.rows, self.tag = (row,), "SELECT 1"
            self._note(1)
        return True

    @gives_up()
    def _read(self, context: Any, transaction: Transaction | None) -> Row | None:
        point = self._point
        key = self._key = point.make_key(context)
        if key is None:
            return None
        payload = self._manager.read_row(transaction, self._codec, self._encode_key(key), key)
        if not payload:
            return None
        row = self._codec.decode(payload)
        condition = point.condition
        if condition is not None and not condition(row, context):
            return None
        projected: Row = point.project(row, context)
        return projected


class _FastWrite(_FastPoint):
    """INSERT, UPDATE or DELETE of one row, in a block or committing by itself."""

    __slots__ = ("_is_temporary", "_makers", "_tags", "_taken", "_waiting", "_written")

    def __init__(
        self,
        session: Session,
        prepared: PreparedStatement,
        plan: PreparedPlan,
        point: PointPlan,
    ) -> None:
        super().__init__(session, prepared, plan, point)
        verb = "INSERT 0" if point.kind == "insert" else point.kind.upper()
        self._tags = f"{verb} 0", f"{verb} 1"
        self._makers = dict(point.access.makers)
        self._is_temporary = bool(point.table.temporary_session)
        self._written = self._manager.written.of(point.table.id)
        self._taken: tuple[bytes, int] | None = None
        """The row's key that the last run found locked, and how it has to lock that."""
        self._waiting: tuple[Waiter[None], StatementStore, tuple[Datum, ...], bytes] | None = None
        """For a row: until when, the rows as the statement sees them, its parameters, the key."""
        if not plan.bound.has_returning:
            self.columns = None

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        if not self._stands() or not self._leadership.may_serve:
            return None
        session = self._session
        block, settings = session.block, session.settings
        if settings.is_read_only and not self._is_temporary:
            return None
        is_alone = block.state == "idle"
        if is_alone:
            if session.portals or session.has_on_commit_tables:
                return None
            transaction = None
        elif (transaction := self._usable(block)) is None:
            return None
        now = self._begin()
        if transaction is None or transaction.bytes_max != settings.transaction_bytes_max:
            transaction = block.ensure_transaction(now)
        block.has_snapshot = True
        count = self._write(transaction, parameters, now)
        if count is None:
            if is_alone:
                transaction.is_active = False  # It is not counted: the statement runs again.
                block.abandon()
                return None
            return self._queue(transaction, parameters)
        transaction.command += COMMAND_STEP
        self.tag = self._tags[count]
        if is_alone:
            self._row_count = count
            return self._commit()
        self._note(count)
        return True

    def _queue(self, transaction: Transaction, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Wait for a row that another transaction has locked; ``finish`` goes on with it."""
        taken, manager = self._taken, self._manager
        # Who sees an old snapshot mostly fails then, which the ordinary path words.
        if taken is None or transaction.is_snapshot or not manager.checks.looks_again:
            return None
        key, mode = taken
        if manager.locks.try_acquire(transaction, key, mode):
            return None  # It is its leader that has to be asked.
        self._session.block.ensure_transaction(self._session.query_start)  # Its time limits.
        store = manager.statement_store(transaction)
        waiter = manager.lock_waits.queue(transaction, key, mode, purpose_of(self._point))
        if waiter is None:
            return None
        self._waiting = waiter, store, parameters, key
        if waiter.done:
            return self.finish()
        self._session.is_running = True
        return waiter

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Complete a commit, or write the row that was waited for."""
        if self._waiting is None:
            return super().finish(failure)
        (waiter, store, parameters, key), self._waiting = self._waiting, None
        session, manager = self._session, self._manager
        session.is_running = False
        transaction = session.block.transaction
        assert transaction is not None
        manager.lock_waits.leave(transaction, failure or waiter.error)
        if not self._stands() or not self._leadership.may_serve or not self._usable(session.block):
            return None
        # Of a row whose key has changed the statement knows the old one: it is not there any more.
        is_gone = bool(manager.moves) and store.where_now(key, purpose_of(self._point)) != key
        count = 0 if is_gone else self._write(transaction, parameters, session.query_start)
        if count is None:
            return self._queue(transaction, parameters)
        transaction.command += COMMAND_STEP
        self.tag = self._tags[count]
        self._note(count)
        return True

    def _write(
        self, transaction: Transaction, parameters: tuple[Datum, ...], now: int
    ) -> int | None:
        """Return how many rows were written, None when nothing was and the fast path declines."""
        self._taken = None
        if not self._manager.locks.try_acquire(transaction, self._table_id, ROW_EXCLUSIVE):
            return None
        block = self._session.block
        store = block.point_store
        if store is None:
            block.follow_isolation()
            store = block.point_store = self._manager.statement_store(transaction)
        context = self._context(parameters, now, block.started_at)
        before = len(transaction.undo)
        try:
            row = self._write_row(store, context)
            if transaction.reads is not None:
                self._manager.validate(transaction)
            if row and self.columns is not None:
                self.rows = (self._point.project(row, context),)
        except (SqlError, NotAtHand) as error:
            if isinstance(error, SerializationFailure) and self._session.block.state == "open":
                raise  # The block has failed; outside one the statement may be run again.
            if len(transaction.undo) != before:
                transaction.undo_to(transaction.mark()._replace(undo=before))
            return None
        if row:
            self._written[self._point.kind] += 1
            return 1
        self.rows = _NO_ROWS
        return None if row is None else 0

    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        """Return the row written, () when there was none to write; None declines."""
        raise NotImplementedError


class _FastInsert(_FastWrite):
    __slots__ = ()

    @gives_up()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        self._node.ensure_room()
        point = self._point
        row: Row = point.make_row(None, context)
        self._key = self._codec.clustering_of(row) if self._codec.rowid_position < 0 else None
        return row if store.insert_row(self._codec, self._makers, row) else None


class _FastChange(_FastWrite):
    """UPDATE and DELETE."""

    __slots__ = ()

    @gives_up()
    def _write_row(self, store: StatementStore, context: Any) -> Row | None:
        point = self._point
        is_delete = point.kind == "delete"
        if not is_delete:
            self._node.ensure_room()
        key = self._key = point.make_key(context)
        if key is None:
            return ()
        codec, encoded = self._codec, self._encode_key(key)
        old = lock_row(store, point, codec, encoded, key, context)
        if not old:
            self._taken = store.contended if old is None else None
            return old
        if is_delete:
            return old if store.delete_row(codec, self._makers, old) else None
        new: Row = point.make_row(old, context)
        kept_key = b"" if point.changes_key else encoded
        return new if store.update_row(codec, self._makers, old, new, kept_key) else None

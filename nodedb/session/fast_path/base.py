"""What all statements of the fast path share; and those that have no plan."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.clock import POSTGRES_EPOCH_US
from nodedb.runtime.preemption import SAMPLED_FRAMES_MAX, TICK_SECONDS
from nodedb.session.context.statement_tracking import counts_for, take_disk_reads
from nodedb.session.execution.admission import FastAdmission, usable_transaction
from nodedb.session.execution.counting import PointCounts, place_row
from nodedb.session.execution.domain_parameters import checking
from nodedb.session.execution.used_plans import note_plan
from nodedb.session.fast_path.specializing import OwnMethods
from nodedb.session.statements.transaction_control import transactions
from nodedb.txn.encoding.table_codec import codec_of
from sql.ast.utility import Begin, SetVariable, TransactionModes
from sql.errors import SerializationFailure, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import FrameType

    from nodedb.session.context.api import FastPathOutcome, ResultColumn
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.context.statistics.statement_statistics import StatementCounts
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row

_PLAIN_MODES: Final = TransactionModes()
_BLOCK_STATES: Final = ("open", "failed")
_RECENT_MAX: Final = 512
_ENTRANCES: Final = frozenset(("run_with", "finish"))
NO_ROWS: Final[tuple[Row, ...]] = ()


class FastStatement(OwnMethods):
    """One prepared statement of one session. Implements ``nodedb.session.context.api.FastPath``.

    ``rows`` and ``tag`` hold the answer of the last ``run``. If that returned a waiter, they are
    complete after ``finish``. Only a statement with a plan has an ``admission``, and only
    one with a point plan has the fields of ``_aim_at``.
    """

    __slots__ = (
        "_decode",
        "_entry",
        "_format",
        "_formats",
        "_interrupts",
        "_latency",
        "_load",
        "_monotonic",
        "_prepared",
        "_started",
        "_times",
        "_wall_us",
        "admission",
        "codec",
        "columns",
        "counts",
        "decode_row",
        "encode_key",
        "is_repeatable",
        "key",
        "manager",
        "node",
        "plan",
        "point",
        "row_count",
        "rows",
        "session",
        "tag",
        "text",
    )

    def __init__(
        self,
        session: Session,
        prepared: PreparedStatement,
        plan: PreparedPlan | None,
        point: PointPlan | None = None,
    ) -> None:
        self.session = session
        self.node = session.node
        self.manager = session.node.transactions
        self._monotonic = session.node.clock.monotonic
        self._wall_us = session.node.clock.wall_us
        self._prepared = prepared
        self.plan = plan
        self._started = 0.0
        self._times = session.block.times
        self.row_count = 0
        self.is_repeatable = True
        self.key: tuple[Datum, ...] | None = None
        """The primary key of the last run's row."""
        self._decode: Callable[..., tuple[Datum, ...]] = tuple
        self._formats: Sequence[int] | None = None
        self._format = session.settings.format
        """The settings with which ``_decode`` was made, for parameters in ``_formats``."""
        self._interrupts = session.interrupts
        self._latency = session.node.statements.latency
        self._load = session.node.statements.load
        self._entry = counts_for(session, prepared.text)
        if plan is not None and (account := self._entry.account) is not None:
            # The general path has noted a compiled plan, but perhaps before the last reset.
            record = account.ledger.record(account.key, account.text)
            if plan.plan.point is not None or not record.plans:
                note_plan(session, account, prepared, plan.plan)
        self.columns: tuple[ResultColumn, ...] | None = None
        self.rows: Sequence[Row] = NO_ROWS
        self.tag = ""
        self.text = prepared.text
        """As the client has sent it last: a simple query's literals may be parameters here."""
        if plan is not None:
            self.admission = FastAdmission(session, prepared, plan, point)
            if point is not None:
                self._aim_at(plan, point)

    @property
    def returns_written_rows(self) -> bool:
        """Whether it writes, and has RETURNING."""
        return self.plan is not None and self.plan.is_writing and self.columns is not None

    def _aim_at(self, plan: PreparedPlan, point: PointPlan) -> None:
        """Set the table and the point plan of a statement on one row."""
        session = self.session
        self.columns = session.result_columns(plan)
        self.point: Any = point
        self.codec = codec_of(point.table)
        self.decode_row = self.codec.decoder(point.read_positions)
        self.encode_key = self.codec.rows.key
        self.counts = PointCounts(session, point)

    def run(self, values: Sequence[bytes | None], formats: Sequence[int]) -> FastPathOutcome:
        """Decode the parameters as the client sent them, and call ``run_with``."""
        session, prepared = self.session, self._prepared
        if session.prepared.get(prepared.name) is not prepared:
            return None
        try:
            if formats is not self._formats or session.settings.format is not self._format:
                plain = prepared.decoder(len(values), formats, session.settings.format)
                if (with_checks := checking(session, prepared.parameter_types, plain)) is None:
                    return None
                self._decode = with_checks
                self._formats, self._format = formats, session.settings.format
            elif len(values) != len(prepared.parameter_types):
                return None
            decode = self._decode
            parameters = decode(values) if values else ()
        except SqlError:
            return None
        return self.run_with(parameters)

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Execute; return True when done, a waiter while waiting, or None to fall back."""
        raise NotImplementedError

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Complete a commit whose waiter is done. Raises the commit's error."""
        session = self.session
        session.is_running = False
        session.block.finish_commit(failure)
        self._note(self.row_count)
        return True

    def is_outdated(self) -> bool:
        """Tell whether it will keep falling back where a newly made statement would run."""
        return self.admission.is_outdated()

    @property
    def reads_closed(self) -> bool:
        """Tell whether its kind can answer a stale read."""
        return False

    def start_clock(self) -> int:
        """Start timing the statement, and return its timestamp."""
        session = self.session
        monotonic, wall_us = self._monotonic, self._wall_us  # Not looked up as methods.
        self._started = monotonic()
        session.query_text = self.text
        # ``session.now()``, without the frames around it.
        now = session.query_start = session.state_change = wall_us() - POSTGRES_EPOCH_US
        return now

    def context_for(self, parameters: tuple[Datum, ...], now: int, began: int) -> Any:
        """Return the session's reusable execution context. Point plans keep no part of it."""
        session = self.session
        context = session.point_context
        if (
            context is None
            or context.format is not session.settings.format
            or context.catalog.all_databases is not self.admission.catalog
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
        """Record the statement's duration and row count, and now and then sample its vshard."""
        latency, entry, monotonic = self._latency, self._entry, self._monotonic
        seconds = monotonic() - self._started
        self._times.active_seconds += seconds
        if entry.is_dropped:
            entry = self._count_anew()
        if self._interrupts.round_trips:
            self.note_round_trips()
        if self._interrupts.disk_wait_ms:
            take_disk_reads(self.session, entry)
        if latency.count + 1 < self._load.next_count:
            latency.count += 1
            latency.recent.append(seconds)
            entry.rows += row_count
            entry.recent.append(seconds)
            return
        bucket = latency.record(seconds)
        session = self.session
        session.recent_rows.count_load(self._vshard(), bucket, session.query_start)
        entry.add(seconds * 1000, row_count)
        if len(latency.recent) > _RECENT_MAX:
            latency.fold()

    def _count_anew(self) -> StatementCounts:
        """Replace counts that were reset. The ledger has lost the statement's plan with them."""
        entry = self._entry = counts_for(self.session, self._prepared.text)
        if self.plan is not None and entry.account is not None:
            note_plan(self.session, entry.account, self._prepared, self.plan.plan)
        return entry

    def note_round_trips(self) -> None:
        """Add the round trips that have not been recorded yet to the statement's statistics."""
        self._entry.round_trips += self._interrupts.round_trips
        self._interrupts.round_trips = 0

    def note_waits(self, retries: int = 0) -> None:
        """Add the lock waits that have not been recorded yet, and some retries, likewise."""
        self._interrupts.retries += retries
        self._entry.take_waits(self._interrupts)

    def note_cpu(self, seconds: float) -> None:
        """Add processor time likewise. A signal handler may call this."""
        self._entry.cpu_ms += seconds * 1000

    def _vshard(self) -> int:
        """Return the vshard of the last run's row, or -1 if it had none, and note its tenant."""
        if (key := self.key) is None:
            return -1
        if self.codec.table.is_replicated and self.plan is not None:
            return self.plan.counted_vshard
        if self.codec.table.distribute_by:
            return place_row(self.session, self.codec, key)
        return self.codec.vshard(self.encode_key(key), key)

    def _commit(self) -> FastPathOutcome:
        """Commit the running transaction, which ``is_plain``."""
        session = self.session
        if session.block.commits_with_answer:
            self._note(self.row_count)
            return True  # The forwarded connection commits it together with its answer.
        waiter = session.block.commit_rows()
        if waiter is None:
            self._note(self.row_count)
            return True
        session.is_running = True
        return waiter


def charge_tick(frame: FrameType | None) -> None:
    """Charge a tick of processor time to the fast path's statement that it has met, if any."""
    for _ in range(SAMPLED_FRAMES_MAX):
        if frame is None:
            return
        if frame.f_code.co_name in _ENTRANCES:
            statement = frame.f_locals.get("self")
            if isinstance(statement, FastStatement):
                statement.note_cpu(TICK_SECONDS)
                return
        frame = frame.f_back


class _FastControl(FastStatement):
    """BEGIN, COMMIT, ROLLBACK or SET."""

    __slots__ = ("_is_timed", "_search_path_version")

    def __init__(self, session: Session, prepared: PreparedStatement, tag: str) -> None:
        super().__init__(session, prepared, None)
        self.tag = tag
        self._search_path_version = session.settings.search_path_version
        self._is_timed = session.settings.is_only_timed
        """Whether a ``timed.TimedStatement`` runs it."""

    def is_outdated(self) -> bool:
        """Tell whether the session has got or lost its time limits."""
        return self._is_timed != self.session.settings.is_only_timed

    def _is_free(self, parameters: tuple[Datum, ...]) -> bool:
        """Tell whether nothing has to be timed, reported or refused."""
        session = self.session
        if (
            self._search_path_version != session.settings.search_path_version
        ):  # Another role, or other tracking.
            self._search_path_version = session.settings.search_path_version
            self._entry = counts_for(session, self._prepared.text)
        return (
            not parameters
            and (not session.settings.is_watched or self._is_timed)
            and session.interrupts.pending is None
        )


class FastBegin(_FastControl):
    """BEGIN outside a block."""

    __slots__ = ("_is_plain", "_statement")

    def __init__(self, session: Session, prepared: PreparedStatement, statement: Begin) -> None:
        super().__init__(session, prepared, "START TRANSACTION" if statement.start else "BEGIN")
        self._statement = statement
        self._is_plain = statement.modes == _PLAIN_MODES

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Open the block."""
        session = self.session
        block = session.block
        if block.state != "idle" or not self._is_free(parameters):
            return None
        now = self.start_clock()
        if self._is_plain:
            block.begin(now)
        else:
            transactions.begin(session, self._statement)
        self._note(0)
        return True


class FastRollback(_FastControl):
    """ROLLBACK of a block, failed or not."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """End the block."""
        session = self.session
        if session.block.state not in _BLOCK_STATES or not self._is_free(parameters):
            return None
        if (
            (participants := session.block.participants) is not None
            and participants.epoch
            and participants.lock_leases
        ):
            return None  # It waits for the rows' leaders.
        self._times.end_block(self.start_clock() - session.block.started_at)
        session.rollback()
        self._note(0)
        return True


class FastCommit(_FastControl):
    """COMMIT of a block that has only written rows, or nothing."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Begin the commit."""
        session = self.session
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
        self._times.end_block(self.start_clock() - block.started_at)
        return self._commit()


class FastSet(_FastControl):
    """A SET that changes nothing, as drivers and pools send it around every transaction."""

    __slots__ = ("_name", "_value")

    def __init__(
        self, session: Session, prepared: PreparedStatement, statement: SetVariable
    ) -> None:
        """Take a statement that has just succeeded."""
        super().__init__(session, prepared, "SET")
        self._name = statement.name.lower()
        self._value = None if statement.values is None else session.settings.get(self._name)

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Count it, if the variable still has that value."""
        session = self.session
        block = session.block
        if not (session.settings.is_set_to(self._name, self._value) and self._is_free(parameters)):
            return None
        if block.state == "idle":
            block.statistics.commits += 1
        elif usable_transaction(block, self.manager.epoch) is None:
            return None
        self.start_clock()
        self._note(0)
        return True

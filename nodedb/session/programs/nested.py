"""A program's statements and cursors. Each runs as a command nested in the caller's statement."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from msgspec.structs import replace

from nodedb.session.context import holdings
from nodedb.session.context.api import ResultColumn
from nodedb.session.context.portals import close_execution
from nodedb.session.context.prepared import Portal, PreparedStatement
from nodedb.session.context.statement_tracking import counts_for, note_planning
from nodedb.session.execution import admission, as_of, cursors, preparing, tables_in_use
from nodedb.session.execution.older_storages import older_storages, sharing
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.programs.caller_writes import CallerWrites, may_see_caller
from nodedb.session.programs.nested_plans import NestedPlan
from nodedb.session.programs.nested_utility import run_utility
from nodedb.session.statements.utility import UTILITY_CLASSES, columns_of
from sql.ast import utility as u
from sql.ast.query import Select
from sql.ddl.naming.command_names import command_name
from sql.errors import (
    DuplicateCursor,
    FeatureNotSupported,
    InvalidCursorDefinition,
    SqlError,
    UniqueViolation,
)
from sql.executor.pace import Pace
from sql.executor.violations import hide_key
from sql.functions.collated_fields import with_collations
from sql.programs.command_tags import utility_tag
from sql.programs.host import StatementOutcome

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterator, Sequence

    from nodedb.session.context.prepared import LiteralSettings
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.programs.call_stack import CallStack
    from nodedb.session.programs.nested_utility import RunStatement
    from sql.binder.bound import BoundStatement
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.programs.host import ProgramStatement, RowReceiver
    from sql.types.base import Datum, Row

_PLANS_MAX: Final = 4
"""Of one statement, for several roles or search paths."""
_Value = TypeVar("_Value")


def as_command(
    stack: CallStack, work: Callable[..., Coroutine[Any, Any, _Value]], *arguments: Any
) -> _Value:
    """Do something as a command that sees what the calling statements have written so far."""
    stack.before_effect()
    stack.checkpoint()
    session = stack.session
    transaction = session.block.ensure_transaction(session.query_start)
    # The caller's deferrable keys are checked when the caller ends.
    unchecked = {} if transaction.unique_checks is None else transaction.unique_checks.set_aside()
    transaction.buffer.enter_nested()
    try:
        return stack.drive(work(*arguments))
    finally:
        transaction.buffer.leave_nested()
        if transaction.unique_checks is not None:
            transaction.unique_checks.put_back(unchecked)
        stack.refresh()


class _ReadTimes(NamedTuple):
    """How a statement has read its literals of dates and times. That holds while the plan does."""

    settings: LiteralSettings
    plan: PreparedPlan
    snapshot: CatalogSnapshot


class NestedStatement:
    """Implements ``sql.programs.host.ProgramStatement``."""

    def __init__(
        self,
        stack: CallStack,
        run: RunStatement,
        prepared: PreparedStatement,
        *,
        text: str,
        label: str,
        is_dynamic: bool,
        replaces: ProgramStatement | None = None,
    ) -> None:
        """Bind it, or the query that it carries."""
        assert prepared.statement is not None
        self.statement = prepared.statement
        self._stack = stack
        self._session = stack.session
        self._run = run
        self._prepared = prepared
        self.text = text
        self._label = label
        self._is_dynamic = is_dynamic
        as_of.refuse_nested(self.statement)
        self._is_planned = is_dml(self.statement)
        self._plans: dict[object, NestedPlan] = {}
        self.read_times: _ReadTimes | None = (
            replaces.read_times if isinstance(replaces, NestedStatement) else None
        )
        if self._is_planned:
            self._in_frame(self._plan)
        else:
            self._in_frame(preparing.plan_carried, self._session, prepared)

    def bound(self) -> BoundStatement | None:
        """Return a query or DML statement as it is bound now."""
        return self._in_frame(self._plan).plan.bound if self._is_planned else None

    def output_arguments(self) -> Sequence[tuple[str, int | None]]:
        """For CALL: each output parameter's name, and the index of the value passed for it."""
        return self._in_frame(preparing.plan_call, self._session, self._prepared).bound.outputs

    def check_allowed(self) -> None:
        """Refuse what may write in a program that is not volatile (0A000)."""
        if self._stack.activations[-1].is_volatile:
            return
        if not self._is_planned or not self._plan().plan.is_read_only:
            raise FeatureNotSupported(f"{self._name()} is not allowed in a non-volatile function")

    def execute(self, values: tuple[Datum, ...] = (), limit: int = 0) -> StatementOutcome:
        """Run it; with a limit a query stops after so many rows."""
        return self._in_frame(self._execute, values, limit, None)

    def perform(self, values: tuple[Datum, ...] = ()) -> StatementOutcome:
        """Run it to its end, and only count its rows."""
        return self._in_frame(self._execute, values, 0, _discard)

    def stream(self, values: tuple[Datum, ...], receive: RowReceiver) -> StatementOutcome:
        """Run it to its end, and hand its rows over as they come."""
        return self._in_frame(self._execute, values, 0, receive)

    def may_see_caller(self) -> bool:
        """Tell whether a query's later rows may depend on what the calling statement writes."""
        return may_see_caller(self._stack.activations[-1], self._in_frame(self._plan).plan)

    def row_by_row(self, values: tuple[Datum, ...]) -> Iterator[Row]:
        """Compute each row of a query when it is asked for, by a cursor that SQL cannot name."""
        portal = Portal("", self._prepared, values, ())
        sees_caller = self.may_see_caller()
        portal.pace = Pace(is_strict=sees_caller)
        try:
            self._in_frame(
                as_command,
                self._stack,
                partial(self._open, portal, scroll=False, is_anonymous=True),
            )
            transaction = self._session.block.transaction
            assert transaction is not None
            self._session.portals.keep_private(portal, transaction.id)
            execution: Any = portal.execution
            writes = CallerWrites(execution.context) if sees_caller and execution else None
            while rows := self._in_frame(as_command, self._stack, cursors.next_rows, portal, 1):
                yield rows[0]
                if writes is not None:
                    writes.show()
        finally:
            self._session.portals.private.pop(portal, None)
            close_execution(portal)

    def open(
        self,
        values: tuple[Datum, ...] = (),
        name: str | None = None,
        *,
        scroll: bool | None = None,
        is_pinned: bool = False,
    ) -> NestedCursor:
        """Open a cursor."""
        stack, session = self._stack, self._session
        stack.before_effect()
        columns = (
            self._in_frame(self._plan).fields
            if self._is_planned
            else columns_of(session, self._prepared)
        )
        if columns is None:
            raise InvalidCursorDefinition(f"cannot open {self._name()} query as cursor")
        if name and name in session.portals:
            raise DuplicateCursor(f'cursor "{name}" already exists')
        is_anonymous = is_pinned and name is None
        portal = Portal(name or session.portals.new_name(), self._prepared, values, ())
        portal.created_at, portal.query_text = session.query_start, self.text
        holdings.grow(session, holdings.cursor_bytes(portal))
        self._in_frame(as_command, stack, self._open, portal, scroll, is_anonymous)
        portal.formats = (0,) * len(columns)
        portal.is_pinned, portal.is_of_program = is_pinned, True
        session.portals.keep(portal)
        if is_pinned:
            activation = stack.activations[-1]
            activation.pinned = (*filter(session.portals.has, activation.pinned), portal)
        return NestedCursor(stack, self._run, portal, is_owner=True)

    def _name(self) -> str:
        if self._is_planned:
            return self._plan().plan.written_name
        is_utility = isinstance(self.statement, UTILITY_CLASSES)
        return utility_tag(self.statement) if is_utility else command_name(self.statement)

    # Errors

    def _in_frame(self, work: Callable[..., _Value], *arguments: Any) -> _Value:
        """Do something with the statement as the innermost place of errors and notices."""
        frames = self._stack.frames
        count = len(frames)
        frames.append(self._line)
        try:
            return work(*arguments)
        except SqlError as error:
            if not error.has_call_stack:
                self._complete(error, count)
            raise
        finally:
            del frames[count:]

    def _line(self) -> str:
        return self._label and f'{self._label} "{self.text}"'

    def _complete(self, error: SqlError, frame_count: int) -> None:
        if isinstance(error, UniqueViolation):
            # Now, for a handler may read it.
            hide_key(self._session.catalog(), error)
            if not error.schema and self._prepared.plan is not None:
                error.schema = self._prepared.plan.schema_of(self._session.catalog(), error.table)
        if error.position and self.text:
            error.within(self.text)
            del self._stack.frames[frame_count:]
        error.position = 0
        self._stack.locate(error)

    # Plans

    def _plan(self) -> NestedPlan:
        """Return the plan for the catalog, role and search path of the moment."""
        session, key = self._session, self._stack.epoch
        transaction = session.block.transaction
        if transaction is not None and transaction.is_snapshot:
            key = key, session.block.first_catalog.schema_version  # Which indexes it can read.
            if storages := older_storages(session):
                key = key, transaction.id, storages
        elif (
            transaction is not None
            and session.block.first_catalog is not session.node.metadata.catalog
        ):
            return self._plan_after_ddl(key, transaction.id)
        return self._plans.get(key) or self._plan_anew(key)

    def _plan_after_ddl(self, key: object, transaction_id: int) -> NestedPlan:
        """Avoid the indexes and storages that are newer than the caller's snapshot (rule 101)."""
        session, timestamp = self._session, self._stack.shared_snapshot()
        found = self._plans.get(key) or self._plan_anew(key)
        changed_at = session.node.metadata.changed.newest_of
        if not (timestamp and found.plan.is_read_only):
            return found
        if changed_at(found.plan.bound.relations) <= timestamp:
            return found
        key = key, transaction_id, timestamp
        with sharing(session, timestamp):
            return self._plans.get(key) or self._plan_anew(key)

    def _plan_anew(self, key: object) -> NestedPlan:
        session = self._session
        self._prepared.plan = self._prepared.columns = None
        started = session.node.clock.monotonic()
        snapshot = session.catalog().all_databases
        if (read := self.read_times) is not None:
            is_valid = read.plan.is_good_in(snapshot, read.snapshot)
            self._prepared.literal_settings = read.settings if is_valid else None
        found = NestedPlan(session, preparing.plan(session, self._prepared))
        if (settings := self._prepared.literal_settings) is not None:
            self.read_times = _ReadTimes(settings, found.plan, snapshot)
        if session.settings.tracks_planning and session.settings.tracked_statements == "all":
            note_planning(session, self.text, started, is_nested=True)
        if len(self._plans) >= _PLANS_MAX:
            self._plans.clear()
        self._plans[key] = found
        return found

    async def _locked_plan(self, values: tuple[Datum, ...] | None = None) -> NestedPlan:
        """Return the plan with its tables locked: who has had them may have changed them."""
        session = self._session
        session.block.has_snapshot = True
        while True:
            self._stack.refresh()
            found = self._plan()
            admission.check_rights(session, found.plan)
            if not await admission.lock_relations(session, found.plan, values):
                return found

    def _execute(
        self, values: tuple[Datum, ...], limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        session = self._session
        if session.settings.tracked_statements != "all":
            return self._outcome(values, limit, take)
        interrupts, started = session.interrupts, session.node.clock.monotonic()
        (byte_count, wait_ms), rows_read = interrupts.disk_costs(), interrupts.rows_read
        outcome = self._outcome(values, limit, take)
        milliseconds = (session.node.clock.monotonic() - started) * 1000
        entry = counts_for(session, self.text, is_nested=True)
        entry.add(milliseconds, outcome.row_count)
        entry.rows_read += interrupts.rows_read - rows_read
        entry.add_disk_reads(interrupts.disk_bytes - byte_count, interrupts.disk_wait_ms - wait_ms)
        return outcome

    def _outcome(
        self, values: tuple[Datum, ...], limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        found = self._plan() if self._is_planned else None
        rows = None if found is None else self._rows_at_once(found, values)
        if found is None or rows is None:
            self.check_allowed()
            work = self._run_utility if found is None else self._run_planned
            return as_command(self._stack, work, values, limit, take)
        kept = rows[:limit] if limit else rows
        count = len(rows if found.plan.is_writing else kept)
        if found.fields is None:
            kept = ()
        elif take is not None:
            take(found.fields, kept)
            kept = ()
        return StatementOutcome(found.command, count, found.fields, kept)

    def _rows_at_once(self, found: NestedPlan, values: tuple[Datum, ...]) -> Sequence[Row] | None:
        """Run a statement that needs no coroutine: it is compiled, or uses at most one row."""
        stack, plan, one_row = self._stack, found.plan, found.one_row
        context = stack.context
        if found.compute is None:
            if not context.may_wait:
                return found.run_at_once(stack, values)
            if one_row is None or not stack.activations[-1].is_volatile:
                return found.run_at_once(stack, values) if plan.has_run_compiled else None
            stack.before_effect()
            if plan.is_writing:
                stack.checkpoint()
        admission.check_rights(self._session, plan)
        before, context.parameters = context.parameters, values
        try:
            if found.compute is not None:
                return (found.compute(context),)
            assert one_row is not None
            return one_row.write(context) if plan.is_writing else one_row.read(context)
        finally:
            context.parameters = before

    async def _run_planned(
        self, values: tuple[Datum, ...], limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        found = await self._locked_plan(values)
        return await found.run(await self._admit(found, values, "planned"), limit, take)

    async def _admit(
        self, found: NestedPlan, values: tuple[Datum, ...], reads: admission.SnapshotUse
    ) -> ExecutionContext:
        if self._session.tables_in_work and found.plan.is_writing:
            tables_in_use.check_not_in_work(self._session, found.plan)
        is_volatile = self._stack.activations[-1].is_volatile
        if not is_volatile:
            reads = "none" if self._stack.shared_snapshot() else "any"
        admitting = admission.new_context(self._session, values, found.plan, reads=reads)
        if found.shared_snapshot:
            with sharing(self._session, found.shared_snapshot):
                context = await admitting
        else:
            context = await admitting
        # If the caller has no snapshot, the first statement that takes a timestamp supplies it.
        if not is_volatile and (reads == "none" or not context.store.scope.is_partial):
            context.store = self._stack.caller_store().within(context.store.scope.within)
        return context

    async def _run_utility(
        self, values: tuple[Datum, ...], limit: int, take: RowReceiver | None
    ) -> StatementOutcome:
        portal = Portal("", self._prepared, values, ())
        may_commit = self._stack.activations[-1].may_commit and not self._is_dynamic
        outcome = await run_utility(self._stack, self._run, portal, may_commit=may_commit)
        if take is not None and outcome.fields is not None:
            take(outcome.fields, outcome.rows)
            return outcome._replace(rows=())
        return outcome._replace(rows=outcome.rows[:limit]) if limit else outcome

    async def _open(self, portal: Portal, scroll: bool | None, is_anonymous: bool) -> None:  # noqa: FBT001  passed on by position
        """Begin a cursor's query; whatever else has rows runs as a whole."""
        if scroll and isinstance(self.statement, Select) and self.statement.locking:
            raise FeatureNotSupported(
                "DECLARE SCROLL CURSOR ... FOR UPDATE/SHARE is not supported",
                detail="Scrollable cursors must be READ ONLY.",
            )
        self.check_allowed()
        session, values = self._session, portal.parameters
        portal.prepared = prepared = self._prepared.carrying(self.statement)
        found = await self._locked_plan() if self._is_planned else None
        if found is None or found.plan.is_writing:
            work = self._run_utility if found is None else self._run_planned
            outcome = await work(values, 0, None)
            fields, portal.buffer = outcome.fields, list(outcome.rows)
            portal.is_cursor = portal.finished = True
            portal.keeps_all = portal.is_scrollable = bool(scroll)
        else:
            fields, prepared.plan = found.fields, found.plan
            if not is_anonymous and isinstance(self.statement, Select):
                # WHERE CURRENT OF can name it.
                if found.with_keys is None:
                    keyed = prepared.carrying(replace(self.statement, keeps_keys=True))
                    with sharing(session, found.shared_snapshot):
                        found.with_keys = preparing.plan(session, keyed)
                prepared.plan = found.with_keys
            cursors.start(session, portal, await self._admit(found, values, "planned later"))
            cursors.allow_scrolling(portal, scroll=False if is_anonymous else scroll)
        portal.program_fields = fields
        prepared.columns = tuple(ResultColumn(*field) for field in fields or ())


class NestedCursor:
    """Implements ``sql.programs.host.ProgramCursor``."""

    def __init__(
        self, stack: CallStack, run: RunStatement, portal: Portal, *, is_owner: bool = False
    ) -> None:
        self._is_owner = is_owner
        self._stack = stack
        self._run = run
        self._portal = portal
        self.name = portal.name
        fields, plan = (
            tuple(each[:3] for each in portal.prepared.columns or ()),
            portal.prepared.plan,
        )
        collations = [] if plan is None else [each.collation for each in plan.bound.columns]
        self.fields: RowFields = portal.program_fields or with_collations(fields, collations)

    def fetch(self, count: int) -> Sequence[Row]:
        """Return the next rows."""
        if self._portal.is_pinned:  # So it is open, and has begun.
            return self._stack.wait(cursors.next_rows(self._portal, count))
        return self.move(u.Fetch(cursor=self.name, direction="forward", count=count)).rows

    def move(self, statement: u.Fetch) -> StatementOutcome:
        """Do a FETCH or MOVE."""
        named = replace(statement, cursor=self.name)
        result = as_command(self._stack, cursors.fetch, self._stack.session, named, self._run)
        command, count = result.tag.split()
        return StatementOutcome(command, int(count), self.fields, result.rows)

    def close(self) -> None:
        """Close it; only its loop may close a pinned one."""
        portals = self._stack.session.portals
        if portals.has(self._portal):
            self._stack.before_effect()
            if not self._is_owner:
                cursors.check_closable(self._portal)
            cursors.note_use(self._stack.session, self._portal)
            portals.close(self.name)


def _discard(_fields: RowFields, _rows: Sequence[Row]) -> None:
    pass

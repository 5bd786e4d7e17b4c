"""One client's session, as the front end (pgwire) sees it: from parsed messages to results.

The state is a ``SessionContext``; what is done with it is decided by the modules that this one
joins. A statement goes: parse -> ``preparing.plan`` -> ``running.run`` -> ``Result``.

* A query or DML statement is bound, planned and cached (``PlanCache``), then executed over a
``StatementStore`` (``nodedb.session.execution.planned``).
* Point reads and writes by primary key run without building operators
  (``nodedb.session.execution.point``).
* DDL is executed against the transaction's catalog overlay; everything else by
``nodedb.session.statements.utility``.

Source: PostgreSQL docs, "Message Flow", "Extended Query".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.scheduling.accounts import Lane
from nodedb.session import reading, running, statement_sites
from nodedb.session.context import holdings, roles
from nodedb.session.context.api import (
    Notice,
    Notification,
    Result,
    ResultColumn,
    StatementDescription,
)
from nodedb.session.context.leftovers import LONG_TEXT_CHARACTERS, free_gradually
from nodedb.session.context.limits.ceilings import name_ceiling
from nodedb.session.context.long_parameters import decode_long
from nodedb.session.context.portals import rewind
from nodedb.session.context.prepared import ParsedSimple, Portal, PreparedStatement, declared_types
from nodedb.session.execution import (
    admission,
    cursors,
    domain_parameters,
    lost_locks,
    plan_log,
    preparing,
    restart,
)
from nodedb.session.execution.result_shape import as_analyzed
from nodedb.session.fast_path import waiting
from nodedb.session.function_calls import prepare_call
from nodedb.session.login import fire_login_triggers, has_login_triggers
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.repeated import RepeatedStatements
from nodedb.session.request import Request
from nodedb.session.simple import SimpleQueries
from nodedb.session.statements.ddl.temporary import try_to_drop_temporary
from nodedb.session.statements.transaction_control.committing import commit, finish_deferred
from nodedb.session.statements.transaction_control.snapshots import listed_catalog
from nodedb.session.statements.utility import columns_of
from nodedb.txn.encoding.damage import damage_error
from sql.ast.deparse_names import printing_as
from sql.ast.utility import (
    Begin,
    CommitStatement,
    DeclareCursor,
    LockStatement,
    PrepareTransaction,
    Rollback,
    SetVariable,
)
from sql.catalog.lookup.row_types import fields_of
from sql.catalog.row_security import is_restricted
from sql.errors import (
    ActiveSqlTransaction,
    DuplicateCursor,
    DuplicatePreparedStatement,
    InvalidCursorName,
    ProtocolViolation,
    QueryCanceled,
    SqlError,
    UniqueViolation,
)
from sql.executor.violations import hide_key
from sql.functions.column_rights import may_read_key
from sql.functions.long_calls import self_contained
from sql.functions.naming.reg import RegResolver
from sql.rewording import reword
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.runtime.errors import DamagedValue
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.statistics.database_statistics import SessionEnding
    from nodedb.session.fast_path.choice import FastStatement
    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.descriptor import Table
    from sql.functions.programs import RoutineCaller
    from sql.types.base import Datum, SqlType
    from sql.types.record import Fields

_FAST_PATH_STATEMENTS: Final = (Begin, CommitStatement, Rollback)
_NEED_BLOCKS: Final = (DeclareCursor, LockStatement)
_END_TRANSACTIONS: Final = (CommitStatement, Rollback, PrepareTransaction)
_STATUSES: Final = {"idle": b"I", "implicit": b"I", "open": b"T", "failed": b"E"}


class Session:
    """A session after authentication. Implements ``nodedb.session.context.api.FrontEndSession``."""

    __slots__ = (
        "_block",
        "_notices",
        "_notifications",
        "_portals",
        "_repeated",
        "_settings",
        "_simple",
        "context",
        "key_tail",
        "pause",
        "process_id",
        "request",
        "secret_key",
        "time_slice",
    )

    def __init__(self, context: SessionContext) -> None:
        self.context = context
        self.request = Request(context)
        self.process_id = context.client.process_id
        self.secret_key = context.client.secret_key
        self.key_tail = context.client.key_tail
        self.time_slice = context.time_slice
        self.pause = context.time_slice.pause
        """Let others run amid a value's computation; raises what interrupts the statement."""
        self._simple = SimpleQueries(context, self.request)
        self._repeated = RepeatedStatements(context)
        # The context's own, for what each answer asks.
        self._block = context.block
        self._notices = context.notices
        self._notifications = context.channels.waiting
        self._portals = context.portals
        self._settings = settings = context.settings
        settings.set_reg_resolver(_SessionRegResolver(context))
        settings.on_role_change = partial(roles.follow_variables, context)
        settings.on_meaning_return = context.forget_point_context
        settings.on_seed = context.random.seed

    # What the front end reads

    @property
    def format(self) -> Any:
        """The settings that shape output."""
        return self._settings.format

    @property
    def forwarding(self) -> Forwarding | None:
        """The way to the node that serves the rows, None if this one always does."""
        return self.context.forwarding

    @property
    def transaction_status(self) -> bytes:
        """The byte of ReadyForQuery."""
        block = self._block
        state = block.forwarded_state
        return _STATUSES[block.state if state == "idle" else state]

    @property
    def is_recorded(self) -> bool:
        """Tell whether the batch commits at its end, in ``sync``, together with its answer."""
        return self._block.commits_with_answer

    @property
    def ends_on_error(self) -> bool:
        """Tell whether the client wants the connection to end with the first error."""
        return self._settings.get("exit_on_error") == "on"

    def follow_encoding(self, change: Callable[[str], None]) -> None:
        """Call it with the name of the client's encoding, now and whenever that changes."""
        self._settings.on_encoding_change = change
        change(self._settings.get("client_encoding"))

    async def log_in(self) -> None:
        """Fire the login triggers; their error refuses the client."""
        if self.context.remote_front_end is None and has_login_triggers(self.context):
            await fire_login_triggers(self.context, self.request)

    def reported_parameters(self) -> list[tuple[str, str]]:
        """Return the reported parameters."""
        return self._settings.reported()

    def take_parameter_changes(self) -> list[tuple[str, str]]:
        """Return the reported parameters that changed."""
        if not self._settings.has_changes:
            return []
        return self._settings.take_changes()

    def take_notices(self) -> list[Notice]:
        """Return and forget the pending notices."""
        notices = self._notices.copy()
        self._notices.clear()
        return notices

    def quiet_status(self) -> bytes:
        """Return ``transaction_status``, or b"" if the session ``has_asynchronous``."""
        if self._notices or self._notifications or self._settings.has_changes:
            return b""
        block = self._block
        return _STATUSES[block.state if block.forwarded_state == "idle" else block.forwarded_state]

    def has_asynchronous(self) -> bool:
        """Tell whether something waits to be taken by one of the three ``take_``."""
        return not self.quiet_status()

    def take_notifications(self) -> list[Notification]:
        """Return and forget the notifications that may be delivered now."""
        block = self._block
        if block.state != "idle" or block.forwarded_state != "idle" or not self._notifications:
            return []
        notifications = self._notifications.copy()
        self._notifications.clear()
        self.context.node.notifications.taken(self.context)
        return notifications

    def check_memory(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        """Raise OutOfMemory (53200) unless one value may take so much while it is computed."""
        self.context.check_memory(byte_count, by_ceiling=by_ceiling)

    def index_caller(self, _table: Table) -> RoutineCaller:
        """Return what runs the users' functions in a table's indexes."""
        return self.context.services.programs

    async def give_way(self) -> None:
        """Let others run between two messages; raises what interrupts a request that has begun."""
        await (self.time_slice if self.context.is_running else self.time_slice.scheduler).give_way()

    def lane(self) -> Lane:
        """Return where a request outside a transaction waits to begin."""
        session = self.context
        if session.advisory_locks.are_held_anywhere:
            return Lane.HOLDER
        role = session.node.metadata.catalog.role_by_id(session.session_user_id)
        return Lane.OPERATOR if role is not None and role.superuser else Lane.ORDINARY

    # Simple protocol

    def simple_statements(self, text: str) -> list[ParsedSimple]:
        """Parse a simple query."""
        self.request.begin(text)
        self._forget_statement("")
        self._portals.close_unnamed()
        parsed = self._simple.parse(text)
        if self._settings.logs_statements:
            self.request.log.note_simple(text, parsed)
        return parsed

    def parse_simple(self, text: str) -> list[ParsedSimple]:
        """Parse a simple query without beginning it."""
        return self._simple.parse(text, will_run=False)

    def portal_of(self, statement: ParsedSimple) -> Portal | None:
        """Return a statement with its literals as parameters, if it can be planned so just now."""
        return (
            self._simple.shared_portal(statement) if statement.may_share_plan else statement.portal
        )

    def query_fast_path(self, text: str) -> tuple[FastStatement, tuple[Datum, ...]] | None:
        """Return the fast path of a simple query that has run before, and its literals."""
        found = self._simple.fast_path(text)
        if found is not None:  # Whichever path runs it, a simple query ends what is unnamed.
            if "" in self.context.prepared:
                self._forget_statement("")
            if self._block.state != "idle":
                self._portals.close_unnamed()
        return found

    async def execute_simple(self, statement: ParsedSimple, *, is_last: bool) -> Result:
        """Run one statement of a simple query."""
        session, block = self.context, self._block
        multiple = not is_last or block.state == "implicit"
        if not multiple and isinstance(statement.statement, _NEED_BLOCKS):
            multiple = statement.text != session.query_text  # It follows a COMMIT in its message.
        is_whole_text = statement.text == session.query_text
        session.batch.enter_simple(
            shares_transaction=multiple, is_whole_text=is_whole_text, is_last=is_last
        )
        self.request.next_statement(statement.text)
        if multiple:
            self.request.statistics_text = statement.text
            if session.time_slice.is_over:
                await session.time_slice.give_way()
        portal = statement.portal or self.portal_of(statement)
        if portal is None:
            prepared = PreparedStatement("", statement.text, statement.statement, ())
            prepared.fixed_parameters, prepared.rules = True, statement.rules
            portal = Portal("", prepared, (), ())
            if len(statement.text) > LONG_TEXT_CHARACTERS:
                free = partial(free_gradually, session.node.timers, portal)
                session.on_request_end.append(free)
            if is_last and not multiple and isinstance(statement.statement, _FAST_PATH_STATEMENTS):
                self._simple.remember(prepared)
            if is_dml(statement.statement) and block.state != "failed":
                plan = preparing.plan_sent(session, prepared)
                if is_last and not multiple and plan.has_run_compiled and prepared.plan_key:
                    self._simple.remember(prepared)
        portal.is_simple_query = True
        if multiple or portal.prepared.plan is None:
            result = await running.run(session, portal, in_multi_statement=multiple)
            if not multiple and isinstance(statement.statement, SetVariable):
                self._simple.remember(portal.prepared)
        else:
            result = await self._run_alone(portal, 0)
        if is_last and block.state == "implicit":
            await self._commit_after(result)
        return result

    async def _run_alone(self, portal: Portal, row_limit: int) -> Result:
        """Run a statement that nothing stands before in its transaction."""
        return await restart.run_alone(
            self.context,
            lambda: running.run(self.context, portal, row_limit),
            lambda: rewind(portal),
        )

    async def _commit_after(self, result: Result) -> None:
        """Commit the implicit transaction after the last row, before CommandComplete."""
        if result.more is None and result.copy_in is None and result.copy_out is None:
            if result.finish is not None:
                await result.finish()
                result.finish = None
            if self._block.commits_with_answer:
                if self._block.has_waiting_checks():
                    # It commits with its answer, which has to be known by then.
                    await finish_deferred(self.context)
                return
            if not (result.rows and self._must_write_rows_first()):
                await commit(self.context)
                return
        if result.copy_in is not None:
            return
        if self._block.commits_with_answer:
            return  # With the answer, at the end of the batch.
        finish = result.finish

        async def finish_and_commit() -> None:
            if finish is not None:
                await finish()
            await commit(self.context)

        result.finish = finish_and_commit

    def _must_write_rows_first(self) -> bool:
        """Tell whether a client could notice that a commit has come before its rows were written.

        Otherwise it comes first, because others could run meanwhile, and make it fail.
        """
        block, settings = self._block, self._settings
        # The commit ends SET LOCAL, and drops a table that this transaction made ON COMMIT DROP.
        if settings.has_local_values or (
            self.context.has_on_commit_tables and block.overlay is not None
        ):
            return True
        # A character that the client's encoding lacks fails the statement.
        is_writing = block.transaction is not None and block.transaction.has_changes
        return is_writing and settings.get("client_encoding") != "UTF8"

    # Fast paths

    def fast_path(self, name: str) -> FastStatement | None:
        """Return what runs a prepared statement in one synchronous call, None if it takes more."""
        session = self.context
        prepared = session.prepared.get(name)
        fast_path = None if prepared is None else self._repeated.fast_path(prepared)
        if fast_path is not None:
            # A Parse before it has begun a request, which the fast path does not end.
            session.is_running = False
        return fast_path

    def note_spared_portal(self, statement: str, result_formats: Sequence[int]) -> None:
        """Note that a statement has run to its end, as if in the unnamed portal."""
        portals = self._portals
        if "" in portals:
            portals.close("")
        if self._block.state == "open" and (prepared := self.context.prepared.get(statement)):
            portals.spared = prepared, result_formats

    def parse_repeater(self) -> Callable[[], None]:
        """Return what makes the present unnamed statement the unnamed one again."""
        return partial(self._set_unnamed, self.context.prepared[""])

    def _set_unnamed(self, prepared: PreparedStatement) -> None:
        if self.context.prepared.get("") is not prepared:
            self._forget_statement("")
        self.context.prepared[""] = prepared

    async def execute_without_portal(
        self, statement: str, values: Sequence[bytes | None], formats: Sequence[int]
    ) -> waiting.FastPathAnswer | None:
        """Bind, execute and sync a point statement, BEGIN or COMMIT, that may have to wait.

        None when it is something else.
        """
        return await waiting.execute(self.context, self.request, statement, values, formats)

    # Extended protocol

    async def parse(self, name: str, text: str, parameter_oids: Sequence[int]) -> None:
        """Create a prepared statement."""
        session = self.context
        self.request.begin(text)
        if not name:
            self._forget_statement(name)
        known = None if name else self._repeated.unnamed(text, parameter_oids)
        if known and known.plan and not await admission.has_waited_for(session, known.plan):
            session.prepared[name] = known
            return
        statement = reading.parse_one(session, text)
        declared = declared_types(session.catalog(), parameter_oids)
        prepared = PreparedStatement(name, text, statement, declared)
        prepared.prepared_at, prepared.rules = session.query_start, self._settings.rules
        if self._block.state == "failed":
            running.check_usable(session, statement)
        if statement is not None and is_dml(statement):
            while await admission.has_waited_for(session, preparing.plan_sent(session, prepared)):
                prepared.plan = prepared.columns = None
        elif preparing.carries_parameters(statement):
            prepared.parameter_types = preparing.plan_carried(session, prepared)
        prepared.settle_types()
        if name:
            if name in session.prepared:
                raise DuplicatePreparedStatement(f'prepared statement "{name}" already exists')
            holdings.grow(session, holdings.statement_bytes(prepared))
        else:
            self._repeated.keep_unnamed(prepared, parameter_oids)
        session.prepared[name] = prepared

    async def bind(
        self,
        portal: str,
        statement: str,
        parameters: Sequence[bytes | memoryview | None],
        parameter_formats: Sequence[int],
        result_formats: Sequence[int],
    ) -> None:
        """Create a portal."""
        session = self.context
        prepared = preparing.find(session, statement)
        if not session.is_running:
            self.request.begin(prepared.text)
        if self._block.state == "failed":
            prepared.decoder(len(parameters), parameter_formats, self._settings.format)  # 08P01
            running.check_usable(session, prepared.statement)
        if portal:
            if portal in self._portals:
                raise DuplicateCursor(f'cursor "{portal}" already exists')
        else:
            self._portals.close_unnamed()
        if prepared.plan is not None:
            while await admission.has_waited_for(session, preparing.plan(session, prepared)):
                pass
        decode: Callable[..., tuple[Datum, ...]] = prepared.decode
        if memoryview in map(type, parameters):
            decode = partial(decode_long, prepared)
        values = self_contained(
            decode, parameters, parameter_formats, self._settings.format, portal
        )
        if values and domain_parameters.needs_checks(session, types := prepared.parameter_types):
            values = await domain_parameters.checked(
                session, types, values, parameter_formats, portal
            )
        if prepared.plan is None:
            prepared.columns = columns_of(session, prepared)
        made = Portal(portal, prepared, values, _spread(result_formats, prepared.columns))
        made.bound_by, made.bound_plan = session.user_id, prepared.plan
        made.bound_path = self._settings.search_path
        made.bound_catalog = session.node.metadata.catalog
        if self._block.overlay is not None:
            made.bound_overlay = session.catalog().all_databases
        if portal:
            holdings.grow(session, holdings.cursor_bytes(made))
        self._portals.keep(made)
        if portal and self._block.state == "open" and cursors.is_opened_by_bind(prepared):
            await cursors.open_bound(session, made)

    async def describe_statement(self, name: str) -> StatementDescription:
        """Describe a prepared statement."""
        session = self.context
        prepared = preparing.find(session, name)
        if prepared.plan is not None and self._block.state != "failed":
            preparing.plan(session, prepared)
        columns = columns_of(session, prepared)
        if columns is not None:
            self._block.check_usable()
            if prepared.plan is not None:
                columns = as_analyzed(columns, prepared.plan.bound)
        return StatementDescription(prepared.parameter_types, columns)

    def _portal(self, name: str) -> Portal:
        """Find a portal. Raises InvalidCursorName (34000)."""
        if self._portals.spared is not None:
            (prepared, formats), self._portals.spared = self._portals.spared, None
            spared = Portal("", prepared, (), _spread(formats, prepared.columns))
            spared.finished, spared.position = True, 1
            self._portals.keep(spared)
        found = self._portals.get(name)
        if found is None:
            raise InvalidCursorName(f'portal "{name}" does not exist')
        return found

    def describe_portal(self, name: str) -> tuple[tuple[ResultColumn, ...] | None, Sequence[int]]:
        """Return a portal's columns and formats."""
        portal = self._portal(name)
        columns = portal.prepared.columns
        if columns is not None:
            self._block.check_usable()
        return columns, portal.formats

    def portal_formats(self, name: str) -> Sequence[int]:
        """Return the portal's result formats."""
        return self._portal(name).formats

    async def execute(
        self, portal: str, row_limit: int, *, begins_batch: bool = True, ends_batch: bool
    ) -> Result:
        """Run or resume a portal."""
        session = self.context
        found = self._portal(portal)
        prepared = found.prepared
        if not session.is_running:
            self.request.begin(prepared.text)
        self.request.next_statement(prepared.text)
        session.query_text = prepared.text
        session.batch.enter_execute(
            is_first=begins_batch,
            is_last=ends_batch,
            has_transaction=self._block.state == "implicit",
            is_pipeline_a_block=Change.PIPELINE_BLOCKS in self._settings.format.postgres.changes,
        )
        if self._settings.logs_statements:
            self.request.log.note_execute(found)
        if (
            found.bound_by != session.user_id
            or found.bound_plan is not prepared.plan
            or found.bound_path is not self._settings.search_path
            or found.bound_catalog is not session.node.metadata.catalog
            or self._block.overlay is not None
        ) and self._block.state != "failed":
            await cursors.take_over(session, found)
        is_fresh = prepared.plan is not None and not found.is_cursor
        # A statement that the fast path has handed over is still alone in its transaction.
        is_alone = self._block.state == "idle" or self._block.is_handed_over
        self._block.is_handed_over = False
        if is_fresh and is_alone:
            return await self._run_alone(found, row_limit)
        if ends_batch or prepared.plan is not None:
            return await running.run(session, found, row_limit)
        return await self._run_amid_pipeline(found, row_limit)

    async def _run_amid_pipeline(self, portal: Portal, row_limit: int) -> Result:
        """Run DDL or a utility statement, after which the next one may count as the first."""
        session = self.context
        session.batch.commits_at_once = False
        result = await running.run(session, portal, row_limit)
        if session.batch.commits_at_once and self._block.state == "implicit":
            await commit(session)
        has_ended = isinstance(portal.prepared.statement, _END_TRANSACTIONS)
        session.batch.leave_execute(has_ended_transaction=has_ended, was_empty=result.empty)
        return result

    async def close_statement(self, name: str) -> None:
        """Forget a prepared statement."""
        self._forget_statement(name)

    def _forget_statement(self, name: str) -> None:
        prepared = self.context.prepared.pop(name, None)
        if prepared is not None and len(prepared.text) > LONG_TEXT_CHARACTERS:
            free_gradually(self.context.node.timers, prepared)

    async def close_portal(self, name: str) -> None:
        """Forget a portal."""
        if name:
            self._portals.close(name)
        else:
            self._portals.close_unnamed()

    async def sync(self) -> None:
        """End of an extended-query batch: the implicit transaction commits."""
        if self._block.state == "implicit":
            await commit(self.context)
        if self._portals and self._block.state == "idle":
            self._portals.close_unheld()
        self.request.end()

    # FunctionCall

    def prepare_call(self, oid: int, argument_count: int) -> PreparedStatement:
        """Begin a FunctionCall; returns the statement that makes the call."""
        self.request.begin("")
        self._block.check_usable()
        return prepare_call(self.context, oid, argument_count)

    async def execute_call(
        self,
        statement: PreparedStatement,
        arguments: Sequence[bytes | None],
        formats: Sequence[int],
    ) -> Result:
        """Run it to its end."""
        session = self.context
        self.request.next_statement(statement.text)
        session.query_text = statement.text
        session.batch.enter_call()
        values = self_contained(statement.decode, arguments, formats, self._settings.format, "")
        portal = Portal("", statement, values, ())
        is_alone = self._block.state == "idle"
        result = await (self._run_alone(portal, 0) if is_alone else running.run(session, portal, 0))
        while result.more is not None and (rows := await result.more()):
            result.rows = [*result.rows, *rows]
        if result.finish is not None:
            await result.finish()
        return result

    # Where statements may run

    def place_text(self, text: str) -> list[statement_sites.SitedStatement]:
        """Return where the statements of a simple query may run. Raises SqlError.

        A text that does not parse is for this node to refuse: it has no statements.
        """
        try:
            statements = self.simple_statements(text)
        except SqlError:
            return []
        return statement_sites.site_of_simple(self.context, statements)

    # The end

    def explain_damage(self, damage: DamagedValue) -> SqlError:
        """Return what the client is told of a damaged value (XX001)."""
        catalog = self.context.catalog()

        def may_read(table: Table, positions: Sequence[int]) -> bool:
            return may_read_key(catalog, table, positions) and not is_restricted(catalog, table)

        return damage_error(damage, self.context.node.metadata.catalog, may_read)

    async def confirmed(self, error: SqlError) -> SqlError:
        """Return an error, or 40001 if the loss of a row lock may have caused it."""
        return await lost_locks.confirmed(self.context, error)

    async def on_error(self, error: Exception) -> None:
        """Fail the block after an error, or roll the implicit transaction back."""
        session = self.context
        if isinstance(error, SqlError):
            reword(error, self._settings.format.postgres)
            name_ceiling(error, session.ceilings, self._settings)
        if (
            isinstance(error, ActiveSqlTransaction)
            and session.batch.is_pipelined
            and not session.is_in_block
        ):
            error.message = error.message.replace(
                "cannot run inside a transaction block", "cannot be executed within a pipeline"
            )
        if isinstance(error, UniqueViolation):
            hide_key(session.catalog(), error)
        if session.trace is not None and isinstance(error, SqlError):
            session.trace.fail(error.sqlstate, error.message)
        session.node.statements.ledger.error_count += 1
        if self._settings.log_errors and isinstance(error, SqlError):
            self.request.log.note_error(error)
        plan_log.take_plans(session)
        session.timeouts.waited_ms = 0
        was_implicit = self._block.state in ("idle", "implicit")
        participants = self._block.participants
        self._block.fail()
        if was_implicit:
            self._portals.end_transaction(committed=False)
        self.request.end(has_failed=True)
        if participants is not None:
            await participants.unlocked()

    def interrupt(self, error: Exception) -> None:
        """Have the running statement raise an error at its next safe point.

        The error replaces a pending cancellation, which would hide the end of the session.
        """
        if isinstance(self.context.interrupts.pending, QueryCanceled):
            self.context.interrupts.clear()
        self.context.interrupts.interrupt(error)

    async def close(self, ending: SessionEnding = "orderly") -> None:
        """End the session: the client is gone."""
        session = self.context
        if session.is_closed:
            return
        session.is_closed, session.on_hold = True, None
        session.interrupts.clear()  # What has ended the session must not stop its clean-up.
        if session.on_request_end:
            session.finish_request()
        session.rollback()
        self._portals.clear()
        session.timeouts.stop()
        session.advisory_locks.end()
        session.attached.end_session()
        session.block.times.end_work()
        if session.node.sessions.local.get(session.process_id) is session:
            lasted_us = session.now() - session.client.connected_at
            session.block.statistics.end_session(lasted_us, ending)
        session.node.forget(session)
        # A forwarded session goes on at its gateway, and so do its temporary objects.
        if session.leadership.leader_term and session.remote_front_end is None:
            await try_to_drop_temporary(session)
        # Session and parts refer to each other, so what is left waits for the collector, which
        # comes late: it should not be much.
        session.prepared.clear()
        self._simple.forget()
        self._repeated.forget()
        session.forget_catalog()


class _SessionRegResolver:
    """Names and OIDs of catalog objects, as the session's next statement sees them."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session

    def output(self, sql_type: SqlType, oid: int) -> str | None:
        """Return the name of an object, None when there is none.

        An object that a dump still lists keeps its name after it was dropped.
        """
        catalog = self._session.catalog()
        name = _name_in(catalog, sql_type, oid)
        if name is None and (older := listed_catalog(self._session)) is not None:
            return _name_in(catalog.over(older), sql_type, oid)
        return name

    def input(self, sql_type: SqlType, text: str) -> int:
        """Return the OID of a name; PostgreSQL's error when there is no such object."""
        return RegResolver(self._session.catalog()).input(sql_type, text)

    def fields(self, sql_type: SqlType) -> Fields | None:
        """Return the fields of a composite type."""
        return fields_of(self._session.catalog(), sql_type)


def _name_in(catalog: SessionCatalog, sql_type: SqlType, oid: int) -> str | None:
    write = RegResolver(catalog).output
    if sql_type.kind != "e":
        write = printing_as(catalog.postgres, write)
    return write(sql_type, oid)


def _spread(formats: Sequence[int], columns: tuple[ResultColumn, ...] | None) -> Sequence[int]:
    """Return one result format per column: none given means text, one stands for all."""
    if columns is None:
        return ()
    count = len(columns)
    if len(formats) == count:
        return formats
    if len(formats) > 1:
        raise ProtocolViolation(
            f"bind message has {len(formats)} result formats but query has {count} columns"
        )
    return (formats[0] if formats else 0,) * count

"""Calls of stored programs: by expressions, triggers and DDL, and by the statements CALL and DO.

Source: PostgreSQL docs, "CREATE FUNCTION", "CALL", "DO".
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from copy import copy
from functools import partial
from itertools import repeat, takewhile
from typing import TYPE_CHECKING, Any

from nodedb.session.context import assignment, roles
from nodedb.session.context.api import Result
from nodedb.session.execution import admission, preparing
from nodedb.session.programs.call_counts import CallCounter
from nodedb.session.programs.call_stack import NOT_CAUGHT, Activation
from nodedb.session.programs.compiling import EventCall, ProgramCache
from nodedb.session.programs.host import SessionHost
from sql.ddl.naming.languages import require_language
from sql.errors import (
    FeatureNotSupported,
    InvalidCursorDefinition,
    InvalidCursorName,
    InvalidCursorState,
    NullValueNotAllowed,
    QueryCanceled,
    SqlError,
)
from sql.functions.long_calls import TakesLong, self_contained
from sql.programs import sql_language
from sql.programs.source import block_source, place_in_query, routine_source
from sql.types.numbers.number_syntax import ONLY_PLAIN_DIGITS
from sql.versions import Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.session.programs.compiling import CompiledProgram
    from nodedb.session.programs.nested_utility import RunStatement
    from sql.ast.utility import Do
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine
    from sql.functions.ddl_event import DdlEvent
    from sql.functions.programs import RoutineCall, RowFields, TriggerCall
    from sql.programs.host import RowReceiver
    from sql.types.base import Datum, Row, SqlType


class SessionPrograms:
    """Implements ``sql.functions.programs.Programs``; made when a session first calls one."""

    def __init__(self, session: SessionContext, run: RunStatement) -> None:
        self._session = session
        self.host = SessionHost(session, run)
        self._cache = ProgramCache(self.host)
        self._counter = CallCounter(session)
        self._action_depth = 0
        self.ddl_event: DdlEvent | None = None

    @property
    def catalog(self) -> Catalog:
        """The session's."""
        return self._session.catalog()

    @property
    def ignores_version(self) -> bool:
        """Whether a running program has to answer alike under both versions of PostgreSQL."""
        return self.host.ignores_version

    def wait(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine to its end from a plain function."""
        return self.host.wait(coroutine)

    # Functions

    def call(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        """Run a function."""
        host = self.host
        if context is not host.context:
            host.refresh()
        program = self._cache.find(call, context)
        if program.routine.strict and None in arguments:
            return () if program.routine.returns_set else None
        activation = Activation(context, program.is_volatile)
        if call.ignores_version or program.routine.volatility == "i":
            activation.ignores_version = True
        if program.source.is_lazy:
            return self._lazily(activation, program, arguments)
        if program.postgres is not None:
            return self._run_under(program.postgres, activation, program, arguments)
        if program.has_clauses or self._session.settings.tracked_functions:
            return self._run(activation, program, arguments)
        return host.run(activation, program.function, arguments)

    def _lazily(
        self, activation: Activation, program: CompiledProgram, arguments: Sequence[Datum]
    ) -> Datum:
        """Begin a set-returning function, which is entered again for each row that is wanted."""
        if (postgres := program.postgres) is None:
            results = self._run(activation, program, arguments)
        else:
            results = self._run_under(postgres, activation, program, arguments)
        if not isinstance(results, Generator):
            return results
        activation.is_resumed = True
        resumed, end = copy(program), object()
        resumed.function = partial(next, results, end)

        def resume() -> Datum:
            self.host.refresh()
            if postgres is None:
                return self._run(activation, resumed, ())
            return self._run_under(postgres, activation, resumed, ())

        return takewhile(lambda value: value is not end, (resume() for _ in repeat(None)))

    def _run_under(
        self,
        postgres: PostgresVersion,
        activation: Activation,
        program: CompiledProgram,
        arguments: Sequence[Datum],
    ) -> Datum:
        """Run an IMMUTABLE function under its own version."""
        host, settings = self.host, self._session.settings
        is_other = postgres is not settings.format.postgres
        is_plain = program.only_plain_digits
        outer = None if is_plain is None else ONLY_PLAIN_DIGITS.set(is_plain)
        try:
            if is_other:
                with settings.speaking(postgres):
                    host.refresh()
                    return self._run(activation, program, arguments)
            if program.has_clauses or settings.tracked_functions:
                return self._run(activation, program, arguments)
            return host.run(activation, program.function, arguments)
        finally:
            if outer is not None:
                ONLY_PLAIN_DIGITS.reset(outer)
            if is_other:
                host.refresh()

    def _run(
        self, activation: Activation, program: CompiledProgram, arguments: Sequence[Datum]
    ) -> Datum:
        if not self._session.settings.tracked_functions or activation.is_resumed:
            return self._run_uncounted(activation, program, arguments)
        with self._counter.timing(program.routine):
            return self._run_uncounted(activation, program, arguments)

    def _run_uncounted(
        self, activation: Activation, program: CompiledProgram, arguments: Sequence[Datum]
    ) -> Datum:
        if not program.has_clauses:
            return self.host.run(activation, program.function, arguments)
        activation.may_commit = False
        return self.host.run(activation, self._run_with_clauses, (program, arguments))

    def _run_with_clauses(self, program: CompiledProgram, arguments: Sequence[Datum]) -> Datum:
        with self._clauses(program.routine, as_definer=program.routine.security_definer):
            return program.function(*arguments)

    @contextmanager
    def _clauses(self, routine: Routine, *, as_definer: bool) -> Iterator[None]:
        """Have a routine's SET clauses hold, and its owner be the current role."""
        session, settings = self._session, self._session.settings
        self.host.before_effect()
        session.block.ensure_transaction(session.query_start)
        with ExitStack() as undoing:
            undoing.callback(self.host.refresh)
            if as_definer:
                undoing.enter_context(roles.acting_as(session, routine.owner, roles.DEFINER))
            for name, value in routine.settings:
                start = settings.mark()
                assignment.assign(session, name, value, local=True)
                undoing.callback(settings.end_clauses, start, settings.mark())
            self.host.refresh()
            yield

    def read(self, text: str, context: Any, receive: RowReceiver) -> None:
        """Run a query for a built-in function."""
        host = self.host

        def run() -> None:
            statements = host.parse(text)
            if len(statements) != 1:
                raise InvalidCursorDefinition("cannot open multi-query plan as cursor")
            prepared = host.prepare(text, statements[0], is_dynamic=True)
            prepared.check_allowed()
            prepared.stream((), receive)

        host.refresh()
        host.run(Activation(context, is_volatile=False), run, ())

    def write(self, text: str, types: Sequence[SqlType], rows: Sequence[Row], context: Any) -> None:
        """Run a statement once for each row of parameters, as a volatile function would."""
        host = self.host

        def run() -> None:
            prepared = host.prepare(text, host.parse(text)[0], types)
            for row in rows:
                prepared.execute(row)

        host.refresh()
        host.run(Activation(context, is_volatile=True), run, ())

    def fetch(self, name: str, count: int | None, context: Any) -> tuple[RowFields, Sequence[Row]]:
        """Return a cursor's columns, and so many next rows, for a built-in function; 34000."""
        host = self.host

        def run() -> tuple[RowFields, Sequence[Row]]:
            cursor = host.cursor(name)
            if cursor is None:
                raise InvalidCursorName(f'cursor "{name}" does not exist')
            return cursor.fields, () if count is None else cursor.fetch(count)

        host.refresh()
        fields, rows = host.run(Activation(context, is_volatile=True), run, ())
        return fields, rows

    # Triggers

    def fire(
        self,
        trigger: TriggerCall,
        context: Any,
        old: Row | None,
        new: Row | None,
        old_rows: Iterable[Row] = (),
        new_rows: Iterable[Row] = (),
    ) -> Row | None:
        """Run a trigger's function."""
        self.host.refresh()
        program = self._cache.find(trigger, context)
        activation = Activation(context, program.is_volatile)
        activation.trigger = trigger
        if trigger.old_table or trigger.new_table:
            activation.old_rows, activation.new_rows = old_rows, new_rows
        row: Row | None = self._run(activation, program, (old, new))
        return row

    def fire_without_effects(
        self,
        trigger: TriggerCall,
        context: Any,
        olds: Sequence[Row] | None,
        news: Sequence[Row] | None,
    ) -> list[Row | None]:
        """Fire a row trigger for rows, up to the first for which it would fail or do anything."""
        host = self.host
        host.refresh()
        program = self._cache.find(trigger, context)
        results: list[Row | None] = []
        if program.has_clauses or self._session.settings.tracked_functions or not (olds or news):
            return results

        def fire_each() -> None:
            frames = host.frames
            count = len(frames)
            for old, new in zip(olds or repeat(None), news or repeat(None), strict=False):
                results.append(program.function(old, new))
                del frames[count:]

        activation = Activation(context, program.is_volatile)
        activation.trigger = trigger
        may_wait, context.may_wait = context.may_wait, False
        try:
            host.run(activation, fire_each, ())
        except SqlError as error:
            if isinstance(error, (QueryCanceled, *NOT_CAUGHT)) and not isinstance(error, TakesLong):
                raise  # It came from outside, and would not come again.
        finally:
            context.may_wait = may_wait
        return results

    def fire_event(self, routine_id: int, event: str, tag: str) -> None:
        """Run an event trigger's function."""
        self.host.refresh()
        context = self._session.make_context((), None)
        program = self._cache.find(EventCall(routine_id), context)
        self._run(Activation(context, program.is_volatile), program, (event, tag))

    def transition_rows(self, name: str) -> Iterable[Row]:
        """Return a transition table of the innermost trigger that has one of this name."""
        for activation in reversed(self.host.activations):
            trigger = activation.trigger
            if trigger is not None and name in (trigger.old_table, trigger.new_table):
                return activation.old_rows if name == trigger.old_table else activation.new_rows
        raise InvalidCursorState(f'transition table "{name}" has ended with its trigger')

    @property
    def trigger_depth(self) -> int:
        """How many trigger functions, and actions of foreign keys, are running."""
        return self._action_depth + sum(a.trigger is not None for a in self.host.activations)

    @contextmanager
    def referential_action(self, role_id: int) -> Iterator[None]:
        """Have triggers fire one level deeper and as a role."""
        self._action_depth += 1
        try:
            with roles.acting_as(self._session, role_id, roles.DEFINER):
                yield
        finally:
            self._action_depth -= 1

    def event_role(self) -> int:
        """Return the role as which AFTER triggers will fire for what is written now; 0 for any."""
        session = self._session
        is_kept = Change.TRIGGERS_KEEP_ROLE in session.settings.format.postgres.changes
        return session.user_id if is_kept else 0

    def as_event_role(self, role_id: int) -> AbstractContextManager[None]:
        """Have triggers fire as such a role."""
        session = self._session
        if role_id == session.user_id or not roles.may_fire_as(session, role_id):
            return nullcontext()
        return roles.acting_as(session, role_id, roles.DEFINER)

    # Statements

    def validate(self, routine_id: int) -> None:
        """Check a routine that the running DDL statement has just put into its catalog."""
        session, host = self._session, self.host
        routine = session.catalog().snapshot.routine(routine_id)
        assert routine is not None, routine_id
        if routine.language == "internal":
            return
        is_sql = routine.language == "sql"
        check = sql_language.validate if is_sql else self._cache.language(routine.language).validate
        source = routine_source(session.catalog(), routine)
        check_body = session.settings.get("check_function_bodies") == "on"
        with self._clauses(routine, as_definer=False) if check_body else nullcontext():
            self._read_body(routine.source, partial(check, source, host, check_body=check_body))

    def run_as_program(self, function: Callable[[Any], None]) -> None:
        """Call a function with the ``ProgramHost``, as a volatile program that cannot commit."""
        self.host.refresh()
        self.host.run(Activation(self.host.context, is_volatile=True), function, (self.host,))

    def validate_block(self, body: str) -> None:
        """Check a block of PL/pgSQL without running it."""
        check = self._cache.language("plpgsql").validate
        self._read_body(body, partial(check, block_source(body), self.host, check_body=True))

    def _read_body(self, body: str, read: Callable[[], Any]) -> Any:
        """Have a language read a body; what it reports gets its place in the client's text."""
        session, host = self._session, self.host
        host.refresh()
        query = "" if host.activations else session.query_text
        try:
            return host.run(Activation(host.context, is_volatile=True), self_contained, (read,))
        except SqlError as error:
            place_in_query(error, body, query)
            if (error.position or error.internal_position) and error.where.startswith(
                "SQL function"
            ):
                error.where = error.where.partition("\n")[2]  # The position says where.
            raise
        finally:
            for notice in session.notices:
                if notice.report is not None:
                    place_in_query(notice.report, body, query)

    async def do(self, statement: Do, *, may_commit: bool) -> Result:
        """DO."""
        session, host = self._session, self.host
        if statement.language in ("sql", "c", "internal"):
            raise FeatureNotSupported(
                f'language "{statement.language}" does not support inline code execution'
            )
        require_language(session.catalog(), statement.language)
        language, source = self._cache.language(statement.language), block_source(statement.source)
        block = self._read_body(source.body, partial(language.compile_routine, source, host))
        activation = Activation(host.context, is_volatile=True)
        activation.may_commit = may_commit
        host.run(activation, block, ())
        return Result("DO")

    async def call_procedure(self, portal: Portal, *, may_commit: bool) -> Result:
        """CALL."""
        session, host = self._session, self.host
        planned = preparing.plan_call(session, portal.prepared)
        context = await admission.new_context(
            session, portal.parameters, planned.arguments, reads="planned"
        )
        execution = planned.arguments.plan.open(context)
        try:
            (arguments,) = await execution.next_batch()
        finally:
            execution.close()
        host.refresh()
        program = self._cache.find(planned.bound.call, context)
        activation = Activation(context, is_volatile=True)
        activation.may_commit = may_commit
        row = self._run(activation, program, arguments)
        if planned.columns is None:
            return Result("CALL")
        if row is None:
            raise NullValueNotAllowed("procedure returned null record")
        return Result("CALL", planned.columns, (tuple(row),))

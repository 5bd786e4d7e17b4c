"""One call of a Python function, and what plpy asks of the session while it lasts.

Each statement runs in a subtransaction, so the function may go on after its error. What no function
may handle (a cancellation, the loss of the leader) kills the process instead of reaching it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.session.programs.plpython.message import REPORT_FIELDS
from nodedb.session.programs.plpython.values import from_python, row_to_python, shape_of
from sql.ast import utility as u
from sql.ast.deparse_names import quote_identifier
from sql.catalog.lookup.type_names import resolve_type
from sql.errors import (
    ExternalRoutineException,
    InvalidCursorDefinition,
    QueryCanceled,
    RaisedError,
    SqlError,
    StatementCompletionUnknown,
    TransactionRollback,
)
from sql.parser import parse_type_name
from sql.programs.host import StatementOutcome

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.programs.plpython.driver import PythonProcess
    from nodedb.session.programs.plpython.message import ErrorReport, PlainMessage, ValueShape
    from sql.programs.host import ProgramCursor, ProgramHost, ProgramStatement
    from sql.types.base import Row, SqlType

PLANS_MAX: Final = 256
"""Statements of plpy.prepare that stay planned, for each function."""
_CHECKPOINT_ROWS: Final = 1024
_TRANSACTION_CONTROL: Final = (
    u.Begin,
    u.CommitStatement,
    u.Rollback,
    u.Savepoint,
    u.ReleaseSavepoint,
    u.RollbackToSavepoint,
)
PlanText = tuple[str, tuple[str, ...] | None]
"""A statement and the names of its parameters' types; None if it was not prepared."""
KeptPlans = dict[PlanText, tuple[list["SqlType"], list["ProgramStatement"]]]


class PythonCall:
    """Carries one request of the node to its answer. ``on_item`` takes the values of a set."""

    def __init__(
        self,
        session: SessionContext,
        host: ProgramHost,
        plans: KeptPlans,
        on_item: Callable[[object], None] | None = None,
    ) -> None:
        self._session = session
        self._host = host
        self._plans = plans
        self._on_item = on_item
        self._levels: list[int] = []
        self._cursors: dict[str, ProgramCursor] = {}
        self._is_resumable = False

    def run(self, process: PythonProcess, message: PlainMessage) -> Any:
        """Return the process's answer, or raise the function's error."""
        try:
            answer = self._exchange(process, message)
        finally:
            for cursor in self._cursors.values():
                cursor.close()
        return self._outcome(*answer)

    def each_item(
        self, process: PythonProcess, message: PlainMessage, again: PlainMessage
    ) -> Generator[object, None, None]:
        """Yield a set's values, asking for each when it is wanted. Its cursors last as long."""
        self._is_resumable = True
        ready: list[object] = []
        try:
            while process.is_alive:
                kind, values = self._exchange(process, message)
                if kind == "failed" or not values[0]:
                    self._outcome(kind, values)
                    yield from ready
                    return
                ready += values[0]
                message = again
                if not self._levels:  # The caller must not go on inside a subtransaction of ours.
                    yield from ready
                    ready.clear()
            raise ExternalRoutineException("PL/Python process ended unexpectedly")
        finally:
            for name in self._cursors:
                self._session.portals.close(name)

    def _exchange(self, process: PythonProcess, message: PlainMessage) -> tuple[str, list[Any]]:
        host = self._host
        try:
            while True:
                kind, *values = host.wait(process.exchange(message, self._session.interrupts))
                if kind in ("done", "failed"):
                    return kind, values
                message = self._answer(kind, values)
        except BaseException:
            process.kill()
            raise

    def _outcome(self, kind: str, values: list[Any]) -> Any:
        host = self._host
        while self._levels:
            warning = "forcibly aborting a subtransaction that has not been exited"
            host.notice("WARNING", RaisedError("01000", warning))
            host.rollback_subtransaction(self._levels.pop())
        if kind == "done":
            return values[0]
        error = _error_of(values[0])
        if values[0].get("is_fatal"):
            self._session.end(error)
            self._session.interrupts.check()
        raise error

    def _answer(self, kind: str, values: list[Any]) -> PlainMessage:
        host = self._host
        if kind in _PLAIN:
            return "done", _PLAIN[kind](self, *values)
        if kind in ("commit", "rollback"):
            return self._end_transaction(host.commit if kind == "commit" else host.rollback)
        level = host.begin_subtransaction()
        try:
            answer = _STATEMENTS[kind](self, *values)
        except QueryCanceled:
            raise
        except SqlError as error:
            host.rollback_subtransaction(level, error)
            return "failed", _report_of(error)
        host.release_subtransaction(level)
        return "done", answer

    def _end_transaction(self, end: Callable[[], None]) -> PlainMessage:
        try:
            end()
        except (QueryCanceled, TransactionRollback, StatementCompletionUnknown):
            raise
        except SqlError as error:
            if error.severity != "ERROR":
                raise
            return "failed", _report_of(error)
        return "done", None

    # Statements

    def prepare(self, plan: PlanText) -> list[ValueShape]:
        """Plan a statement anew, and return the shapes of its parameters."""
        self._plans.pop(plan, None)
        return [shape_of(self._host.context, each) for each in self._planned(plan)[0]]

    def _planned(self, plan: PlanText) -> tuple[list[SqlType], list[ProgramStatement]]:
        if plan not in self._plans:
            host, (text, names) = self._host, plan
            try:
                catalog = host.context.catalog
                types = [resolve_type(catalog, parse_type_name(name))[0] for name in names or ()]
            except SqlError as error:
                error.position = 0
                raise
            if len(self._plans) >= PLANS_MAX:
                self._plans.clear()
            statements = [host.prepare(text, s, types, is_dynamic=True) for s in host.parse(text)]
            self._plans[plan] = types, statements
        return self._plans[plan]

    def _values(self, plan: PlanText, flat: Sequence[object]) -> Row:
        pairs = zip(self._planned(plan)[0], flat, strict=True)
        return tuple(from_python(self._host.context, each, value) for each, value in pairs)

    def execute(self, plan: PlanText, flat: Sequence[object], limit: int) -> PlainMessage:
        """Run the statements of a text, and return the last one's result."""
        host, (text, names) = self._host, plan
        outcome = StatementOutcome("", 0, None, ())
        if names is None:
            # Each is planned when it is its turn, for it may need what the one before has made.
            for statement in host.parse(text):
                _refuse_transaction_control(statement, "SPI_execute")
                outcome = host.prepare(text, statement, is_dynamic=True).execute((), limit)
        else:
            values = self._values(plan, flat)
            for prepared in self._planned(plan)[1]:
                _refuse_transaction_control(prepared.statement, "SPI_execute_plan")
                outcome = prepared.execute(values, limit)
        return self._result(outcome)

    def _result(self, outcome: StatementOutcome) -> PlainMessage:
        fields = outcome.fields
        if fields is None:
            return outcome.command, outcome.row_count, None, []
        rows = []
        for row in outcome.rows:
            rows.append(row_to_python(self._host.context, fields, row))
            if len(rows) % _CHECKPOINT_ROWS == 0:
                self._host.checkpoint()
        columns = [(name, sql_type.oid, typmod) for name, sql_type, typmod in fields]
        return outcome.command, len(rows), columns, rows

    # Cursors

    def open(self, plan: PlanText, flat: Sequence[object]) -> str:
        """Open a cursor that lasts as long as the call, and return its name."""
        statements = self._planned(plan)[1]
        if len(statements) != 1:
            raise InvalidCursorDefinition("cannot open multi-query plan as cursor")
        cursor = statements[0].open(self._values(plan, flat), is_pinned=not self._is_resumable)
        self._cursors[cursor.name] = cursor
        return cursor.name

    def fetch(self, name: str, count: int) -> PlainMessage | None:
        """Return a cursor's next rows; None if it is there no more."""
        cursor = self._host.cursor(name)
        if cursor is None:
            return None
        rows = cursor.fetch(count)
        return self._result(StatementOutcome("FETCH", len(rows), cursor.fields, rows))

    def close(self, name: str) -> bool:
        """Close a cursor, and tell whether it was still there."""
        was_there = self._host.cursor(name) is not None
        if name in self._cursors:
            self._cursors.pop(name).close()
        return was_there

    # The rest

    def begin(self) -> None:
        """Enter a subtransaction."""
        self._levels.append(self._host.begin_subtransaction())

    def end(self, outcome: str) -> bool:
        """Leave the innermost subtransaction, and tell whether there was one."""
        if not self._levels:
            return False
        if outcome == "release":
            self._host.release_subtransaction(self._levels.pop())
        else:
            self._host.rollback_subtransaction(self._levels.pop())
        return True

    def notice(self, severity: str, report: ErrorReport) -> None:
        """Send a message to the client."""
        self._host.notice(severity, _error_of(report))

    def items(self, values: list[object]) -> None:
        """Take more values of the set that the function returns."""
        assert self._on_item is not None
        for value in values:
            self._on_item(value)

    def quote(self, name: str) -> str:
        """Quote a name; the process does not know the keywords."""
        return quote_identifier(name)


def _refuse_transaction_control(statement: u.Statement, function: str) -> None:
    if isinstance(statement, _TRANSACTION_CONTROL):
        raise _SpiRefusal(f"{function} failed: SPI_ERROR_TRANSACTION")


class _SpiRefusal(ExternalRoutineException):
    """What plpy raises as a plain SPIError, with no condition of its own."""


def _report_of(error: SqlError) -> ErrorReport:
    report = {name: getattr(error, name) for name in ("message", *REPORT_FIELDS.values())}
    return {**report, "sqlstate": None if isinstance(error, _SpiRefusal) else error.sqlstate}


def _error_of(report: ErrorReport) -> SqlError:
    error = RaisedError(report["sqlstate"], report["message"])
    for name in ("where", *REPORT_FIELDS.values()):
        if report.get(name):
            setattr(error, name, report[name])
    return error


_STATEMENTS: Final[dict[str, Callable[..., object]]] = {
    "prepare": PythonCall.prepare,
    "execute": PythonCall.execute,
    "open": PythonCall.open,
    "fetch": PythonCall.fetch,
}
_PLAIN: Final[dict[str, Callable[..., object]]] = {
    "close": PythonCall.close,
    "begin": PythonCall.begin,
    "end": PythonCall.end,
    "notice": PythonCall.notice,
    "items": PythonCall.items,
    "quote": PythonCall.quote,
}

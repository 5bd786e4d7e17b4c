"""Statements that the session runs: SQL with or without INTO, PERFORM, EXECUTE, CALL, COMMIT."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast import utility as u
from sql.ast.ddl import CreateTableAs
from sql.ast.deparse_names import quote_literal
from sql.errors import (
    FeatureNotSupported,
    InvalidCursorDefinition,
    NoDataFound,
    NullValueNotAllowed,
    SqlError,
    SqlSyntaxError,
    TooManyRows,
)
from sql.plpgsql import syntax as s
from sql.plpgsql.checks import RunningChecks, report_finding
from sql.plpgsql.expressions import TypedSite
from sql.plpgsql.frame import FOUND, ROW_COUNT, Action, Frame
from sql.plpgsql.reader import constant_assigned
from sql.plpgsql.records import record_layout
from sql.plpgsql.sites import BodyEnvironment, StatementSite
from sql.programs.host import ProgramStatement, StatementOutcome
from sql.types.catalog import RECORD

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.planner.compiler.codegen import Writer
    from sql.plpgsql.mentions import Mentions
    from sql.types.base import Datum, Row, SqlType

_WRITES: Final = ("INSERT", "UPDATE", "DELETE", "MERGE")
_TRANSACTION_COMMANDS: Final = (
    u.Begin,
    u.CommitStatement,
    u.Rollback,
    u.Savepoint,
    u.ReleaseSavepoint,
    u.RollbackToSavepoint,
    u.PrepareTransaction,
)
_NO_STATEMENT: Final = StatementOutcome("", 0, None, ())
_ONE_ROW_HINT: Final = "Make sure the query returns a single row, or use LIMIT 1."


class _StaticSql(StatementSite):
    """A statement that stands in the body."""

    def write(self, writer: Writer, mentions: Mentions) -> None:
        _refuse_special(self.parsed.statement, "unsupported transaction command in PL/pgSQL")
        super().write(writer, mentions)


class _ComputedSql:
    """The text and the arguments of an EXECUTE."""

    def __init__(self, environment: BodyEnvironment, node: s.DynamicSql) -> None:
        self._host = environment.host
        self._text = TypedSite(environment, node.text)
        self._arguments = [TypedSite(environment, argument) for argument in node.arguments]

    def evaluate(self, frame: Frame) -> tuple[str, Row, Sequence[SqlType]]:
        text = self._text.text(frame)
        if text is None:
            raise NullValueNotAllowed("query string argument of EXECUTE is null")
        arguments = [argument.run(frame) for argument in self._arguments]
        return text, tuple(value for value, _ in arguments), [each for _, each in arguments]

    def prepare(
        self, text: str, statement: u.Statement, types: Sequence[SqlType]
    ) -> ProgramStatement:
        _refuse_special(statement, "EXECUTE of transaction commands is not implemented")
        return self._host.prepare(text, statement, types, is_dynamic=True)

    def single(self, frame: Frame) -> tuple[ProgramStatement, Row]:
        text, values, types = self.evaluate(frame)
        statements = self._host.parse(text)
        if len(statements) != 1:
            raise InvalidCursorDefinition("cannot open multi-query plan as cursor")
        return self.prepare(text, statements[0], types), values


def _refuse_special(statement: u.Statement, of_transactions: str) -> None:
    if isinstance(statement, _TRANSACTION_COMMANDS):
        raise FeatureNotSupported(of_transactions)
    if isinstance(statement, u.Copy) and statement.target in ("stdin", "stdout"):
        raise FeatureNotSupported("cannot COPY to/from client in PL/pgSQL")


def compile_query(
    environment: BodyEnvironment, query: s.Fragment | s.DynamicSql
) -> Callable[[Frame], tuple[ProgramStatement, Row]]:
    """Return what gives a query, prepared, with the values of its parameters."""
    if isinstance(query, s.DynamicSql):
        return _ComputedSql(environment, query).single
    site = _StaticSql(environment, query)
    return lambda frame: site.run(frame)[:2]


def compile_sql(environment: BodyEnvironment, node: s.PlSql) -> Action:
    """Compile a statement of SQL."""
    site, into, host = _StaticSql(environment, node.statement), node.into, environment.host

    def run(frame: Frame) -> None:
        statement, values, _ = site.run(frame)
        outcome = statement.perform(values)
        _note_count(frame, outcome)
        if outcome.fields is not None:
            hint = "If you want to discard the results of a SELECT, use PERFORM instead."
            raise SqlSyntaxError(
                "query has no destination for result data",
                hint=hint if outcome.command == "SELECT" else "",
            )

    if into is None:
        return run
    checks = RunningChecks(host)

    def run_into(frame: Frame) -> None:
        statement, values, mentions = site.run(frame)
        asker = "extra_errors" if into.is_strict else checks.asked_by("too_many_rows")
        outcome = statement.execute(values, 2 if asker else 1)
        _note_count(frame, outcome)
        if outcome.command in _WRITES:
            asker = "extra_errors"
        fault = _count_fault(outcome, into, hint=_ONE_ROW_HINT)
        if fault is not None and asker:
            parameters = zip(mentions.parameters.items(), values, strict=True)
            named = ((r.field or r.variable.name, value, p.type) for (r, p), value in parameters)
            report_finding(host, asker, _with_parameters(environment, fault, named))
        store_first_row(environment, frame, into.targets, outcome)

    return run_into


def compile_execute(environment: BodyEnvironment, node: s.PlExecute) -> Action:
    """Compile EXECUTE; of several statements, the last one counts."""
    sql, into = _ComputedSql(environment, node.statement), node.into

    def run(frame: Frame) -> None:
        text, values, types = sql.evaluate(frame)
        statements, outcome = environment.host.parse(text), _NO_STATEMENT
        for statement in statements:
            prepared = sql.prepare(text, statement, types)
            outcome = prepared.perform(values) if into is None else prepared.execute(values)
        if statements and is_select_into(statements[-1]):
            raise FeatureNotSupported(
                "EXECUTE of SELECT ... INTO is not implemented",
                hint="You might want to use EXECUTE ... INTO or "
                "EXECUTE CREATE TABLE ... AS instead.",
            )
        frame[ROW_COUNT] = outcome.row_count
        if into is None:
            return
        fault = _count_fault(outcome, into)
        if fault is not None and into.is_strict:
            named = ((f"${at + 1}", values[at], each) for at, each in enumerate(types))
            raise _with_parameters(environment, fault, named)
        store_first_row(environment, frame, into.targets, outcome)

    return run


def is_select_into(statement: u.Statement) -> bool:
    """Tell whether a statement is the SELECT INTO of SQL, which makes a table."""
    return isinstance(statement, CreateTableAs) and statement.is_select_into


def compile_perform(environment: BodyEnvironment, node: s.PlPerform) -> Action:
    """Compile PERFORM."""
    site = StatementSite(environment, node.query)

    def run(frame: Frame) -> None:
        statement, values, _ = site.run(frame)
        _note_count(frame, statement.perform(values))

    return run


def compile_call(environment: BodyEnvironment, node: s.PlCall) -> Action:
    """Compile CALL, which assigns to the variables that are its output arguments."""
    site = StatementSite(environment, node.statement)

    def run(frame: Frame) -> None:
        statement, values, mentions = site.run(frame)
        references, targets = list(mentions.parameters), []
        for shown, index in statement.output_arguments():
            if index is None:
                raise SqlSyntaxError(
                    f"procedure parameter {shown} is an output parameter "
                    "but corresponding argument is not writable"
                )
            if references[index].variable.is_constant:
                raise constant_assigned(references[index].variable)
            targets.append(references[index])
        outcome = statement.execute(values)
        for row in outcome.rows:
            for target, value, field in zip(targets, row, outcome.fields, strict=True):
                environment.assigner.store(frame, target, value, field[1])

    return run


def compile_end_transaction(environment: BodyEnvironment, node: s.PlEndTransaction) -> Action:
    """Compile COMMIT or ROLLBACK."""
    end = environment.host.commit if node.commits else environment.host.rollback
    return lambda _frame: end(chain=node.chain)


def store_first_row(
    environment: BodyEnvironment, frame: Frame, targets: s.Targets, outcome: StatementOutcome
) -> None:
    """Assign the first row of a result, or NULLs."""
    assert outcome.fields is not None
    row = outcome.rows[0] if outcome.rows else None
    environment.assigner.store_row(frame, targets, row, record_layout(RECORD, outcome.fields))


def _note_count(frame: Frame, outcome: StatementOutcome) -> None:
    frame[ROW_COUNT] = outcome.row_count
    if outcome.command in _WRITES or (outcome.command == "SELECT" and outcome.fields is not None):
        frame[FOUND] = outcome.row_count > 0


def _count_fault(outcome: StatementOutcome, into: s.IntoClause, hint: str = "") -> SqlError | None:
    """Return what may be held against the number of rows for an INTO."""
    if outcome.fields is None:
        raise SqlSyntaxError("INTO used with a command that cannot return data")
    if outcome.row_count > 1:
        return TooManyRows("query returned more than one row", hint=hint)
    return NoDataFound("query returned no rows") if into.is_strict and not outcome.rows else None


def _with_parameters(
    environment: BodyEnvironment, error: SqlError, parameters: Iterable[tuple[str, Datum, SqlType]]
) -> SqlError:
    shown = []
    for name, value, sql_type in parameters if environment.prints_parameters else ():
        text = environment.assigner.text(value, sql_type)
        literal = "NULL" if text is None else quote_literal(text)
        shown.append(f"{name} = {literal}")
    if shown:
        error.detail = f"parameters: {', '.join(shown)}"
    return error

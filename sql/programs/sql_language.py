"""The language SQL: a routine is a list of statements, the last of which gives its result.

Each is bound when it is first reached, so it sees what those before it have created. Calls that the
binder inlines never come here.

Source: PostgreSQL docs, "Query Language (SQL) Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.utility import CallProcedure
from sql.binder.bound import WithPlan
from sql.binder.scopes.names import ArgumentNames
from sql.errors import FeatureNotSupported, InvalidFunctionDefinition, SqlError
from sql.programs.command_tags import TRANSACTION_STATEMENTS, copies_with_client, utility_tag
from sql.programs.sql_results import result_maker
from sql.types.catalog import ANY, RECORD, VOID
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from sql.ast.utility import Statement
    from sql.binder.bound import BoundStatement
    from sql.programs.host import ProgramHost, ProgramStatement
    from sql.programs.language import ProgramSource
    from sql.programs.sql_results import ResultMaker
    from sql.types.base import Datum, Row, SqlType


def validate(source: ProgramSource, host: ProgramHost, *, check_body: bool) -> None:
    """Raise what is wrong with a new routine; a polymorphic one's body is only parsed."""
    result = source.result_type
    if result.kind == "p" and result not in (RECORD, VOID) and not _is_polymorphic(result):
        raise InvalidFunctionDefinition(f"SQL functions cannot return type {result.display_name}")
    types = _arguments(source).types
    for sql_type in types:
        if sql_type.kind == "p" and not _is_polymorphic(sql_type):
            raise InvalidFunctionDefinition(
                f"SQL functions cannot have arguments of type {sql_type.display_name}"
            )
    if check_body:
        host.frames.append(lambda: f'SQL function "{source.name}"')
        trees = _trees(source, host)
        if not any(map(_is_polymorphic, types)):
            statements = [_prepare(source, host, tree) for tree in trees]
            _result_maker(source, host, statements[-1] if statements else None)


def compile_routine(source: ProgramSource, host: ProgramHost) -> Callable[..., Datum]:
    """Return a function or procedure as a callable of its input arguments.

    A lazy one may return its set as a generator, each step of which has to run as the routine.
    """
    return _SqlRoutine(source, host).run


class _Step:
    """A statement with its line of an error's context. The rest is filled in when it is bound."""

    def __init__(self, tree: Statement, line: str, *, is_last: bool) -> None:
        self.tree = tree
        self.line: Callable[[], str] = line.__str__
        self.is_last = is_last
        self.statement: ProgramStatement | None = None
        self.epoch: object = None
        self.make: ResultMaker | None = None


class _SqlRoutine:
    """One routine with the types of a call."""

    def __init__(self, source: ProgramSource, host: ProgramHost) -> None:
        self._source = source
        self._host = host
        self._epoch: object = None
        self._steps: list[_Step] = []

    def run(self, *arguments: Datum) -> Datum:
        """Run all statements."""
        host = self._host
        frames = host.frames
        frames.append(self._starting)
        if self._epoch is not host.epoch:
            self._start()
        for step in self._steps:
            statement = step.statement
            if statement is None or step.epoch is not host.epoch:
                statement = self._bind(step)
            frames[-1], make = step.line, step.make
            if make is None:
                statement.perform(arguments)
            elif self._source.is_lazy:
                return self._wanted_rows(statement, arguments, make, step.line)
            elif self._source.returns_set:
                return self._all_rows(statement, arguments, make)
            else:
                rows = statement.execute(arguments, 1).rows
                return make(rows[0], host.context) if rows else None
        return () if self._source.returns_set else None

    def _starting(self) -> str:
        return f'SQL function "{self._source.name}" during startup'

    def _start(self) -> None:
        source, host = self._source, self._host
        trees = _trees(source, host)
        if not trees:
            _result_maker(source, host, None)
        self._steps = [
            _Step(tree, f'SQL function "{source.name}" statement {at}', is_last=at == len(trees))
            for at, tree in enumerate(trees, 1)
        ]
        self._epoch = host.epoch

    def _bind(self, step: _Step) -> ProgramStatement:
        source, host, tree = self._source, self._host, step.tree
        names_statement = Change.REWORDED_ERRORS in host.context.format.postgres.changes
        host.frames[-1] = step.line if names_statement else self._starting
        if isinstance(tree, TRANSACTION_STATEMENTS):
            raise FeatureNotSupported(f"{utility_tag(tree)} is not allowed in an SQL function")
        if copies_with_client(tree):
            raise FeatureNotSupported("cannot COPY to/from client in an SQL function")
        statement = step.statement or _prepare(source, host, tree)
        make = _result_maker(source, host, statement) if step.is_last else None
        statement.check_allowed()
        step.statement, step.make, step.epoch = statement, make, host.epoch
        return statement

    def _wanted_rows(
        self,
        last: ProgramStatement,
        arguments: tuple[Datum, ...],
        make: ResultMaker,
        line: Callable[[], str],
    ) -> Iterable[Datum]:
        """Return a set that the caller may read in part. It is made at once unless that shows."""
        if not _has_effects_by_row(last):
            try:
                return self._all_rows(last, arguments, make)
            except SqlError as error:
                bound = last.bound()
                if not (bound and _only_reads(bound) and error.sqlstate.startswith(("21", "22"))):
                    raise
        return self._each_row(last.row_by_row(arguments), make, line)

    def _each_row(
        self, rows: Iterator[Row], make: ResultMaker, line: Callable[[], str]
    ) -> Iterator[Datum]:
        host = self._host
        host.frames.append(line)
        for row in rows:
            yield make(row, host.context)
            host.frames.append(line)

    def _all_rows(
        self, last: ProgramStatement, arguments: tuple[Datum, ...], make: ResultMaker
    ) -> Iterable[Datum]:
        results, context = self._host.new_result_set(), self._host.context

        def take(_fields: object, rows: Sequence[Row]) -> None:
            for row in rows:
                results.append(make(row, context))

        last.stream(arguments, take)
        return results


def _has_effects_by_row(last: ProgramStatement) -> bool:
    """Tell whether it can be noticed how far a query was read. Writes always run to their end."""
    bound = last.bound()
    if bound is None or bound.kind != "select":
        return False
    may_lock = bool(getattr(last.statement, "locking", ()))
    return bound.volatile or bound.runs_routines or may_lock or last.may_see_caller()


def _only_reads(bound: BoundStatement) -> bool:
    """Tell whether a statement can be begun again after the error of a row."""
    plan = bound.plan
    writes = type(plan) is WithPlan and any(each.modifies for each in plan.definitions)
    return bound.kind == "select" and not writes


def _is_polymorphic(sql_type: SqlType) -> bool:
    return sql_type.kind == "p" and sql_type is not ANY and sql_type.name.startswith("any")


def _arguments(source: ProgramSource) -> ArgumentNames:
    inputs = [parameter for parameter in source.parameters if parameter.is_input]
    return ArgumentNames(
        source.name,
        tuple(p.name for p in inputs),
        tuple(p.type for p in inputs),
        collation=source.collation,
    )


def _trees(source: ProgramSource, host: ProgramHost) -> Sequence[Statement]:
    return host.parse(source.body) if source.statements is None else source.statements


def _prepare(source: ProgramSource, host: ProgramHost, tree: Statement) -> ProgramStatement:
    names = _arguments(source)
    statement = host.prepare(source.body, tree, names.types, names, label="", is_dynamic=True)
    if isinstance(tree, CallProcedure) and statement.output_arguments():
        raise FeatureNotSupported(
            "calling procedures with output arguments is not supported in SQL functions"
        )
    return statement


def _result_maker(
    source: ProgramSource, host: ProgramHost, last: ProgramStatement | None
) -> ResultMaker | None:
    """Return what makes the result, unless that is void."""
    if source.result_type is VOID:
        return None
    return result_maker(source, None if last is None else last.bound(), host.context.catalog)

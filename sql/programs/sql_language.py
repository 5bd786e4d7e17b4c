"""The language SQL: a routine is a list of statements, the last of which gives its result.

All of them are bound before the first runs. Calls that the binder inlines never come here.

Source: PostgreSQL docs, "Query Language (SQL) Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.utility import CallProcedure
from sql.binder.names import ArgumentNames
from sql.errors import FeatureNotSupported, InvalidFunctionDefinition
from sql.programs.command_tags import TRANSACTION_STATEMENTS, copies_with_client, utility_tag
from sql.programs.sql_results import result_maker
from sql.types.catalog import ANY, RECORD, VOID

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.ast.utility import Statement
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
            _bind(source, host, trees)


def compile_routine(source: ProgramSource, host: ProgramHost) -> Callable[..., Datum]:
    """Return a function or procedure as a callable of its input arguments."""
    return _SqlRoutine(source, host).run


class _SqlRoutine:
    """One routine with the types of a call."""

    def __init__(self, source: ProgramSource, host: ProgramHost) -> None:
        self._source = source
        self._host = host
        self._epoch: object = None
        self._steps: list[tuple[ProgramStatement, Callable[[], str]]] = []
        """Each statement with its line of an error's context."""
        self._make: ResultMaker | None = None

    def run(self, *arguments: Datum) -> Datum:
        """Run all statements."""
        host = self._host
        frames = host.frames
        frames.append(self._starting)
        if self._epoch is not host.epoch:
            self._start()
        steps, make, epoch = self._steps, self._make, self._epoch
        for statement, frames[-1] in steps if make is None else steps[:-1]:
            statement.perform(arguments)
        if make is None:
            return () if self._source.returns_set else None
        last, frames[-1] = steps[-1]
        if epoch is not host.epoch:
            make = result_maker(self._source, last.bound(), host.context.catalog)
        if self._source.returns_set:
            return self._all_rows(last, arguments, make)
        rows = last.execute(arguments, 1).rows
        return make(rows[0], host.context) if rows else None

    def _starting(self) -> str:
        return f'SQL function "{self._source.name}" during startup'

    def _start(self) -> None:
        source, host = self._source, self._host
        trees = _trees(source, host)
        for tree in trees:
            if isinstance(tree, TRANSACTION_STATEMENTS):
                raise FeatureNotSupported(f"{utility_tag(tree)} is not allowed in an SQL function")
            if copies_with_client(tree):
                raise FeatureNotSupported("cannot COPY to/from client in an SQL function")
        statements, make = _bind(source, host, trees)
        for statement in statements:
            statement.check_allowed()
        self._steps = [
            (statement, f'SQL function "{source.name}" statement {number}'.__str__)
            for number, statement in enumerate(statements, 1)
        ]
        self._make, self._epoch = make, host.epoch

    def _all_rows(
        self, last: ProgramStatement, arguments: tuple[Datum, ...], make: ResultMaker
    ) -> Iterable[Datum]:
        results, context = self._host.new_result_set(), self._host.context

        def take(_fields: object, rows: Sequence[Row]) -> None:
            for row in rows:
                results.append(make(row, context))

        last.stream(arguments, take)
        return results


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


def _bind(
    source: ProgramSource, host: ProgramHost, trees: Sequence[Statement]
) -> tuple[list[ProgramStatement], ResultMaker | None]:
    """Return the statements, and what makes the result unless that is void."""
    names = _arguments(source)
    statements = [
        host.prepare(source.body, tree, names.types, names, label="", is_dynamic=True)
        for tree in trees
    ]
    if any(isinstance(s.statement, CallProcedure) and s.output_arguments() for s in statements):
        raise FeatureNotSupported(
            "calling procedures with output arguments is not supported in SQL functions"
        )
    if source.result_type is VOID:
        return statements, None
    last = statements[-1].bound() if statements else None
    return statements, result_maker(source, last, host.context.catalog)

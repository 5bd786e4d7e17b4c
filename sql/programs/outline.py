"""A routine's outline: its statements in the order of its text, without the flow of control.

It serves to guess what a call will do, without running anything.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.binder.scopes.names import ArgumentNames
from sql.parser import parse_statements

if TYPE_CHECKING:
    from sql.ast.utility import Statement
    from sql.binder.scopes.names import VariableResolver
    from sql.programs.language import ProgramSource
    from sql.types.base import SqlType


class OutlinedStatement(NamedTuple):
    """A statement, or an expression as a query. Variables are known by their numbers."""

    statement: Statement | None
    """None stands for a value that cannot be foreseen."""
    target: int | None = None
    """The variable that gets its value."""
    names: VariableResolver | None = None
    parameters: tuple[tuple[int, SqlType], ...] = ()
    """The variable and the type of each of its parameters."""
    is_irrevocable: bool = False
    """It is a COMMIT, or sends the client a notice."""
    is_in_loop: bool = False


class Outline(NamedTuple):
    """One body."""

    inputs: list[int]
    """The variable of each argument."""
    statements: list[OutlinedStatement]
    has_dynamic_sql: bool = False


def outline_of_sql(source: ProgramSource) -> Outline:
    """Return the outline of a routine in the language SQL. Raises what parsing it raises."""
    inputs = [each for each in source.parameters if each.is_input]
    types = tuple(each.type for each in inputs)
    names = ArgumentNames(source.name, tuple(each.name for each in inputs), types)
    trees = source.statements or [each.statement for each in parse_statements(source.body)]
    statements = [OutlinedStatement(tree, None, names, tuple(enumerate(types))) for tree in trees]
    return Outline(list(range(len(inputs))), statements)

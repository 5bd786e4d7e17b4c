"""Makes the outline of a body (``sql.programs.outline``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.parser.rules import STANDARD
from sql.plpgsql.declared_types import DeclaredTypes
from sql.plpgsql.fragments import parse_fragment
from sql.plpgsql.mentions import Mentions, mentioned_in
from sql.plpgsql.parser import BodyParser
from sql.plpgsql.syntax import (
    DynamicSql,
    Fragment,
    PlAssign,
    PlEndTransaction,
    PlLoop,
    PlRaise,
    PlVariable,
    VariableRef,
)
from sql.programs.outline import Outline, OutlinedStatement

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.programs.language import ProgramSource


def outline_of_plpgsql(source: ProgramSource, context: ExecutionContext) -> Outline:
    """Return a body's outline. Raises what parsing it raises."""
    program = BodyParser(source, DeclaredTypes(context), STANDARD, checks_sql=False).program()
    found = list(_statements_in(program.block))
    inputs = [variable.slot for variable in program.inputs]
    return Outline(inputs, list(filter(None, found)), has_dynamic_sql=None in found)


def _statements_in(node: object) -> Iterator[OutlinedStatement | None]:
    """Yield those of any part of the tree, and None for dynamic SQL."""
    match node:
        case Fragment():
            yield _outlined(node, None)
        case PlAssign():
            yield _outlined(node.source, node.target.variable.slot)
        case PlVariable(default=Fragment() as default):
            yield _outlined(default, node.slot)
        case VariableRef():
            yield OutlinedStatement(None, node.variable.slot)
        case DynamicSql():
            yield _outlined(node.text, None)
            yield None
        case PlEndTransaction(commits=True) | PlRaise(level="INFO" | "NOTICE" | "WARNING"):
            yield from _statements_in((*node,))
            yield OutlinedStatement(None, is_irrevocable=True)
        case PlLoop():
            for each in _statements_in((node.head, node.body)):
                yield each and each._replace(is_in_loop=True)
        case tuple():
            for part in node:
                yield from _statements_in(part)
        case _:
            pass


def _outlined(fragment: Fragment, target: int | None) -> OutlinedStatement:
    """Outline a fragment. It will not bind if it names a field, for records have no values yet."""
    statement = parse_fragment(fragment, STANDARD).statement
    references = list(mentioned_in(statement, fragment.names))
    if any(each.variable.kind == "operand" for each in references):
        return OutlinedStatement(None, target)
    names = Mentions(fragment.names, references, {}, "use_variable")
    parameters = tuple((each.variable.slot, p.type) for each, p in names.parameters.items())
    return OutlinedStatement(statement, target, names, parameters)

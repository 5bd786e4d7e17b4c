"""The key under which the node's plan cache keeps a program's statement.

The same text may mean something else in another routine, or for another shape of a record. So the
key also has the tree, and what each name in it is as a variable.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import ColumnRef, CurrentOf, Parameter, Star
from sql.ast.walk import walk
from sql.errors import SqlError

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.binder.scopes.names import ProgramVariable, VariableResolver


def meaning_of(statement: Node, variables: VariableResolver) -> object | None:
    """Return what is equal for statements that are bound alike; None if its plan is not shared."""
    try:
        found = [each for node in enumerate(walk(statement)) if (each := _named(*node, variables))]
        tree = repr(statement)  # Unlike the tree, a text keeps its hash.
    except (SqlError, RecursionError):
        return None  # For one, a record may lack a field that is a table's column.
    fields = (field for _, variable, _ in found for field in variable.fields or ())
    if any(sql_type.descriptor_id for _, sql_type, _ in fields):
        return None  # The cache watches only the types of the parameters themselves.
    return tree, variables.conflict, tuple(found)


def _named(
    place: int, node: Node, variables: VariableResolver
) -> tuple[int, ProgramVariable, int] | None:
    match node:
        case ColumnRef():
            found = variables.named(node.parts)
        case Star() if node.qualifier:
            found = variables.named((*node.qualifier, "*"))
        case CurrentOf():
            found = variables.named((node.cursor,))
        case Parameter() if variable := variables.numbered(node.number):
            found = variable, 1
        case _:
            found = None
    return None if found is None else (place, *found)

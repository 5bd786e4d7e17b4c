"""A statement of a routine's body with its arguments named, as PostgreSQL's printer has them."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from sql.ast import query as q
from sql.ast.node import Node

_WITH_TARGET = (q.Insert, q.Update, q.Delete, q.Merge, q.SetOperation, q.Values)


def with_argument_names(
    statement: q.DmlStatement, routine: str, names: tuple[str, ...]
) -> q.DmlStatement:
    """Name ``$n``; where a column could be meant, the routine's name stands before it."""

    def named(node: Any, qualifier: tuple[str, ...]) -> Any:
        if isinstance(node, tuple):
            return tuple(named(item, qualifier) for item in node)
        if not isinstance(node, Node):
            return node
        if isinstance(node, q.Parameter) and names[node.number - 1]:
            return q.ColumnRef((*qualifier, names[node.number - 1]))
        if isinstance(node, _WITH_TARGET) or (isinstance(node, q.Select) and node.from_items):
            qualifier = (routine,)
        changes = {name: named(getattr(node, name), qualifier) for name in node.__struct_fields__}
        if isinstance(node, q.Subscript) and isinstance(node.operand, q.Parameter):
            changes["begins_anew"] = True  # Which puts the operand in parentheses.
        return replace(node, **changes)

    result: q.DmlStatement = named(statement, ())
    return result

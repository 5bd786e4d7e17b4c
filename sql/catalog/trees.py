"""Which objects a stored expression or statement names by their OIDs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import FunctionCall, OperatorName, StringLiteral, TypeCast, TypeName
from sql.ast.walk import walk
from sql.catalog.base import Need

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.catalog.base import PartKind


def tree_needs(*trees: Node | None, kind: PartKind = "object", part: int = 0) -> list[Need]:
    """Return the needs of a part for the types, routines, operators and regclasses of its trees."""
    found = {_named_by(node) for tree in trees if tree is not None for node in walk(tree)}
    return [Need(on, kind, part) for on in sorted(found) if on]


def _named_by(node: Node) -> int:
    match node:
        case TypeName():
            return node.type_id
        case FunctionCall():
            return node.routine_id
        case OperatorName():
            return node.operator_id
        case TypeCast(StringLiteral(text), TypeName("regclass")) if text.isdecimal():
            return int(text)
        case _:
            return 0

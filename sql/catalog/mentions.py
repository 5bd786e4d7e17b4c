"""Which other objects a stored definition mentions by their ids."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import StringLiteral, TypeCast
from sql.ast.walk import walk

if TYPE_CHECKING:
    from sql.ast.query import Expression


def relations_in(expression: Expression) -> set[int]:
    """Return the OIDs of the regclass constants in a stored expression."""
    return {
        int(node.operand.value)
        for node in walk(expression)
        if isinstance(node, TypeCast)
        and node.type_name.name == "regclass"
        and isinstance(node.operand, StringLiteral)
        and node.operand.value.isdecimal()
    }

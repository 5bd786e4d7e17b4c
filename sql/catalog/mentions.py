"""Which other objects a stored definition mentions by their ids."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import StringLiteral, TypeCast
from sql.ast.walk import walk
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.descriptor import AnyDescriptor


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


def mentioned(descriptor: AnyDescriptor) -> set[int]:
    """Return the OIDs that a descriptor needs; an array of rows counts as its relation."""
    return {need.on % ROW_ARRAY_OFFSET for need in descriptor.needed}

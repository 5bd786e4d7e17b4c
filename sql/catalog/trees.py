"""Which objects a stored expression or statement names by their OIDs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import (
    Collate,
    FieldSelect,
    FunctionCall,
    OperatorName,
    PinnedCast,
    Pins,
    StringLiteral,
    TypeCast,
    TypeName,
)
from sql.ast.walk import walk
from sql.catalog.base import WHOLE, Need

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.ast.node import Node
    from sql.catalog.base import PartKind

PINNED_REG_TYPES: Final = frozenset(
    (
        *("regclass", "regtype", "regproc", "regprocedure", "regoper", "regoperator"),
        *("regconfig", "regdictionary"),
    )
)
_NAMING: Final = frozenset(
    (Collate, TypeName, FunctionCall, OperatorName, FieldSelect, TypeCast, Pins, PinnedCast)
)


def constant_oid(node: TypeCast) -> int:
    """Return the OID in a constant like ``'16400'::regclass``; 0 for any other cast."""
    text = node.operand.value if isinstance(node.operand, StringLiteral) else ""
    return int(text) if text.isdecimal() and node.type_name.name in PINNED_REG_TYPES else 0


def tree_needs(*trees: Node | None, kind: PartKind = "object", part: int = 0) -> list[Need]:
    """Return the needs of a part for the objects that it names by their OIDs."""
    result: list[Need] = []
    for node in [node for tree in trees if tree is not None for node in walk(tree)]:
        if type(node) not in _NAMING:
            continue
        match node:
            case (
                Collate(collation_id=on)
                | TypeName(type_id=on)
                | FunctionCall(routine_id=on)
                | OperatorName(operator_id=on)
            ) if on:
                result.append(Need(on, kind, part))
            case FieldSelect(type_id=on) if on:
                result.append(Need(on, kind, part, node.place))
            case TypeCast() if on := constant_oid(node):
                result.append(Need(on, kind, part, WHOLE))
            case Pins(operator_ids=ids):
                result += (Need(on, kind, part) for on in ids)
            case PinnedCast():
                result.append(Need(node.function_id or node.target_oid, kind, part))
            case _:
                pass
    return result


def read_needs(
    depends_on: Iterable[tuple[int, int]], kind: PartKind = "object", part: int = 0
) -> list[Need]:
    """Return the needs of a part for the relations and columns that its statements use."""
    return [Need(on, kind, part, column) for on, column in depends_on]

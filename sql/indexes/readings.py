"""The ways in which a condition or a distance can be read as ``key operator operand``.

An operator is read as written and commuted. A function is read as the search that its module says
it implies, as a support function does in PostgreSQL: ``ST_Intersects(a, b)`` is only true where
``a && b`` is. The function itself is then tested on the rows that are found. ``condition = true``,
which some drivers write, is read as the condition too.

Source: PostgreSQL docs, "Function Optimization Information".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

from sql.binder import bound as b
from sql.catalog.packaging.extensions import EXTENSIONS, Extension
from sql.types.catalog import RECORD

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.registry import Operator
    from sql.types.base import SqlType


class KeyReading(NamedTuple):
    """An operator with its declared types and its operands; ``shown`` is for EXPLAIN."""

    name: str
    left_type: SqlType
    right_type: SqlType
    left: Any
    right: Any
    shown: Any


def readings(node: Any, snapshot: CatalogSnapshot) -> Iterator[KeyReading]:
    """Yield the readings of an expression, in which an index's key may be on the left."""
    if isinstance(node, b.CallExpr) and node.function.implies and node.operator is None:
        yield from _implied(node)
        return
    if isinstance(node, b.ScalarArrayExpr) and node.use_any:
        operands = node.left, node.array
    elif isinstance(node, b.CallExpr) and len(node.args) == 2:
        operands = node.args[0], node.args[1]
    else:
        return
    operator = node.operator
    if operator is None or operator.left is None or not _is_known(operator, snapshot):
        return
    if operator.comparison == "=" and isinstance(truth := operands[1], b.Const):
        yield from readings(operands[0], snapshot) if truth.value is True else ()
    yield KeyReading(operator.name, operator.left, operator.right, *operands, node)
    if isinstance(node, b.CallExpr) and (name := _commutator(operator, snapshot)):
        shown = replace(node, operator=replace(operator, name=name), args=operands[::-1])
        yield KeyReading(name, operator.right, operator.left, operands[1], operands[0], shown)


def _implied(call: b.CallExpr) -> Iterator[KeyReading]:
    """With more than two arguments, the operand is a record of all but the key."""
    name, types = call.function.implies, call.function.arg_types
    for at in (0, 1):
        others = call.args[1 - at], *call.args[2:]
        if others[1:]:
            operand = b.RowExpr(others, tuple(f"f{n + 1}" for n in range(len(others))), RECORD)
            yield KeyReading(name, types[at], RECORD, call.args[at], operand, call)
        else:
            yield KeyReading(name, types[at], types[1 - at], call.args[at], others[0], call)


def _is_known(operator: Operator, snapshot: CatalogSnapshot) -> bool:
    """Tell whether an operator is ours. A user's may mean anything, whatever its name."""
    return operator.function.call is None and (
        operator.is_builtin
        or any(
            each.name in EXTENSIONS and operator.oid in each.member_ids
            for each in snapshot.users(operator.oid, Extension)
        )
    )


def _commutator(operator: Operator, snapshot: CatalogSnapshot) -> str:
    if operator.is_builtin:
        return operator.commutator
    own = snapshot.operator(operator.oid)
    other = None if own is None else snapshot.operator(own.commutator_id)
    return "" if other is None else other.name

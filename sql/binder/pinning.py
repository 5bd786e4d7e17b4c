"""Naming users' routines and operators by id in trees that are stored.

Neither a new name, another search path nor a new overload changes what such a tree calls.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast.query import (
    Collate,
    ColumnRef,
    FieldSelect,
    FunctionCall,
    OperatorName,
    Parameter,
    Star,
)
from sql.ast.walk import transform
from sql.binder.state import Recorder
from sql.binder.statement import bind_expression

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import Expression
    from sql.binder.bound import OutputColumn
    from sql.catalog.catalog import Catalog


def pin_routines(
    expression: Expression,
    columns: Sequence[OutputColumn],
    catalog: Catalog,
    *,
    relation: str = "",
    purpose: str = "using",
) -> Expression:
    """Bind an expression over a row, and return it with the ids of what it calls."""
    recorder = Recorder()
    bind_expression(
        expression, columns, catalog, purpose=purpose, relation=relation, recorder=recorder
    )
    pinned: Expression = pinned_tree(expression, recorder)
    return pinned


def pinned_tree(tree: Any, recorder: Recorder) -> Any:
    """Return a tree that was bound with this recorder, with the ids of what it calls."""
    return transform(tree, lambda node: pinned_node(node, recorder))


def pinned_node(node: Any, recorder: Recorder) -> Any:
    """Do that for one node, and nothing below it."""
    match node:
        case FunctionCall() if pin := recorder.pins.get(id(node.name)):
            return replace(node, routine_id=pin[1])
        case FunctionCall((name,), (row,)) if (name, node.span) in recorder.fields:
            return pinned_node(FieldSelect(row, name, node.span), recorder)
        case Collate() if pin := recorder.pins.get(id(node.collation)):
            return replace(node, collation_id=pin[1])
        case OperatorName() if pin := recorder.pins.get(id(node)):
            return replace(node, operator_id=pin[1])
        case FieldSelect() if oid := recorder.notations.get((node.field, node.span)):
            return FunctionCall((node.field,), (node.operand,), routine_id=oid)
        case FieldSelect() if noted := recorder.fields.get((node.field, node.span)):
            place = noted[1].get(node.field)
            return node if place is None else replace(node, type_id=noted[0], place=place)
        case ColumnRef() if argument := recorder.arguments.get(id(node.parts)):
            parts, number, count = argument
            whole = Parameter(number)
            return whole if count == len(parts) else FieldSelect(whole, parts[-1])
        case ColumnRef() if oid := recorder.notations.get((node.parts[-1], node.span)):
            return FunctionCall(node.parts[-1:], (Star(node.parts[:-1]),), routine_id=oid)
        case _:
            return node

"""Naming users' routines and operators by id in trees that are stored.

Neither a new name, another search path nor a new overload changes what such a tree calls. Casts,
and the operators that CASE, NULLIF, USING and their like imply, have no name in the tree. Those of
users are listed in the tree's ``Pins``, and the binder sees no others while it binds that tree
(ADR 0103).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast.query import (
    NO_PINS,
    Collate,
    ColumnRef,
    FieldSelect,
    FunctionCall,
    OperatorName,
    Parameter,
    PinnedCast,
    Pins,
    Star,
    StringLiteral,
    TypeCast,
)
from sql.ast.walk import transform, walk
from sql.binder.state import Recorder
from sql.binder.statement import bind_expression
from sql.catalog.lookup.types import stored_type_name
from sql.catalog.packaging.extensions import Extension
from sql.catalog.trees import PINNED_REG_TYPES
from sql.functions.tables import NEWER_CAST_OIDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.binder.bound import OutputColumn
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import UserCast
    from sql.types.base import SqlType


def pin_routines(
    expression: Expression,
    columns: Sequence[OutputColumn],
    catalog: Catalog,
    *,
    relation: str = "",
    target_type: SqlType | None = None,
) -> tuple[Expression, Pins | None]:
    """Bind an expression over a row; returns it with the ids of what it calls, and its pins.

    These include the cast that assigns its value to ``target_type``.
    """
    recorder = Recorder()
    bind_expression(
        expression,
        columns,
        catalog,
        target_type=target_type,
        purpose="using",
        relation=relation,
        recorder=recorder,
    )
    return pinned_tree(expression, recorder), recorded_pins(expression, recorder, catalog)


def recorded_pins(tree: Node, recorder: Recorder, catalog: Catalog) -> Pins | None:
    """Return the pins of a tree that was bound with this recorder; None if it needs none."""
    snapshot = catalog.snapshot
    casts = tuple(
        pinned_cast(each)
        for each in sorted(catalog.user_casts(), key=lambda each: each.signature)
        if each.signature in recorder.coercions
        and (each.needs_pin or not snapshot.users(each.id, Extension))
    )
    written = set(map(id, walk(tree))) if recorder.operators else ()
    implied = {
        oid
        for name, oid in recorder.operators
        if id(name) not in written or recorder.pins[id(name)][1] != oid
    }
    built_in = recorder.coercions - {each.signature for each in catalog.user_casts()}
    pins = Pins(
        casts,
        tuple(sorted(implied)),
        False if recorder.has_older_rivals else None,
        not built_in.isdisjoint(NEWER_CAST_OIDS),
    )
    return None if pins == NO_PINS else pins


def pinned_cast(cast: UserCast) -> PinnedCast:
    """Return what a stored tree keeps of a cast."""
    return PinnedCast(cast.source_oid, cast.target_oid, cast.function_id, cast.context, cast.method)


def pinned_tree(tree: Any, recorder: Recorder) -> Any:
    """Return a tree that was bound with this recorder, with the ids of what it calls."""
    return transform(tree, lambda node: pinned_node(node, recorder))


def _with_typed_name(node: FunctionCall, recorder: Recorder) -> FunctionCall:
    """Cast the name in ``to_tsvector('mine', x)``: only with a type does it get its object's id."""
    first = node.args[0] if node.args else None
    if (
        isinstance(first, StringLiteral)
        and first.span.start >= 0
        and id(first) not in recorder.bound
    ):
        for each in recorder.literals:
            if each.span == first.span and each.type.name in PINNED_REG_TYPES:
                typed = TypeCast(first, stored_type_name(each.type))
                return replace(node, args=(typed, *node.args[1:]))
    return node


def pinned_node(node: Any, recorder: Recorder) -> Any:
    """Return one node with the ids of what it calls. Its children stay as they are."""
    if isinstance(node, FunctionCall) and (form := recorder.json_forms.get(id(node.name))):
        node = replace(node, json=form[1], syntax="json" if form[1] else "")
    if recorder.literals and isinstance(node, FunctionCall):
        node = _with_typed_name(node, recorder)
    match node:
        case FunctionCall() if cast := recorder.function_casts.get(id(node.name)):
            return TypeCast(node.args[0], stored_type_name(cast[1]), node.span)
        case FunctionCall() if pin := recorder.pins.get(id(node.name)):
            return replace(node, routine_id=pin[1])
        case FunctionCall() if id(node.name) in recorder.newer_shapes:
            return replace(node, has_newer_shape=True)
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

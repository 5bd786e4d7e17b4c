"""Assignment to a part of a value: ``x.a[1].b = v``, through rows, arrays, jsonb and domains.

Source: PostgreSQL docs, "Modifying Composite Types", "Modifying Arrays", "jsonb Subscripting".
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from sql.ast.query import Subscript
from sql.binder.bound import BoundExpr, CallExpr, CastExpr, Const, FieldExpr
from sql.binder.coerce import as_base, coerce, coerce_with_typmod
from sql.binder.parts.subscripts import (
    bind_jsonb_subscript,
    bind_key_subscript,
    bind_part_subscripts,
    bind_subscript_index,
    subscripted,
)
from sql.binder.row_shapes import record_shape, renewed
from sql.catalog.lookup.row_types import fields_of
from sql.errors import DatatypeMismatch, FeatureNotSupported, UndefinedColumn
from sql.functions.containers.rows import field_setter
from sql.functions.geometry.parts import PART_TYPES, part_setter
from sql.functions.subscripts import (
    array_element_setter,
    array_slice_setter,
    check_subscript_count,
    jsonb_setter,
    keyed_functions,
)
from sql.span import NO_SPAN, Span
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import INT4, JSONB, RECORD, TEXT
from sql.types.domains import base_typmod

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.types.record import Fields


class PathStep(NamedTuple):
    """From a value to a part of ``type``: by ``subscripts``, or to ``fields[position]``.

    ``name`` is that of the last field on the way, or of the column.
    """

    name: str
    type: SqlType
    typmod: int
    subscripts: tuple[Subscript, ...] = ()
    fields: Fields = ()
    position: int = 0


def resolve_path(
    state: BindState,
    container: BoundExpr,
    path: Sequence[str | Subscript],
    name: str,
    span: Span = NO_SPAN,
) -> list[PathStep]:
    """Find the parts that names of fields and subscripts lead to; 42703, 42804."""
    steps = [PathStep(name, container.type, container.typmod)]
    for _, group in groupby(path, type):
        parts = list(group)
        if subscripts := tuple(part for part in parts if isinstance(part, Subscript)):
            steps.append(_by_subscripts(steps[-1], subscripts, NO_SPAN if steps[1:] else span))
        for field in (part for part in parts if isinstance(part, str)):
            fields = fields_of(state.catalog, steps[-1].type)
            if len(steps) == 1 and container.type is RECORD:
                fields = record_shape(state, container)
            steps.append(_to_field(steps[-1], fields, field, span))
    return steps[1:]


def _to_field(outer: PathStep, fields: Fields | None, field: str, span: Span) -> PathStep:
    refusal = f'cannot assign to field "{field}" of column "{outer.name}" because'
    shown = outer.type.display_name
    if fields is None:
        raise DatatypeMismatch(f"{refusal} its type {shown} is not a composite type", span=span)
    for position, (name, sql_type, typmod) in enumerate(fields):
        if name == field:
            return PathStep(name, sql_type, typmod, fields=fields, position=position)
    raise UndefinedColumn(f"{refusal} there is no such column in data type {shown}", span=span)


def _by_subscripts(outer: PathStep, subscripts: tuple[Subscript, ...], span: Span) -> PathStep:
    base = outer.type.base
    sliced = next((part for part in subscripts if part.is_slice), None)
    if base is JSONB:
        if sliced is not None:
            place = sliced.upper or sliced.lower or sliced
            raise DatatypeMismatch("jsonb subscript does not support slices", span=place.span)
        return PathStep(outer.name, JSONB, NO_TYPMOD, subscripts)
    if base in PART_TYPES:
        if sliced is not None:
            raise FeatureNotSupported("updates on slices of fixed-length arrays not implemented")
        return PathStep(outer.name, PART_TYPES[base], NO_TYPMOD, subscripts)
    if keyed_functions(base):
        return PathStep(outer.name, TEXT, NO_TYPMOD, subscripts)
    if base.element is None:
        raise DatatypeMismatch(
            f"cannot subscript type {base.display_name} because it does not support subscripting",
            span=span,
        )
    check_subscript_count(len(subscripts))
    typmod = base_typmod(outer.type, outer.typmod)
    return PathStep(outer.name, base.element if sliced is None else base, typmod, subscripts)


def coerce_part(
    state: BindState, value: BoundExpr, step: PathStep, span: Span = NO_SPAN
) -> BoundExpr:
    """Coerce a value to the type of the part that it is assigned to; 42804."""
    result = coerce_with_typmod(state, value, step.type, step.typmod, "assignment")
    if result is not None:
        return result
    wants = f'subfield "{step.name}" is of'
    if step.subscripts:
        wants = f'subscripted assignment to "{step.name}" requires'
    raise DatatypeMismatch(
        f"{wants} type {step.type.display_name} "
        f"but expression is of type {value.type.display_name}",
        span=span,
        hint="You will need to rewrite or cast the expression.",
    )


def with_part(
    state: BindState,
    container: BoundExpr,
    steps: Sequence[PathStep],
    value: BoundExpr,
    scope: Scope,
) -> BoundExpr:
    """Return ``container`` with a value that has its part's type; domains on the way check it."""
    step, old = steps[0], renewed(state.catalog, _unchecked(container))
    if len(steps) > 1:
        inner: BoundExpr = FieldExpr(old, step.position, step.type, step.typmod)
        if step.subscripts:
            inner = subscripted(state, old, step.subscripts, scope)
        value = with_part(state, inner, steps[1:], value, scope)
    if step.subscripts:
        new = _with_element(state, old, step.subscripts, value, scope)
    else:
        new = CallExpr(field_setter(old.type, step.fields, step.position), (old, value), old.type)
    return coerce(state, new, container.type, "assignment")


def _unchecked(container: BoundExpr) -> BoundExpr:
    """Of several assignments to the parts of a domain's value, only the last is checked."""
    if isinstance(container, CastExpr) and container.operand.type is container.type.base:
        return container.operand
    return as_base(container)


def _with_element(
    state: BindState,
    old: BoundExpr,
    subscripts: tuple[Subscript, ...],
    value: BoundExpr,
    scope: Scope,
) -> BoundExpr:
    if old.type is JSONB:
        indexes = [bind_jsonb_subscript(state, part, scope) for part in subscripts]
        function = jsonb_setter(tuple(index.type for index in indexes))
    elif old.type in PART_TYPES:
        indexes = bind_part_subscripts(state, subscripts, scope)
        function = part_setter(old.type, len(indexes))
    elif by_key := keyed_functions(old.type):
        function, indexes = by_key[1], [bind_key_subscript(state, old.type, subscripts, scope)]
    elif not any(part.is_slice for part in subscripts):
        indexes = [bind_subscript_index(state, p.lower, scope) for p in subscripts if p.lower]
        function = array_element_setter(old.type, len(indexes))
    else:
        indexes = []
        for part in subscripts:
            if not part.is_slice:  # Beside a slice, a plain subscript n means 1:n.
                indexes.append(Const(1, INT4))
            bounds = (bound for bound in (part.lower, part.upper) if bound is not None)
            indexes += [bind_subscript_index(state, bound, scope) for bound in bounds]
        given = [(p.lower is not None, p.upper is not None or not p.is_slice) for p in subscripts]
        function = array_slice_setter(old.type, tuple(given))
    return CallExpr(function, (old, value, *indexes), old.type, typmod=old.typmod)

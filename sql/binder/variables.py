"""A program's variables in its statements: each becomes a parameter, or a field of one.

Source: PostgreSQL docs, "PL/pgSQL under the Hood": "Variable Substitution"; "Arguments for SQL
Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import BoundExpr, ParameterRef
from sql.binder.row_shapes import field_at, field_named, record_shape
from sql.binder.scopes.scope import find_column, find_item
from sql.catalog.lookup.row_types import attributes_of, has_collated_field
from sql.errors import AmbiguousColumn, UndefinedColumn, UndefinedParameter
from sql.functions.collated_fields import CollatedField
from sql.functions.texts.collated import collatable
from sql.types.catalog import RECORD

if TYPE_CHECKING:
    from sql.ast.query import Parameter, Star
    from sql.binder.scopes.names import ProgramVariable
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.span import Span


def bind_variable(
    state: BindState, parts: tuple[str, ...], span: Span, scope: Scope
) -> BoundExpr | None:
    """Bind a name as a variable or its field; None where it is for the tables to answer.

    A last part ``*`` asks for a whole row. Raises AmbiguousColumn (42702) for a name that is both.
    """
    variables = state.variables
    if variables is None:
        return None
    is_column = variables.conflict != "use_variable" and _is_column(parts, span, scope)
    if is_column and variables.conflict == "use_column":
        return None
    found = variables.named(parts)
    if found is None or len(parts) > found[1] + 1:
        return None
    variable, count = found
    bound: BoundExpr | None = _reference(state, variable, span)
    if count < len(parts):
        bound = _field(state, variable, parts[-1], span)
    if bound is None and variable.record_name and not _is_column(parts, span, scope):
        raise UndefinedColumn(
            f'record "{variable.record_name}" has no field "{parts[-1]}"', span=span
        )
    if bound is not None and is_column:
        raise AmbiguousColumn(
            f'column reference "{".".join(parts)}" is ambiguous',
            span=span,
            detail="It could refer to either a PL/pgSQL variable or a table column.",
        )
    if bound is not None and state.recorder is not None:
        state.recorder.arguments[id(parts)] = parts, variable.index + 1, count
    return bound


def bind_numbered(state: BindState, node: Parameter) -> BoundExpr:
    """Bind ``$n`` in a program; UndefinedParameter (42P02)."""
    assert state.variables is not None
    variable = state.variables.numbered(node.number)
    if variable is None:
        raise UndefinedParameter(f"there is no parameter ${node.number}", span=node.span)
    return _reference(state, variable, node.span)


def variable_fields(
    state: BindState, node: Star, scope: Scope
) -> list[tuple[str, BoundExpr]] | None:
    """Return the names and values that ``variable.*`` stands for; None for any other star."""
    row = bind_variable(state, (*node.qualifier, "*"), node.span, scope) if node.qualifier else None
    if row is None:
        return None
    shape = record_shape(state, row) or ()
    return [(each[0], field_at(state, row, shape, at, node.span)) for at, each in enumerate(shape)]


def _reference(state: BindState, variable: ProgramVariable, span: Span) -> ParameterRef:
    collation = variable.collation if collatable(variable.type) else ""
    if variable.attribute is not None:
        row_type, position = variable.attribute
        live = [each for each in attributes_of(state.catalog, row_type) or () if not each.dropped]
        collation = live[position].collation if position < len(live) else ""
    state.collated |= variable.type is RECORD and (
        variable.fields is None
        or any(isinstance(each, CollatedField) or each[1] is RECORD for each in variable.fields)
    )
    state.collated |= bool(collation) or (
        variable.type.descriptor_id > 0 and has_collated_field(state.catalog, variable.type)
    )
    return ParameterRef(
        variable.index, variable.type, variable.typmod, span, variable.fields, collation
    )


def _field(state: BindState, variable: ProgramVariable, name: str, span: Span) -> BoundExpr | None:
    row = _reference(state, variable, span)
    shape = record_shape(state, row)
    if name == "*":
        return row if shape is not None or variable.record_name else None
    return field_named(state, row, name, span)


def _is_column(parts: tuple[str, ...], span: Span, scope: Scope) -> bool:
    """Tell whether a name means a column or the row of a FROM entry."""
    if len(parts) == 1 and find_column(scope, parts[0], span) is not None:
        return True
    found = find_item(scope, parts[-2:][0], span)
    if (
        found is None
        or found[1].yields_to_variables
        or (len(parts) > 2 and found[1].has_user_alias)
    ):
        return False
    return len(parts) == 1 or parts[-1] == "*" or parts[-1] in found[1].index

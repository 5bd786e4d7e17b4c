"""CALL: which procedure, with which values.

Source: PostgreSQL docs, "CALL".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.binder.bound import BoundExpr, BoundStatement, OneRow, ParameterRef, ProjectPlan
from sql.binder.calling.routines import prepare_arguments, resolve_call
from sql.binder.dispatch import bind
from sql.binder.expressions.calls import check_plain
from sql.binder.overloads.candidates import Candidate
from sql.binder.overloads.user_routines import routine_by_id
from sql.binder.scopes.scope import Scope
from sql.binder.state import BoundQuery
from sql.binder.statement import finish_statement, new_state, too_deep
from sql.functions.builtin import REGISTRY
from sql.functions.registry import Function

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import FunctionCall
    from sql.binder.scopes.names import VariableResolver
    from sql.catalog.catalog import Catalog
    from sql.functions.programs import RoutineCall
    from sql.types.base import SqlType


class BoundCall(NamedTuple):
    """A bound CALL."""

    call: RoutineCall
    arguments: BoundStatement
    """A query whose one row has the input values; the procedure is among its ``routines``."""
    outputs: tuple[tuple[str, int | None], ...]
    """What messages call each output, and the index of the parameter that is passed for it."""


def bind_call(
    node: FunctionCall,
    catalog: Catalog,
    parameter_types: Sequence[SqlType | None] = (),
    *,
    fixed_parameters: bool = False,
    variables: VariableResolver | None = None,
) -> BoundCall:
    """Resolve a procedure and its arguments; the options are those of ``bind_statement``."""
    state = new_state(catalog, REGISTRY, parameter_types)
    state.parameters.is_count_fixed, state.variables = fixed_parameters, variables
    state.forbidden_subquery = "cannot use subquery in CALL argument"
    try:
        args = tuple(bind(state, each, Scope(None, "call")) for each in node.args)
        chosen = resolve_call(state, node, args, is_procedure=True)
    except RecursionError:
        raise too_deep() from None
    check_plain(node)
    assert isinstance(chosen, Candidate)
    assert isinstance(chosen.routine, Function)
    call = chosen.routine.call
    assert call is not None
    values, _ = prepare_arguments(state, chosen, args, node.span)
    passed = list(zip(routine_by_id(catalog, call.routine_id).arguments, values, strict=True))
    inputs = tuple(value for each, value in passed if each.is_input)
    columns = tuple(state.plan_columns.new("", value.type) for value in inputs)
    query = BoundQuery(ProjectPlan(OneRow(), inputs, columns), columns)
    outputs = tuple(
        (f'"{each.name}"' if each.name else str(number), _index_of(value))
        for number, (each, value) in enumerate(passed, 1)
        if each.is_output
    )
    return BoundCall(call, finish_statement(state, query), outputs)


def _index_of(value: BoundExpr) -> int | None:
    return value.index if isinstance(value, ParameterRef) else None

"""A call of a user's routine, once that is chosen: its defaults and its polymorphic types.

Source: PostgreSQL docs, "SQL Functions with Default Values for Arguments", "Polymorphic Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.pins import pins_of
from sql.binder.calling.user_aggregates import aggregate_of
from sql.binder.coerce import coerce_to_required
from sql.binder.dispatch import bind
from sql.binder.overloads.user_routines import function_of, routine_call, type_of
from sql.binder.scopes.scope import Scope
from sql.catalog.descriptors.routines import Routine
from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr
    from sql.binder.overloads.candidates import Callee, Candidate, Types
    from sql.binder.state import BindState
    from sql.catalog.descriptors.routines import RoutineArgument


def instantiate(state: BindState, chosen: Candidate, actual: Types) -> Candidate:
    """Return the candidate with what plans call in place of a descriptor; 42804."""
    routine = chosen.routine
    if not isinstance(routine, Routine):
        return chosen
    if routine.kind == "window":
        raise FeatureNotSupported("user-defined window functions are not supported")
    left_out = _left_out(
        chosen, routine.arguments if routine.kind == "procedure" else routine.inputs
    )
    declared = tuple(type_of(each.type_oid) for each in left_out)
    defaults = [_default(state, each) for each in left_out]
    # A default has its say in what polymorphic types stand for.
    deduction = state.resolver.deduce(
        chosen.types + declared, (*actual, *(each.type for each in defaults))
    )
    types = deduction.arguments(chosen.types, actual)
    callee: Callee
    if routine.aggregate is not None:
        callee = aggregate_of(state.catalog, routine, deduction)
    else:
        callee = function_of(state.catalog, routine_call(routine, deduction))
    state.needs.routines[routine.id] = None
    coerced = []
    for argument, value, sql_type in zip(left_out, defaults, declared, strict=True):
        assert argument.default is not None
        with state.stored(pins_of(argument.default)):
            wanted = deduction.concrete(sql_type)
            coerced.append(coerce_to_required(state, value, wanted, "DEFAULT"))
    return chosen._replace(routine=callee, types=types, defaults=tuple(coerced))


def _left_out(chosen: Candidate, taken: Sequence[RoutineArgument]) -> list[RoutineArgument]:
    skipped = [each for each, at in zip(taken, chosen.order, strict=False) if at < 0]
    return [*skipped, *taken[len(taken) - chosen.missing :]]


def _default(state: BindState, argument: RoutineArgument) -> BoundExpr:
    assert argument.default is not None
    with state.stored():
        return bind(state, argument.default, Scope(None, "default"))

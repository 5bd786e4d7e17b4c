"""Users' aggregates as plans call them.

Source: PostgreSQL docs, "CREATE AGGREGATE".
"""

from __future__ import annotations

import re
from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from sql.binder.calling.hypothetical import HYPOTHETICAL
from sql.binder.overloads.candidates import CallForm, Candidate
from sql.binder.overloads.resolve import Resolver
from sql.binder.overloads.user_routines import (
    FORMS_MAX,
    check_execute,
    function_for,
    routine_call,
    routine_under,
    type_of,
)
from sql.errors import FeatureNotSupported
from sql.functions.aggregation.user_aggregates import Accumulator, StateFunctions
from sql.functions.builtin import REGISTRY
from sql.functions.registry import AggregateFunction
from sql.functions.tables import LISTED_FUNCTIONS
from sql.functions.texts.by_locale import function_under
from sql.types.catalog import INTERNAL

if TYPE_CHECKING:
    from sql.binder.overloads.polymorphism import Deduction
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import AggregateSteps, Routine
    from sql.functions.programs import RoutineCall
    from sql.functions.registry import Function
    from sql.types.locales.names import Locale

_COLLECTING: Final = frozenset(("array_append", "array_cat", "textcat", "byteacat", "jsonb_concat"))
"""Transition functions whose state is known to keep all of its input."""
_FINAL_NAME: Final = re.compile(
    r"(?:bytea_|numeric_(?:poly_)?)?(.+?)(?:_array|_float8|_interval)?(?:_multi)?(?:_final(?:fn)?)?"
)
"""A built-in final function is named after its aggregate."""


def aggregate_of(catalog: Catalog, routine: Routine, deduction: Deduction) -> AggregateFunction:
    """Return an aggregate for the types of one call; 42501 if its owner may not run its parts."""
    definition = routine.aggregate
    assert definition is not None
    call = routine_call(routine, deduction)
    arguments, direct = call.argument_types, definition.direct_count
    transition = catalog.snapshot.routine(definition.steps.transition_id)
    if definition.steps.state_oid == INTERNAL.oid and not (transition and transition.library):
        return _builtin_like(definition.steps, call)

    def functions(steps: AggregateSteps) -> StateFunctions:
        check_execute(
            catalog, (steps.transition_id, steps.final_id, steps.inverse_id), routine.owner
        )
        state = deduction.concrete(type_of(steps.state_oid))
        row = (state, *arguments[direct:])
        return StateFunctions(
            arguments,
            direct,
            state,
            steps.initial,
            function_for(catalog, steps.transition_id, row),
            function_for(catalog, steps.final_id, (state, *arguments)) if steps.final_id else None,
            function_for(catalog, steps.inverse_id, row) if steps.inverse_id else None,
        )

    moving = None if definition.moving is None else functions(definition.moving)
    return _aggregate(routine, call, functions(definition.steps), moving)


def accumulator_of(aggregate: AggregateFunction) -> Accumulator | None:
    """Return what runs a user's aggregate; None for a built-in one."""
    found = getattr(aggregate.step, "__self__", None)
    return found if isinstance(found, Accumulator) else None


@lru_cache(FORMS_MAX)
def user_aggregate_under(
    aggregate: AggregateFunction, collation: str, locale: Locale
) -> AggregateFunction:
    """Return a user's aggregate whose functions get arguments of a collation; "" is the default."""

    def under(function: Function) -> Function:
        if function.call is None:
            return function_under(function, locale)
        return routine_under(function, collation) if collation else function

    plain = accumulator_of(aggregate)
    assert plain is not None, aggregate.name
    old = plain.functions
    accumulator = Accumulator(
        replace(
            old,
            transition=under(old.transition),
            final=old.final and under(old.final),
            inverse=old.inverse and under(old.inverse),
        )
    )
    return replace(
        aggregate,
        create=accumulator.create,
        step=accumulator.step,
        finish=accumulator.finish,
        moving=aggregate.moving and user_aggregate_under(aggregate.moving, collation, locale),
        inverse_step=aggregate.inverse_step and accumulator.inverse_step,
    )


@lru_cache(FORMS_MAX)
def _builtin_like(steps: AggregateSteps, call: RoutineCall) -> AggregateFunction:
    """Return the built-in aggregate whose functions these are: no other knows their state."""
    final = LISTED_FUNCTIONS.get(steps.final_id)
    if final and (match := _FINAL_NAME.fullmatch(final.name)):
        if match[1] in HYPOTHETICAL:
            return HYPOTHETICAL[match[1]]
        resolver, arguments = Resolver(REGISTRY), call.argument_types
        found = resolver.choose(
            resolver.function_candidates(match[1], CallForm(len(arguments))), arguments
        )
        if isinstance(found, Candidate) and isinstance(found.routine, AggregateFunction):
            return replace(found.routine, return_type=call.result_type)
    raise FeatureNotSupported("this aggregate with a state of type internal is not supported")


@lru_cache(FORMS_MAX)
def _aggregate(
    routine: Routine, call: RoutineCall, functions: StateFunctions, moving: StateFunctions | None
) -> AggregateFunction:
    assert routine.aggregate is not None
    accumulator = Accumulator(functions)
    return AggregateFunction(
        routine.id,
        routine.name,
        call.argument_types,
        call.result_type,
        accumulator.create,
        accumulator.step,
        accumulator.finish,
        strict=functions.transition.strict,
        ordered_set=routine.aggregate.kind != "n",
        direct_args=functions.direct_count,
        needs_context=True,
        grows=functions.transition.name in _COLLECTING or functions.state_type is INTERNAL,
        moving=None if moving is None else _aggregate(routine, call, moving, None),
        inverse_step=None if functions.inverse is None else accumulator.inverse_step,
    )

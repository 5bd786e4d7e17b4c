"""Candidates of a call: the routines whose parameters its arguments can be given to.

Source: PostgreSQL docs, "Calling Functions", "Type Conversion": "Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.functions.registry import AggregateFunction, Function, Operator, WindowFunction
from sql.types.base import SqlType
from sql.types.catalog import ANY, ANYARRAY, ANYCOMPATIBLE, ANYCOMPATIBLEARRAY, ANYELEMENT

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptors.routines import Routine, UserOperator

Callee = Function | AggregateFunction | WindowFunction
Types = tuple[SqlType, ...]


class CallForm(NamedTuple):
    """How a call gives its arguments: how many, by which names, the last one after VARIADIC."""

    size: int
    names: tuple[str, ...] = ()
    variadic: bool = False


class ParameterForm(NamedTuple):
    """How a routine takes them; the last ``defaults`` may be left out."""

    types: Types
    names: tuple[str, ...] = ()
    variadic: bool = False
    defaults: int = 0


class Candidate(NamedTuple):
    """A routine with its parameters' types in the order of one call's arguments.

    ``order`` maps parameter position to call position when names were given (-1: left to its
    default); ``expanded`` counts the variadic arguments (0: passed as they are); ``missing``
    defaults are left out at the end.
    """

    routine: Callee | Operator | Routine | UserOperator
    types: Types
    order: tuple[int, ...] = ()
    expanded: int = 0
    missing: int = 0
    is_ambiguous: bool = False
    """Whether another candidate takes the same types, and neither hides the other."""
    defaults: tuple[BoundExpr, ...] = ()
    """Once a user's routine is chosen: the defaults of the omitted arguments, in their order."""


def parameters_of(routine: Callee) -> ParameterForm:
    """Return how a built-in takes its arguments."""
    if isinstance(routine, Function):
        return ParameterForm(
            routine.arg_types, routine.arg_names, routine.variadic, routine.defaults
        )
    if isinstance(routine, AggregateFunction):
        return ParameterForm(routine.arg_types, routine.arg_names, routine.variadic)
    return ParameterForm(routine.arg_types, defaults=routine.defaults)


def lay_out(routine: Callee | Routine, taken: ParameterForm, call: CallForm) -> Candidate | None:
    """Give a call's arguments to a routine's parameters; None if number or names do not fit."""
    declared, expands = taken.types, taken.variadic and not call.variadic
    if any(call.names):
        return None if expands else _lay_out_named(routine, taken, call)
    if expands and call.size >= len(declared):
        expanded = call.size - len(declared) + 1
        repeated = (_variadic_element(declared[-1]),) * expanded
        return Candidate(routine, declared[:-1] + repeated, expanded=expanded)
    if len(declared) - taken.defaults <= call.size <= len(declared):
        return Candidate(routine, declared[: call.size], missing=len(declared) - call.size)
    return None


def _variadic_element(array: SqlType) -> SqlType:
    if array is ANYARRAY:
        return ANYELEMENT
    return ANYCOMPATIBLE if array is ANYCOMPATIBLEARRAY else array.element or ANY


def _lay_out_named(
    routine: Callee | Routine, taken: ParameterForm, call: CallForm
) -> Candidate | None:
    total, positional = len(taken.types), call.names.count("")
    by_name = {name: at for at, name in enumerate(call.names) if name}
    order = [*range(positional), *(by_name.pop(name, -1) for name in taken.names[positional:total])]
    if by_name or -1 in order[: total - taken.defaults]:
        return None
    if call.variadic and order[call.size - 1] != call.size - 1:
        return None
    while order[-1] == -1:
        order.pop()
    types = tuple(taken.types[order.index(at)] for at in range(call.size))
    return Candidate(routine, types, order=tuple(order), missing=total - len(order))


def without_hidden(placed: Iterable[tuple[int, Candidate | None]]) -> list[Candidate]:
    """Keep of those with the same types the one of the lowest place, rather not a variadic one."""
    best: dict[Types, tuple[tuple[int, bool], Candidate]] = {}
    for place, candidate in placed:
        if candidate is None:
            continue
        rank = place, candidate.expanded > 0
        other = best.get(candidate.types)
        if other is None or rank < other[0]:
            best[candidate.types] = rank, candidate
        elif rank == other[0]:
            best[candidate.types] = rank, candidate._replace(is_ambiguous=True)
    return [candidate for _, candidate in best.values()]

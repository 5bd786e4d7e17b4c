"""Built-in functions whose answers differ between the versions of PostgreSQL.

What is stored must not depend on the session that writes it. So in the expressions of a table, in
immutable routines, and in all that those call, they answer as in 15 for every session. A program's
statement is bound once for all its callers, and therefore chooses its answer when it runs.
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Final

from sql.ast.deparse_names import printing_as
from sql.binder.bound import BoundExpr, Const
from sql.binder.calling.by_rules import WRITE_NAMES
from sql.functions.programs import RoutineCall, routine_implementation
from sql.functions.times.datetime_fields import with_signed_quarters
from sql.types.catalog import INTERVAL, NUMERIC
from sql.versions import Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.state import BindState
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function

_WRITE_SQL: Final = WRITE_NAMES | {
    "pg_get_function_arg_default",
    "pg_get_function_sqlbody",
    "pg_get_functiondef",
    "pg_get_partition_constraintdef",
    "pg_get_ruledef",
    "pg_get_statisticsobjdef",
    "pg_get_statisticsobjdef_columns",
    "pg_get_statisticsobjdef_expressions",
    "pg_get_triggerdef",
}
_CHANGES: Final = {
    **dict.fromkeys(_WRITE_SQL, Change.KEY_WORDS),
    **dict.fromkeys(("power", "pow", "numeric_power", "to_number"), Change.POWER_SCALE),
    **dict.fromkeys(("extract", "date_part"), Change.NEGATIVE_QUARTERS),
}


def of_version(state: BindState, function: Function, args: tuple[BoundExpr, ...]) -> Function:
    """Return the form of a function that a call gets."""
    if function.call is not None:
        is_told = function.volatility != "immutable" and not state.follows_version
        return _ignoring_version(function, function.call) if is_told else function
    change = _CHANGES.get(function.name)
    if change is None or change not in state.catalog.postgres.changes:
        return function
    may_make_key = function.volatility == "immutable" or function.name == "format"
    if may_make_key and not state.follows_version:
        return function
    if change is Change.NEGATIVE_QUARTERS and not _may_be_quarter(args[0]):
        return function  # Keep the usual function, which indexes and the columnar engine recognize.
    changed = _changed(function, change, state.catalog.postgres)
    if may_make_key and state.is_in_program and changed is not function:
        return _by_caller(function, changed)
    return changed


@lru_cache(maxsize=256)
def _ignoring_version(function: Function, call: RoutineCall) -> Function:
    call = call._replace(ignores_version=True)
    return replace(function, call=call, implementation=routine_implementation(call))


@lru_cache(maxsize=256)
def _by_caller(older: Function, newer: Function) -> Function:
    """Return a function that is one of the two, as the running programs require."""

    def code(context: ExecutionContext, *args: Any, **named: Any) -> Any:
        chosen = older if context.session.programs.ignores_version else newer
        return chosen.implementation(*((context, *args) if chosen.needs_context else args), **named)

    return replace(newer, implementation=code, needs_context=True, volatility="stable")


def _may_be_quarter(field: BoundExpr) -> bool:
    return not isinstance(field, Const) or str(field.value).lower().startswith("q")


@lru_cache(maxsize=256)
def _changed(function: Function, change: Change, postgres: PostgresVersion) -> Function:
    code: Callable[..., Any]
    if change is Change.KEY_WORDS and not function.is_async:
        code = printing_as(postgres, function.implementation)
    elif change is Change.POWER_SCALE and function.return_type is NUMERIC:
        code = partial(function.implementation, by_magnitude=True)
    elif change is Change.NEGATIVE_QUARTERS and function.arg_types[1] is INTERVAL:
        code = partial(with_signed_quarters, function.implementation)
    else:
        return function
    return replace(function, implementation=code, inline="")

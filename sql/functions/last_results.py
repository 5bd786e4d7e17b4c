"""What stable routines have returned to earlier statements, as a guess of a tenant (ADR 0183).

Routing never runs a user's code, so it cannot compute ``org = current_org()`` if that function
reads a table. A statement that calls it therefore leaves the result here, under its role and its
application's variables. The gateway sends later statements with the same ones to that tenant.

Only the choice of an upstream uses such a value. No scan is confined by it, and the statement
calls the routine as usual, so an outdated value costs requests and changes no result.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from sql.catalog.derived import derived
from sql.functions.registry import Function
from sql.types.base import Datum
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

RESULTS_MAX: Final = 4096
LENGTH_MAX: Final = 256
"""A longer text is not kept."""
USES_MAX: Final = 1000
"""Then a result is forgotten, so that a statement runs at its gateway and renews it there."""


@dataclass(slots=True)
class _LastResult:
    value: Datum
    uses: int = 0


def _results(context: ExecutionContext) -> dict[int, _LastResult]:
    return derived(context.catalog.snapshot, "last results", lambda _: {})


def _key(function: Function, context: ExecutionContext, arguments: tuple[Datum, ...]) -> int:
    variables = frozenset(each for each in context.session.custom_settings().items() if each[1])
    call = function.oid, function.return_type.oid, repr(arguments)  # It may be polymorphic.
    return hash((call, context.session.user_name, variables))


@weak_cache
def noting(function: Function) -> Function:
    """Return a routine's function that also leaves its results for ``recalling``."""
    run = function.implementation

    def implementation(context: ExecutionContext, *arguments: Datum) -> Datum:
        value = run(context, *arguments)
        if isinstance(value, int) or (isinstance(value, str | bytes) and len(value) <= LENGTH_MAX):
            if len(results := _results(context)) >= RESULTS_MAX:
                results.clear()
            results[_key(function, context, arguments)] = _LastResult(value)
        return value

    return replace(function, implementation=implementation)


def recalling(function: Function) -> Function:
    """Return a built-in function that gives a routine's last result, or else NULL."""

    def implementation(context: ExecutionContext, *arguments: Datum) -> Datum:
        found = _results(context).get(_key(function, context, arguments))
        if found is None or found.uses >= USES_MAX:
            return None
        found.uses += 1
        return found.value

    types = function.arg_types, function.return_type
    return Function(0, "last_result", *types, implementation, needs_context=True, strict=False)

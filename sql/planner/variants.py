"""Plans that suit the values: for one statement one plan per magnitude of what its values select.

A prepared statement is planned before it has values. Where the table's statistics say that a value
decides how many rows a condition lets through, its plan notes a ``Guess``. Each execution measures
the guesses, and takes the plan that was made for such magnitudes, or has one made. So a statement
that drivers send with other values each time is neither planned each time, nor run by a plan for
values that it does not have.
"""

from __future__ import annotations

from math import log
from typing import TYPE_CHECKING, Final

from sql.errors import SqlError
from sql.functions.long_calls import falls_back, self_contained
from sql.planner.codegen import value_function
from sql.planner.estimate import SHARE_MIN, ExecutionValues
from sql.planner.given_values import evaluator
from sql.planner.statement import plan_statement

if TYPE_CHECKING:
    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.planner.physical import PhysicalPlan

VARIANTS_MAX: Final = 32
"""Of one statement; the oldest goes first."""
_MAGNITUDE: Final = log(4.0)


class Variants:
    """The plans of one bound statement."""

    __slots__ = ("_bound", "_compute", "_generic", "_plans")

    def __init__(self, bound: b.BoundStatement, generic: PhysicalPlan) -> None:
        expressions = [e for guess in generic.guesses.values() for e in guess.expressions]
        self._bound = bound
        self._generic = generic
        self._compute = value_function(expressions, None).call
        self._plans: dict[tuple[int, ...], PhysicalPlan] = {}

    def choose(self, context: ExecutionContext, catalog: Catalog) -> PhysicalPlan:
        """Return the plan for an execution's values."""
        key = self._key(context)
        if key is None:
            return self._generic  # It is for the execution to fail, if it comes to that.
        plan = self._plans.get(key)
        if plan is None:
            plan = self_contained(plan_for_values, self._bound, catalog, context, self._generic)
            self._plans[key] = plan
            if len(self._plans) > VARIANTS_MAX:
                self._plans.pop(next(iter(self._plans)))
        return plan

    @falls_back()
    def known(self, context: ExecutionContext) -> PhysicalPlan | None:
        """Return the same if that takes neither planning nor long."""
        key = self._key(context)
        return None if key is None else self._plans.get(key)

    def _key(self, context: ExecutionContext) -> tuple[int, ...] | None:
        try:
            values = self._compute(context)
        except SqlError:
            return None
        shares = []
        at = 0
        for guess in self._generic.guesses.values():
            count = len(guess.expressions)
            shares.append(guess.measure(values[at : at + count]))
            at += count
        return _magnitudes(shares)


def plan_for_values(
    bound: b.BoundStatement, catalog: Catalog, context: ExecutionContext, generic: PhysicalPlan
) -> PhysicalPlan:
    """Plan a statement with the values that its parameters and stable functions have now."""
    values = ExecutionValues(evaluator(context), frozenset(generic.guesses))
    return plan_statement(bound, catalog, values, generic.avoided)


def _magnitudes(shares: list[float]) -> tuple[int, ...]:
    return tuple([round(log(max(share, SHARE_MIN)) / _MAGNITUDE) for share in shares])

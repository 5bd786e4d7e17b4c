"""Plans that suit the values: for one statement one plan per magnitude of what its values select.

A prepared statement is planned before it has values. Where the table's statistics say that a value
decides how many rows a condition lets through, its plan notes a ``Guess``. Each execution measures
the guesses, and takes the plan that was made for such magnitudes, or has one made. So a statement
that drivers send with other values each time is neither planned each time, nor run by a plan for
values that it does not have. Whether an optional filter is given is such a guess too
(``sql.planner.normal.folding``), and so is whether values prove the predicate of a partial index.

What is left of an optional filter may allow a proof that the generic plan did not look for. Such a
variant has guesses of its own, and variants in turn. Those have no more.
"""

from __future__ import annotations

from math import log
from typing import TYPE_CHECKING, Final

from sql.errors import SqlError
from sql.functions.long_calls import falls_back, self_contained
from sql.planner.compiler.foreseen import foreseen
from sql.planner.compiler.given_values import evaluator
from sql.planner.estimates.estimate import SHARE_MIN, ExecutionValues
from sql.planner.statement import plan_statement

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.planner.physical import PhysicalPlan
    from sql.types.base import Datum

VARIANTS_MAX: Final = 32
"""Of one statement; the oldest goes first."""
_MAGNITUDE: Final = log(4.0)


class Variants:
    """The plans of one bound statement."""

    __slots__ = ("_bound", "_coarser", "_compute", "_generic", "_plans", "_singly")

    def __init__(
        self, bound: b.BoundStatement, generic: PhysicalPlan, coarser: tuple[PhysicalPlan, ...] = ()
    ) -> None:
        """``coarser`` has the plan of which ``generic`` is itself a variant, if any."""
        expressions = [e for guess in generic.guesses.values() for e in guess.expressions]
        self._bound = bound
        self._generic = generic
        self._coarser = coarser
        self._compute = foreseen(expressions)
        self._singly: list[Callable[[ExecutionContext], Sequence[Datum]]] = []
        self._plans: dict[tuple[int | None, ...], PhysicalPlan | Variants] = {}

    def choose(self, context: ExecutionContext, catalog: Catalog) -> PhysicalPlan:
        """Return the plan for an execution's values."""
        key = self._key(context)
        if key is None:
            return self._generic  # It is for the execution to fail, if it comes to that.
        plan = self._plans.get(key)
        if plan is None:
            measured = (*self._coarser, self._generic)
            made = self_contained(_variant, self._bound, catalog, context, measured)
            is_final = self._coarser or not made.guesses
            plan = made if is_final else self_contained(Variants, self._bound, made, measured)
            self._plans[key] = plan
            if len(self._plans) > VARIANTS_MAX:
                self._plans.pop(next(iter(self._plans)))
        return plan.choose(context, catalog) if isinstance(plan, Variants) else plan

    @falls_back()
    def known(self, context: ExecutionContext) -> PhysicalPlan | None:
        """Return the same if that takes neither planning nor long."""
        key = self._key(context)
        plan = None if key is None else self._plans.get(key)
        return plan.known(context) if isinstance(plan, Variants) else plan

    def _key(self, context: ExecutionContext) -> tuple[int | None, ...] | None:
        try:
            return self._measured(self._compute(context))
        except SqlError:
            # What fails may stand behind a guard, and the other guesses still count.
            key = tuple(self._measured_singly(context))
            return None if all(each is None for each in key) else key

    def _measured(self, values: Sequence[Datum]) -> tuple[int, ...]:
        magnitudes = []
        at = 0
        for guess in self._generic.guesses.values():
            count = len(guess.expressions)
            magnitudes.append(_magnitude(guess.measure(values[at : at + count])))
            at += count
        return tuple(magnitudes)

    def _measured_singly(self, context: ExecutionContext) -> Iterator[int | None]:
        """Yield the magnitude of each guess, None for those whose expressions fail."""
        guesses = self._generic.guesses.values()
        if not self._singly:
            self._singly = [foreseen(guess.expressions) for guess in guesses]
        for guess, compute in zip(guesses, self._singly, strict=True):
            try:
                yield _magnitude(guess.measure(compute(context)))
            except SqlError:
                yield None


def plan_for_values(
    bound: b.BoundStatement, catalog: Catalog, context: ExecutionContext, generic: PhysicalPlan
) -> PhysicalPlan:
    """Plan a statement with the values that its parameters and stable functions have now."""
    plan = _variant(bound, catalog, context, (generic,))
    return _variant(bound, catalog, context, (generic, plan)) if plan.guesses else plan


def _variant(
    bound: b.BoundStatement,
    catalog: Catalog,
    context: ExecutionContext,
    measured: Sequence[PhysicalPlan],
) -> PhysicalPlan:
    """Plan for all values for which the guesses of some plans measure as they do now."""
    keys = frozenset(key for plan in measured for key in plan.guesses)
    values = ExecutionValues(evaluator(context), keys)
    return plan_statement(bound, catalog, values, measured[0].avoided)


def _magnitude(share: float) -> int:
    return round(log(max(share, SHARE_MIN)) / _MAGNITUDE)

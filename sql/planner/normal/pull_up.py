"""Pulls views and sub-queries in FROM up, so that their tables join as if the query named them.

Source: PostgreSQL docs, "Rules and Privileges", for what a security barrier forbids.
"""

from __future__ import annotations

from dataclasses import replace
from enum import Enum, auto
from itertools import islice
from typing import Any, Final

from sql.binder import bound as b
from sql.binder.analysis.strictness import strict_columns
from sql.planner.walk import all_of, column_ids, free_columns, has_subquery, is_volatile, walk

_PARTS_MAX: Final = 64
"""Each use of a column repeats its expression, so nested views could double it at each level."""


class Leeway(Enum):
    """What the node above lets a rule do to a node's columns."""

    FIXED = auto()
    """They must stay, as those of a statement's result, a DISTINCT or a union's arm."""
    FREE = auto()
    NULLABLE = auto()
    """They are free, but an outer join may make them all NULL."""

    def below(self, is_nullable: bool) -> Leeway:  # noqa: FBT001
        """Return the leeway of an input of a join that has this leeway."""
        return Leeway.NULLABLE if is_nullable and self is Leeway.FREE else self


def may_pull_up(plan: b.ProjectPlan, leeway: Leeway) -> bool:
    """Tell whether a select list may be computed wherever its columns are used."""
    if leeway is Leeway.FIXED or plan.is_barrier:
        return False
    computed = tuple([each for each in plan.expressions if type(each) is not b.ColumnVar])
    if computed and (is_volatile(computed) or has_subquery(computed)):
        return False
    if _is_computed(plan.input) and free_columns(plan.expressions) - column_ids(plan.input):
        return False
    if leeway is Leeway.FREE:
        return True
    own = column_ids(plan.input)
    return not any(own.isdisjoint(strict_columns(each)) for each in plan.expressions)


def _is_computed(plan: Any) -> bool:
    """Tell whether PostgreSQL runs a sub-query over this again for each value of an outer row."""
    while type(plan) is b.FilterPlan:
        plan = plan.input
    return type(plan) in {b.AggregatePlan, b.WindowPlan, b.ProjectSet}


def are_small(expressions: tuple[Any, ...]) -> bool:
    """Tell whether expressions may be repeated."""
    computed = (each for each in expressions if type(each) is not b.ColumnVar)
    return not any(any(islice(walk(each), _PARTS_MAX, None)) for each in computed)


def joined(plan: b.JoinPlan) -> Any:
    """Simplify a join whose inputs have been pulled up.

    The WHERE of a LATERAL sub-query becomes the join's condition, and one row without columns
    needs no join.
    """
    if plan.lateral:
        right, conditions = plan.right, [plan.condition] if plan.condition else []
        while type(right) is b.FilterPlan and plan.kind in {"inner", "left"}:
            if is_volatile(right.condition) or _is_computed(right):
                break
            conditions.insert(0, right.condition)
            right = right.input
        is_lateral = not free_columns(right).isdisjoint(column_ids(plan.left))
        plan = replace(plan, right=right, condition=all_of(conditions), lateral=is_lateral)
    if plan.kind == "inner" and b.OneRow in {type(plan.left), type(plan.right)}:
        other = plan.right if type(plan.left) is b.OneRow else plan.left
        return other if plan.condition is None else b.FilterPlan(other, plan.condition)
    return plan

"""Pulls views and sub-queries in FROM up, so that their tables join as if the query named them.

Source: PostgreSQL docs, "Rules and Privileges", for what a security barrier forbids.
"""

from __future__ import annotations

from dataclasses import replace
from enum import Enum, auto
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.strictness import strict_columns
from sql.planner.analysis.fallible import guarded, may_fail
from sql.planner.walk import (
    all_of,
    column_ids,
    conjuncts,
    free_columns,
    has_effects,
    has_subquery,
    is_volatile,
    used_columns,
    walk,
)

if TYPE_CHECKING:
    from collections.abc import Set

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


def stays_apart(lateral: Any) -> bool:
    """Tell whether a LATERAL query would call or lock for rows that outer joins drop, if merged.

    One that only has the locks of the query around it is merged, so that they can be lifted.
    """
    is_query = type(lateral) in {b.ProjectPlan, b.WithPlan}
    return is_query and not has_handed_locks(lateral) and has_effects(lateral)


def has_handed_locks(query: Any) -> bool:
    """Tell whether a sub-query in FROM got a locking clause from the query around it."""
    while type(query) in {b.ProjectPlan, b.WithPlan}:
        query = query.input if type(query) is b.ProjectPlan else query.body
    return type(query) is b.LockPlan and query.is_handed_on


def _is_computed(plan: Any) -> bool:
    """Tell whether PostgreSQL runs a sub-query over this again for each value of an outer row."""
    while type(plan) is b.FilterPlan:
        plan = plan.input
    return type(plan) in {b.AggregatePlan, b.WindowPlan, b.ProjectSet}


def are_small(expressions: tuple[Any, ...]) -> bool:
    """Tell whether expressions may be repeated."""
    computed = (each for each in expressions if type(each) is not b.ColumnVar)
    return not any(any(islice(walk(each), _PARTS_MAX, None)) for each in computed)


def behind_guards(expressions: tuple[Any, ...], source: Any, beside: Set[int]) -> Any | None:
    """Return the select list of a LATERAL query as it is pulled up; None if it has to stay.

    The query's conditions on the columns ``beside`` it become those of a join. An expression that
    can fail asks them again, or else a condition on its value could be tested before that join.
    """
    guards = [each for each in _conditions(source) if used_columns(each) & beside]
    if not guards or not any(map(may_fail, expressions)):
        return expressions
    if has_subquery(tuple(guards)) or is_volatile(tuple(guards)):
        return None
    return tuple([guarded(each, guards) if may_fail(each) else each for each in expressions])


def _conditions(plan: Any) -> list[Any]:
    """Return the conditions that hold for all rows of filters and joins, the innermost first."""
    match plan:
        case b.FilterPlan():
            return _conditions(plan.input) + conjuncts(plan.condition)
        case b.JoinPlan(kind="inner"):
            return _conditions(plan.left) + _conditions(plan.right) + conjuncts(plan.condition)
        case b.JoinPlan(kind="left" | "right"):
            return _conditions(plan.left if plan.kind == "left" else plan.right)
        case _:
            return []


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

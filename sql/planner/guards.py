"""Row security in plans: conditions that could show a row wait until the policies have passed it.

Leakproof conditions go to the scan beside the policies, so both may choose its index. Whatever
else is asked of the rows is another node's work: nothing reorders it, or sends it to storage.

Source: PostgreSQL docs, "Row Security Policies".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.planner.compiler.codegen import condition_function, positions
from sql.planner.plan import NodeSource, code
from sql.planner.walk import conjuncts, is_volatile, used_columns, walk

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.executor.joins.join import LoopCode
    from sql.executor.node import PlanNode
    from sql.planner.plan import Planner, Want


def guarded_levels(plan: b.GuardedPlan, conditions: list[Any]) -> tuple[list[Any], list[list[Any]]]:
    """Return the conditions that the scan may test, and those that follow it level by level."""
    own = {column.id for column in plan.columns}
    first, *levels = [*map(conjuncts, plan.conditions), conditions]
    later: list[list[Any]] = []
    for level in levels:
        safe = [c for c in level if is_leakproof(c, own) and not is_volatile(c)]
        first = first + safe
        later.append([c for c in level if c not in safe])
    return first, later


def plan_guarded(
    planner: Planner, plan: b.GuardedPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a table under its policies."""
    own = {column.id for column in plan.columns}
    if own.isdisjoint(used_columns(plan.conditions)) and not is_volatile(plan.conditions):
        # Such policies show all rows or none, so behind their one test nothing can leak.
        node = planner.plan(plan.input, conditions, needed, want)
        return planner.filter_once(node, [c for each in plan.conditions for c in conjuncts(each)])
    first, later = guarded_levels(plan, conditions)
    wanted = needed | used_columns(tuple(map(tuple, later))) & own
    node = planner.guard(planner.plan(plan.input, first, wanted, want))
    for level in filter(None, later):
        source = NodeSource(plan, conditions, needed, want) if level is later[-1] else None
        node = planner.guard(planner.finish(node, level, source))
    return node


def guards_of(plan: Any, locked: Collection[int]) -> list[Any]:
    """Return the policies, in order, of the tables below that have columns in ``locked``."""
    guards = (each for each in walk(plan) if type(each) is b.GuardedPlan)
    return [c for each in guards if each.columns[0].id in locked for c in each.conditions]


def policy_function(
    planner: Planner, target: b.TargetTable, policy: b.BoundExpr | None
) -> LoopCode | None:
    """Compile ``check(row, context)``, which raises for a new row that a policy refuses."""
    if policy is None:
        return None
    columns = positions([column.id for column in target.columns], "row")
    return code(condition_function(policy, columns, planner.plan_subquery))

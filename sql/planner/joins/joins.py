"""Chains of joins: their inputs and conditions, and the operators of the order that was found.

Inner joins, left joins, the filters between them, and their EXISTS and IN make one chain. The
conditions of its inner joins and filters form a pool, of which each is tested as early as can be.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.binder.analysis.strictness import refused_nulls
from sql.errors import FeatureNotSupported
from sql.executor.node import PlanNode
from sql.planner.analysis.effects import may_run_in_vain
from sql.planner.analysis.fallible import may_fail, tentative, unguarded_keys
from sql.planner.analysis.implied import implied_equalities
from sql.planner.joins.inputs import JoinInput
from sql.planner.joins.join_order import JoinOrder, find_order, own_want, sorted_leader
from sql.planner.joins.methods import distinct_keys, join_input, join_whole, volatile_on
from sql.planner.joins.semijoin import implied_for, semi_input
from sql.planner.plan import ANY_ORDER, NOTHING, NodeSource, Planner, Want
from sql.planner.walk import (
    all_of,
    column_ids,
    conjuncts,
    free_columns,
    has_correlated_subquery,
    has_effects,
    has_semi_join_form,
    has_subquery,
    is_volatile,
    shows_join,
    used_columns,
)

if TYPE_CHECKING:
    from collections.abc import Iterable


def plan_join(
    planner: Planner, plan: b.JoinPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a join and the chain below it."""
    everything = column_ids(plan)
    last = [
        c
        for c in conditions
        if is_volatile(c) and (has_semi_join_form(c) or used_columns(c).isdisjoint(everything))
    ]
    pool = [c for c in conditions if c not in last]
    if _simplified(plan, pool) == "full":
        return _plan_full_join(planner, plan, conditions, needed, want)
    inputs: list[JoinInput] = []
    _flatten(planner, plan, inputs, pool)
    needed = needed | used_columns(tuple(last))
    pool += implied_for(planner, [c for c in pool if not is_volatile(c)], plan)
    pool += unguarded_keys(pool)
    _narrow_effects(inputs, pool, everything)
    pool = _place(inputs, _take_semi_joins(planner, inputs, pool, pool), everything)
    for each in inputs:
        each.depends_on &= everything
    return planner.finish(_plan_chain(planner, inputs, pool, needed, want), last)


def apply_semi_joins(
    planner: Planner, node: PlanNode, conditions: list[Any], source: NodeSource | None
) -> tuple[PlanNode, list[Any]]:
    """Join a planned node to the sub-queries among its conditions; returns the other ones too."""
    logical, own, needed, want = source or NodeSource(None, [], set(node.layout))
    first = JoinInput(logical, set(node.layout), conditions=own, needed=needed, want=want)
    inputs = [first]
    rest = _take_semi_joins(planner, inputs, conditions, own)
    if len(inputs) == 1:
        return node, rest
    before = [c for c in rest if c not in conditions]
    first.conditions = own + before
    first.whole, first.is_built = planner.finish(node, before), True
    node = _plan_chain(planner, inputs, [], set(node.layout), want)
    return node, [c for c in rest if c in conditions]


def _plan_full_join(
    planner: Planner, plan: b.JoinPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    _refuse_locks(planner, column_ids(plan))
    on, needed = conjuncts(plan.condition), needed | used_columns(tuple(conditions))
    read = needed | used_columns(tuple(on))
    left = planner.plan(plan.left, [], read & column_ids(plan.left), NOTHING)
    inner = ANY_ORDER if want.any_order else NOTHING
    right = planner.plan(plan.right, [], read & column_ids(plan.right), inner)
    return planner.finish(join_whole(planner, "full", left, right, on, needed), conditions)


def _flatten(planner: Planner, plan: Any, inputs: list[JoinInput], pool: list[Any]) -> None:
    """Take a chain of joins apart. Inner conditions come first: they may guard the outer ones."""
    kind = _simplified(plan, pool) if type(plan) is b.JoinPlan else ""
    if kind == "inner":
        pool[:0] = conjuncts(plan.condition)
        _flatten(planner, plan.left, inputs, pool)
        _flatten(planner, plan.right, inputs, pool)
    elif kind in {"left", "right"}:
        kept, nullable = (plan.left, plan.right)[:: 1 if kind == "left" else -1]
        _flatten(planner, kept, inputs, pool)
        found = JoinInput(nullable, column_ids(nullable), "left", depends_on=free_columns(nullable))
        _refuse_locks(planner, found.columns)
        outer = {c for each in inputs for c in each.columns}  # Within LATERAL, ON may name any.
        for condition in conjuncts(plan.condition):
            used = used_columns(condition)
            is_own = used & found.columns and used.isdisjoint(outer)
            is_own = is_own and _goes_into(nullable, condition)
            (found.conditions if is_own else found.on).append(condition)
        named = used_columns(tuple(found.on)) & outer
        is_harmless = named and is_leakproof(plan.condition) and not is_volatile(plan.condition)
        found.follows = named if is_harmless else named | column_ids(kept)
        # Their order among themselves matters little, so the search need not try others.
        found.follows.update(*[each.columns for each in inputs if each.kind == "left"][-1:])
        inputs.append(found)
    elif type(plan) is b.FilterPlan and not is_volatile(plan.condition):
        pool[:0] = conjuncts(plan.condition)
        _flatten(planner, plan.input, inputs, pool)
    else:
        inputs.append(JoinInput(plan, column_ids(plan), depends_on=free_columns(plan)))


def _simplified(plan: b.JoinPlan, conditions: list[Any]) -> str:
    """Turn an outer join into a stricter one when a condition above refuses NULL-extended rows."""
    kind: str = plan.kind
    if kind == "inner" or not conditions:
        return kind
    refused = set[int]().union(*map(refused_nulls, conditions))
    if kind in {"left", "full"} and refused & column_ids(plan.right):
        kind = {"left": "inner", "full": "right"}[kind]
    if kind in {"right", "full"} and refused & column_ids(plan.left):
        kind = {"right": "inner", "full": "left"}[kind]
    return kind


def _refuse_locks(planner: Planner, nullable: set[int]) -> None:
    """Refuse to lock rows that may not be there (0A000)."""
    found = next((s for column, s in planner.locked.items() if column in nullable), None)
    if found is not None:
        raise FeatureNotSupported(
            f"FOR {found.upper()} cannot be applied to the nullable side of an outer join"
        )


def _narrow_effects(inputs: list[JoinInput], pool: list[Any], everything: set[int]) -> None:
    """Give the inputs with effects the equalities that the conditions imply for them.

    No join looks such an input up. So in ``a LEFT JOIN (SELECT ... FOR UPDATE) s ON s.k = a.k
    WHERE a.k = 1`` only ``s.k = 1`` keeps all other rows from being locked, as in PostgreSQL.
    """
    noticed = [
        each
        for each in inputs
        if type(each.logical) is not b.TableScan and has_effects(each.logical)
    ]
    if not noticed:
        return
    known = [c for c in pool if not is_volatile(c)]
    for each in inputs:
        given = known
        if each.kind == "left":
            links = [c for c in each.on if used_columns(c) & each.columns]
            given = [c for c in known if each.columns.isdisjoint(used_columns(c))] + links
        implied = [
            c
            for c in implied_equalities(given, everything)
            if used_columns(c) & everything <= each.columns and not may_fail(c, each.columns)
        ]
        if each in noticed:
            each.conditions += implied
        if each.kind == "left":  # A column has that value or is NULL, and then it equals nothing.
            known += [c for c in implied if refused_nulls(c) & each.columns]


def _take_semi_joins(
    planner: Planner, inputs: list[JoinInput], conditions: Iterable[Any], known: list[Any]
) -> list[Any]:
    """Add an input for each condition that has one, and return what is left of the conditions."""
    outer, rest = {column for each in inputs for column in each.columns}, []
    for condition in conditions:
        found, before = semi_input(planner, condition, outer) or (None, [condition])
        rest += before
        if found is not None:
            implied = implied_for(planner, known + found.on + found.conditions, found.logical)
            if implied and found.kind == "semi":
                found.conditions, found.as_filter = found.conditions + implied, None
            inputs.append(found)
    return rest


def _place(inputs: list[JoinInput], pool: list[Any], everything: set[int]) -> list[Any]:
    """Give each input of an inner join the conditions on its own rows, and return the others."""
    inner, rest = [each for each in inputs if each.kind == "inner"], []
    for condition in pool:
        used = used_columns(condition) & everything
        home = next((each for each in inner if used and used <= each.columns), None)
        # A sub-query that runs for each row waits for joins that leave fewer rows.
        is_late = has_semi_join_form(condition) and has_correlated_subquery(condition)
        if home and _goes_into(home.logical, condition) and not is_late:
            home.conditions.append(condition)
            continue
        rest.append(condition)
        for each in inner:
            if (part := _part_of_or(condition, each.columns, everything)) is not None:
                each.conditions.append(part)
    return rest


def _goes_into(side: Any, condition: Any) -> bool:
    """Tell whether a condition on one input is planned with that input.

    A volatile one waits for the join's method: it must see only the rows that a look-up finds.
    """
    return not is_volatile(condition) or shows_join(side)


def _part_of_or(condition: Any, columns: set[int], everything: set[int]) -> Any | None:
    """Return what an OR over several inputs says of one: each branch must say something.

    That is tested on rows that the join drops, too, so a part that can fail is only tentative.
    """
    if not isinstance(condition, b.BoolExpr) or condition.kind != "or" or is_volatile(condition):
        return None
    branches = []
    for operand in condition.operands:
        own = [
            tentative(part)
            for part in conjuncts(operand)
            if (used := used_columns(part) & everything)
            and used <= columns
            and not has_subquery(part)
            and (not may_fail(part) or may_run_in_vain(part))
        ]
        if not own:
            return None
        branches.append(all_of(own))
    return b.BoolExpr("or", tuple(branches), condition.type)


def _plan_chain(
    planner: Planner, inputs: list[JoinInput], pool: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Estimate the inputs, find their order, and build it unless only estimates are wanted."""
    read = needed | used_columns((*pool, *(c for each in inputs for c in each.on)))
    read = read.union(*(each.depends_on for each in inputs))
    inner = [each for each in inputs if each.kind == "inner"]
    for each in inputs:
        if not each.is_built:
            each.needed, own = read & each.columns, ANY_ORDER if want.any_order else NOTHING
            each.estimate(planner, own_want(planner, want, each, 1.0) if inner == [each] else own)
    everything = {column for each in inputs for column in each.columns}
    volatile = [c for c in pool if is_volatile(c) and not has_semi_join_form(c)]
    own_volatile = {each: volatile_on(volatile, each.columns, everything) for each in inner}
    placed = [c for each in own_volatile.values() for c in each]
    order = find_order(planner, inputs, [c for c in pool if c not in placed], want)
    if planner.is_trying:
        return _estimates(planner, order, needed & everything)
    first, *steps = order.steps
    node = first.input.build(planner)
    if first.input.kind == "semi":
        node = distinct_keys(planner, first.input, node, everything)
    elif order.is_sorted:
        node = sorted_leader(planner, node, first.input)
    node = planner.finish(node, first.conditions + own_volatile.get(first.input, []) + first.after)
    for number, step in enumerate(steps, 1):
        wanted = needed | used_columns(tuple(step.after))
        for later in steps[number:]:
            wanted |= later.input.depends_on | used_columns(
                (*later.conditions, *later.after, *own_volatile.get(later.input, ()))
            )
        match = step.input.match(planner, step.conditions, everything - step.input.columns)
        last = own_volatile.get(step.input, [])
        node = join_input(planner, node, step.input, match, last, wanted, order.share)
        node = planner.finish(node, step.after)
    return node


def _estimates(planner: Planner, order: JoinOrder, columns: set[int]) -> PlanNode:
    """Return a node that stands for a chain's operators."""
    node, leader = PlanNode(sorted(columns)), order.steps[0].input.whole
    planner.inherit(node, leader)
    node.rows = order.rows
    node.total_cost = node.startup_cost + max(0.0, order.cost - node.startup_cost) / order.share
    return node

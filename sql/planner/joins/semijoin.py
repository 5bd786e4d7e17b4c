"""EXISTS, IN and their negations as inputs of semi-joins and anti-joins.

``EXISTS (SELECT ... FROM input WHERE condition)`` is a semi-join when the correlation stands in
the WHERE alone, and has an equality. NOT EXISTS is the anti-join. IN, ALL and their negations add
the comparison that decides them to the condition.

Where a join cannot stand (below OR, in a select list) the sub-query runs again for each row:
``sql.planner.joins.lookup`` has its scans keep their rows by key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.planner.access_paths.indexes import readable_indexes
from sql.planner.analysis.fallible import guarded, may_fail
from sql.planner.analysis.implied import implied_equalities
from sql.planner.analysis.mixed_times import are_mixed
from sql.planner.joins.inputs import JoinInput
from sql.planner.joins.join_keys import equality_sides
from sql.planner.strategies import SHORTCUTS
from sql.planner.walk import (
    column_ids,
    conjuncts,
    free_columns,
    has_effects,
    has_semi_join_form,
    has_subquery,
    is_volatile,
    returns_set,
    substitute,
    used_columns,
    walk,
)

if TYPE_CHECKING:
    from sql.planner.plan import Planner


def semi_input(
    planner: Planner, condition: Any, outer: set[int]
) -> tuple[JoinInput, list[Any]] | None:
    """Return the input that a condition joins, and what it asks of the outer rows alone."""
    if not has_semi_join_form(condition) or planner.avoids(SHORTCUTS):
        return None
    negated = type(condition) is b.BoolExpr
    subquery = condition.operands[0] if negated else condition
    is_correlated = bool(free_columns(subquery.plan))
    if not is_correlated and (negated or not subquery.equalities or has_effects(subquery)):
        return None
    if condition not in planner.semi_joins:
        planner.semi_joins[condition] = _decorrelated(subquery, negated=negated)
    if planner.semi_joins[condition] is None:
        return None
    logical, tests = planner.semi_joins[condition]
    if not free_columns(logical).isdisjoint(outer):
        return None
    # ALL is true where no row decides against it.
    is_anti = negated != (subquery.kind == "all")
    own = column_ids(logical)
    found, before = JoinInput(logical, own, "anti" if is_anti else "semi"), []
    for test in tests:
        used = free_columns(test)
        if used.isdisjoint(outer):
            found.conditions.append(test)
        elif used & own or is_anti:
            found.on.append(test)
            found.follows |= used & outer
        else:
            before.append(test)
    if not any(equality_sides(each, outer, own) for each in found.on):
        return None
    # Only a join can hash times of different types.
    if not is_correlated and not any(are_mixed(o.left, o.right) for *_, o in subquery.equalities):
        found.as_filter = condition
    return found, before


def carried_equalities(planner: Planner, conditions: list[Any], outer: Any) -> list[Any]:
    """Return the equalities with values that EXISTS and IN imply for the outer rows."""
    carried: list[Any] = []
    for condition in conditions:
        if type(condition) is b.SubqueryExpr and condition.kind != "all":
            found = _decorrelated(condition, negated=False)
            if found is not None:
                carried += implied_for(planner, found[1], outer)
    return carried


def implied_for(planner: Planner, conditions: list[Any], plan: Any) -> list[Any]:
    """Return the equalities with values that conditions imply for the rows of a plan.

    One that may fail, as ``ref::int = 5``, would meet rows that the joins drop. It is left out
    unless an index has its expression, which has then been computed for those rows before.
    """
    if planner.avoids(SHORTCUTS):
        return []
    own = [c for c in implied_equalities(conditions) if used_columns(c) <= column_ids(plan)]
    return [c for c in own if _cannot_fail(planner, c, conditions, plan)]


def _cannot_fail(planner: Planner, condition: Any, known: list[Any], plan: Any) -> bool:
    if all(map(is_leakproof, condition.args)):
        return True
    used = used_columns(condition)
    for scan in walk(plan):
        if type(scan) in {b.TableScan, b.HierarchyScan} and used <= column_ids(scan):
            rows = b.TableScan(scan.table, scan.columns[: len(scan.table.columns)], scan.alias)
            found = readable_indexes(planner.catalog, rows, [condition, *known], planner.origins)
            return not found.columns.isdisjoint(used_columns(found.conditions[0]))
    return False


def _decorrelated(subquery: b.SubqueryExpr, *, negated: bool) -> tuple[Any, list[Any]] | None:
    """Return the input and all the conditions above it.

    A row that satisfies them decides the sub-query, or its negation.
    """
    if subquery.kind not in {"exists", "any", "all"} or is_volatile(subquery.test):
        return None
    plan: Any = subquery.plan
    tests = [] if subquery.test is None else _decisive(subquery, subquery.test, negated=negated)
    while True:
        if isinstance(plan, b.ProjectPlan) and not plan.is_barrier:
            if is_volatile(plan.expressions) or returns_set(plan.expressions):
                return None
            mapping = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
            tests = [substitute(t, mapping) for t in tests]
        elif isinstance(plan, b.FilterPlan):
            if is_volatile(plan.condition):
                return None
            tests[:0] = conjuncts(plan.condition)
        elif type(plan) is not b.SortPlan and (type(plan) is not b.DistinctPlan or plan.keys):
            # A join reads its input once and whole, while each run stops at its first match.
            if type(plan) is b.OneRow or has_effects((plan, *tests)):
                return None
            ordered = tests if subquery.kind == "exists" else _behind_guards(subquery, plan, tests)
            return None if ordered is None else (plan, ordered)
        plan = plan.input


def _behind_guards(subquery: b.SubqueryExpr, rows: Any, tests: list[Any]) -> list[Any] | None:
    """Keep what may fail in an IN or ALL from the rows that its correlation excludes.

    A join would compute a hash key, or a condition on the input alone, for all rows.
    """
    outer, own = free_columns(subquery.plan), column_ids(rows)
    guards: list[Any] = []
    found = []
    for test in tests:
        is_guarded = bool(guards) and may_fail(test, own)
        if is_guarded and has_subquery(tuple(guards)):
            return None
        found.append(guarded(test, guards) if is_guarded else test)
        if not outer.isdisjoint(used_columns(test)):
            guards.append(test)
    return found


def _decisive(subquery: b.SubqueryExpr, test: Any, *, negated: bool) -> list[Any]:
    """Return what a row decides an IN or ALL with. For NOT IN and ALL, NULL as answer does, too."""
    if subquery.kind == "any":
        if not negated:
            return conjuncts(test)
        return [b.BooleanTestExpr(test, "false", negated=True, type=test.type)]
    value: Literal["true", "false"] = "false" if negated else "true"
    return [b.BooleanTestExpr(test, value, negated=not negated, type=test.type)]

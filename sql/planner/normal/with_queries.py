"""Inlines WITH queries where PostgreSQL does.

Source: PostgreSQL docs, "Common Table Expression Materialization".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.planner.walk import (
    Contents,
    free_columns,
    free_ctes,
    has_effects,
    rewrite,
    rewrite_sharing,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Set


def may_inline(definition: b.CteDefinition, readers: int) -> bool:
    """Tell whether each reader may compute a WITH query for itself."""
    if definition.step is not None or definition.modifies or definition.materialized:
        return False
    contents = Contents(definition)
    if contents.has_effects:
        return False
    # Copies would add readers to the WITH queries that it reads or has.
    return readers == 1 or (definition.materialized is False and not contents.reads)


def inlined(
    scan: b.CteScan, definition: b.CteDefinition, readers: int, new_column_id: Callable[[], int]
) -> b.ProjectPlan:
    """Return a WITH query in the place of a reader. Each of several gets columns of its own."""
    plan: Any = definition.plan
    if readers > 1:
        ids = {column: new_column_id() for column in sorted(Contents(plan).produced)}

        def renumbered(node: Any) -> Any | None:
            is_own = type(node) in {b.ColumnVar, b.OutputColumn} and node.id in ids
            return replace(node, id=ids[node.id]) if is_own else None

        plan = rewrite(plan, renumbered)
    variables = tuple([b.ColumnVar(c.id, c.type, c.typmod) for c in plan.columns])
    return b.ProjectPlan(plan, variables, scan.columns)


def with_effects_once_a_run(query: Any, new_id: Callable[[], int]) -> Any:
    """Have the parts of a sub-query that name only its outer columns run once in each of its runs.

    In ``(SELECT sum(t.a + (SELECT f(o.a))) FROM t)`` PostgreSQL calls ``f`` once for each row of
    ``o``. So the inner sub-query becomes a WITH query, and that moves to the top of the outer one.
    """
    whole = Contents(query)
    outer = whole.used - whole.produced
    if not (outer and whole.has_effects and whole.has_subquery):
        return query
    made: dict[b.SubqueryExpr, b.SubqueryExpr] = {}

    def change(node: Any) -> Any | None:
        if type(node) is not b.SubqueryExpr:
            return None
        if node not in made:
            named = free_columns(node.plan)
            is_closed = free_ctes(node.plan).isdisjoint(whole.defined)
            if named and named <= outer and is_closed and has_effects(node.plan):
                made[node] = replace(node, plan=_as_with_query(node, new_id))
            else:
                made[node] = rewrite(node, lambda each: None if each is node else change(each))
        return made[node]

    changed = rewrite(query, change)
    return with_effects_at_top(changed, outer) if Contents(changed).defined else query


def _as_with_query(subquery: b.SubqueryExpr, new_id: Callable[[], int]) -> b.WithPlan:
    plan = subquery.plan
    if subquery.kind == "exists":
        plan = b.ProjectPlan(plan.input if type(plan) is b.ProjectPlan else plan, (), ())
    definition = b.CteDefinition(new_id(), "once", plan, plan.columns, materialized=True)
    columns = tuple([replace(each, id=new_id()) for each in plan.columns])
    scan = b.CteScan(definition.cte_id, definition.name, columns)
    variables = tuple([b.ColumnVar(c.id, c.type, c.typmod) for c in columns])
    return b.WithPlan((definition,), b.ProjectPlan(scan, variables, plan.columns))


def with_effects_at_top(statement: Any, outer: Set[int] = frozenset()) -> Any:
    """Move to a query's top each WITH query that has effects and names only ``outer`` columns.

    Such a query is computed once, even if it stands in a sub-query that runs for each row.
    """
    moved: dict[int, b.CteDefinition] = {}
    outside = free_ctes(statement)

    def take(node: Any) -> Any | None:
        if type(node) is not b.WithPlan:
            return None
        kept, is_noticed = [], Contents(node).has_effects
        for written in node.definitions:
            definition = rewrite_sharing(written, take)
            contents = Contents(definition)
            is_closed = contents.reads.keys() - contents.defined <= moved.keys() | outside
            # Those without effects go along, because one with effects may read them.
            if is_noticed and is_closed and contents.used - contents.produced <= outer:
                moved[definition.cte_id] = definition
            else:
                kept.append(definition)
        body = rewrite_sharing(node.body, take)
        return b.WithPlan(tuple(kept), body) if kept else body

    body = rewrite_sharing(statement, take)
    return b.WithPlan(tuple(moved.values()), body) if moved else statement

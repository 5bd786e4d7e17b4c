"""Inlines WITH queries where PostgreSQL does.

Source: PostgreSQL docs, "Common Table Expression Materialization".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.planner.walk import Contents, rewrite, rewrite_sharing

if TYPE_CHECKING:
    from collections.abc import Callable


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


def with_effects_at_top(statement: Any) -> Any:
    """Move to the statement's top each WITH query that has effects and depends on no outer row.

    Such a query is computed once, even if it stands in a sub-query that runs for each row.
    """
    moved: dict[int, b.CteDefinition] = {}

    def take(node: Any) -> Any | None:
        if type(node) is not b.WithPlan:
            return None
        kept, has_effects = [], Contents(node).has_effects
        for written in node.definitions:
            definition = rewrite_sharing(written, take)
            contents = Contents(definition)
            is_closed = contents.reads.keys() - contents.defined <= moved.keys()
            # Those without effects go along, because one with effects may read them.
            if has_effects and is_closed and contents.used <= contents.produced:
                moved[definition.cte_id] = definition
            else:
                kept.append(definition)
        body = rewrite_sharing(node.body, take)
        return b.WithPlan(tuple(kept), body) if kept else body

    body = rewrite_sharing(statement, take)
    return b.WithPlan(tuple(moved.values()), body) if moved else statement

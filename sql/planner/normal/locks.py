"""Lifts the row locks that a query has handed to its views, so that it locks only its own rows.

``SELECT ... FROM v JOIN t ... FOR UPDATE`` is bound as if the view had the locking clause too.
Left there, it would lock rows that the join drops, and no join could look the view's rows up.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sql.binder import bound as b
from sql.planner.normal.pull_up import Leeway
from sql.planner.walk import is_volatile, substitute, with_parts


def with_lifted_locks(plan: b.LockPlan, leeway: Leeway) -> Any:
    """Return a locking query with the locks of the views that it pulls up."""
    select: Any = plan.input.input if type(plan.input) is b.SortPlan else plan.input
    if type(select) is not b.ProjectPlan:
        return plan
    lifted: list[b.RowLock] = []
    pulled: dict[int, Any] = {}

    def lift(node: Any) -> Any:
        match node:
            case b.FilterPlan():
                return with_parts(node, input=lift(node.input))
            case b.JoinPlan():
                left = lift(node.left) if node.kind in {"inner", "left"} else node.left
                right = lift(node.right) if node.kind in {"inner", "right"} else node.right
                return with_parts(node, left=left, right=right)
            case b.LockPlan(input=b.ProjectPlan() as view, is_handed_on=True):
                if not view.is_barrier and not is_volatile(view.expressions):
                    lifted.extend(node.locks)
                    pulled.update(zip([c.id for c in view.columns], view.expressions, strict=True))
                    return view.input
            case _:
                pass
        return node

    source = lift(select.input)
    if not lifted:
        return plan if plan.locks else plan.input
    added = tuple([column for lock in lifted for column in lock.scan.columns])
    rows: Any = substitute(replace(select, input=source), pulled)
    rows = replace(rows, columns=rows.columns + added, expressions=rows.expressions + _vars(added))
    rows = rows if plan.input is select else replace(plan.input, input=rows)
    result = replace(plan, input=rows, locks=(*plan.locks, *lifted))
    if leeway is not Leeway.FIXED:
        return result
    return b.ProjectPlan(result, _vars(plan.columns), plan.columns)


def _vars(columns: tuple[b.OutputColumn, ...]) -> tuple[b.ColumnVar, ...]:
    return tuple([b.ColumnVar(each.id, each.type, each.typmod) for each in columns])

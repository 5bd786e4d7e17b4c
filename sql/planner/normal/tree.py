"""Walks a statement from its leaves up, and applies the rules.

Column ids are unique in a statement. To pull a select list up is therefore to drop its node, and
to put its expressions in the place of its columns in all that the walk comes to later.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.writes.view_target import stands_for_view
from sql.planner.normal.correlation import without_void_correlation
from sql.planner.normal.folding import Folder
from sql.planner.normal.locks import with_lifted_locks
from sql.planner.normal.pull_up import (
    Leeway,
    are_small,
    behind_guards,
    has_handed_locks,
    joined,
    may_pull_up,
    stays_apart,
)
from sql.planner.normal.subqueries import rows_of_exists, with_cast_inside
from sql.planner.normal.with_queries import (
    inlined,
    may_inline,
    with_effects_at_top,
    with_effects_once_a_run,
)
from sql.planner.walk import column_ids, has_effects, rewrite, walk, with_parts

if TYPE_CHECKING:
    from collections.abc import Callable, Set

    from sql.planner.estimates.estimate import ColumnOrigins

_VALUES: Final = frozenset((b.Const, b.ParameterRef))
_LEAVES: Final = _VALUES | {b.TableScan, b.HierarchyScan, b.VirtualScan, b.TargetTable}
_RULED: Final = frozenset(
    (
        *(b.ProjectPlan, b.FilterPlan, b.GuardedPlan, b.JoinPlan, b.AggregatePlan, b.WindowPlan),
        *(b.SortPlan, b.LockPlan, b.WithPlan, b.CteScan, b.UpdatePlan, b.DeletePlan),
    )
)
"""The nodes that have a rule, or tell their inputs their leeway."""


def normalised(
    bound: b.BoundStatement,
    origins: ColumnOrigins,
    new_column_id: Callable[[], int],
    *,
    is_plain: bool = False,
) -> b.BoundStatement:
    """Return a statement in its normal form. What stays the same keeps its identity.

    With ``is_plain`` only those rules apply that decide what PostgreSQL computes and locks.
    """
    normaliser = _Normaliser(origins, new_column_id, is_plain=is_plain)
    plan = normaliser.plan(bound.plan, Leeway.FIXED)
    if normaliser.has_effectful_with:
        plan = with_effects_at_top(plan)
    return bound if plan is bound.plan else replace(bound, plan=plan)


class _Normaliser:
    def __init__(
        self, origins: ColumnOrigins, new_column_id: Callable[[], int], *, is_plain: bool
    ) -> None:
        self._is_plain = is_plain
        self.has_effectful_with = False
        self._origins = origins
        self._new_column_id = new_column_id
        self._folder = Folder(origins)
        self._pulled: dict[int, Any] = {}
        """What stands for the columns of the select lists that have been pulled up."""
        self._inlined: dict[int, tuple[b.CteDefinition, int]] = {}
        """By id: a WITH query that is inlined, and how many readers it has."""
        self._subqueries: dict[b.SubqueryExpr, b.SubqueryExpr] = {}
        """One that stands in several places is still one afterwards, and computed once."""

    def plan(self, plan: Any, leeway: Leeway, beside: Set[int] = frozenset()) -> Any:
        """Return a logical node in normal form.

        If it is part of a LATERAL query that may be merged, ``beside`` has the columns on its left.
        """
        match plan:
            case b.ProjectPlan():
                return self._project(plan, leeway, beside)
            case b.FilterPlan():
                source = self.plan(plan.input, leeway, beside)
                condition = self._condition(plan.condition)
                return with_parts(plan, input=source, condition=condition) if condition else source
            case b.JoinPlan():
                left = self.plan(plan.left, leeway.below(plan.kind in {"right", "full"}), beside)
                stays = plan.lateral and stays_apart(plan.right)
                below = Leeway.FIXED if stays else leeway.below(plan.kind in {"left", "full"})
                right = self.plan(
                    plan.right, below, beside | column_ids(left) if plan.lateral else beside
                )
                condition = plan.condition and self._condition(plan.condition)
                return joined(with_parts(plan, left=left, right=right, condition=condition))
            case b.GuardedPlan():
                policies = [self._condition(each) or each for each in plan.conditions]
                return replace(plan, conditions=tuple(policies))
            case b.SortPlan():
                plan = self._with_input(plan, Leeway.FIXED)
                return plan if self._is_plain else self._folder.sort(plan)
            case b.LockPlan():
                return with_lifted_locks(self._with_input(plan, Leeway.FIXED), leeway)
            case b.WithPlan():
                return self._with(plan, leeway, beside)
            case b.CteScan() if plan.cte_id in self._inlined:
                query = inlined(plan, *self._inlined[plan.cte_id], self._new_column_id)
                return self.plan(query, leeway, beside)
            case b.CteScan():
                return plan
            case b.WindowPlan():
                return self._with_input(plan, leeway)
            case b.UpdatePlan() | b.DeletePlan() if stands_for_view(plan.target.table):
                return self._with_input(plan, Leeway.FIXED)  # Its triggers get the view's rows.
            case b.AggregatePlan() | b.UpdatePlan() | b.DeletePlan():
                return self._kept(self._with_input(plan, Leeway.FREE))
            case _:
                return rewrite(plan, self._part)

    def _with_input(self, plan: Any, leeway: Leeway) -> Any:
        """Normalise a node's input, which has that leeway, and then its other parts."""
        old, new = plan.input, self.plan(plan.input, leeway)

        def part(node: Any) -> Any | None:
            return None if node is plan else new if node is old else self._part(node)

        return rewrite(plan, part)

    def _part(self, node: Any) -> Any | None:
        """Answer ``rewrite`` for an expression, or for an input whose columns are fixed."""
        kind = type(node)
        if kind is b.ColumnVar:
            return self._pulled.get(node.id, node)
        if kind in _LEAVES or (kind is b.ArrayExpr and set(map(type, node.elements)) <= _VALUES):
            return node
        if kind is b.SubqueryExpr:
            if node not in self._subqueries:
                self._subqueries[node] = self._subquery(node)
            return self._subqueries[node]
        return self.plan(node, Leeway.FIXED) if kind in _RULED else None

    def _condition(self, condition: Any) -> Any | None:
        condition = rewrite(condition, self._part)
        return condition if self._is_plain else self._folder.condition(condition)

    def _subquery(self, subquery: b.SubqueryExpr) -> b.SubqueryExpr:
        if subquery.kind == "exists":
            rows = rows_of_exists(subquery.plan, self._origins)
            result = with_parts(subquery, plan=self.plan(rows, Leeway.FREE))
        else:
            result = rewrite(subquery, lambda node: None if node is subquery else self._part(node))
        if has_effects(result):
            query = without_void_correlation(result.plan, self._origins)
            result = with_parts(result, plan=with_effects_once_a_run(query, self._new_column_id))
        return result if self._is_plain else with_cast_inside(result, self._new_column_id)

    def _project(self, plan: b.ProjectPlan, leeway: Leeway, beside: Set[int]) -> Any:
        is_pulled = (not self._is_plain or has_handed_locks(plan)) and may_pull_up(plan, leeway)
        below = (leeway, beside) if is_pulled else (Leeway.FREE, frozenset[int]())
        source = self.plan(plan.input, *below)
        expressions = rewrite(plan.expressions, self._part)
        if is_pulled and are_small(expressions):
            made = behind_guards(expressions, source, beside) if beside else expressions
            if made is not None:
                self._pulled.update(zip([c.id for c in plan.columns], made, strict=True))
                return source
        return self._kept(with_parts(plan, input=source, expressions=expressions))

    def _kept(self, plan: Any) -> Any:
        """Note that a node stays. It may give a column of its input under that one's id."""
        for column in plan.columns if self._pulled else ():
            self._pulled.pop(column.id, None)
        return plan

    def _with(self, plan: b.WithPlan, leeway: Leeway, beside: Set[int]) -> Any:
        # A sub-query may stand in several places, and still reads once.
        readers = Counter(each.cte_id for each in set(walk(plan)) if type(each) is b.CteScan)
        kept = []
        for written in plan.definitions:
            count = readers[written.cte_id]
            is_in_place = count == 1 and may_inline(written, count)
            definition = written if is_in_place else rewrite(written, self._part)
            if is_in_place or may_inline(definition, count):
                self._inlined[definition.cte_id] = definition, count
            elif count or definition.modifies:
                kept.append(without_void_correlation(definition, self._origins))
                self.has_effectful_with |= not definition.modifies and has_effects(definition)
        body = self.plan(plan.body, leeway, beside)
        return b.WithPlan(tuple(kept), body) if kept else body

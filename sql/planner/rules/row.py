"""Planning nodes with one input that pass rows on.

Filters, projections, DISTINCT, sorts and limits.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.catalog.metrics import METRICS
from sql.executor.scan import (
    ProjectSetNode,
    StagedNode,
)
from sql.executor.set_operations import (
    DistinctNode,
    UniqueNode,
)
from sql.executor.sort import LimitNode
from sql.planner.analysis.collated import plain_column
from sql.planner.analysis.column_use import note_members
from sql.planner.analysis.draws import drawn_sequences
from sql.planner.analysis.effects import one_row_at_a_time
from sql.planner.analysis.whole_groups import keeps_groups_whole
from sql.planner.compiler.loops import key_rows_function
from sql.planner.estimates import estimate as est
from sql.planner.index_selection.nearest import plan_nearest
from sql.planner.index_selection.rules_search import plan_sorted_input
from sql.planner.joins.semijoin import carried_equalities
from sql.planner.limits import (
    MANY_ROWS,
    cost_of_share,
    in_index_order,
    limit_and_offset,
    push_bound,
)
from sql.planner.plan import (
    NOTHING,
    NodeSource,
    Planner,
    Want,
    code,
    renamed_order,
    run_share,
)
from sql.planner.rules.scan import function_call
from sql.planner.walk import (
    Contents,
    conjuncts,
    has_correlated_subquery,
    has_subquery,
    is_volatile,
    returns_set,
    shows_join,
    substitute,
    used_columns,
    walk,
)
from sql.types.catalog import ANY as _ANY_TYPE
from sql.types.catalog import TID

_COSTLY: Final = frozenset(("ts_headline", "to_tsvector"))
"""Each call parses a document."""
_COST_MAX: Final = 10
"""A function with a higher COST is costly too."""

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.executor.node import OrderKey, PlanNode


def plan_project_set(
    self: Planner, plan: b.ProjectSet, conditions: list[Any], needed: set[int], _want: Want
) -> PlanNode:
    """Plan set-returning functions of a select list."""
    below = needed | used_columns(tuple(e for _, e in plan.sets)) | used_columns(tuple(conditions))
    own = {c.id for c in plan.input.columns}
    pushed = [
        c for c in conditions if used_columns(c) and used_columns(c) <= own and not is_volatile(c)
    ]
    child = self.plan(plan.input, pushed, below & own, NOTHING)
    calls = [
        function_call(self, one_row_at_a_time(expression), child.layout, 1, composite=False)
        for _, expression in plan.sets
    ]
    node = ProjectSetNode((*child.layout, *(c.id for c, _ in plan.sets)), child, calls)
    if self.calls.goes_row_by_row(plan.sets):
        node.batch_rows = 1
    node.rows, node.total_cost = child.rows * 10, child.total_cost + child.rows * 10 * est.CPU_TUPLE
    return self.finish(node, [c for c in conditions if c not in pushed])


def plan_filter(
    self: Planner, plan: b.FilterPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Hand conditions to the input; volatile ones stay above, unless a join places them."""
    own = conjuncts(plan.condition)
    own += carried_equalities(self, own, plan.input)
    volatile = [c for c in conditions if is_volatile(c)]
    if not volatile or shows_join(plan):
        return self.plan(plan.input, own + conditions, needed, want)
    stable = [c for c in conditions if c not in volatile]
    below = needed | used_columns(tuple(volatile))
    return self.finish(self.plan(plan.input, own + stable, below, want), volatile)


def _has_tid(condition: b.BoundExpr) -> bool:
    """Tell whether a condition may check a ``ctid``: its error would tell of a hidden row."""
    return any(getattr(node, "type", None) is TID for node in walk(condition))


def plan_project(
    self: Planner, plan: b.ProjectPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a projection: needed columns only, conditions rewritten for its input."""
    mapping = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
    opaque = {
        column
        for column, e in mapping.items()
        if is_volatile(e) or has_subquery(e) or returns_set(e)
    }
    pushed, kept = [], []
    for condition in conditions:
        may_leak = plan.is_barrier and (
            not is_leakproof(condition) or _has_tid(substitute(condition, mapping))
        )
        stays = is_volatile(condition) and not shows_join(plan)
        if may_leak or stays or used_columns(condition) & opaque:
            kept.append(condition)
        else:
            pushed.append(substitute(condition, mapping))
    wanted = needed | used_columns(tuple(kept))
    columns = [c.id for c in plan.columns if c.id in wanted or is_volatile(mapping[c.id])]
    expressions = [mapping[c] for c in columns]
    order: list[OrderKey] = []
    for column, descending, nulls_first in want.order:
        plain = plain_column(column)
        expression = mapping.get(plain)
        if expression is None and plain in self.ordered:
            expression = substitute(self.ordered[plain], mapping)
        if expression is None or plain in opaque or not used_columns(expression):
            break
        order.append((self.order_column(expression) + column - plain, descending, nulls_first))
    below = want.in_order(order, len(want.order))
    child = self.plan(plan.input, pushed, used_columns(tuple(expressions)), below)
    note_members(plan, child)
    ids = [e.id if isinstance(e, b.ColumnVar) else -1 for e in expressions]
    if (
        tuple(ids) == child.layout
        and len(set(columns)) == len(columns)
        and len(set(ids)) == len(ids)
    ):
        node = _rename(self, child, columns)
    else:
        node = self.project(child, columns, expressions, want)
    for column, expression in zip(columns, expressions, strict=True):
        self.name_column(column, expression)
    return self.finish(node, kept, NodeSource(plan, conditions, needed, want))


def _rename(self: Planner, node: PlanNode, columns: list[int]) -> PlanNode:
    """Give a node's columns new ids without touching rows.

    By a projection that is never compiled.
    """
    stage = self.stages.get(id(node))
    if isinstance(node, StagedNode) and (stage is None or stage.expressions is None):
        return self.project(node, columns, [b.ColumnVar(c, _ANY_TYPE) for c in node.layout])
    passed = dict(zip(node.layout, columns, strict=True))
    result = node
    result.layout = tuple(columns)
    result.order = tuple(renamed_order(self.varying_order(node), passed))
    self.constants[id(node)] = frozenset(
        passed[c] for c in self.constants.get(id(node), frozenset()) if c in passed
    )
    self.non_null[id(node)] = frozenset(
        passed[c] for c in self.non_null.get(id(node), frozenset()) if c in passed
    )
    return result


def plan_distinct(
    self: Planner, plan: b.DistinctPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan DISTINCT and DISTINCT ON."""
    if plan.keys is None:
        compared = [(column.id, column.type) for column in plan.columns]
        pushed = [c for c in conditions if keeps_groups_whole(c, compared)]
        wanted = replace(_of_groups(self, plan, pushed, want), any_order=True)
        child = self.plan(plan.input, pushed, {c.id for c in plan.columns}, wanted)
        child = self.pick(child, [c.id for c in plan.columns])
        node: PlanNode = DistinctNode(child, self.hashed_rows(plan.columns, child))
        self.inherit(node, child)
        node.details.append(
            ("Group Key", [b.ColumnVar(c.id, c.type, name=c.name) for c in plan.columns])
        )
        return self.finish(node, [c for c in conditions if c not in pushed])
    if plan.has_order_by and type(plan.input) is b.SortPlan:
        late = _with_some_last(plan.input, _lateness(self, plan.input, want))
        if late is not None:
            late = replace(late, input=replace(plan, input=late.input))
            return self.plan(late, conditions, needed, want)
    below = needed | used_columns(plan.keys) | used_columns(tuple(conditions))
    compared = [(key.id, key.type) for key in plan.keys if type(key) is b.ColumnVar]
    others = {column.id for column in plan.columns} - {column for column, _ in compared}
    pushed = [
        c
        for c in conditions
        if others.isdisjoint(used_columns(c)) and keeps_groups_whole(c, compared)
    ]
    child = self.plan(plan.input, pushed, below, replace(want, any_order=False))
    keys = key_rows_function(plan.keys, child.layout, self.plan_subquery, hashed=True)
    node = UniqueNode(child, code(keys))
    self.inherit(node, child)
    return self.finish(node, [c for c in conditions if c not in pushed])


def _of_groups(planner: Planner, plan: b.DistinctPlan, conditions: list[Any], want: Want) -> Want:
    """Return the want of a DISTINCT's input, which has each value as often as an index tells."""
    if not want.first_rows or len(want.order) != 1 or len(plan.columns) != 1:
        return want
    found = in_index_order(planner, plan.input, conditions, want.order[0])
    return (
        want
        if found is None
        else want.before(1 / (run_share(planner, want.order, found.rows) * found.rows))
    )


def plan_sort(
    self: Planner, plan: b.SortPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan ORDER BY, asking the input for the order first."""
    late = _with_sets_last(plan) or _with_some_last(plan, _lateness(self, plan, want))
    if late is not None:
        return self.plan(late, conditions, needed, want)
    below = needed | used_columns(plan.keys)
    if METRICS and want.first_rows and (near := plan_nearest(self, plan, conditions, below)):
        return near
    wanted = Want(rows=want.rows).in_order(self.leading_keys(plan.keys), len(plan.keys))
    child, is_sorted = plan_sorted_input(self, plan, conditions, below, wanted)
    if is_sorted:
        self.mark_ordered(child)
        return child
    return self.sort(child, plan.keys, want)


def _lateness(planner: Planner, plan: b.SortPlan, want: Want) -> Callable[[Any], bool]:
    """Return what tells the parts of a select list that are computed after its sort."""
    calls = planner.calls
    is_late = _is_noticed_or_costly if want.first_rows or calls.open_limits else is_volatile
    if calls.keeps_values(plan.input) or not is_volatile(plan.input):
        return is_late
    # What may read a setting keeps its place beside the calls that may change the setting.
    return lambda node: is_late(node) or not calls.keeps_values(node)


def _with_sets_last(plan: b.SortPlan) -> b.ProjectPlan | None:
    """Sort before the select list's functions make many rows of each, if no key is one of theirs.

    So a limit has few of them made.
    """
    project = plan.input
    if not isinstance(project, b.ProjectPlan) or not isinstance(project.input, b.ProjectSet):
        return None
    sets = project.input
    mapping = {c.id: e for c, e in zip(project.columns, project.expressions, strict=True)}
    keys = tuple(replace(k, expression=substitute(k.expression, mapping)) for k in plan.keys)
    if used_columns(keys) & {column.id for column, _ in sets.sets} or is_volatile(keys):
        return None
    below = replace(plan, input=sets.input, keys=keys)
    return replace(project, input=replace(sets, input=below))


def _is_noticed_or_costly(node: Any) -> bool:
    """Tell whether an expression is to be computed only for the rows that a limit lets through."""
    if type(node) is b.ColumnVar:
        return False
    contents = Contents(node)
    return (
        contents.has_effects
        or (contents.has_subquery and has_correlated_subquery(node))
        or any(f.name in _COSTLY or f.cost > _COST_MAX for f in contents.functions.values())
    )


def _with_some_last(plan: b.SortPlan, is_late: Callable[[Any], bool]) -> b.ProjectPlan | None:
    """Compute parts of a select list after the sort, None if there is nothing.

    So ``nextval`` counts in the order of the result. As in PostgreSQL, neither it nor a sub-query
    or a costly function is computed for rows beyond the limit.
    """
    project = plan.input
    if not isinstance(project, b.ProjectPlan) or not is_late(project.expressions):
        return None
    sorted_by = used_columns(plan.keys)
    pairs = list(zip(project.columns, project.expressions, strict=True))
    late = {c.id: e for c, e in pairs if c.id not in sorted_by and is_late(e)}
    if not late:
        return None
    early = [(c, e) for c, e in pairs if c.id not in late]
    used = used_columns(tuple(late.values())) - {c.id for c, _ in early}
    early += [
        (c, b.ColumnVar(c.id, c.type, c.typmod)) for c in project.input.columns if c.id in used
    ]
    below = b.ProjectPlan(project.input, tuple(e for _, e in early), tuple(c for c, _ in early))
    expressions = tuple(
        late.get(c.id, b.ColumnVar(c.id, c.type, c.typmod)) for c in project.columns
    )
    return b.ProjectPlan(replace(plan, input=below), expressions, project.columns)


def _with_draws_last(plan: b.LimitPlan) -> b.ProjectPlan | None:
    """Call ``nextval`` above a limit: below it, nobody knows how many rows will draw.

    The rows that an OFFSET skips draw too, so such a limit stays as it is.
    """
    if plan.offset is not None or plan.ties:
        return None
    return _lifted(plan.input, lambda below: replace(plan, input=below))


def _lifted(source: Any, limited: Callable[[Any], Any]) -> b.ProjectPlan | None:
    if isinstance(source, b.SortPlan):
        source = _with_some_last(source, is_volatile)
    if not isinstance(source, b.ProjectPlan):
        return None
    if drawn_sequences(source.expressions):
        return replace(source, input=limited(source.input))
    # Such a list only hides the columns that were sorted by.
    is_plain = all(isinstance(each, b.ColumnVar) for each in source.expressions)
    below = _lifted(source.input, limited) if is_plain else None
    return None if below is None else replace(source, input=below)


def plan_limit(
    self: Planner, plan: b.LimitPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan LIMIT and tell the nodes below how many rows suffice."""
    below = needed | used_columns(tuple(conditions)) | used_columns(plan.ties)
    if (late := _with_draws_last(plan)) is not None:
        return self.finish(self.plan(late, [], below, want), conditions)
    limit, offset = limit_and_offset(self, plan)
    wanted = Want(rows=max(1.0, limit + offset)) if limit < MANY_ROWS else Want(want.order)
    self.calls.open_limits += 1
    child = self.plan(plan.input, [], below, wanted)
    self.calls.open_limits -= 1
    ties = None
    if plan.ties:
        expressions = [item.expression for item in plan.ties]
        ties = code(key_rows_function(expressions, child.layout, self.plan_subquery, hashed=True))
    node = LimitNode(child, self.value(plan.limit), self.value(plan.offset), ties)
    self.inherit(node, child)
    node.rows = min(child.rows, limit)
    if child.rows > 0:
        node.total_cost = cost_of_share(child, min(1.0, (limit + offset) / child.rows))
        node.startup_cost = min(node.startup_cost, node.total_cost)
    # The node that is given the bounds computes them again.
    if plan.limit is not None and ties is None and not is_volatile((plan.limit, plan.offset)):
        push_bound(self, node.bounds.needed, child)
    return self.finish(node, conditions)

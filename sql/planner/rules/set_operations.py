"""Planning UNION, INTERSECT, EXCEPT, WITH queries and row locks."""

from __future__ import annotations

from dataclasses import replace
from itertools import takewhile
from typing import TYPE_CHECKING, Any, cast

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.executor.cte import (
    CteDefinitionPlan,
    CteScanNode,
    RecursiveUnionNode,
    WithNode,
    WorkTableNode,
)
from sql.executor.merge_append import MergeAppendNode, RowMerger
from sql.executor.set_operations import (
    AppendNode,
    DistinctNode,
    SetOperationNode,
)
from sql.executor.sort import LockRowsNode, LockTarget
from sql.executor.wrappers import ForeignLock
from sql.planner.analysis.effects import may_run_ahead, with_readers_marked
from sql.planner.analysis.fallible import may_fail
from sql.planner.analysis.whole_groups import keeps_groups_whole
from sql.planner.compiler.codegen import (
    condition_function,
    positions,
    row_function,
)
from sql.planner.estimates import estimate as est
from sql.planner.foreign import note_lock
from sql.planner.guards import guards_of
from sql.planner.joins.lookup import finish_scan
from sql.planner.plan import (
    NOTHING,
    Planner,
    Want,
    code,
    sort_specs,
)
from sql.planner.walk import (
    Contents,
    all_of,
    conjuncts,
    free_columns,
    has_correlated_subquery,
    has_effects,
    has_subquery,
    is_volatile,
    set_arms,
    substitute,
    used_columns,
    walk,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.joins.join import LoopCode
    from sql.executor.node import PlanNode


def plan_set_operation(
    self: Planner, plan: b.SetOperationPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan UNION, INTERSECT and EXCEPT; of UNION ALL only the columns that are needed."""
    appends = plan.operator == "union" and plan.all
    compared = [] if appends else [(column.id, column.type) for column in plan.columns]
    pushed = [c for c in conditions if keeps_groups_whole(c, compared)]
    if plan.operator != "union" and any(getattr(n, "operator", "") == "except" for n in walk(plan)):
        pushed = list(filter(is_leakproof, pushed))  # Others could fail on the removed rows.
    wanted = list(range(len(plan.columns)))
    if appends:
        used = needed | used_columns(tuple(c for c in conditions if c not in pushed))
        wanted = [at for at in wanted if plan.columns[at].id in used]
    layout = [plan.columns[at].id for at in wanted]
    keys = list(takewhile(lambda key: key[0] in layout, want.order))
    want = want.in_order(keys, len(want.order))
    want = (
        replace(want, any_order=False) if plan.operator == "union" and want.ends_early else NOTHING
    )
    sides, wants = [], []
    self.open_appends += appends
    for side in set_arms(plan):
        mapping: dict[int, Any] = {
            c.id: b.ColumnVar(s.id, s.type, s.typmod)
            for c, s in zip(plan.columns, side.columns, strict=True)
        }
        ids = [side.columns[at].id for at in wanted]
        wants.append(replace(want, order=tuple((mapping[c].id, d, n) for c, d, n in want.order)))
        node = self.plan(side, [substitute(c, mapping) for c in pushed], set(ids), wants[-1])
        sides.append(self.pick(node, ids))
    self.open_appends -= appends
    left, right = sides[0], sides[-1]
    cost = sum(side.total_cost for side in sides)
    result: PlanNode
    if plan.operator == "union":
        if any(self.presorted(side, own.order) for side, own in zip(sides, wants, strict=True)):
            result = _merged(self, plan, layout, sides, wants, pushed)
            cost = sum(side.total_cost for side in result.children)
        else:
            result = AppendNode(layout, _flat_append(sides))
            result.startup_cost = left.startup_cost
        result.rows = sum(side.rows for side in sides)
        result.total_cost = cost
        for column, below in zip(layout, left.layout, strict=True):
            self.names[column] = self.names.get(below, "")
            self.copied_from[column] = self.copied_from.get(below, below)
        if not plan.all:
            appended = result
            result = DistinctNode(result, self.hashed_rows(plan.columns, result))
            result.rows, result.startup_cost = appended.rows, appended.startup_cost
            result.details.append(("Group Key", [b.ColumnVar(c.id, c.type) for c in plan.columns]))
    else:
        result = SetOperationNode(
            layout,
            left,
            right,
            plan.operator,
            self.hashed_rows(plan.left.columns, left),
            self.hashed_rows(plan.right.columns, right),
            keep_all=plan.all,
        )
        result.rows, result.startup_cost = left.rows, right.total_cost
    self.nodes.append(result)
    result.total_cost = cost + result.rows * est.CPU_TUPLE
    result.width = max(side.width for side in sides)
    return self.finish(result, [c for c in conditions if c not in pushed])


def _merged(
    planner: Planner,
    plan: b.SetOperationPlan,
    layout: list[int],
    sides: list[PlanNode],
    wants: list[Want],
    conditions: list[Any],
) -> MergeAppendNode:
    """Merge a union's arms in the wanted order; those that lack it are sorted."""
    types = {column.id: column.type for column in plan.columns}
    keys = tuple(sides[0].layout.index(key[0]) for key in wants[0].order)

    def items(columns: Sequence[int]) -> list[b.SortItem]:
        return [
            b.SortItem(b.ColumnVar(columns[at], types[layout[at]]), descending, nulls_first)
            for at, (_, descending, nulls_first) in zip(keys, wants[0].order, strict=True)
        ]

    pairs = zip(sides, wants, strict=True)
    node = MergeAppendNode(layout, [planner.sort(s, items(s.layout), own) for s, own in pairs])
    node.merger = RowMerger(keys, sort_specs(items(layout)))
    node.order = planner.order_keys(items(layout))
    node.startup_cost = sum(side.startup_cost for side in node.children)
    node.details.append(("Sort Key", items(layout)))
    # These keep state in the slots, which an arm loses when it goes on outside its lane.
    whole = plan, *conditions
    has_slots = has_subquery(whole) or any(type(each) is b.WithPlan for each in walk(plan))
    node.has_lanes = may_run_ahead(whole) and not has_slots
    return node


def _flat_append(sides: list[PlanNode]) -> list[PlanNode]:
    """Chains of UNION ALL are one Append."""
    out: list[PlanNode] = []
    for side in sides:
        if type(side) is AppendNode:
            out += side.children
        else:
            out.append(side)
    return out


def plan_with(
    self: Planner, plan: b.WithPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan the WITH queries that have not been inlined."""
    if plan not in self.marked:
        self.marked[plan] = with_readers_marked(plan)
    plan, definitions = self.marked[plan], []
    for definition in plan.definitions:
        readers = plan.body, *(each for each in plan.definitions if each is not definition)
        with self.calls.read_in_part(definition, () if definition.modifies else readers):
            definitions.append(_define(self, definition))
    body = self.plan(plan.body, conditions, needed, want)
    node = WithNode(body, definitions)
    self.inherit(node, body)
    return node


def _define(self: Planner, definition: b.CteDefinition) -> CteDefinitionPlan:
    node = self.plan_root(definition.plan)
    rows = node.rows
    if definition.step is not None:
        self.work_tables.add(definition.cte_id)
        self.cte_rows[definition.cte_id] = rows * 10
        step = self.plan_root(definition.step)
        self.work_tables.discard(definition.cte_id)
        keys = None
        if not definition.union_all:
            keys = self.hashed_rows(definition.plan.columns, node)
        first = node
        node = RecursiveUnionNode(first.layout, first, step, definition.cte_id, keys)
        node.rows = rows * 10
        node.total_cost = first.total_cost + step.total_cost * 10
        rows = node.rows
    self.cte_rows[definition.cte_id] = rows
    return CteDefinitionPlan(
        definition.cte_id, definition.name, node, definition.modifies, has_effects(definition)
    )


def plan_cte_scan(
    self: Planner, plan: b.CteScan, conditions: list[Any], needed: set[int], _want: Want
) -> PlanNode:
    """Plan a reference to a CTE."""
    if plan.cte_id in self.stand_ins:
        return self.stand_ins[plan.cte_id](conditions, needed)
    kind = WorkTableNode if plan.cte_id in self.work_tables else CteScanNode
    node = kind([c.id for c in plan.columns], plan.cte_id, plan.name, plan.alias)
    node.rows = self.cte_rows.get(plan.cte_id, 100.0)
    node.total_cost = node.rows * est.CPU_TUPLE
    for column in plan.columns:
        self.names[column.id] = f"{plan.alias or plan.name}.{column.name}"
    if plan.varies or plan.has_effects:
        return self.finish(node, conditions)
    return finish_scan(self, node, conditions)


def plan_lock(
    self: Planner, plan: b.LockPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a locking clause."""
    below = _below_projection(plan)
    if below is not None:
        if any(lock.wait == "skip" for lock in plan.locks):
            self.passed_over[cast("b.LockPlan", below.input)] = _noticed(
                below, needed | used_columns((*conditions,))
            )
        return self.plan(below, conditions, needed, want)
    columns = {c.id for lock in plan.locks for c in lock.scan.columns}
    for lock in plan.locks:
        self.locked.update(dict.fromkeys([c.id for c in lock.scan.columns], lock.strength))
        note_lock(self, lock.scan, ForeignLock(lock.strength, lock.wait))
    if plan.locks and not any(_is_stored(lock.scan) for lock in plan.locks):
        return self.plan(plan.input, conditions, needed, want)
    # Those from above, too: of a sub-query they are tested below, on rows that may change.
    below_lock, outer_joins = _recheck_conditions(plan)
    checks = guards_of(plan.input, columns) + below_lock + conditions
    wanted = needed | columns | used_columns((*checks, *(on for on, _ in outer_joins)))
    produced = {c.id for c in plan.columns}
    # A row that was waited for may have other values, so a query above has to sort for itself.
    want = NOTHING if want.order or want.whole_runs else want
    child = self.plan(plan.input, conditions, wanted & produced | needed, want)
    at = {column: number for number, column in enumerate(child.layout)}
    targets = [_lock_target(lock, at) for lock in plan.locks if _is_stored(lock.scan)]
    # Columns of outer queries are available too, and sub-queries make their own.
    absent = Contents(plan.input).produced - at.keys()
    checks = [c for c in checks if absent.isdisjoint(free_columns(c)) and not _is_drawn_once(c)]

    def compiled(condition: Any) -> LoopCode:
        row = positions(child.layout, "row")
        return code(condition_function(condition, row, self.plan_subquery))

    recheck = compiled(all_of(checks)) if checks else None
    matches = [
        (compiled(on), frozenset(at[c.id] for c in nullable.columns if c.id in at))
        for on, nullable in outer_joins
        if absent.isdisjoint(free_columns(on))
    ]
    node = LockRowsNode(child, targets, recheck, matches)
    if noticed := self.passed_over.get(plan):
        row = positions(child.layout, "row")
        node.select_list = code(row_function(noticed, row, self.plan_subquery))
    node.limit_count = self.calls.open_limits
    self.inherit(node, child)
    node.order = ()
    return node


def _noticed(select: b.ProjectPlan, needed: set[int]) -> list[Any]:
    """Return the parts of a select list that are computed, and may have an effect or fail."""
    return [
        each
        for column, each in zip(select.columns, select.expressions, strict=True)
        if is_volatile(each) or (column.id in needed and (has_subquery(each) or may_fail(each)))
    ]


def _is_drawn_once(condition: Any) -> bool:
    """Tell whether a condition has a volatile sub-query that runs once, and may not run again."""
    return (
        has_subquery(condition)
        and is_volatile(condition)
        and not has_correlated_subquery(condition)
    )


def _is_stored(scan: b.Scan) -> bool:
    """Tell whether rows may have to be locked here: a foreign table's are when they are read."""
    return type(scan) is b.HierarchyScan or not scan.has_foreign_rows


def _lock_target(lock: b.RowLock, at: dict[int, int]) -> LockTarget:
    scan = lock.scan
    target = LockTarget(scan.table, [at[c.id] for c in scan.columns], lock.strength, lock.wait)
    if type(scan) is b.HierarchyScan:
        target.members = scan.hierarchy.tables
    return target


def _below_projection(plan: b.LockPlan) -> b.ProjectPlan | None:
    """Lock before the select list is computed: a row that changed must show its newest version.

    Volatile expressions stay below the lock if rows are sorted by them, or if they use no column.
    """
    source: b.LogicalPlan = plan.input
    keys: tuple[b.SortItem, ...] = ()
    if isinstance(source, b.SortPlan):
        keys = source.keys
        source = source.input
    if not isinstance(source, b.ProjectPlan):
        return None
    inner, sorted_by = source.input, used_columns(keys)
    mapping = {c.id: e for c, e in zip(source.columns, source.expressions, strict=True)}
    early = [
        c
        for c in source.columns
        if is_volatile(mapping[c.id]) and (c.id in sorted_by or not free_columns(mapping[c.id]))
    ]
    if early:
        if [c.id for c in source.columns] == [c.id for c in (*inner.columns, *early)]:
            return None  # It was divided already.
        kept = [b.ColumnVar(c.id, c.type, c.typmod) for c in inner.columns]
        computed = [mapping[c.id] for c in early]
        inner = b.ProjectPlan(inner, (*kept, *computed), (*inner.columns, *early))
        mapping |= {c.id: b.ColumnVar(c.id, c.type, c.typmod) for c in early}
    if keys:
        inner = b.SortPlan(inner, substitute(keys, mapping))
    expressions = tuple(mapping[c.id] for c in source.columns)
    return b.ProjectPlan(replace(plan, input=inner), expressions, source.columns)


def _recheck_conditions(plan: b.LockPlan) -> tuple[list[Any], list[tuple[Any, b.LogicalPlan]]]:
    """Collect the WHERE and inner join conditions below a locking clause.

    Also the condition and the nullable side of each outer join, the innermost first.
    """
    found: list[Any] = []
    outer_joins: list[tuple[Any, b.LogicalPlan]] = []
    below: list[Any] = [plan.input]
    while below:
        item = below.pop()
        if isinstance(item, b.FilterPlan):
            found[:0] = conjuncts(item.condition)
            below.append(item.input)
        elif type(item) in {b.SortPlan, b.LimitPlan, b.ProjectPlan}:
            below.append(item.input)
        elif isinstance(item, b.JoinPlan) and item.kind == "inner":
            found[:0] = conjuncts(item.condition)
            below += (item.left, item.right)
        elif isinstance(item, b.JoinPlan) and item.kind != "full":
            kept, nullable = (item.left, item.right)[:: 1 if item.kind == "left" else -1]
            if item.condition is not None:
                outer_joins.insert(0, (item.condition, nullable))
            below.append(kept)
    return found, outer_joins

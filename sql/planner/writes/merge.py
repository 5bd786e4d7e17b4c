"""MERGE planned: one join, and a node for each WHEN that writes."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.writes.view_target import stands_for_view
from sql.executor.writes.instead import InsteadNode
from sql.executor.writes.merge import MergeAction, MergeJoin, MergeNode
from sql.executor.writes.modify import InsertNode, ModifyNode
from sql.executor.writes.routed_insert import RoutedInsertNode
from sql.executor.writes.triggers import NO_COLUMNS
from sql.planner.analysis.draws import drawn_sequences
from sql.planner.compiler.codegen import batch_function, condition_function, positions, row_function
from sql.planner.guards import policy_function
from sql.planner.plan import NOTHING, Planner, Want, code
from sql.planner.walk import column_ids, used_columns
from sql.planner.writes.modify import (
    TargetCodes,
    change_node,
    hierarchy_node,
    instead_node,
    may_lock_early,
    origin_ids,
    runs_programs,
    scanned_ids,
    view_check_function,
)

if TYPE_CHECKING:
    from sql.executor.joins.join import LoopCode
    from sql.executor.node import PlanNode
    from sql.planner.partitions.written_members import TreeMemberCodes


def plan_merge(
    planner: Planner, plan: b.MergePlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan MERGE."""
    del needed, want
    used = scanned_ids(plan.scan) | used_columns((plan.condition, *plan.returning))
    used |= {each.id for each in (plan.source_presence, plan.target_presence) if each is not None}
    for clause in plan.clauses:
        used |= used_columns(clause.condition) | _used_by(clause.change)
    child = planner.sealed(planner.plan(plan.input, [], used & column_ids(plan.input), NOTHING))
    codes = TargetCodes(planner.catalog)
    changes = {type(clause.change) for clause in plan.clauses}
    verbs = ["update"] * (b.UpdatePlan in changes) + ["delete"] * (b.DeletePlan in changes)
    members = None if plan.target.origin is None else codes.members(plan.target, *verbs)
    actions = tuple(_action(planner, clause, codes, child, members) for clause in plan.clauses)
    node = MergeNode(
        [column.id for column in plan.columns],
        child,
        codes.of(plan.target),
        _returning(planner, plan, child),
        join=_join(planner, plan, child),
        actions=actions,
    )
    node.runs_programs = runs_programs(planner, plan, plan.target)
    has_rows = not stands_for_view(plan.target.table)
    node.may_lock_early = has_rows and may_lock_early(planner, plan, node)
    _share_operations(node, [action.node for action in actions if action.node is not None])
    node.alias = plan.scan.alias
    node.kept = codes
    planner.nodes += (node, child)
    node.total_cost, node.startup_cost = child.total_cost, child.startup_cost
    node.width = child.width
    if plan.columns:
        node.rows = child.rows
    if members is not None and isinstance(plan.scan, b.HierarchyScan):
        whole = hierarchy_node(planner, node, plan.scan, members)
        whole.runs_programs, whole.may_lock_early = node.runs_programs, node.may_lock_early
        return planner.finish(whole, conditions)
    return planner.finish(node, conditions)


def _join(planner: Planner, plan: b.MergePlan, child: PlanNode) -> MergeJoin:
    place = child.layout.index
    return MergeJoin(
        _test(planner, plan.condition, child),
        None if plan.visibility is None else _test(planner, plan.visibility, child),
        None if plan.source_presence is None else place(plan.source_presence.id),
        place(plan.target_presence.id),
        tuple(place(c.id) for c in plan.scan.columns[: len(plan.target.row_columns)]),
    )


def _returning(planner: Planner, plan: b.MergePlan, child: PlanNode) -> LoopCode | None:
    if not plan.columns:
        return None
    written = [column.id for column in plan.target.row_columns]
    layout = [*written, *child.layout, *origin_ids(plan.target), plan.action.id]
    compiled = batch_function([], plan.returning, layout, planner.plan_subquery)
    return planner.ahead(compiled, layout, plan.returning)


def _share_operations(merge: MergeNode, nodes: list[ModifyNode]) -> None:
    """Tell all nodes what the statement does: UPDATE OF goes by the columns of every WHEN."""
    assigned = NO_COLUMNS.union(*(node.operations.get("UPDATE", ()) for node in nodes))
    verbs = {node.verb.upper() for node in nodes}
    operations: dict[str, frozenset[int]] = {
        verb: assigned for verb in ("INSERT", "UPDATE", "DELETE") if verb in verbs
    }
    for node in (merge, *nodes):
        node.target = replace(node.target, participle="updated or deleted")
        node.runs_programs, node.returning = merge.runs_programs, merge.returning
        node.set_operations(operations)


def _used_by(change: Any) -> set[int]:
    if isinstance(change, b.UpdatePlan):
        return used_columns(tuple(value for _, value in change.assignments))
    if isinstance(change, b.InsertPlan):
        return used_columns(tuple(v for v in change.values if v is not None))
    return set()


def _test(planner: Planner, condition: Any, child: PlanNode) -> LoopCode:
    columns = positions(child.layout, "row")
    return code(condition_function(condition, columns, planner.plan_subquery))


def _action(
    planner: Planner,
    clause: b.MergeClause,
    codes: TargetCodes,
    child: PlanNode,
    members: TreeMemberCodes | None,
) -> MergeAction:
    condition = None if clause.condition is None else _test(planner, clause.condition, child)
    change = clause.change
    if change is None:
        return MergeAction(clause.match, condition, None, None)
    is_view = stands_for_view(change.target.table)
    if not isinstance(change, b.InsertPlan):
        node = (instead_node if is_view else change_node)(planner, change, codes, child)
        return MergeAction(clause.match, condition, node, None)
    null = b.Const(None, change.target.row_columns[0].type)
    values = [null if v is None else v for v in change.values]
    columns = positions(child.layout, "row")
    target = codes.of(change.target)
    insert: ModifyNode = InsertNode((), child, target, None, None)
    if is_view:
        insert = InsteadNode((), child, target, None)
    elif members is not None:
        insert = RoutedInsertNode((), child, target, None, None, members=members)
    insert.view_check = view_check_function(planner, change.target)
    insert.policy_check = policy_function(planner, change.target, change.target.insert_policy)
    return MergeAction(
        clause.match,
        condition,
        insert,
        code(row_function(values, columns, planner.plan_subquery)),
        drawn_sequences(values),
    )

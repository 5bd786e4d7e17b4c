"""Which rule plans which logical node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder import bound as b
from sql.planner.guards import plan_guarded
from sql.planner.rules.hierarchy import plan_hierarchy_scan
from sql.planner.rules.partitionwise import (
    plan_aggregate_by_parts,
    plan_join_by_parts,
    plan_sort_by_parts,
)
from sql.planner.rules.row import (
    plan_distinct,
    plan_filter,
    plan_limit,
    plan_project,
    plan_project_set,
)
from sql.planner.rules.scan import (
    plan_function_scan,
    plan_one_row,
    plan_sequence_scan,
    plan_table_scan,
    plan_values,
)
from sql.planner.rules.set_operations import plan_cte_scan, plan_lock, plan_set_operation, plan_with
from sql.planner.rules.system_scan import plan_virtual_scan
from sql.planner.rules.window import plan_window
from sql.planner.writes.merge import plan_merge
from sql.planner.writes.modify import plan_modify

if TYPE_CHECKING:
    from sql.planner.plan import Handler

HANDLERS: Final[dict[type, Handler]] = {
    b.OneRow: plan_one_row,
    b.TableScan: plan_table_scan,
    b.HierarchyScan: plan_hierarchy_scan,
    b.VirtualScan: plan_virtual_scan,
    b.SequenceScan: plan_sequence_scan,
    b.ValuesPlan: plan_values,
    b.FunctionScan: plan_function_scan,
    b.ProjectSet: plan_project_set,
    b.FilterPlan: plan_filter,
    b.GuardedPlan: plan_guarded,
    b.ProjectPlan: plan_project,
    b.JoinPlan: plan_join_by_parts,
    b.AggregatePlan: plan_aggregate_by_parts,
    b.WindowPlan: plan_window,
    b.DistinctPlan: plan_distinct,
    b.SortPlan: plan_sort_by_parts,
    b.LimitPlan: plan_limit,
    b.SetOperationPlan: plan_set_operation,
    b.WithPlan: plan_with,
    b.CteScan: plan_cte_scan,
    b.LockPlan: plan_lock,
    b.InsertPlan: plan_modify,
    b.UpdatePlan: plan_modify,
    b.DeletePlan: plan_modify,
    b.MergePlan: plan_merge,
}

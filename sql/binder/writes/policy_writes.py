"""INSERT, UPDATE, DELETE and MERGE under row security: their finished plans get the policies.

Rows that USING refuses are passed over, but for the one that ON CONFLICT or MERGE has chosen; that
and a new row which WITH CHECK refuses are errors. A statement that reads its table's columns meets
the policies for SELECT too.

Source: PostgreSQL docs, "CREATE POLICY", "Policies Applied by Command Type".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.barriers import in_order
from sql.binder.clauses.policies import CONFLICTING_ROW, NEW_ROW, TARGET_ROW, policies_of
from sql.binder.tree import transform

if TYPE_CHECKING:
    from sql.binder.clauses.policies import TablePolicies
    from sql.binder.state import BindState
    from sql.binder.writes.view_target import Destination


def with_policies(
    state: BindState, destination: Destination, plan: Any, stop_at: int = 0
) -> b.LogicalPlan:
    """Return the plan of a write; with ``stop_at`` its table's rules only read what it is about."""
    layers, table = destination.layers, destination.table
    policies = policies_of(
        state, table, layers[-1].view.reads_as if layers else state.needs.view_owner
    )
    reading = ("select",) if destination.is_read else ()
    result: b.LogicalPlan = plan
    if policies is None:
        pass
    elif isinstance(plan, b.MergePlan):
        result = _merge(policies, plan, reading)
    elif isinstance(plan, b.InsertPlan):
        result = plan if stop_at == table.id else _insert(policies, plan, reading)
    elif isinstance(plan, b.DeletePlan):
        commands = ("select",) if stop_at == table.id else ("delete", *reading)
        result = _guarded(policies, plan, commands)
    elif stop_at == table.id:
        result = _guarded(policies, plan, ("update", "select"))
    else:
        check = policies.demand(("update", *reading), plan.target.columns, NEW_ROW)
        updating = replace(plan, target=replace(plan.target, update_policy=check))
        result = _guarded(policies, updating, ("update", *reading))
    return result


def _guarded(policies: TablePolicies, plan: Any, commands: tuple[str, ...]) -> Any:
    """Hide rows from a statement, also those that have changed while it waited for their lock."""
    filters = policies.filters(commands, plan.scan)
    guard = b.GuardedPlan(plan.scan, filters)
    rows = transform(plan.input, lambda node: guard if node is plan.scan else None)
    asked = () if plan.condition is None else (plan.condition,)
    return replace(plan, input=rows, condition=in_order((*filters, *asked)))


def _insert(policies: TablePolicies, plan: b.InsertPlan, reading: tuple[str, ...]) -> b.InsertPlan:
    row, conflict = plan.target.columns, plan.conflict
    target = replace(plan.target, insert_policy=policies.demand(("insert", *reading), row, NEW_ROW))
    if conflict is not None and conflict.action == "update":
        commands = ("update", *reading)
        target = replace(target, update_policy=policies.demand(commands, row, NEW_ROW))
        existing = (*conflict.existing_columns, *row[len(conflict.existing_columns) :])
        allowed = policies.demand(commands, existing, CONFLICTING_ROW)
        # The policies come before WHERE, which could otherwise reveal a hidden row's values.
        where = (allowed,) if conflict.where is None else (allowed, conflict.where)
        views = tuple(
            replace(each, expression=in_order((allowed, each.expression)))
            for each in conflict.view_conditions
        )
        conflict = replace(conflict, where=in_order(where), view_conditions=views)
    return replace(plan, target=target, conflict=conflict)


def _merge(policies: TablePolicies, plan: b.MergePlan, reading: tuple[str, ...]) -> b.MergePlan:
    row, target = plan.target.columns, plan.target
    kinds = {type(clause.change) for clause in plan.clauses}
    # As in PostgreSQL, the policies of all actions are bound, whichever the statement has: each
    # may be recursive, or need a privilege.
    allowing = {
        kind: policies.demand((command,), plan.scan.columns, TARGET_ROW, plan.scan)
        for kind, command in ((b.UpdatePlan, "update"), (b.DeletePlan, "delete"))
    }
    update_policy = policies.demand(("update", *reading), row, NEW_ROW)
    returning = reading if plan.returning else ()
    insert_policy = policies.demand(("insert", *returning), row, NEW_ROW)
    if b.InsertPlan in kinds:
        target = replace(target, insert_policy=insert_policy)
    if b.UpdatePlan in kinds:
        target = replace(target, update_policy=update_policy)
    clauses = []
    for clause in plan.clauses:
        change, condition = clause.change, clause.condition
        if isinstance(change, b.UpdatePlan | b.DeletePlan):
            allowed = allowing[type(change)]
            condition = allowed if condition is None else in_order((condition, allowed))
        change = change and replace(change, target=target)
        clauses.append(replace(clause, condition=condition, change=change))
    changed = replace(plan, target=target, clauses=tuple(clauses))
    if not reading:
        return changed
    views = () if plan.visibility is None else (plan.visibility,)
    visibility = in_order((*policies.filters(("select",), plan.scan), *views))
    result: b.MergePlan = _guarded(policies, replace(changed, visibility=visibility), reading)
    return result

"""A write of one row of a partitioned table, as the same write of the row's partition."""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.planner.analysis.members import member_plan
from sql.planner.compiler.given_values import given_value
from sql.planner.partitions.written_members import bind_member
from sql.planner.physical import PointPlan, PointRoute
from sql.planner.point.point import filtered, point_plan
from sql.planner.point.route import finder_by_values, partition_finder
from sql.planner.walk import has_subquery, substitute, used_columns
from sql.types.catalog import OID

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.planner.point.route import Finder

_Write = b.InsertPlan | b.UpdatePlan | b.DeletePlan


def write_route(bound: b.BoundStatement, catalog: Catalog) -> PointRoute | None:
    """Return the point plans of an INSERT, UPDATE or DELETE of a partitioned table, or None."""
    plan = bound.plan
    if not isinstance(plan, _Write) or not _is_simple(plan):
        return None
    table, find = plan.target.table, None
    if isinstance(plan, b.InsertPlan):
        hierarchy = Hierarchy(catalog.snapshot, table)
        find = None if plan.conflict else inserted_finder(plan, hierarchy, catalog)
    else:
        scan, conditions = filtered(plan.input)
        if not isinstance(scan, b.HierarchyScan):
            return None
        is_update = isinstance(plan, b.UpdatePlan)
        if is_update and used_columns(plan.returning) & {column.id for column in scan.columns}:
            return None  # A point plan returns only the new row.
        hierarchy, find = scan.hierarchy, partition_finder(scan, conditions, catalog)
    if find is None or not hierarchy.members or any(each.foreign for each in hierarchy.members):
        return None

    def make(partition_id: int, catalog: Catalog) -> PointPlan | None:
        own = _of_partition(plan, hierarchy.tables[partition_id], catalog)
        return point_plan(replace(bound, plan=own), catalog)

    sample = make(hierarchy.members[0].id, catalog)
    return None if sample is None else PointRoute(table.id, find, make, sample)


def _is_simple(plan: _Write) -> bool:
    """Tell whether the named table adds nothing to what its partitions do."""
    target = plan.target
    return (
        target.origin is not None
        and target.table.partitioning is not None
        and not (target.view_checks or has_subquery(plan))
        and all(each.for_each_row for each in target.table.triggers)
    )


def inserted_finder(plan: b.InsertPlan, hierarchy: Hierarchy, catalog: Catalog) -> Finder | None:
    """Return what gives the partition of an INSERT's one row; None unless parameters tell."""
    if not isinstance(plan.input, b.OneRow):
        return None
    values = {
        c.name: given_value(plan.values[c.position]) for c in plan.target.table.visible_columns
    }
    fixed = {name: value for name, value in values.items() if value is not None}
    return finder_by_values(hierarchy, fixed, catalog)


def _of_partition(plan: _Write, partition: Table, catalog: Catalog) -> _Write:
    """Return the statement as if it named a partition."""
    named = plan.target
    assert named.origin is not None
    target = bind_member(named, partition, catalog)
    places = {
        column.position: partition.column_by_name[column.name].position
        for column in named.table.visible_columns
    }
    row: dict[int, Any] = {named.origin.id: b.Const(partition.id, OID)}
    for position, own in places.items():
        column = target.row_columns[own]
        row[named.row_columns[position].id] = b.ColumnVar(column.id, column.type, column.typmod)
    target = replace(
        target,
        insert_policy=substitute(named.insert_policy, row),
        update_policy=substitute(named.update_policy, row),
    )
    if isinstance(plan, b.InsertPlan):
        values: list[b.BoundExpr | None] = [None] * len(partition.columns)
        for position, own in places.items():
            values[own] = plan.values[position]
        returning = substitute(plan.returning, row)
        return replace(plan, target=target, values=tuple(values), returning=returning)
    scan, conditions = filtered(plan.input)
    member = member_plan(scan, partition, scan.alias, count(-2, -1).__next__)
    old = {column.id: each for column, each in zip(member.columns, member.expressions, strict=True)}
    source = member.input
    assert isinstance(source, b.TableScan)
    rows: b.LogicalPlan = source
    for condition in reversed(conditions):
        rows = b.FilterPlan(rows, substitute(condition, old))
    returning = substitute(plan.returning, old | row)
    if isinstance(plan, b.DeletePlan):
        return b.DeletePlan(target, source, rows, None, returning, plan.columns)
    assigned = tuple((places[at], substitute(value, old)) for at, value in plan.assignments)
    return b.UpdatePlan(target, source, rows, assigned, None, returning, plan.columns)

"""Tells before a part of a query is planned whether indexes can give it the order of a column."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from sql.binder import bound as b
from sql.planner.access_paths.access import sargables
from sql.planner.access_paths.indexes import readable_indexes
from sql.planner.analysis.collated import plain_column
from sql.planner.analysis.members import member_plan, member_scan
from sql.planner.estimates import estimate as est
from sql.planner.walk import conjuncts, set_arms, substitute
from sql.types.catalog import ANY

if TYPE_CHECKING:
    from sql.planner.plan import Planner


class IndexedColumn(NamedTuple):
    """What the tables have that a column comes from; ``is_joined``: they are joined to others."""

    rows: float
    values: float
    has_nulls: bool
    is_joined: bool = False


def indexed_column(
    planner: Planner, plan: Any, column: int, conditions: list[Any]
) -> IndexedColumn | None:
    """Describe a column that is an index's first key, or follows keys that equalities fix."""
    plain = plain_column(column)
    if not planner.key_columns((column, False, False)) <= {each.id for each in plan.columns}:
        return None
    match plan:
        case b.FilterPlan():
            conditions = conditions + conjuncts(plan.condition)
            return indexed_column(planner, plan.input, column, conditions)
        case b.GuardedPlan():
            policies = [part for each in plan.conditions for part in conjuncts(each)]
            return indexed_column(planner, plan.input, column, conditions + policies)
        case b.ProjectPlan():
            made = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
            return _below(planner, plan.input, made, column, conditions)
        case b.SetOperationPlan(operator="union", all=True):
            return _in_arms(planner, plan, column, conditions)
        case b.JoinPlan(kind="inner" | "left" | "right"):
            sides = {"left": (plan.left,), "right": (plan.right,)}
            for side in sides.get(plan.kind, (plan.left, plan.right)):
                if found := indexed_column(planner, side, column, conditions):
                    return found._replace(is_joined=True)
        case b.HierarchyScan() if plan.hierarchy.members:
            largest = max(plan.hierarchy.members, key=est.table_rows)
            sample = member_scan(member_plan(plan, largest, "", planner.new_column_id))
            found = _in_table(planner, sample, column, conditions)
            # A child table may do without its parent's NOT NULL.
            pairs = zip(plan.columns, plan.table.columns, strict=False)
            is_refused = any(c.id == plain and d.not_null for c, d in pairs)
            has_nulls = not is_refused or plan.table.partitioning is None
            return found and found._replace(has_nulls=has_nulls)
        case b.TableScan():
            return _in_table(planner, plan, column, conditions)
        case _:
            pass
    return None


def _below(
    planner: Planner, source: Any, made: dict[int, Any], column: int, conditions: list[Any]
) -> IndexedColumn | None:
    plain = plain_column(column)
    below = made[plain] if plain in made else substitute(planner.ordered[plain], made)
    conditions = [substitute(each, made) for each in conditions]
    return indexed_column(planner, source, planner.order_column(below) + column - plain, conditions)


def _renamed(
    planner: Planner, plan: Any, source: Any, column: int, conditions: list[Any]
) -> IndexedColumn | None:
    pairs = zip(plan.columns, source.columns, strict=True)
    made = {own.id: b.ColumnVar(c.id, c.type, c.typmod) for own, c in pairs}
    return _below(planner, source, made, column, conditions)


def _in_arms(
    planner: Planner, plan: b.SetOperationPlan, column: int, conditions: list[Any]
) -> IndexedColumn | None:
    found = []
    for arm in set_arms(plan):
        if (each := _renamed(planner, plan, arm, column, conditions)) is None:
            return None
        found.append(each)
    rows, values, has_nulls, is_joined = zip(*found, strict=True)
    return IndexedColumn(sum(rows), max(values), any(has_nulls), any(is_joined))


def _in_table(
    planner: Planner, scan: b.TableScan, column: int, conditions: list[Any]
) -> IndexedColumn | None:
    ids = [each.id for each in scan.columns]
    equal = [each for each in sargables(conditions, set(ids)) if each.comparison == "="]
    readable = readable_indexes(planner.catalog, scan, conditions, planner.origins, planner.ordered)
    for index in (None, *readable.indexes):
        path = readable.path(scan, index, equal)
        for key in path.keys[: len(path.fixed) + 1]:
            if key.column == column:
                origins = est.ColumnOrigins()
                origins.add(scan)
                values = origins.distinct(b.ColumnVar(plain_column(column), ANY))
                return IndexedColumn(est.table_rows(scan.table), values, not key.not_null)
    return None

"""Planning scans of foreign tables, and changes that are left to their wrappers as a whole."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import ObjectNotInPrerequisiteState
from sql.executor.foreign_scan import ForeignScanNode
from sql.executor.joins.narrowing import Narrowing
from sql.executor.wrappers import ForeignLock, ForeignQuery, server_of, wrapper_of
from sql.planner.analysis.mixed_times import are_mixed
from sql.planner.compiler.codegen import value_function
from sql.planner.estimates import estimate as est
from sql.planner.plan import code
from sql.planner.walk import conjuncts, used_columns
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.executor.node import PlanNode
    from sql.executor.wrappers import ForeignReader, ForeignWriter, Wrapper
    from sql.planner.compiler.loops import JoinKey
    from sql.planner.plan import Planner, Want

_NEEDS_MATCH: Final = (("inner", "semi", "right"), ("inner", "semi", "anti", "left"))
"""The joins to which a left row, and a right row, means nothing without a partner."""


def table_wrapper(catalog: Catalog, table: Table) -> Wrapper:
    """Return the wrapper of a foreign table; 55000 if it has no handler, or is restricted."""
    if "foreign-table" in catalog.restricted_kinds:
        raise ObjectNotInPrerequisiteState("access to non-system foreign table is restricted")
    return wrapper_of(catalog, server_of(catalog, table))


def plan_writer(catalog: Catalog, target: b.TargetTable) -> ForeignWriter | None:
    """Return what writes a target, None if its rows are stored here."""
    table = target.table
    if table.foreign is None:
        return None
    return table_wrapper(catalog, table).writer(catalog, table, target.role_id)


def note_lock(planner: Planner, scan: b.Scan, lock: ForeignLock) -> None:
    """Have the foreign tables of a scan lock their rows as they read them."""
    if scan.has_foreign_rows:
        planner.foreign_locks.update(dict.fromkeys([c.id for c in scan.columns], lock))


def plan_foreign_scan(
    planner: Planner, scan: b.TableScan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Leave to a table's wrapper what it takes."""
    wrapper, by_id = table_wrapper(planner.catalog, scan.table), _by_id(scan)
    taken = [c for c in conditions if used_columns(c) & by_id.keys() and wrapper.takes(c, by_id)]
    rest = [c for c in conditions if not any(c is each for each in taken)]
    needed = needed | used_columns(tuple(rest))
    lock = next(filter(None, (planner.foreign_locks.get(c.id) for c in scan.columns)), None)
    is_sorted = all(key[0] in by_id and wrapper.sorts_by(by_id[key[0]]) for key in want.order)
    order = want.order if is_sorted else ()
    read = [column for column in by_id if column in needed]
    query = ForeignQuery(
        scan.table,
        tuple(by_id[column] for column in read),
        by_id,
        tuple(taken),
        lock.role_id if lock is not None and lock.is_target else scan.role_id,
        lock,
        tuple((by_id[column], *more) for column, *more in order),  # type: ignore[misc]
        tuple(rest),
    )
    hidden = scan.columns[scan.table.clustering_key[0]].id
    dropped = [c.id for c in scan.columns if c.id in needed - by_id.keys() - {hidden}]
    if hidden in needed or dropped or (lock is not None and lock.is_target):
        read += (hidden, *dropped)
    node = _node(planner, scan, read, query, wrapper.reader(planner.catalog, query))
    node.order = order
    return planner.finish(node, rest)


def plan_direct_change(
    planner: Planner, plan: b.UpdatePlan | b.DeletePlan
) -> ForeignScanNode | None:
    """Return what changes all rows by one command; None if something here has to see each."""
    scan, source, target = plan.scan, plan.input, plan.target
    conditions: list[Any] = []
    while isinstance(source, b.FilterPlan):
        conditions += conjuncts(source.condition)
        source = source.input
    if not isinstance(source, b.TableScan) or source.columns != scan.columns:
        return None
    event = "update" if isinstance(plan, b.UpdatePlan) else "delete"
    has_triggers = any(t.for_each_row and event in t.events for t in scan.table.triggers)
    if has_triggers or target.generated or target.view_checks:
        return None
    wrapper, by_id = table_wrapper(planner.catalog, scan.table), _by_id(source)
    if not all(wrapper.takes(condition, by_id) for condition in conditions):
        return None
    assignments, returned = None, scan.columns
    if isinstance(plan, b.UpdatePlan):
        assignments = [(scan.table.columns[at], value) for at, value in plan.assignments]
        returned = target.row_columns
    shown = used_columns(plan.returning)
    read = {returned[c.position].id: c for c in by_id.values() if returned[c.position].id in shown}
    if shown & {column.id for column in (*returned, *scan.columns)} - read.keys():
        return None
    query = ForeignQuery(scan.table, tuple(read.values()), by_id, tuple(conditions), target.role_id)
    reader = wrapper.direct_change(planner.catalog, query, assignments)
    if reader is None:
        return None
    node = _node(planner, source, list(read), query, reader)
    node.verb = event.capitalize()
    planner.names.update({number: f"{scan.alias}.{c.name}" for number, c in read.items()})
    return node


def plan_narrowing(
    planner: Planner,
    kind: str,
    inputs: tuple[PlanNode, PlanNode],
    keys: Sequence[JoinKey],
    conditions: Sequence[Any],
) -> Narrowing | None:
    """Have a foreign table that is hashed or probed ask only for the keys of the other input."""
    for side, scan in enumerate(inputs):
        if type(scan) is not ForeignScanNode or kind not in _NEEDS_MATCH[side] or scan.narrowed:
            continue
        other, query = inputs[1 - side], scan.query
        if type(other) is ForeignScanNode and other.rows > scan.rows:
            continue
        wrapper = table_wrapper(planner.catalog, query.table)
        for key, condition in zip(keys, conditions, strict=True):
            own, given = (key.right, key.left) if side else (key.left, key.right)
            column, array = est.unlabelled(given), given.type.base.array
            if key.null_safe or type(column) is not b.ColumnVar or array is None:
                continue
            if are_mixed(condition.operator.left, condition.operator.right):
                continue
            slot = b.ColumnVar(planner.new_column_id(), array)
            test = b.ScalarArrayExpr(condition.operator, own, slot, use_any=True, type=BOOL)
            used = used_columns(own)
            is_plain = column.id in other.layout and used and used <= query.by_id.keys()
            if is_plain and wrapper.takes(test, query.by_id):
                fewer = query._replace(conditions=(*query.conditions, test))
                reader = wrapper.reader(planner.catalog, fewer)
                values = code(value_function(reader.values, planner.plan_subquery))
                scan.narrowed = slot.id, reader, values
                return Narrowing(1 - side, other.layout.index(column.id), slot.id)
    return None


def _by_id(scan: b.TableScan) -> dict[int, Column]:
    return {scan.columns[column.position].id: column for column in scan.table.visible_columns}


def _node(
    planner: Planner,
    scan: b.TableScan,
    layout: Sequence[int],
    query: ForeignQuery,
    reader: ForeignReader,
) -> ForeignScanNode:
    planner.origins.add(scan)
    for column in scan.columns:
        planner.names[column.id] = f"{scan.alias}.{column.name}"
    values = value_function(reader.values, planner.plan_subquery) if reader.values else None
    node = ForeignScanNode(
        layout, query, scan.alias, reader, None if values is None else code(values)
    )
    if values is not None:
        node.sub_plans += values.sub_plans
    startup, per_row = table_wrapper(planner.catalog, scan.table).costs(planner.catalog, scan.table)
    rows = est.table_rows(scan.table)
    node.rows = max(1.0, rows * est.combined(list(query.conditions), planner.origins))
    node.width = est.table_width(scan.table)
    node.startup_cost = startup
    node.total_cost = startup + rows * est.CPU_TUPLE + node.rows * per_row
    planner.nodes.append(node)
    return node

"""Point plans: single-row statements by the whole clustering key, as generated functions.

A statement qualifies when its input is one table (or one VALUES row), every key column is
compared by ``=`` with a constant or parameter, and nothing in it awaits (as nextval does), has an
effect (as set_config does) or hangs on what a constant means at its time ('now').
Of triggers it may fire BEFORE ROW ones only, and falls back where these do more than set columns.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache, partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.writes.view_target import stands_for_view
from sql.catalog.descriptors.triggers import is_active
from sql.catalog.key_versions.input_records import may_differ
from sql.catalog.keys import key_positions
from sql.errors import InsufficientPrivilege
from sql.executor.writes.triggers import NO_COLUMNS, decide, picker
from sql.functions.long_calls import TakesLong
from sql.functions.services.trigger_functions import are_identical
from sql.planner.access_paths.access import Sargable, sargables
from sql.planner.access_paths.spans import INT_BOUNDS
from sql.planner.analysis.effects import needs_transaction
from sql.planner.analysis.members import member_plan
from sql.planner.compiler.codegen import Writer, condition_function, positions, row_function
from sql.planner.compiler.refusals import exemption_of, with_refusal
from sql.planner.compiler.tables import table_access, target_access
from sql.planner.compiler.writer import Compiled, seal
from sql.planner.partitions.routing import Routers
from sql.planner.partitions.written_members import changed_columns, row_faults
from sql.planner.physical import PointPlan, PointRoute
from sql.planner.point.modification import point_modification
from sql.planner.point.route import partition_finder
from sql.planner.walk import (
    all_of,
    called_functions,
    conjuncts,
    has_subquery,
    returns_set,
    substitute,
    used_columns,
    walk,
)
from sql.planner.writes.modify import assigned_keys, new_row, verify_function
from sql.planner.writes.triggers import plan_triggers

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.executor.writes.target import Exemption
    from sql.executor.writes.triggers import TriggerCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row, SqlType

_EVENTS: Final = {b.InsertPlan: "insert", b.UpdatePlan: "update", b.DeletePlan: "delete"}


def point_plan(bound: b.BoundStatement, catalog: Catalog) -> PointPlan | None:
    """Return the point plan of a statement, or None."""
    plan = bound.plan
    if not isinstance(plan, b.InsertPlan) and (
        not isinstance(plan, b.UpdatePlan | b.DeletePlan | b.ProjectPlan)
        or not _is_one_table(plan.input)
    ):
        return None
    if has_subquery(plan) or returns_set(plan) or any(map(_is_late_constant, walk(plan))):
        return None
    if isinstance(plan, b.InsertPlan | b.UpdatePlan) and plan.target.view_checks:
        return None
    if isinstance(plan, b.InsertPlan) and plan.target.origin is not None:
        return None
    if not isinstance(plan, b.ProjectPlan) and _needs_operators(plan, catalog):
        return None
    if any(map(needs_transaction, called_functions(plan))):
        return None
    if isinstance(plan, b.InsertPlan):
        return _insert(plan, catalog)
    if type(plan) in {b.UpdatePlan, b.DeletePlan}:
        return _change(plan, catalog)
    if isinstance(plan, b.ProjectPlan):
        return _get(plan, catalog)
    return None


def point_route(bound: b.BoundStatement, catalog: Catalog) -> PointRoute | None:
    """Return the point plans of a query of a partitioned table, or None."""
    plan = bound.plan
    if type(plan) is not b.ProjectPlan:
        return None
    scan, conditions = filtered(plan.input)
    if type(scan) is not b.HierarchyScan or not scan.hierarchy.members or has_subquery(plan):
        return None
    find = None if scan.has_foreign_rows else partition_finder(scan, conditions, catalog)
    if find is None:
        return None

    def make(partition_id: int, catalog: Catalog) -> PointPlan | None:
        partition = scan.hierarchy.tables[partition_id]
        member = member_plan(scan, partition, scan.alias, count(-2, -1).__next__)
        mapping = {c.id: e for c, e in zip(member.columns, member.expressions, strict=True)}
        source = member.input
        for condition in conditions:
            source = b.FilterPlan(source, substitute(condition, mapping))
        query = replace(plan, input=source, expressions=substitute(plan.expressions, mapping))
        return point_plan(replace(bound, plan=query), catalog)

    sample = make(scan.hierarchy.members[0].id, catalog)
    return None if sample is None else PointRoute(scan.table.id, find, make, sample)


def _needs_operators(plan: b.InsertPlan | b.UpdatePlan | b.DeletePlan, catalog: Catalog) -> bool:
    """Tell whether a statement has triggers or checks that cannot be part of making its row."""
    table, event = plan.target.table, _EVENTS[type(plan)]
    if table.foreign is not None or may_differ(table):
        return True
    if event != "delete" and any(i.operators for i in table.indexes):
        return True
    return stands_for_view(table) or any(
        event == "delete" or trigger.timing != "before" or not trigger.for_each_row
        for trigger in table.triggers
        if event in trigger.events and is_active(trigger, is_replica=catalog.is_replica)
    )


def _is_late_constant(node: Any) -> bool:
    return type(node) is b.CastExpr and node.method == "text" and type(node.operand) is b.Const


def _is_one_table(plan: Any) -> bool:
    source, _ = filtered(plan)
    return isinstance(source, b.TableScan) and not source.has_foreign_rows


def filtered(plan: Any) -> tuple[Any, list[Any]]:
    """Return what is below filters, and their conditions from the innermost on."""
    conditions: list[Any] = []
    while isinstance(plan, b.FilterPlan):
        conditions[:0] = conjuncts(plan.condition)
        plan = plan.input
    if isinstance(plan, b.GuardedPlan):
        # They are tested in this order, each only where those before are true.
        conditions[:0] = (part for each in plan.conditions for part in conjuncts(each))
        plan = plan.input
    return plan, conditions


def _split(plan: Any) -> tuple[b.TableScan, list[Sargable], list[Any]] | None:
    """Return the one table, the equalities that fix its key in key order, and other conditions."""
    scan, conditions = filtered(plan)
    own = {c.id for c in scan.columns}
    found = {s.column: s for s in reversed(sargables(conditions, own)) if s.comparison == "="}
    chosen = []
    for position in scan.table.clustering_key:
        sargable = found.get(scan.columns[position].id)
        if sargable is None or used_columns(sargable.values):
            return None
        chosen.append(sargable)
    used = [s.condition for s in chosen]
    return scan, chosen, [c for c in conditions if c not in used]


def _key_function(scan: b.TableScan, chosen: list[Sargable]) -> Callable[..., Any]:
    writer = Writer(None)
    codes = []
    for sargable, position in zip(chosen, scan.table.clustering_key, strict=True):
        value = writer.emit(sargable.values[0])
        column_type = scan.table.columns[position].type
        test = _unusable(value.code, sargable.values[0].type, column_type)
        if value.nullable:
            test = f"{value.code} is None" + (f" or {test}" if test else "")
        if test:
            writer.line(f"if {test}: return None")
        codes.append(value.code)
    writer.line(f"return ({', '.join(codes)},)")
    return seal(writer, "make_key(context)").call


def _unusable(code: str, value_type: SqlType, column_type: SqlType) -> str:
    bounds = INT_BOUNDS.get(column_type.base.name)
    if bounds is None or value_type is column_type:
        return ""
    return f"not {bounds[0]:d} <= {code} <= {bounds[1]:d}"


def _condition(conditions: list[Any], scan: b.TableScan) -> Callable[..., Any] | None:
    if not conditions:
        return None
    whole = all_of(conditions)
    return condition_function(whole, positions([c.id for c in scan.columns], "row"), None).call


def _project(expressions: Any, layout: list[int]) -> Callable[..., Any]:
    return row_function(expressions, positions(layout, "row"), None).call


def _get(plan: b.ProjectPlan, catalog: Catalog) -> PointPlan | None:
    split = _split(plan.input)
    if split is None:
        return None
    scan, chosen, rest = split
    used = set[int]().union(*map(used_columns, (*plan.expressions, *rest)))
    return PointPlan(
        "get",
        table_access(catalog, scan.table),
        make_key=_key_function(scan, chosen),
        condition=_condition(rest, scan),
        project=_project(plan.expressions, [c.id for c in scan.columns]),
        read_positions=frozenset(at for at, each in enumerate(scan.columns) if each.id in used),
    )


def _change(plan: Any, catalog: Catalog) -> PointPlan | None:
    split = _split(plan.input)
    if split is None:
        return None
    scan, chosen, rest = split
    table = plan.target.table
    if _has_deferrable_key(table):
        return None
    layout = [c.id for c in scan.columns]
    common: dict[str, Any] = {
        "make_key": _key_function(scan, chosen),
        "condition": _condition(rest, scan),
    }
    access = target_access(plan.target)
    if isinstance(plan, b.DeletePlan):
        project = _project(plan.returning, layout) if plan.columns else None
        return PointPlan(
            "delete",
            access,
            project=project,
            needs_foreign_keys=bool(table.referenced_by),
            **common,
        )
    assignments = dict(plan.assignments)
    changed = changed_columns(plan.target, assignments)
    expressions = new_row(plan.target, scan.columns, assignments)
    project = None
    if plan.columns:
        new_ids = [c.id for c in plan.target.row_columns]
        if used_columns(plan.returning) - set(new_ids):
            return None
        project = _project(plan.returning, new_ids)
    keys, made = assigned_keys(table, changed, assignments, positions(layout, "row"))
    make_modification = partial(point_modification, plan.target, scan.columns, assignments)
    referenced = bool(table.referenced_by and keys)
    refers = any(changed.intersection(key.columns) for key in table.foreign_keys)
    return PointPlan(
        "update",
        access,
        make_row=_row_maker(plan.target, catalog, expressions, layout, changed).call,
        project=project,
        needs_foreign_keys=referenced or refers,
        changes_key=bool(changed.intersection(table.clustering_key)),
        key_columns=keys,
        make_keys=None if made is None else made.call,
        changed_positions=changed,
        make_modification=None if rest or plan.columns else cache(make_modification),
        **common,
    )


def _row_maker(
    target: b.TargetTable,
    catalog: Catalog,
    expressions: list[Any],
    layout: list[int],
    changed: frozenset[int],
) -> Compiled:
    """Compile assignment, triggers and verification; an INSERT has no ``layout`` of an old row."""
    target, exempt = with_refusal(target, catalog), None
    if layout and (found := exemption_of(target, catalog)):
        exempt, target = partial(_exempt, found[0], target.refusal, changed), found[1]
    faults = row_faults(target, catalog)
    routers = Routers(catalog, catalog.user_id)
    router = routers.of(target.table, faults) if target.table.is_partition else None
    is_routed = target.shown is not None
    policy = target.update_policy if layout else target.insert_policy
    verify = verify_function(
        target, faults, None if is_routed else router, is_update=bool(layout), policy=policy
    )
    writer = Writer(None, columns=positions(layout, "row"))
    display = writer.emit_tuple(expressions)
    triggers = plan_triggers(target.table, catalog, None if router is None else router.fits)
    operation = "UPDATE" if layout else "INSERT"
    if triggers is not None and (codes := triggers.of("BEFORE", "ROW", operation, changed)):
        display = f"{writer.constant(_firing(target.table, codes))}(row, {display}, context)"
    if is_routed and router is not None:
        display = f"{writer.constant(partial(_within, router.fits))}({display})"
    if exempt is not None:
        display = f"{writer.constant(exempt)}(row, {display})"
    trivial = (
        (router is None or is_routed)
        and policy is None
        and not target.generated
        and not target.checks
        and not target.refusal
        and not any(c.refuses_null and not c.dropped and not c.hidden for c in target.table.columns)
    )
    if trivial:
        writer.line(f"return {display}")
    else:
        writer.line(f"return {writer.constant(verify.call)}({display}, context)")
    return seal(writer, "make_row(row, context)")


def _exempt(exemption: Exemption, refusal: str, changed: frozenset[int], old: Row, new: Row) -> Row:
    """Return an updated row, unless it needs the privilege that the writer lacks (42501)."""
    row = exemption.exempt_row(old, new, changed)
    if row is None:
        raise InsufficientPrivilege(refusal)
    return row


def _within(fits: Callable[[Row], bool], row: Row) -> Row:
    """Fall back for a row of another partition: it takes operators to move or refuse it."""
    if not fits(row):
        raise TakesLong
    return row


def _firing(table: Table, codes: Sequence[TriggerCode]) -> Callable[..., Row]:
    """Return what fires BEFORE triggers for the one row.

    The plan has settled that there is a row, and which of its keys change. Where triggers say
    otherwise it falls back, which it can because they have had no effect yet.
    """
    referring = (position for key in table.foreign_keys for position in key.columns)
    keys = picker([*key_positions(table), *referring])
    are_conditions_pure = all(code.is_condition_pure for code in codes)

    def fire(old: Row | None, new: Row, context: ExecutionContext) -> Row:
        row = decide(codes, old, new, context) if are_conditions_pure else None
        if row is None or (old is not None and not are_identical(keys(row), keys(new))):
            raise TakesLong
        return row

    return fire


def _has_deferrable_key(table: Table) -> bool:
    """Tell whether writing the table may leave checks for later: not a matter of one step."""
    return any(index.deferrable for index in table.indexes)


def _insert(plan: b.InsertPlan, catalog: Catalog) -> PointPlan | None:
    if plan.conflict is not None or _has_deferrable_key(plan.target.table):
        return None
    mapping: dict[int, Any] = {}
    source = plan.input
    if isinstance(source, b.ValuesPlan) and len(source.rows) == 1:
        mapping = {c.id: e for c, e in zip(source.columns, source.rows[0], strict=True)}
    elif not isinstance(source, b.OneRow):
        return None
    null = b.Const(None, plan.target.row_columns[0].type)
    expressions = [null if v is None else substitute(v, mapping) for v in plan.values]
    layout = [c.id for c in plan.target.row_columns]
    table = plan.target.table
    made = _row_maker(plan.target, catalog, expressions, [], NO_COLUMNS)
    return PointPlan(
        "insert",
        target_access(plan.target),
        make_row=made.call,
        project=_project(plan.returning, layout) if plan.columns else None,
        needs_foreign_keys=bool(table.foreign_keys),
    )

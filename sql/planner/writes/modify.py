"""INSERT, UPDATE and DELETE planned.

Verification and assignment functions compiled, foreign keys prepared.

``TargetCodes`` hands out the compiled target of any table: also of those that cascades reach,
which the binder binds when a cascade first gets there.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.writes.view_target import stands_for_view
from sql.catalog.descriptors.routines import Routine, UserOperator
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.catalog.keys import key_positions
from sql.catalog.replication.publishing import check_identity
from sql.errors import InsufficientPrivilege
from sql.executor.constraints.foreign_keys import ForeignKeyWork
from sql.executor.foreign_scan import DirectChangeNode, ForeignScanNode
from sql.executor.node import BATCH_ROWS
from sql.executor.scan import EmptyNode, is_clustered_scan
from sql.executor.violations import RowFaults, ViewFaults
from sql.executor.wrappers import ForeignLock
from sql.executor.writes.hierarchy_changes import HierarchyChange, RowOrigin
from sql.executor.writes.instead import InsteadNode
from sql.executor.writes.modify import (
    ChangeAction,
    ChangeNode,
    ConflictCode,
    DeleteAction,
    InsertNode,
    ModifyNode,
    TargetPlaces,
    UpdateAction,
)
from sql.executor.writes.partition_cascade import PartitionCascade
from sql.executor.writes.routed_insert import RoutedInsertNode
from sql.executor.writes.target import TargetCode
from sql.executor.writes.triggers import NO_COLUMNS
from sql.planner.analysis.column_use import note_handed_on
from sql.planner.analysis.draws import drawn_sequences
from sql.planner.compiler.ahead import subqueries_ahead
from sql.planner.compiler.codegen import (
    Writer,
    batch_function,
    condition_function,
    positions,
    row_function,
    value_function,
)
from sql.planner.compiler.exclusion import plan_exclusions
from sql.planner.compiler.refusals import exemption_of, with_refusal
from sql.planner.compiler.tables import bind_defaults, bind_target, target_access
from sql.planner.compiler.writer import Compiled, seal
from sql.planner.foreign import note_lock, plan_direct_change, plan_writer
from sql.planner.guards import policy_function
from sql.planner.partitions.routing import Routers
from sql.planner.partitions.written_members import TreeMemberCodes, changed_columns, row_faults
from sql.planner.plan import NOTHING, Planner, Want, code
from sql.planner.walk import column_ids, used_columns
from sql.planner.writes.triggers import plan_triggers

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.executor.constraints.foreign_keys import CascadeTarget
    from sql.executor.joins.join import LoopCode
    from sql.executor.node import PlanNode
    from sql.executor.store import LockStrength
    from sql.executor.writes.merge import MergeNode
    from sql.executor.writes.routing import RowRouter


class TargetCodes:
    """Compiled targets by table id, for one plan."""

    def __init__(self, catalog: Catalog, *, is_update: bool = False) -> None:
        self._catalog = catalog
        self._is_update = is_update
        self._routers: dict[int, Routers] = {}
        self._known: dict[int, TargetCode] = {}
        self._cascaded: dict[int, CascadeTarget] = {}

    def of(self, target: b.TargetTable) -> TargetCode:
        """Return the code of a bound target."""
        known = self._known.get(target.table.id)
        if known is None:
            target = with_refusal(target, self._catalog)
            faults = row_faults(target, self._catalog)
            known = self._compiled(target, faults, is_update=self._is_update)
            self._known[target.table.id] = known
        return known

    def members(self, named: b.TargetTable, *actions: str) -> TreeMemberCodes:
        """Return the code of the tables that have the rows of a hierarchy.

        ``actions``: whether it is to "update" and "delete" rows.
        """

        def compile_member(target: b.TargetTable, faults: RowFaults) -> TargetCode:
            for action in actions:
                check_identity(self._catalog, target.table, action)
            return self._compiled(target, faults, is_routed=True)

        return TreeMemberCodes(named, self._catalog, self._routers_for(named), compile_member)

    def _routers_for(self, target: b.TargetTable) -> Routers:
        role_id = target.writer_id or self._catalog.user_id
        return self._routers.setdefault(role_id, Routers(self._catalog, role_id))

    def of_table(self, table: Table) -> CascadeTarget:
        """Return the code of a table that a cascade writes."""
        known, catalog = self._cascaded.get(table.id), self._catalog
        if known is None:
            # Not the statement's own: that of a DELETE verifies nothing.
            target = bind_target(table, catalog, table.owner)
            tree = list(partition_tree_of(catalog.snapshot, table))
            known = own = replace(
                self._compiled(target, row_faults(target, catalog), is_update=True),
                has_routines=any(_has_routines(each, catalog) for each in tree),
                with_generated=partial(changed_columns, target),
            )
            if table.partitioning is not None:
                members = self.members(target)
                goal = RoutedInsertNode((), EmptyNode(()), own, None, None, members=members)
                has_triggers = any(each.triggers for each in tree)
                known = PartitionCascade(goal, own.has_routines or has_triggers)
            self._cascaded[table.id] = known
        return known

    def _compiled(
        self,
        target: b.TargetTable,
        faults: RowFaults,
        *,
        is_update: bool = False,
        is_routed: bool = False,
    ) -> TargetCode:
        table, catalog = target.table, self._catalog
        access = target_access(target)
        has_bounds = table.is_partition and table.foreign is None
        router = self._routers_for(target).of(table, faults) if has_bounds else None
        fits = None if router is None else router.fits
        triggers = plan_triggers(table, catalog, fits) if table.triggers else None
        if triggers is not None and not target.fires_statement_triggers:
            triggers = triggers.for_each_row()
        if is_routed and (triggers is None or not triggers.of("BEFORE", "ROW", "INSERT")):
            router = None  # Nothing changes a row once it has found its place.
        made = TargetCode(
            access,
            code(verify_function(target, faults, router, is_update=is_update)),
            ForeignKeyWork.of(table, catalog, self),
            triggers,
            has_routines=_has_routines(table, catalog),
            exclusions=plan_exclusions(access, catalog),
            fits=fits,
            complete=cache(partial(_complete_function, target)) if target.generated else None,
            foreign=plan_writer(catalog, target),
        )
        if (found := exemption_of(target, catalog)) is None:
            return made
        exemption, allowed = found
        verifier = replace(
            made,
            verify=code(verify_function(allowed, faults, router, is_update=is_update)),
            complete=cache(partial(_complete_function, allowed)),
        )
        return replace(made, exempt=(exemption, verifier))

    def defaults(self, table: Table, columns: tuple[int, ...]) -> LoopCode:
        """Return ``f(context) -> tuple`` of these columns' defaults (SET DEFAULT)."""
        return code(value_function(bind_defaults(table, columns, self._catalog, table.owner), None))


def _has_routines(table: Table, catalog: Catalog) -> bool:
    """Tell whether writing a row of a table may run anybody's code."""
    snapshot = catalog.snapshot
    needed = (snapshot.defining(need.on) or snapshot.get(need.on) for need in table.needed)
    return any(isinstance(each, Routine | UserOperator | Domain) for each in needed)


def verify_function(
    target: b.TargetTable,
    faults: RowFaults,
    router: RowRouter | None,
    *,
    is_update: bool,
    policy: b.BoundExpr | None = None,
) -> Compiled:
    """Compile ``verify(r, context) -> row`` of a table; ``router`` knows a partition's bounds.

    As in PostgreSQL, an UPDATE tests them before the constraints, an INSERT after.
    """
    writer = Writer(None, columns=positions([c.id for c in target.row_columns]))
    _write_generated(writer, target)
    _write_bounds(writer, router if is_update else None)
    if policy is not None:
        writer.guard(policy, "raise AssertionError")  # It has raised already.
    _write_constraints(writer, target, faults)
    _write_bounds(writer, None if is_update else router)
    writer.line("return r")
    return seal(writer, "verify(r, context)")


def verify_rows_function(
    target: b.TargetTable, catalog: Catalog, router: RowRouter | None = None
) -> Callable[..., Any]:
    """Compile ``verify(rows, context) -> rows``, the same for many. It is never a coroutine."""
    writer = Writer(None, columns=positions([c.id for c in target.row_columns]))
    writer.line("out = rows")
    if target.generated:
        writer.line("out = []")
    with writer.block("for r in rows:"):
        _write_generated(writer, target)
        _write_constraints(writer, target, row_faults(target, catalog))
        _write_bounds(writer, router)
        if target.generated:
            writer.line("out.append(r)")
    writer.line("return out")
    verify = seal(writer, "verify(rows, context)")
    if not verify.is_async:
        return verify.call
    return lambda rows, context: context.session.programs.wait(verify.call(rows, context))


def _complete_function(target: b.TargetTable) -> LoopCode:
    writer = Writer(None, columns=positions([c.id for c in target.row_columns]))
    _write_generated(writer, target)
    writer.line("return r")
    return code(seal(writer, "complete(r, context)"))


def _write_generated(writer: Writer, target: b.TargetTable) -> None:
    """Write what completes the row ``r``."""
    table = target.table
    if target.generated:
        _write_refusal(writer, target)
        made = {position: writer.emit(expression).code for position, expression in target.generated}
        items = [made.get(p, f"r[{p:d}]") for p in range(len(table.columns))]
        writer.line(f"r = ({', '.join(items)},)")
        writer.forget_columns()


def _write_refusal(writer: Writer, target: b.TargetTable) -> None:
    if target.refusal:
        writer.line(f"raise {writer.constant(partial(InsufficientPrivilege, target.refusal))}()")


def _write_bounds(writer: Writer, router: RowRouter | None) -> None:
    if router is not None:
        fits, refuse = writer.constant(router.fits), writer.constant(router.refuse)
        writer.line(f"if not {fits}(r): {refuse}(r, context)")


def _write_constraints(writer: Writer, target: b.TargetTable, faults: RowFaults) -> None:
    if target.table.foreign is not None:
        return  # They only say what its server is believed to enforce.
    _write_refusal(writer, target)
    not_null = writer.constant(faults.not_null)
    for column in target.table.columns:
        if column.refuses_null and not (column.dropped or column.hidden or column.is_virtual):
            p = column.position
            writer.line(f"if r[{p:d}] is None: {not_null}(r, {p:d}, context)")
    check_fault = writer.constant(faults.check)
    for check in sorted(target.checks, key=lambda c: c.name):
        value = writer.emit(check.expression)
        position = check.not_null_position
        fault, which = (check_fault, check.check_id) if position is None else (not_null, position)
        writer.line(f"if {value.code} is False: {fault}(r, {which:d}, context)")


def view_check_function(planner: Planner, target: b.TargetTable) -> LoopCode | None:
    """Compile ``check(r, context) -> row`` of the views' check options, None without any."""
    if not target.view_checks:
        return None
    views = tuple(check.view for check in target.view_checks)
    faults = ViewFaults(target.table, views, target.written)
    layout = [c.id for c in target.columns]
    writer = Writer(planner.plan_subquery, columns=positions(layout))
    fault = writer.constant(faults.outside)
    for number, check in enumerate(target.view_checks):
        value = writer.emit(check.expression)
        writer.line(f"if {value.code} is not True: {fault}(r, {number:d}, context)")
    writer.line("return r")
    return code(seal(writer, "check(r, context)"))


def plan_modify(
    planner: Planner, plan: Any, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a data-modifying statement."""
    del needed, want
    codes = TargetCodes(planner.catalog, is_update=isinstance(plan, b.UpdatePlan))
    make = _insert if isinstance(plan, b.InsertPlan) else _change
    node = make(planner, plan, codes)
    node.kept = codes
    if node.target.foreign is not None:
        node.target.foreign.check(node.verb)
    node.runs_programs = runs_programs(planner, plan, plan.target)
    if node.target.triggers is not None and not node.target.triggers.are_conditions_pure:
        node.runs_programs = True
    node.may_lock_early = may_lock_early(planner, plan, node)
    return planner.finish(node, conditions)


def runs_programs(planner: Planner, plan: b.LogicalPlan, target: b.TargetTable) -> bool:
    """Tell whether a statement, or a check of its table, calls a volatile routine."""
    return planner.calls.goes_row_by_row((plan, *(check.expression for check in target.checks)))


def may_lock_early(planner: Planner, plan: b.LogicalPlan, node: ModifyNode) -> bool:
    """Tell whether nobody can notice that a statement reads and locks ahead of its writes."""
    if node.runs_programs or node.before or node.target.foreign or isinstance(node, InsteadNode):
        return False
    return planner.calls.waits_only_for_rows((plan,))


def _insert(planner: Planner, plan: b.InsertPlan, codes: TargetCodes) -> ModifyNode:
    values = tuple(v for v in plan.values if v is not None)
    child = planner.plan(plan.input, [], used_columns(values), NOTHING)
    row_ids = [c.id for c in plan.target.row_columns]
    null = b.Const(None, plan.target.row_columns[0].type)
    child = planner.project(child, row_ids, [null if v is None else v for v in plan.values])
    child = planner.sealed(child)
    target = codes.of(plan.target)
    returning = None
    if plan.columns:
        written = [*row_ids, *_returned_old_ids(plan), *origin_ids(plan.target)]
        compiled = batch_function([], plan.returning, written, planner.plan_subquery)
        returning = planner.ahead(compiled, written, plan.returning)
    conflict = None if plan.conflict is None else _conflict(planner, plan, plan.conflict)
    actions = ("update",) if conflict is not None and conflict.assign is not None else ()
    if actions:
        check_identity(planner.catalog, plan.target.table, "update")
    layout = [c.id for c in plan.columns]
    node: ModifyNode
    if stands_for_view(target.table):
        node = InsteadNode(layout, child, target, returning)
    elif plan.target.origin is not None:
        members = codes.members(plan.target, *actions)
        node = RoutedInsertNode(layout, child, target, returning, conflict, members=members)
    else:
        node = InsertNode(layout, child, target, returning, conflict)
    node.has_one_batch = isinstance(plan.input, b.OneRow) or (
        isinstance(plan.input, b.ValuesPlan) and len(plan.input.rows) <= BATCH_ROWS
    )
    operations = {"INSERT": NO_COLUMNS}
    if conflict is not None and conflict.assign is not None:
        operations["UPDATE"] = conflict.changed
    node.set_operations(operations)
    node.policy_check = policy_function(planner, plan.target, plan.target.insert_policy)
    node.conflict_policy_check = policy_function(planner, plan.target, plan.target.update_policy)
    node.view_check = view_check_function(planner, plan.target)
    _costs(planner, node, child)
    if plan.conflict is not None:
        node.details.append(("Conflict Resolution", plan.conflict.action.upper()))
    return node


def _returned_old_ids(plan: b.InsertPlan) -> list[int]:
    """Return the columns of the row that DO UPDATE replaces, if RETURNING reads it."""
    conflict = plan.conflict
    if conflict is None or conflict.presence is None:
        return []
    ids = [column.id for column in (*conflict.existing_columns, conflict.presence)]
    return [] if used_columns(plan.returning).isdisjoint(ids) else ids


def _conflict(planner: Planner, plan: b.InsertPlan, conflict: b.ConflictPlan) -> ConflictCode:
    tests = {
        index: code(value_function([test], planner.plan_subquery, single=True))
        for index, test in conflict.tests
    }
    if conflict.action == "nothing":
        return ConflictCode(conflict.arbiters, None, None, frozenset(), None, tests)
    layout = [c.id for c in (*conflict.existing_columns, *conflict.excluded_columns)]
    columns = positions([*layout, *origin_ids(plan.target)], "row")
    assigned = dict(conflict.assignments)
    items = new_row(plan.target, conflict.existing_columns, assigned)
    where = None
    if conflict.where is not None:
        where = code(condition_function(conflict.where, columns, planner.plan_subquery))
    changed = changed_columns(plan.target, assigned)
    assign = code(row_function(items, columns, planner.plan_subquery))
    is_strong = bool(changed & key_positions(plan.target.table))
    strength: LockStrength = "update" if is_strong else "no key update"
    views = tuple(
        (each.view, code(condition_function(each.expression, columns, planner.plan_subquery)))
        for each in conflict.view_conditions
    )
    returns_old = bool(_returned_old_ids(plan))
    return ConflictCode(
        conflict.arbiters, assign, where, changed, strength, tests, views, returns_old
    )


def _change(planner: Planner, plan: Any, codes: TargetCodes) -> ModifyNode:
    is_update = isinstance(plan, b.UpdatePlan)
    if plan.scan.has_foreign_rows:
        direct = plan_direct_change(planner, plan)
        if direct is not None:
            return _direct_node(planner, plan, codes, direct)
        lock = ForeignLock("update", is_target=True, role_id=plan.target.role_id)
        note_lock(planner, plan.scan, lock)
    assignments = dict(plan.assignments) if is_update else {}
    row_ids = {c.id for c in plan.target.row_columns}
    needed = (
        scanned_ids(plan.scan)
        | used_columns(tuple(assignments.values()))
        | used_columns(plan.condition)
    )
    needed |= used_columns(plan.returning) - row_ids if is_update else used_columns(plan.returning)
    child = planner.sealed(planner.plan(plan.input, [], needed & column_ids(plan.input), NOTHING))
    if stands_for_view(plan.target.table):
        return instead_node(planner, plan, codes, child)
    if isinstance(plan.scan, b.HierarchyScan):
        named = change_node(planner, plan, codes, child)
        action = "update" if is_update else "delete"
        # With a condition, only members that have such rows are looked at.
        for member in plan.scan.hierarchy.members if plan.condition is None else ():
            check_identity(planner.catalog, member, action)
        return hierarchy_node(planner, named, plan.scan, codes.members(plan.target, action))
    if not plan.scan.has_foreign_rows:
        note_handed_on(plan, child)
    return change_node(planner, plan, codes, child)


def _direct_node(
    planner: Planner, plan: Any, codes: TargetCodes, child: ForeignScanNode
) -> ModifyNode:
    """Make the node of an UPDATE or DELETE that a wrapper carries out."""
    returning = None
    if plan.columns:
        returning = code(batch_function([], plan.returning, child.layout, planner.plan_subquery))
    node = DirectChangeNode([c.id for c in plan.columns], child, codes.of(plan.target), returning)
    node.verb, node.alias = child.verb, plan.scan.alias
    assigned = dict(plan.assignments) if isinstance(plan, b.UpdatePlan) else {}
    node.set_operations({node.verb.upper(): frozenset(assigned)})
    _costs(planner, node, child)
    return node


def scanned_ids(scan: b.Scan) -> set[int]:
    """Return the columns of a written table's scan that any change of its rows needs."""
    ids = {column.id for column in scan.columns}
    return ids - {scan.key.id} if isinstance(scan, b.HierarchyScan) else ids


def hierarchy_node(
    planner: Planner, named: ChangeNode | MergeNode, scan: b.HierarchyScan, members: TreeMemberCodes
) -> HierarchyChange:
    """Make the node that does to all members of a hierarchy what one does to its root."""
    child = named.children[0]
    origin = RowOrigin(child.layout.index(scan.origin.id), child.layout.index(scan.stored.id))
    node = HierarchyChange(named, members, origin)
    _costs(planner, node, child)
    return node


def origin_ids(target: b.TargetTable) -> list[int]:
    """Return the column of a written row's ``tableoid``, if it has one."""
    return [] if target.origin is None else [target.origin.id]


def instead_node(planner: Planner, plan: Any, codes: TargetCodes, child: PlanNode) -> ModifyNode:
    """Make the node of an UPDATE or DELETE that a view's triggers carry out."""
    layout = [c.id for c in plan.columns]
    node = InsteadNode(layout, child, codes.of(plan.target), _returning(planner, plan, child))
    node.verb, node.alias = "Delete", plan.scan.alias
    node.positions = [child.layout.index(c.id) for c in plan.scan.columns]
    assignments = {}
    if isinstance(plan, b.UpdatePlan):
        node.verb, assignments = "Update", dict(plan.assignments)
        items = new_row(plan.target, plan.scan.columns, assignments)
        columns = positions(child.layout, "row")
        node.assign = code(row_function(items, columns, planner.plan_subquery))
        node.view_check = view_check_function(planner, plan.target)
    node.set_operations({node.verb.upper(): frozenset(assignments)})
    _costs(planner, node, child)
    return node


def _returning(planner: Planner, plan: Any, child: PlanNode) -> LoopCode | None:
    """Compile the RETURNING of an UPDATE or DELETE."""
    if not plan.columns:
        return None
    layout = [c.id for c in plan.target.row_columns] if isinstance(plan, b.UpdatePlan) else []
    seen = set(layout)
    # Ids of the new row win over the same ids of the old one, should the binder share them.
    full = [*layout, *(c if c not in seen else -1 - n for n, c in enumerate(child.layout))]
    full += origin_ids(plan.target)
    compiled = batch_function([], plan.returning, full, planner.plan_subquery)
    return planner.ahead(compiled, full, plan.returning)


def new_row(
    target: b.TargetTable, old: tuple[b.OutputColumn, ...], assignments: dict[int, Any]
) -> list[Any]:
    """Return the values of an updated row; generated columns are NULL until it is verified."""
    old = old[: len(target.row_columns)]
    values = {p: b.Const(None, old[p].type) for p, _ in target.generated} | assignments
    return [values.get(p, b.ColumnVar(c.id, c.type, c.typmod)) for p, c in enumerate(old)]


def change_node(planner: Planner, plan: Any, codes: TargetCodes, child: PlanNode) -> ChangeNode:
    """Make the node of an UPDATE or DELETE over the rows of ``child``."""
    is_update = isinstance(plan, b.UpdatePlan)
    scan_ids = [c.id for c in plan.scan.columns[: len(plan.target.row_columns)]]
    assignments = dict(plan.assignments) if is_update else {}
    check_identity(planner.catalog, plan.target.table, "update" if is_update else "delete")
    target = codes.of(plan.target)
    columns = positions(child.layout, "row")
    at = {column: number for number, column in enumerate(child.layout)}
    condition = None
    if plan.condition is not None:
        condition = code(condition_function(plan.condition, columns, planner.plan_subquery))
    returning = _returning(planner, plan, child)
    changed = changed_columns(plan.target, assignments)
    keys, made = assigned_keys(plan.target.table, changed, assignments, columns)
    strong = not is_update or bool(keys)
    strength: LockStrength = "update" if strong else "no key update"
    if is_clustered_scan(child) and made is None:
        child.lock = strength
    action: ChangeAction
    if is_update:
        items = new_row(plan.target, plan.scan.columns, assignments)
        compiled = row_function(items, columns, planner.plan_subquery)
        assign = code(compiled)
        assign.ahead = subqueries_ahead(compiled, child.layout, (), items, planner.sub_plans)
        key_values = None if made is None else (keys, code(made))
        action = update = UpdateAction(strength, assign, changed, key_values)
        update.drawn = drawn_sequences(assignments.values())
    else:
        action = DeleteAction(strength)
    places = TargetPlaces([at[c] for c in scan_ids], len(child.layout), is_joined=_has_join(plan))
    layout = [c.id for c in plan.columns]
    node = ChangeNode(
        layout, child, target, returning, action=action, places=places, condition=condition
    )
    node.alias = plan.scan.alias
    node.set_operations({node.verb.upper(): changed})
    if is_update:
        node.policy_check = policy_function(planner, plan.target, plan.target.update_policy)
        node.view_check = view_check_function(planner, plan.target)
    _costs(planner, node, child)
    return node


def _has_join(change: Any) -> bool:
    plan = change.input
    while isinstance(plan, b.FilterPlan | b.GuardedPlan):
        plan = plan.input
    return not isinstance(plan, b.TableScan | b.HierarchyScan)


def assigned_keys(
    table: Table, changed: frozenset[int], assignments: dict[int, Any], columns: Any
) -> tuple[tuple[int, ...], Compiled | None]:
    """Return the columns of unique keys that are assigned, and what computes their new values.

    None when that cannot be done twice, before the row is locked and after.
    """
    keys = tuple(sorted(changed & key_positions(table)))
    assigned = [assignments.get(p) for p in keys]
    if not keys or not all(map(_is_plain, assigned)):
        return keys, None
    return keys, row_function(assigned, columns, None)


def _is_plain(expression: Any) -> bool:
    """Tell whether an expression gives the same however often it is computed, and does no work."""
    while isinstance(expression, b.CastExpr):
        function = None if expression.cast is None else expression.cast.function
        if function is not None and function.call is not None:
            return False
        expression = expression.operand
    return isinstance(expression, (b.Const, b.ParameterRef, b.ColumnVar))


def _costs(planner: Planner, node: PlanNode, child: PlanNode) -> None:
    planner.nodes += (node, child)
    node.rows = child.rows if node.layout else 0.0
    node.total_cost = child.total_cost
    node.startup_cost = child.startup_cost
    node.width = child.width

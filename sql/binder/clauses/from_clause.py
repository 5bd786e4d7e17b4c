"""FROM: tables, views, CTE references, sub-queries, functions and joins.

``bind_from`` fills the scope's items and returns the joined plan. While it runs, entries to the
left are in the scope as lateral-only: sub-queries see them only when LATERAL, functions always.

Source: PostgreSQL docs, "Table Expressions", "The FROM Clause".
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

from sql.ast.query import (
    Alias,
    FromItem,
    FunctionRef,
    JoinRef,
    SqlValueFunction,
    SubqueryRef,
    TableRef,
)
from sql.binder.analysis.barriers import is_barrier
from sql.binder.bound import (
    BoolExpr,
    BoundExpr,
    CoalesceExpr,
    ColumnVar,
    CteScan,
    HierarchyScan,
    JoinPlan,
    LogicalPlan,
    OneRow,
    OutputColumn,
    ProjectPlan,
    Scan,
    SequenceScan,
    TableScan,
    ValuesPlan,
    VirtualScan,
)
from sql.binder.calling.operators import EQUALS, make_operator
from sql.binder.clauses.cte import forbid_recursion
from sql.binder.clauses.from_functions import bind_functions
from sql.binder.clauses.locking import handed_on
from sql.binder.clauses.policies import guarded_read
from sql.binder.clauses.sampling import bind_sample
from sql.binder.coerce import coerce_to_boolean, coerce_to_common, common_type_of
from sql.binder.dispatch import bind
from sql.binder.plan_columns import TID_TYPES
from sql.binder.scopes.bound_items import BoundItems
from sql.binder.scopes.scope import CteEntry, Item, Scope, check_no_conflict, item_over, renamed_by
from sql.binder.state import BindState, BoundQuery, var_of
from sql.binder.system_tables import check_stored_rows, scan_system_table
from sql.catalog.catalog import BindableRelation, VirtualTable, relation_oid
from sql.catalog.descriptor import SYSTEM_COLUMN_NUMBERS, Table, View
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.inheritance.hierarchy import Hierarchy, has_members
from sql.errors import (
    AmbiguousColumn,
    DuplicateColumn,
    FeatureNotSupported,
    InvalidObjectDefinition,
    InvalidRecursion,
    InvalidSchemaName,
    UndefinedColumn,
    UndefinedTable,
)
from sql.functions.naming.reg import is_index_name
from sql.rewording import cannot_open, is_an_index
from sql.types.catalog import ANY, BOOL, INT8, OID, UNKNOWN, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Sequence as SequenceOf

    from sql.binder.plan_columns import PlanColumns, RecordShape


def bind_from(state: BindState, items: tuple[FromItem, ...], scope: Scope) -> LogicalPlan:
    """Bind the FROM list into ``scope`` and return its plan; OneRow for an empty list."""
    if not items:
        return OneRow()
    plan: LogicalPlan | None = None
    for node in items:
        scope.lateral_refs = set()
        right, new_items = bind_from_item(state, node, scope)
        check_no_conflict(scope.items, new_items)
        plan = right if plan is None else _join(scope, "inner", plan, right, None)
        for item in new_items:
            item.lateral_only = True
            item.lateral_ok = True
        scope.items = [*scope.items, *new_items]
    for item in scope.items:
        item.lateral_only = False
    assert plan is not None
    return plan


def _join(
    scope: Scope, kind: str, left: LogicalPlan, right: LogicalPlan, condition: BoundExpr | None
) -> JoinPlan:
    refs = scope.lateral_refs
    lateral = bool(refs) and any(c.id in refs for c in left.columns)
    return JoinPlan(kind, left, right, condition, lateral)  # type: ignore[arg-type]


def bind_from_item(
    state: BindState, node: FromItem | BoundItems, scope: Scope
) -> tuple[LogicalPlan, list[Item]]:
    """Bind one FROM item; returns its plan and the namespace items it makes."""
    plan: LogicalPlan
    if isinstance(node, TableRef) and _is_system_user(state, node, scope):
        call = FunctionRef((SqlValueFunction("system_user", span=node.span),), node.alias)
        plan, item = bind_functions(state, call, scope)
        if state.recorder is not None:
            state.recorder.functions[id(node)] = state.recorder.functions.pop(id(call), call)
    elif isinstance(node, TableRef):
        plan, item = bind_table(state, node, scope)
        if node.sample is not None:
            plan = bind_sample(state, node, plan, scope)
        plan = guarded_read(state, plan, item, scope)
    elif isinstance(node, SubqueryRef):
        plan, item = _bind_subquery(state, node, scope)
    elif isinstance(node, FunctionRef):
        plan, item = bind_functions(state, node, scope)
    elif isinstance(node, BoundItems):
        scope.all_items += node.items
        return node.plan, list(node.items)
    else:
        return _bind_join(state, node, scope)
    scope.all_items.append(item)
    return plan, [item]


def _is_system_user(state: BindState, node: TableRef, scope: Scope) -> bool:
    """Tell whether a name means SYSTEM_USER. The word is not reserved, so relations go first."""
    name = node.name
    return name.name == "system_user" and not (
        name.schema
        or node.relation_id
        or node.only
        or node.sample
        or scope.find_cte(name.name)
        or name.name in (state.transition_tables or ())
        or state.catalog.find_relation(name)
    )


# --- tables, views, CTEs ---


def find_relation(state: BindState, node: TableRef, scope: Scope | None = None) -> BindableRelation:
    """Find the relation of a TableRef; 42P01 at its place."""
    relation: BindableRelation | None
    name = node.name
    if node.relation_id:
        relation = state.catalog.relation_by_id(node.relation_id)
    elif state.transition_tables and not name.schema and name.name in state.transition_tables:
        raise FeatureNotSupported(
            f'relation "{name.name}" cannot be the target of a modifying statement'
        )
    else:
        try:
            relation = state.catalog.find_relation(name)
        except InvalidSchemaName:
            # In a query a missing schema is reported as a missing relation.
            relation = None
        if relation is None and name.schema in ("", "pg_catalog"):
            relation = state.catalog.unlisted_table(name.name)
    if relation is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        span = name.span if name.span.start >= 0 else node.span
        detail = hint = ""
        if scope is not None and not name.schema and scope.is_future_cte(name.name):
            detail = (
                f'There is a WITH item named "{name.name}", '
                "but it cannot be referenced from this part of the query."
            )
            hint = "Use WITH RECURSIVE, or re-order the WITH items to remove forward references."
        if isinstance(state.catalog.find_type(name.name, name.schema), Composite):
            raise cannot_open(name.name, "composite types", "is a composite type").at(span)
        if is_index_name(state.catalog, name):
            raise is_an_index(name.name).at(span)
        raise UndefinedTable(
            f'relation "{shown}" does not exist', span=span, detail=detail, hint=hint
        )
    if state.recorder is not None:
        state.recorder.relations[id(node)] = relation_oid(relation)
    return relation


def bind_table(state: BindState, node: TableRef, scope: Scope) -> tuple[LogicalPlan, Item]:
    """Bind a table, view, sequence, virtual table or CTE reference."""
    name = node.name
    if not name.schema and not node.relation_id:
        cte = scope.find_cte(name.name)
        if cte is not None:
            scope.reads_itself |= cte.is_recursive_self
            return _bind_cte(state.plan_columns, node, cte)
        if state.transition_tables and name.name in state.transition_tables:
            return _bind_transition_table(
                state.plan_columns, node, state.transition_tables[name.name]
            )
    relation = find_relation(state, node, scope)
    if isinstance(relation, Table):
        return scan_table(
            state, relation, node.alias, privilege="r", width=node.width, whole=not node.only
        )
    if isinstance(relation, View):
        return _bind_view(state, relation, node, scope)
    if isinstance(relation, VirtualTable):
        return scan_system_table(state, relation, node)
    alias = node.alias.name if node.alias is not None else relation.name
    columns = tuple(
        state.plan_columns.new(n, t, -1, relation.id, i)
        for i, (n, t) in enumerate(
            (("last_value", INT8), ("log_cnt", INT8), ("is_called", BOOL)), 1
        )
    )
    state.needs.relations[relation.id] = None
    state.needs.require(relation.id, "r")
    names = renamed_by([c.name for c in columns], node.alias, alias)
    item = item_over(
        alias, names, columns, relation_id=relation.id, has_user_alias=node.alias is not None
    )
    return SequenceScan(relation, columns, alias), item


def scan_table(
    state: BindState,
    table: Table,
    alias: Alias | None,
    privilege: str,
    width: int = 0,
    *,
    whole: bool = False,
) -> tuple[Scan, Item]:
    """Make the scan of a table and its namespace item (dropped and hidden columns have no name).

    With ``width`` only the columns before that place have one. ``whole``: with the rows of its
    partitions or child tables.
    """
    shown = table.name if alias is None else alias.name
    table_id = table.id
    columns = []
    names: list[str] = []
    expressions: list[BoundExpr] = []
    next_id = state.plan_columns.next_id
    origins = state.plan_columns.origins
    for column in table.columns:
        next_id += 1
        output = OutputColumn(
            next_id, column.name, column.type, column.typmod, table_id, column.number
        )
        columns.append(output)
        origins[next_id] = (table_id, column.number)
        if column.has_collation:
            state.collated = True
            if column.layouts and not column.dropped:
                check_stored_rows(state.catalog, table, column)
        elif column.type.base in TID_TYPES:
            state.plan_columns.has_tids = True
        if not column.hidden and not column.dropped and not 0 < width <= column.position:
            names.append(column.name)
            expressions.append(ColumnVar(next_id, column.type, column.typmod, column.name, shown))
    state.plan_columns.next_id = next_id
    state.needs.relations[table_id] = None
    if privilege:
        state.needs.require(table_id, privilege)
        state.needs.readers[columns[0].id] = state.needs.view_owner
    scan: Scan = TableScan(table, tuple(columns), shown, state.needs.view_owner)
    if whole and has_members(table):
        scan = _with_members(state, scan)
    state.plan_columns.note_row(table, scan.columns)
    renames = alias is not None and alias.columns
    item = Item(
        shown,
        renamed_by(names, alias, shown) if renames else names,
        expressions,
        relation_id=table_id,
        has_user_alias=alias is not None,
        scan=scan,
    )
    if renames or width:
        shapes = zip(table.columns, columns, strict=True)
        pairs = [(c.name, var_of(o, shown)) for c, o in shapes if not c.hidden and not c.dropped]
        item.row = [n for n, _ in pairs], [v for _, v in pairs]
    return scan, item


def _with_members(state: BindState, scan: Scan) -> HierarchyScan:
    """Widen a scan to the table's descendants, which are locked but need no privileges."""
    hierarchy = Hierarchy(state.catalog.snapshot, scan.table, state.catalog.session_id)
    state.needs.relations.update(dict.fromkeys(hierarchy.tables))
    more = (("tableoid", OID), ("ctid", ANY), ("*", ANY))
    columns = (*scan.columns, *(state.plan_columns.new(*each) for each in more))
    state.plan_columns.origins[columns[-2].id] = scan.table.id, SYSTEM_COLUMN_NUMBERS["ctid"]
    return HierarchyScan(scan.table, columns, scan.alias, hierarchy, scan.role_id)


def _bind_transition_table(
    plan_columns: PlanColumns, node: TableRef, shape: RecordShape
) -> tuple[LogicalPlan, Item]:
    name = node.name.name

    def rows(context: Any) -> Any:
        return context.session.programs.transition_rows(name)

    alias = name if node.alias is None else node.alias.name
    columns = tuple(plan_columns.new(*field) for field in shape)
    table = VirtualTable(0, 0, name, tuple(field[:2] for field in shape), rows)
    names = renamed_by([c.name for c in columns], node.alias, alias)
    item = item_over(alias, names, columns, has_user_alias=node.alias is not None)
    return VirtualScan(table, columns, alias), item


def _bind_view(
    state: BindState, view: View, node: TableRef, scope: Scope
) -> tuple[LogicalPlan, Item]:
    """Expand a view: its stored query is bound outside of any scope.

    With its owner's privileges.
    """
    alias = node.alias.name if node.alias is not None else view.name
    state.needs.relations[view.id] = None
    state.needs.require(view.id, "r")
    state.check_unrestricted(view)
    state.enter_view(view)
    owner, state.needs.view_owner = state.needs.view_owner, view.reads_as
    forbidden, state.forbidden_column = state.forbidden_column, ""
    trackers, state.trackers = state.trackers, []
    recorder, state.recorder = state.recorder, None
    try:
        with state.stored():
            bound = state.bind_query(state, handed_on(view.query, alias, scope, is_view=True), None)
    except InvalidObjectDefinition:
        if recorder is None:
            raise
        bound = _unread(state.plan_columns, view)
    finally:
        state.open_views.discard(view.id)
        state.recorder = recorder
        state.needs.view_owner = owner
        state.forbidden_column = forbidden
        state.trackers = trackers
    names = [c.name for c in view.columns]
    columns = tuple(
        OutputColumn(c.id, n, c.type, c.typmod, view.id, i)
        for i, (c, n) in enumerate(zip(bound.columns, names, strict=True), 1)
    )
    state.plan_columns.origins.update((c.id, (c.table_oid, c.column_number)) for c in columns)
    plan = ProjectPlan(
        bound.plan, tuple(var_of(c) for c in bound.columns), columns, is_barrier(view)
    )
    known = columns[: node.width or None]
    renamed = renamed_by(names[: len(known)], node.alias, alias)
    item = item_over(
        alias, renamed, known, relation_id=view.id, has_user_alias=node.alias is not None
    )
    item.row = names, [var_of(c, alias) for c in columns]
    return plan, item


def _unread(plan_columns: PlanColumns, view: View) -> BoundQuery:
    """Stand in for a view that selects from itself: definitions may name it all the same."""
    columns = tuple(
        plan_columns.new(c.name, type_by_oid(c.type_oid) or UNKNOWN, c.typmod) for c in view.columns
    )
    return BoundQuery(ValuesPlan((), columns), columns)


def _bind_cte(plan_columns: PlanColumns, node: TableRef, cte: CteEntry) -> tuple[LogicalPlan, Item]:
    if cte.forbidden:
        raise InvalidRecursion(cte.forbidden, span=node.name.span)
    if cte.is_recursive_self:
        cte.recursive_refs += 1
        if cte.recursive_refs > 1:
            raise InvalidRecursion(
                f'recursive reference to query "{cte.name}" must not appear more than once',
                span=node.name.span,
            )
    if not cte.has_returning:
        raise FeatureNotSupported(
            f'WITH query "{cte.name}" does not have a RETURNING clause', span=node.name.span
        )
    alias = node.alias.name if node.alias is not None else cte.name
    columns = []
    for name, column in zip(cte.names, cte.columns, strict=True):
        new = plan_columns.new(
            name, column.type, column.typmod, column.table_oid, column.column_number
        )
        shape = plan_columns.record_shapes.get(column.id)
        if shape is not None:
            plan_columns.record_shapes[new.id] = shape
        columns.append(new)
    outputs = tuple(columns)
    names = renamed_by(list(cte.names), node.alias, alias)
    plan = CteScan(cte.cte_id, cte.name, outputs, alias)
    return plan, item_over(alias, names, outputs, has_user_alias=node.alias is not None)


# --- sub-queries ---


def _bind_subquery(state: BindState, node: SubqueryRef, scope: Scope) -> tuple[LogicalPlan, Item]:
    active, scope.lateral_active = scope.lateral_active, node.lateral
    clause, scope.clause = scope.clause, "from subquery"
    try:
        alias = "" if node.alias is None else node.alias.name
        query = handed_on(node.query, alias, scope, is_view=False)
        bound = state.bind_query(state, query, scope)
    finally:
        scope.lateral_active = active
        scope.clause = clause
    shown = "" if node.alias is None else node.alias.name
    names = renamed_by([c.name for c in bound.columns], node.alias, shown)
    item = item_over(shown, names, bound.columns, has_user_alias=node.alias is not None)
    return bound.plan, item


# --- joins ---


def _bind_join(state: BindState, node: JoinRef, scope: Scope) -> tuple[LogicalPlan, list[Item]]:
    outer_items = scope.items
    with _recursion_rule(scope, forbidden=node.kind in ("right", "full")):
        left, left_items = bind_from_item(state, node.left, scope)
    refs, scope.lateral_refs = scope.lateral_refs, set()
    lateral_ok = node.kind in ("inner", "left", "cross")
    for item in left_items:
        item.lateral_only = True
        item.lateral_ok = lateral_ok
    scope.items = [*outer_items, *left_items]
    try:
        with _recursion_rule(scope, forbidden=node.kind in ("left", "full")):
            right, right_items = bind_from_item(state, node.right, scope)
    finally:
        scope.items = outer_items
    check_no_conflict(left_items, right_items)
    both = [*left_items, *right_items]
    for item in both:
        item.lateral_only = False
        item.lateral_ok = True
    kind = "inner" if node.kind == "cross" else node.kind
    using = node.using
    if node.natural:
        using = _common_names(left_items, right_items)
        if state.recorder is not None:
            state.recorder.common_columns[id(node)] = using
    condition: BoundExpr | None = None
    merged: list[tuple[str, BoundExpr]] = []
    if using:
        condition, merged = _bind_using(state, node, using, left_items, right_items)
    elif node.condition is not None:
        condition = _bind_condition(state, node, both, scope)
    for item in left_items:
        item.nullable |= kind in {"right", "full"}
    for item in right_items:
        item.nullable |= kind in {"left", "full"}
    plan = _join(scope, kind, left, right, condition)
    scope.lateral_refs |= refs
    items = _join_items(node, both, merged, using, left_items, right_items, scope)
    if state.recorder is not None and node.alias is not None and node.alias.columns:
        state.recorder.column_names[id(node)] = (node.alias.name, *items[0].names)
    if state.recorder is not None and state.recorder.trace is not None:
        state.recorder.trace.joins[node.span] = both, [i for i in items if i not in both]
    return plan, items


def _recursion_rule(scope: Scope, *, forbidden: bool) -> AbstractContextManager[None]:
    return forbid_recursion(scope, "an outer join") if forbidden else nullcontext()


def _bind_condition(state: BindState, node: JoinRef, both: list[Item], scope: Scope) -> BoundExpr:
    assert node.condition is not None
    items, scope.items = scope.items, both
    active, scope.lateral_active = scope.lateral_active, True
    clause, scope.clause = scope.clause, "join"
    try:
        # Entries further left are no part of the join: they are found only for error messages.
        condition = bind(state, node.condition, scope)
    finally:
        scope.items, scope.lateral_active, scope.clause = items, active, clause
    condition = coerce_to_boolean(state, condition, "JOIN/ON")
    if state.recorder is not None:
        state.recorder.bound[id(node.condition)] = condition
    return condition


def _visible_columns(items: SequenceOf[Item]) -> list[tuple[str, BoundExpr]]:
    return [
        (n, e)
        for item in items
        if item.columns_visible
        for n, e in zip(item.names, item.expressions, strict=True)
    ]


def _common_names(left: list[Item], right: list[Item]) -> tuple[str, ...]:
    names = {n for n, _ in _visible_columns(right)}
    return tuple(n for n, _ in _visible_columns(left) if n in names)


def _using_column(columns: list[tuple[str, BoundExpr]], name: str, side: str) -> BoundExpr:
    found = [e for n, e in columns if n == name]
    if not found:
        raise UndefinedColumn(
            f'column "{name}" specified in USING clause does not exist in {side} table'
        )
    if len(found) > 1:
        raise AmbiguousColumn(f'common column name "{name}" appears more than once in {side} table')
    return found[0]


def _bind_using(
    state: BindState,
    node: JoinRef,
    using: tuple[str, ...],
    left_items: list[Item],
    right_items: list[Item],
) -> tuple[BoundExpr, list[tuple[str, BoundExpr]]]:
    lefts = _visible_columns(left_items)
    rights = _visible_columns(right_items)
    parts: list[BoundExpr] = []
    merged: list[tuple[str, BoundExpr]] = []
    seen: set[str] = set()
    for name in using:
        if name in seen:
            raise DuplicateColumn(f'column name "{name}" appears more than once in USING clause')
        seen.add(name)
        left = _using_column(lefts, name, "left")
        right = _using_column(rights, name, "right")
        if state.recorder is not None and state.recorder.trace is not None:
            state.recorder.trace.compared[node.span, name] = left, right
        parts.append(make_operator(state, EQUALS, left, right, node.span))
        merged.append((name, _merge(state, node.kind, left, right)))
    condition = parts[0] if len(parts) == 1 else BoolExpr("and", tuple(parts), BOOL)
    return condition, merged


def _merge(state: BindState, kind: str, left: BoundExpr, right: BoundExpr) -> BoundExpr:
    """Return what a USING column shows: the side that is never null-extended.

    Or COALESCE for FULL.
    """
    common = common_type_of(state.resolver, (left, right), "JOIN/USING")
    first = coerce_to_common(state, left, common, "JOIN/USING")
    second = coerce_to_common(state, right, common, "JOIN/USING")
    if kind == "right" or (kind in ("inner", "cross") and first is not left and second is right):
        return second
    if kind == "full":
        typmod = first.typmod if first.typmod == second.typmod else -1
        return CoalesceExpr((first, second), common, typmod)
    return first


def _join_items(
    node: JoinRef,
    both: list[Item],
    merged: list[tuple[str, BoundExpr]],
    using: tuple[str, ...],
    left_items: list[Item],
    right_items: list[Item],
    scope: Scope,
) -> list[Item]:
    if not merged and node.alias is None:
        return both
    names = [n for n, _ in merged]
    expressions = [e for _, e in merged]
    shared = set(using)
    for name, expression in (*_visible_columns(left_items), *_visible_columns(right_items)):
        if name not in shared:
            names.append(name)
            expressions.append(expression)
    shown = "" if node.alias is None else node.alias.name
    joined = Item(shown, renamed_by(names, node.alias, shown, what="join expression"), expressions)
    joined.is_join = True
    joined.relation_visible = node.alias is not None
    if node.alias is not None:
        scope.all_items.append(joined)
        return [joined]
    result = []
    for item in both:
        item.columns_visible = False
        if item.relation_visible:
            result.append(item)
    result.append(joined)
    if node.using_alias:
        only = Item(node.using_alias, [n for n, _ in merged], [e for _, e in merged])
        only.columns_visible = False
        only.is_join = True
        check_no_conflict(result, [only])
        result.append(only)
    return result

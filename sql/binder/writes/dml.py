"""INSERT, UPDATE and DELETE, as if there were no rules (``sql.binder.writes.rewriting``).

The action of a rule is bound with the ``event`` that has OLD and NEW: it runs for each of its
rows. With ``stop_at`` the view of that id is taken as its rules see it, not written through.

Source: PostgreSQL docs, "INSERT", "UPDATE", "DELETE", "Returning Data from Modified Rows".
"""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING, Final

from sql.ast.node import Node
from sql.ast.query import (
    ColumnRef,
    DefaultMarker,
    Delete,
    Expression,
    FieldSelect,
    FunctionCall,
    Insert,
    Query,
    Select,
    SetOperation,
    Star,
    TableRef,
    Target,
    Update,
    Values,
)
from sql.binder.bound import (
    BoundExpr,
    Const,
    DeletePlan,
    FilterPlan,
    InsertPlan,
    JoinPlan,
    LogicalPlan,
    OneRow,
    OutputColumn,
    ParameterRef,
    ProjectPlan,
    Scan,
    TableScan,
    UpdatePlan,
    ValuesPlan,
    WithPlan,
)
from sql.binder.calling.routines import user_routines
from sql.binder.clauses.cte import bind_with
from sql.binder.clauses.from_clause import bind_from, bind_table, scan_table
from sql.binder.coerce import coerce_to_boolean, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.expressions.system_columns import with_row_id
from sql.binder.outputs import output_expression
from sql.binder.parts.subscript_target import Slot, slot_of
from sql.binder.scopes.scope import Item, Scope, check_no_conflict, item_over
from sql.binder.state import BindState, BoundQuery, Recorder, Tracker, var_of
from sql.binder.targets import bind_targets
from sql.binder.tree import location
from sql.binder.writes.assignments import (
    assigned_twice,
    bind_assignments,
    forbid_default_part,
    value_or_default,
)
from sql.binder.writes.conflict import bind_conflict
from sql.binder.writes.policy_writes import with_policies
from sql.binder.writes.returning import (
    bind_returning,
    deleted_versions,
    inserted_versions,
    open_versions,
    require_read,
    updated_versions,
)
from sql.binder.writes.view_target import (
    Destination,
    NotWritable,
    find_destination,
    stands_for_view,
)
from sql.catalog.descriptor import SUPERUSER_ID
from sql.catalog.inheritance.identities import written_column
from sql.errors import DuplicateColumn, FeatureNotSupported, GeneratedAlways, SqlSyntaxError
from sql.span import NO_SPAN
from sql.types.catalog import UNKNOWN

if TYPE_CHECKING:
    from sql.ast.query import Alias, FromItem
    from sql.binder.scopes.bound_items import BoundItems
    from sql.catalog.descriptor import Column

_SPREADING: Final = frozenset((Star, FieldSelect))


# --- INSERT ---


def bind_insert(
    state: BindState,
    node: Insert,
    parent: Scope | None,
    event: BoundItems | None = None,
    stop_at: int = 0,
) -> BoundQuery:
    """Bind an INSERT below ``parent``."""
    scope = Scope(parent, "values")
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    destination = find_destination(state, node.table, "insert", node.relation_id, stop_at)
    table = destination.table
    destination.require(state, "a")
    columns = insert_columns(node, destination)
    target = destination.target(state, writes_row=True)
    alias = node.alias or destination.name
    row = destination.item(state, target.columns, alias, user_alias=bool(node.alias))
    # The source cannot refer to the target, but the error for trying mentions it.
    scope.all_items = [row]
    if event is None:
        source, given = _insert_source(state, node, columns, scope, destination)
    else:
        source, given = _event_source(state, node, columns, scope, destination, event)
    state.needs.insert_columns[table.id] = (*state.needs.insert_columns.get(table.id, ()), *given)
    target.written.update(given)
    destination.note_columns(state, "a", target.written)
    if state.recorder is not None:
        state.recorder.relations[id(node)] = destination.relation_id
        named = node.columns or tuple(destination.columns)[: len(given)]
        state.recorder.column_names[id(node)] = named
    values = insert_values(state, node, destination, given)
    conflict = None
    if node.on_conflict is not None:
        conflict = bind_conflict(state, node.on_conflict, target, destination, alias, scope)
    hidden = [] if event is None else list(event.items)
    if conflict is not None and conflict.excluded_columns:
        hidden.append(item_over("excluded", [], ()))
    row.is_inserted, row.may_conflict = True, conflict is not None
    versions = open_versions(state, target) if stop_at else inserted_versions(target, conflict)
    returning, outputs = bind_returning(state, node, scope, [row], destination, versions, hidden)
    values = with_row_id(target, values, returning)
    insert = InsertPlan(target, source, values, conflict, returning, outputs)
    plan = with_policies(state, destination, insert, stop_at)
    if definitions:
        plan = WithPlan(definitions, plan)
    return BoundQuery(plan, outputs, versions)


def insert_columns(node: Insert, destination: Destination) -> list[Slot]:
    """Return the target columns in the order of the given expressions."""
    if not node.columns:
        # Take a view's columns up to its first computed one. Surplus values fail when they are
        # counted.
        writable = itertools.takewhile(lambda c: c is not None, destination.columns.values())
        return [slot_of(column) for column in writable if column is not None]
    result: list[Slot] = []
    spans = node.column_spans or (node.span,) * len(node.columns)
    subscripts = node.column_subscripts or ((),) * len(node.columns)
    whole: set[int] = set()
    parts: set[int] = set()
    for name, span, steps in zip(node.columns, spans, subscripts, strict=True):
        slot = slot_of(destination.writable(name, span), steps, span)
        if slot.position in whole or (not steps and slot.position in parts):
            # Two differently named columns of a view show the same column of the table.
            if node.columns.count(name) == 1:
                raise assigned_twice(destination, slot.column)
            raise DuplicateColumn(f'column "{name}" specified more than once', span=span)
        (parts if steps else whole).add(slot.position)
        result.append(slot)
    return result


Given = dict[int, BoundExpr | None]
"""By column position: the value, or None for DEFAULT."""


def _event_source(
    state: BindState,
    node: Insert,
    columns: list[Slot],
    scope: Scope,
    destination: Destination,
    event: BoundItems,
) -> tuple[LogicalPlan, Given]:
    if isinstance(node.source, Select):
        return _from_query(state, node, event.before(node.source), columns, scope, destination)
    scope.items = list(event.items)
    scope.all_items[:0] = event.items
    source, given = _insert_source(state, node, columns, scope, destination)
    return event.joined(source), given


def spread_row(
    state: BindState, row: tuple[Expression, ...], scope: Scope
) -> tuple[Expression, ...]:
    """Spell out ``new.*`` and ``(value).*`` in a row of VALUES."""
    if _SPREADING.isdisjoint(map(type, row)):
        return row
    items: list[Expression] = []
    for item in row:
        if isinstance(item, Star):
            entries = bind_targets(state, (Target(item),), scope)
            items += (ColumnRef((*item.qualifier, entry.name), item.span) for entry in entries)
        elif isinstance(item, FieldSelect) and item.field == "*":
            entries = bind_targets(state, (Target(item),), scope)
            items += (FieldSelect(item.operand, entry.name, item.span) for entry in entries)
        else:
            items.append(item)
    return tuple(items)


def _insert_source(
    state: BindState, node: Insert, columns: list[Slot], scope: Scope, destination: Destination
) -> tuple[LogicalPlan, Given]:
    source = node.source
    if source is None:
        return OneRow(), {}
    if isinstance(source, Values) and not (
        source.order_by or source.limit or source.offset or source.with_clause
    ):
        if len(source.rows) == 1:
            row = spread_row(state, source.rows[0], scope)
            if any(_has_set_call(state, item) for item in row):
                _forbid_defaults(row)
                targets = tuple(Target(item, span=item.span) for item in row)
                return _from_query(state, node, Select(targets), columns, scope, destination)
            check_count(node, columns, row, destination)
            return OneRow(), single_row(state, node, row, columns, scope)
        source = Values(tuple([spread_row(state, row, scope) for row in source.rows]))
        return _many_rows(state, node, source, columns, scope, destination)
    return _from_query(state, node, source, columns, scope, destination)


def _has_set_call(state: BindState, node: object) -> bool:
    """Tell whether the syntax calls a set-returning function: then VALUES may make many rows."""
    if isinstance(node, FunctionCall) and (
        any(f.returns_set for f in state.resolver.registry.functions.get(node.name[-1], ()))
        or any(each.returns_set for _, each in user_routines(state.catalog, node))
    ):
        return True
    if isinstance(node, tuple):
        return any(_has_set_call(state, item) for item in node)
    if isinstance(node, Node) and not isinstance(node, Select | Values | SetOperation):
        return any(_has_set_call(state, getattr(node, f)) for f in node.__struct_fields__)
    return False


def _forbid_defaults(row: tuple[Expression, ...]) -> None:
    for item in row:
        if type(item) is DefaultMarker:
            raise FeatureNotSupported(
                "DEFAULT beside a set-returning function is not supported", span=item.span
            )


def check_count(
    node: Insert,
    columns: list[Slot],
    items: tuple[Expression, ...] | list[BoundExpr],
    destination: Destination,
) -> None:
    """Raise 42601 unless there are as many values as columns; fewer will do where none is named."""
    names = tuple(destination.columns)
    if not node.columns and len(columns) < len(items) <= len(names):
        destination.writable(names[len(columns)], node.span)
    if len(items) > len(columns):
        extra = items[len(columns)]
        raise SqlSyntaxError("INSERT has more expressions than target columns", span=extra.span)
    if destination.is_view and not node.columns:
        seen: set[int] = set()
        for slot in columns[: len(items)]:
            if slot.position in seen:
                raise assigned_twice(destination, slot.column)
            seen.add(slot.position)
    if node.columns and len(items) < len(columns):
        spans = node.column_spans
        span = spans[len(items)] if spans else NO_SPAN
        raise SqlSyntaxError("INSERT has more target columns than expressions", span=span)


def single_row(
    state: BindState,
    node: Insert,
    row: tuple[Expression, ...],
    columns: list[Slot],
    scope: Scope,
) -> Given:
    """Bind the values of one row."""
    given: Given = {}
    values = [value_or_default(state, item, scope) for item in row]
    for item, bound, column in zip(row, values, columns, strict=False):
        if bound is None:
            forbid_default_part(column)
            given[column.position] = None
            continue
        _check_writable(state, node, column.column)
        value = column.coerce(state, bound, item.span)
        if state.recorder is not None:
            _note_value(state.recorder, item, value)
        given[column.position] = column.stored(state, value, given.get(column.position), scope)
    return given


def _note_value(recorder: Recorder, item: Expression, value: BoundExpr) -> None:
    """Remember what a value was bound to, unless ``spread_row`` may have made it: ids recur."""
    if id(item) in recorder.rows or not isinstance(item, ColumnRef | FieldSelect):
        recorder.bound[id(item)] = value


def _check_writable(state: BindState, node: Insert, column: Column) -> None:
    """Raise 428C9 for values given to generated columns and GENERATED ALWAYS identities."""
    if state.any_target:
        return
    if column.generated is not None:
        raise NotWritable(
            GeneratedAlways(
                f'cannot insert a non-DEFAULT value into column "{column.name}"',
                detail=f'Column "{column.name}" is a generated column.',
            )
        )
    if column.identity == "always" and not node.overriding:
        raise NotWritable(
            GeneratedAlways(
                f'cannot insert a non-DEFAULT value into column "{column.name}"',
                detail=f'Column "{column.name}" is an identity column defined as GENERATED ALWAYS.',
                hint="Use OVERRIDING SYSTEM VALUE to override.",
            )
        )


def _many_rows(
    state: BindState,
    node: Insert,
    source: Values,
    columns: list[Slot],
    scope: Scope,
    destination: Destination,
) -> tuple[LogicalPlan, Given]:
    width = len(source.rows[0])
    # A column that is DEFAULT in every row is no value at all, as generated columns require.
    omitted = {i for i in range(width) if all(_is_default(row, i) for row in source.rows)}
    kept = [i for i in range(width) if i not in omitted]
    rows = []
    for number, row in enumerate(source.rows):
        # All of a row is read before any of it is assigned: so faults come in PostgreSQL's order.
        items = [value_or_default(state, item, scope) for item in row]
        if len(row) != width:
            raise SqlSyntaxError("VALUES lists must all be the same length", span=row[0].span)
        if number == 0:
            check_count(node, columns, row, destination)
            for i in kept:
                _check_writable(state, node, columns[i].column)
        values: list[BoundExpr] = []
        for i in kept:
            item, column = items[i], columns[i]
            if item is not None:
                values.append(column.coerce(state, item, row[i].span))
                if state.recorder is not None:
                    _note_value(state.recorder, row[i], values[-1])
                continue
            forbid_default_part(column)
            if column.column.identity and node.overriding == "user":
                # A placeholder: the identity value is drawn later.
                values.append(Const(None, column.type))
            else:
                values.append(destination.default(state, column.column, row[i].span))
        rows.append(tuple(values))
    outputs = tuple(
        state.plan_columns.new(columns[i].column.name, columns[i].type, columns[i].typmod)
        for i in kept
    )
    plan = ValuesPlan(tuple(rows), outputs, "*VALUES*")
    given: Given = {columns[i].position: None for i in omitted}
    for i, output in zip(kept, outputs, strict=True):
        slot = columns[i]
        given[slot.position] = slot.stored(state, var_of(output), given.get(slot.position), scope)
    return plan, given


def _is_default(row: tuple[Expression, ...], position: int) -> bool:
    return position < len(row) and type(row[position]) is DefaultMarker


def _from_query(
    state: BindState,
    node: Insert,
    source: Query,
    columns: list[Slot],
    scope: Scope,
    destination: Destination,
) -> tuple[LogicalPlan, Given]:
    bound = state.bind_query(state, source, scope, resolve=False)
    places = [location(e) for e in _query_expressions(bound)]
    items: list[BoundExpr] = [var_of(c, span=p) for c, p in zip(bound.columns, places, strict=True)]
    check_count(node, columns, items, destination)
    for column in columns[: len(bound.columns)]:
        _check_writable(state, node, column.column)
    plan = bound.plan
    outputs = bound.columns
    if any(c.type is UNKNOWN for c in outputs):
        plan, outputs = _read_unknowns(state, bound, columns)
    given: Given = {}
    for column, output, place in zip(columns, outputs, places, strict=False):
        value = column.coerce(state, var_of(output, span=place))
        given[column.position] = column.stored(state, value, given.get(column.position), scope)
    return plan, given


def _query_expressions(bound: BoundQuery) -> tuple[BoundExpr, ...]:
    if isinstance(bound.plan, ProjectPlan):
        return bound.plan.expressions
    return tuple(output_expression(bound, i) for i in range(len(bound.columns)))


def _read_unknowns(
    state: BindState, bound: BoundQuery, columns: list[Slot]
) -> tuple[LogicalPlan, tuple[OutputColumn, ...]]:
    """Give unknown literals of the select list the types of the target columns."""
    plan = bound.plan
    on_top = isinstance(plan, ProjectPlan)
    expressions: list[BoundExpr] = []
    outputs = []
    for expression, output, column in zip(
        _query_expressions(bound), bound.columns, columns, strict=False
    ):
        value = expression if on_top else var_of(output)
        if value.type is UNKNOWN:
            if isinstance(value, Const | ParameterRef):
                value = column.coerce(state, value)
            else:
                value = resolve_unknown(state, value)
            output = state.plan_columns.new(output.name, value.type, value.typmod)  # noqa: PLW2901
        expressions.append(value)
        outputs.append(output)
    source = plan.input if isinstance(plan, ProjectPlan) else plan
    result = tuple(outputs)
    return ProjectPlan(source, tuple(expressions), result), result


def insert_values(
    state: BindState, node: Insert, destination: Destination, given: Given
) -> tuple[BoundExpr | None, ...]:
    """Return the values of all columns, defaults filled in."""
    values: list[BoundExpr | None] = []
    for shown in destination.layers[0].view.columns if destination.layers else ():
        # A view's default counts as a value that the statement has given.
        if shown.default is not None:
            column = destination.writable(shown.name, NO_SPAN)
            if column.generated is not None:
                _check_writable(state, node, column)
    for own in destination.table.columns:
        column = written_column(state.catalog, destination.table, own)
        if column.hidden or column.dropped or column.generated is not None:
            values.append(None)
            continue
        value = given.get(column.position)
        if value is not None and column.identity and node.overriding == "user":
            value = None
        values.append(destination.default(state, column) if value is None else value)
    return tuple(values)


# --- UPDATE ---


def bind_update(
    state: BindState,
    node: Update,
    parent: Scope | None,
    event: BoundItems | None = None,
    stop_at: int = 0,
) -> BoundQuery:
    """Bind an UPDATE below ``parent``."""
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    alias: Alias | None = node.table.alias
    destination = find_destination(
        state, node.table.name, "update", node.table.relation_id, stop_at
    )
    destination.require(state, "w")
    tracker = Tracker()
    state.trackers.append(tracker)
    rows, scan, item = scan_target(state, destination, node.table)
    plan = _with_from(state, rows, item, node.from_items, scope, event)
    scope.clause = "where"
    asked = None if node.where is None else _bind_where(state, node.where, scope)
    condition = destination.condition(state, scan.columns, asked)
    if condition is not None:
        plan = FilterPlan(plan, condition)
    # WHERE, RETURNING, then SET, as in PostgreSQL: of two errors the first is reported.
    state.trackers.pop()
    target = destination.target(state, writes_row=True)
    new_row = destination.item(state, target.columns, item.alias, user_alias=alias is not None)
    old_items = scope.items, scope.all_items
    versions = open_versions(state, target) if stop_at else updated_versions(target, scan)
    returning, outputs = bind_returning(
        state, node, scope, [new_row, *scope.items[1:]], destination, versions
    )
    scope.items, scope.all_items = old_items
    state.trackers.append(tracker)
    scope.clause = "update"
    assignments = bind_assignments(state, node.assignments, destination, scope)
    state.trackers.pop()
    require_read(state, destination, tracker, scope)
    target.written.update(position for position, _ in assignments)
    destination.note_columns(state, "w", target.written)
    update = UpdatePlan(target, scan, plan, assignments, condition, returning, outputs)
    result = with_policies(state, destination, update, stop_at)
    if definitions:
        result = WithPlan(definitions, result)
    return BoundQuery(result, outputs, versions)


def _bind_where(state: BindState, node: Expression, scope: Scope) -> BoundExpr:
    bound = coerce_to_boolean(state, bind(state, node, scope), "WHERE")
    if state.recorder is not None:
        state.recorder.bound[id(node)] = bound
    return bound


def scan_target(
    state: BindState, destination: Destination, node: TableRef
) -> tuple[LogicalPlan, Scan, Item]:
    """Return the rows of what is written, the scan whose columns they have, and their item."""
    table, alias = destination.table, node.alias
    rows: LogicalPlan
    scan: Scan
    if not destination.is_view:
        destination.only = node.only
    if stands_for_view(table) and not state.any_target:
        # Writing a view does not take the privilege to read it.
        owner, state.needs.view_owner = state.needs.view_owner, SUPERUSER_ID
        rows, item = bind_table(state, TableRef(node.name, alias, relation_id=table.id), Scope())
        state.needs.view_owner = owner
        scan = TableScan(table, rows.columns, item.alias)
    else:
        scan, item = scan_table(state, table, alias, privilege="", whole=not destination.only)
        rows = destination.scan = scan
    if state.recorder is not None:
        state.recorder.relations[id(node)] = destination.relation_id
    if destination.is_view:
        shown = destination.name if alias is None else alias.name
        item = destination.item(state, scan.columns, shown, user_alias=alias is not None)
    else:
        destination.watch(item)
    return rows, scan, item


def _with_from(
    state: BindState,
    scan: LogicalPlan,
    item: Item,
    from_items: tuple[FromItem, ...],
    scope: Scope,
    event: BoundItems | None,
) -> LogicalPlan:
    """Join the target with FROM or USING; the target comes first in the namespace."""
    if event is not None:
        from_items = event.ahead_of(from_items)
    if not from_items:
        scope.items = [item]
        scope.all_items = [item]
        return scan
    scope.all_items.append(item)
    right = bind_from(state, from_items, scope)
    check_no_conflict([item], scope.items)
    scope.items = [item, *scope.items]
    return JoinPlan("inner", scan, right, None)


# --- DELETE ---


def bind_delete(
    state: BindState,
    node: Delete,
    parent: Scope | None,
    event: BoundItems | None = None,
    stop_at: int = 0,
) -> BoundQuery:
    """Bind a DELETE below ``parent``."""
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    destination = find_destination(
        state, node.table.name, "delete", node.table.relation_id, stop_at
    )
    destination.require(state, "d")
    tracker = Tracker()
    state.trackers.append(tracker)
    rows, scan, item = scan_target(state, destination, node.table)
    plan = _with_from(state, rows, item, node.using, scope, event)
    scope.clause = "where"
    asked = None if node.where is None else _bind_where(state, node.where, scope)
    condition = destination.condition(state, scan.columns, asked)
    if condition is not None:
        plan = FilterPlan(plan, condition)
    state.trackers.pop()
    require_read(state, destination, tracker, scope)
    target = destination.target(state, writes_row=False)
    item.is_old = True
    versions = open_versions(state, target) if stop_at else deleted_versions(scan)
    returning, outputs = bind_returning(state, node, scope, scope.items, destination, versions)
    delete = DeletePlan(target, scan, plan, condition, returning, outputs)
    result = with_policies(state, destination, delete, stop_at)
    if definitions:
        result = WithPlan(definitions, result)
    return BoundQuery(result, outputs, versions)

"""Window functions and window definitions.

Source: PostgreSQL docs, "Window Function Calls", "SELECT", "WINDOW Clause".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.ast.walk import strip_spans
from sql.binder.bound import BoundExpr, ColumnVar, LogicalPlan, SortItem, WindowCall, WindowPlan
from sql.binder.calling.clause_nouns import ROW_NOUNS
from sql.binder.calling.routines import prepare_arguments
from sql.binder.coerce import coerce, coerce_to_boolean, coerce_to_required, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.row_shapes import note_shape
from sql.binder.scopes.select_context import WindowSpec
from sql.binder.sorting import is_orderable, require_equality, require_ordering, sort_item
from sql.binder.state import var_of
from sql.binder.tree import expression_key, location, walk
from sql.errors import (
    FeatureNotSupported,
    InvalidColumnReference,
    UndefinedObject,
    WindowingError,
    WrongObjectType,
)
from sql.functions.registry import AggregateFunction, WindowFunction
from sql.types.catalog import (
    DATE,
    FLOAT4,
    FLOAT8,
    INT2,
    INT4,
    INT8,
    INTERVAL,
    NUMERIC,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    UNKNOWN,
)

if TYPE_CHECKING:
    from sql.ast.query import FrameBound, FunctionCall, WindowDefinition, WindowFrame
    from sql.binder.calling.grouping import Grouping
    from sql.binder.overloads.candidates import Candidate
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState, Tracker
    from sql.types.base import SqlType

WINDOW_CLAUSES: Final = frozenset(("select", "order", "distinct"))
_DATETIME: Final = frozenset((DATE, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ, INTERVAL))


def bind_windows(state: BindState, scope: Scope) -> None:
    """Bind the windows of a SELECT in order, those of its WINDOW clause first.

    Later ones may copy earlier ones. Those behind OVER that mean the same become one.
    """
    assert scope.select is not None
    bound: list[WindowSpec] = []
    unnamed: dict[Any, WindowSpec] = {}
    for spec in scope.select.windows:
        if spec.name and any(w.name == spec.name for w in bound):
            raise WindowingError(
                f'window "{spec.name}" is already defined', span=spec.definition.span
            )
        _bind_definition(state, spec, scope, bound)
        if not spec.name and (same := unnamed.setdefault(spec.key(), spec)) is not spec:
            same.calls += spec.calls
        else:
            bound.append(spec)
    scope.select.windows = bound


def bind_window_function(
    state: BindState,
    node: FunctionCall,
    candidate: Candidate,
    args: tuple[BoundExpr, ...],
    scope: Scope,
) -> BoundExpr:
    """Bind row_number() and its kind."""
    shown = ".".join(node.name)
    if node.over is None:
        raise WrongObjectType(f"window function {shown} requires an OVER clause", span=node.span)
    if node.filter is not None:
        raise FeatureNotSupported(
            "FILTER is not implemented for non-aggregate window functions", span=node.span
        )
    return _bind_over(state, node, candidate, args, scope)


def bind_window_aggregate(
    state: BindState,
    node: FunctionCall,
    candidate: Candidate,
    args: tuple[BoundExpr, ...],
    tracker: Tracker,
    scope: Scope,
) -> BoundExpr:
    """Bind an aggregate with OVER."""
    if tracker.windows:
        raise WindowingError("window function calls cannot be nested", span=tracker.windows[0])
    return _bind_over(state, node, candidate, args, scope)


def _bind_over(
    state: BindState,
    node: FunctionCall,
    candidate: Candidate,
    args: tuple[BoundExpr, ...],
    scope: Scope,
) -> BoundExpr:
    assert node.over is not None
    if node.distinct:
        raise FeatureNotSupported(
            "DISTINCT is not implemented for window functions", span=node.span
        )
    if node.order_by:
        raise FeatureNotSupported(
            "aggregate ORDER BY is not implemented for window functions", span=node.span
        )
    select = scope.select
    if select is None or scope.clause not in WINDOW_CLAUSES:
        noun = ROW_NOUNS.get(scope.clause, scope.clause.upper())
        raise WindowingError(f"window functions are not allowed in {noun}", span=node.span)
    filter_ = None
    if node.filter is not None:
        filter_ = coerce_to_boolean(state, bind(state, node.filter, scope), "FILTER")
    ids = {c.id for w in select.windows for c, _ in w.calls}
    sets = {s.column.id for s in select.sets}
    for argument in args:
        for inner in walk(argument):
            if type(inner) is ColumnVar and inner.id in ids:
                raise WindowingError("window function calls cannot be nested", span=inner.span)
            if type(inner) is ColumnVar and inner.id in sets:
                raise FeatureNotSupported(
                    "window function calls cannot contain set-returning function calls",
                    span=inner.span,
                    hint="You might be able to move the set-returning function "
                    "into a LATERAL FROM item.",
                )
    routine = candidate.routine
    assert isinstance(routine, AggregateFunction | WindowFunction)
    prepared, result = prepare_arguments(state, candidate, args, node.span)
    if node.star:
        prepared = ()
    spec = _window_of(node.over, scope)
    call = WindowCall(routine, prepared, result, filter_)
    if scope.clause != "select":
        # ORDER BY and DISTINCT ON reuse an equal call of the select list.
        key = expression_key(call)
        for known_column, known in spec.calls:
            if expression_key(known) == key:
                return var_of(known_column, span=node.span)
    column = state.plan_columns.new(node.name[-1], result)
    note_shape(state, column, args)
    spec.calls.append((column, call))
    for outer in state.trackers:
        if outer.level == scope.depth:
            outer.windows.append(node.span)
    return var_of(column, span=node.span)


def _window_of(over: WindowDefinition, scope: Scope) -> WindowSpec:
    select = scope.select
    assert select is not None
    if over.is_reference:
        for known in select.windows:
            if known.name == over.base:
                return known
        raise UndefinedObject(f'window "{over.base}" does not exist', span=over.span)
    if scope.clause != "select":
        written = strip_spans(over)
        for known in select.windows:
            if replace(strip_spans(known.definition), name="") == written:
                return known
    spec = WindowSpec(over)
    select.windows.append(spec)
    return spec


def _bind_definition(
    state: BindState, spec: WindowSpec, scope: Scope, earlier: list[WindowSpec]
) -> None:
    definition = spec.definition
    base = _base_window(definition, earlier)
    clause, scope.clause = scope.clause, "window"
    try:
        order_by: list[SortItem] = []
        for key in definition.order_by:
            expression = resolve_unknown(state, bind(state, key.expression, scope))
            require_ordering(state, expression)
            order_by.append(
                sort_item(expression, descending=key.descending, nulls_first=key.nulls_first)
            )
        # After ORDER BY, as in PostgreSQL: of two errors that one is reported.
        partition_by = tuple(
            resolve_unknown(state, bind(state, p, scope)) for p in definition.partition_by
        )
        for expression in partition_by:
            require_equality(state, expression)
            if not is_orderable(state, expression.type):
                raise FeatureNotSupported(
                    "could not implement window PARTITION BY",
                    detail="Window partitioning columns must be of sortable datatypes.",
                )
        if base is not None:
            partition_by = base.partition_by
            order_by = order_by or list(base.order_by)
        frame = definition.frame
        start = end = None
        if frame is not None:
            scope.clause = frame.unit
            start = _frame_offset(state, definition, frame, frame.start, order_by, scope)
            end = _frame_offset(state, definition, frame, frame.end, order_by, scope)
            if frame.unit == "groups" and not order_by:
                raise WindowingError(
                    "GROUPS mode requires an ORDER BY clause", span=definition.span
                )
    finally:
        scope.clause = clause
    spec.partition_by, spec.order_by = partition_by, tuple(order_by)
    spec.start_offset, spec.end_offset = start, end


def _base_window(definition: WindowDefinition, earlier: list[WindowSpec]) -> WindowSpec | None:
    if not definition.base:
        return None
    name = definition.base
    base = next((w for w in earlier if w.name == name), None)
    if base is None:
        raise UndefinedObject(f'window "{name}" does not exist', span=definition.span)
    if definition.partition_by:
        raise WindowingError(
            f'cannot override PARTITION BY clause of window "{name}"', span=definition.span
        )
    if definition.order_by and base.order_by:
        raise WindowingError(
            f'cannot override ORDER BY clause of window "{name}"', span=definition.span
        )
    if base.frame is not None:
        hint = ""
        if not definition.order_by and definition.frame is None:
            hint = "Omit the parentheses in this OVER clause."
        raise WindowingError(
            f'cannot copy window "{name}" because it has a frame clause',
            span=definition.span,
            hint=hint,
        )
    return base


def _frame_offset(
    state: BindState,
    definition: WindowDefinition,
    frame: WindowFrame,
    bound: FrameBound,
    order_by: list[SortItem],
    scope: Scope,
) -> BoundExpr | None:
    if bound.offset is None:
        return None
    word = frame.unit.upper()
    offset = bind(state, bound.offset, scope)
    if frame.unit == "range":
        if len(order_by) != 1:
            raise WindowingError(
                "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
                span=definition.span,
            )
        offset = _range_offset(state, offset, order_by[0].expression.type.base)
    else:
        offset = coerce_to_required(state, offset, INT8, word)
    for inner in walk(offset):
        if type(inner) is ColumnVar and scope_has(scope, inner.id):
            raise InvalidColumnReference(
                f"argument of {word} must not contain variables", span=location(offset)
            )
    return offset


def scope_has(scope: Scope, column_id: int) -> bool:
    """Tell whether a column belongs to this query level."""
    return any(
        isinstance(e, ColumnVar) and e.id == column_id
        for item in scope.all_items
        for e in item.expressions
    )


def _range_offset(state: BindState, offset: BoundExpr, sort_type: SqlType) -> BoundExpr:
    if sort_type in _DATETIME:
        wanted = INTERVAL
    elif sort_type in (FLOAT4, FLOAT8):
        wanted = FLOAT8
    elif sort_type in (INT2, INT4) and offset.type is not UNKNOWN:
        wanted = INT8
    elif sort_type in (INT2, INT4, INT8, NUMERIC):
        wanted = sort_type
    else:
        raise FeatureNotSupported(
            "RANGE with offset PRECEDING/FOLLOWING is not supported for column type "
            f"{sort_type.display_name}",
            span=location(offset),
        )
    if not state.resolver.can_coerce(offset.type, wanted, "implicit"):
        raise FeatureNotSupported(
            "RANGE with offset PRECEDING/FOLLOWING is not supported for column type "
            f"{sort_type.display_name} and offset type {offset.type.display_name}",
            span=location(offset),
            hint="Cast the offset value to an appropriate type.",
        )
    return coerce(state, offset, wanted)


def window_keys(windows: list[WindowSpec]) -> list[BoundExpr]:
    """Return what windows are partitioned and sorted by."""
    return [e for w in windows for e in (*w.partition_by, *(o.expression for o in w.order_by))]


def group_windows(windows: list[WindowSpec], grouping: Grouping) -> None:
    """Rewrite the windows of a grouped SELECT over its groups."""
    over = grouping.over_groups
    for spec in windows:
        spec.partition_by = tuple(over(p) for p in spec.partition_by)
        spec.order_by = tuple(
            SortItem(over(o.expression), o.descending, o.nulls_first) for o in spec.order_by
        )
        spec.calls = [(c, _over_groups(call, grouping)) for c, call in spec.calls]


def plan_windows(source: LogicalPlan, windows: list[WindowSpec]) -> LogicalPlan:
    """Stack the WindowPlans of a SELECT's used windows."""
    for spec in windows:
        if spec.calls:
            source = WindowPlan(
                source,
                spec.partition_by,
                spec.order_by,
                spec.frame,
                spec.start_offset,
                spec.end_offset,
                tuple(spec.calls),
            )
    return source


def _over_groups(call: WindowCall, grouping: Grouping) -> WindowCall:
    over = grouping.over_groups
    filter_ = None if call.filter is None else over(call.filter)
    return WindowCall(call.function, tuple(over(a) for a in call.args), call.type, filter_)

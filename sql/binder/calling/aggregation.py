"""Calls of aggregates and of GROUPING.

While a SELECT's expressions are bound, aggregate, window and set-returning calls are registered in
the ``SelectContext`` of their query level and replaced by references to columns that the plan will
compute. An aggregate belongs to the innermost level that its arguments use.

Source: PostgreSQL docs, "Aggregate Expressions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import NullLiteral, StringLiteral
from sql.binder.analysis.volatility import is_volatile
from sql.binder.bound import AggregateCall, BoundExpr, CastExpr, Const, OutputColumn, SortItem
from sql.binder.calling.clause_nouns import CLAUSE_NOUNS
from sql.binder.calling.hypothetical import HYPOTHETICAL, check_count, unify
from sql.binder.calling.routines import (
    bind_arguments,
    call_signature,
    prepare_arguments,
    resolve_call,
)
from sql.binder.calling.windows import bind_window_aggregate
from sql.binder.coerce import coerce_to_boolean, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.overloads.candidates import Candidate
from sql.binder.row_shapes import note_shape
from sql.binder.sorting import require_equality, require_ordering, sort_item
from sql.binder.state import Tracker, note_arguments, note_bound, var_of
from sql.binder.tree import expression_key, location
from sql.errors import (
    FeatureNotSupported,
    GroupingError,
    InvalidColumnReference,
    UndefinedFunction,
    WrongObjectType,
)
from sql.functions.registry import AggregateFunction
from sql.types.base import SqlType
from sql.types.catalog import INT4, TEXT, VARCHAR

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import FunctionCall, SortKey
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState

    Chooser = Callable[[tuple[BoundExpr, ...]], tuple[Candidate, tuple[BoundExpr, ...]]]

AGGREGATE_CLAUSES: Final = frozenset(("select", "having", "order", "distinct", "window"))


def bind_aggregate_or_window(
    state: BindState, node: FunctionCall, scope: Scope, choose: Chooser | None = None
) -> BoundExpr | None:
    """Bind a call of a name that has aggregates: an aggregate, or one over a window.

    Returns None when the arguments choose a plain function that shares the name. ``choose`` takes
    the place of looking up the name: it returns the aggregate and the arguments to give it.
    """
    tracker = Tracker(scope.depth)
    state.trackers.append(tracker)
    try:
        args = bind_arguments(state, node.args, scope)
        sorted_args = tuple(bind(state, k.expression, scope) for k in node.within_group)
        order_by = _bind_order(state, node.order_by, scope)
        filter_ = None
        if node.filter is not None and node.over is None:
            filter_ = _bind_filter(state, node, scope)
    finally:
        state.trackers.pop()
    everything = (*args, *sorted_args)
    candidate: Candidate | SqlType
    if choose is not None:
        candidate, args = choose(args)
        everything = args
    elif node.within_group and node.name[-1] in HYPOTHETICAL:
        candidate = Candidate(HYPOTHETICAL[node.name[-1]], ())
    else:
        candidate = resolve_call(state, node, everything)
    if isinstance(candidate, SqlType) or not isinstance(candidate.routine, AggregateFunction):
        return None
    _check_call(node, candidate.routine)
    if candidate.routine.hypothetical:
        check_count(node, everything)
    elif candidate.routine.ordered_set:
        _check_direct(node, candidate.routine.direct_args, everything)
    if node.over is not None:
        _propagate(state, tracker)
        return bind_window_aggregate(state, node, candidate, args, tracker, scope)
    return _register(state, node, candidate, everything, order_by, filter_, tracker, scope)


def _check_call(node: FunctionCall, aggregate: AggregateFunction) -> None:
    shown = ".".join(node.name)
    if node.star:
        return
    if any(node.arg_names) and node.over is None:
        raise FeatureNotSupported("aggregates cannot use named arguments", span=node.span)
    if aggregate.ordered_set and not node.within_group:
        raise WrongObjectType(
            f"WITHIN GROUP is required for ordered-set aggregate {shown}", span=node.span
        )
    if node.within_group and not aggregate.ordered_set:
        raise WrongObjectType(
            f"{shown} is not an ordered-set aggregate, so it cannot have WITHIN GROUP",
            span=node.span,
        )
    if aggregate.ordered_set and node.over is not None:
        raise FeatureNotSupported(
            f"OVER is not supported for ordered-set aggregate {shown}", span=node.span
        )
    if not node.args and not node.within_group:
        raise WrongObjectType(
            f"{shown}(*) must be used to call a parameterless aggregate function",
            span=node.span,
        )


def _check_direct(node: FunctionCall, count: int, args: tuple[BoundExpr, ...]) -> None:
    if count != len(node.args):
        raise UndefinedFunction(
            f"function {call_signature(node, args)} does not exist",
            span=node.span,
            hint=f"There is an ordered-set aggregate {'.'.join(node.name)}, but it requires "
            f"{count} direct argument{'' if count == 1 else 's'}, not {len(node.args)}.",
        )


def _bind_filter(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    assert node.filter is not None
    clause, scope.clause = scope.clause, "filter"
    try:
        return coerce_to_boolean(state, bind(state, node.filter, scope), "FILTER")
    finally:
        scope.clause = clause


def _bind_order(state: BindState, keys: tuple[SortKey, ...], scope: Scope) -> tuple[SortItem, ...]:
    items = []
    for key in keys:
        expression = resolve_unknown(state, bind(state, key.expression, scope))
        require_ordering(state, expression)
        items.append(sort_item(expression, descending=key.descending, nulls_first=key.nulls_first))
    return tuple(items)


def _propagate(state: BindState, tracker: Tracker) -> None:
    for outer in state.trackers:
        outer.depths |= tracker.depths
        outer.aggregates.extend(tracker.aggregates)


def _register(
    state: BindState,
    node: FunctionCall,
    candidate: Candidate,
    args: tuple[BoundExpr, ...],
    order_by: tuple[SortItem, ...],
    filter_: BoundExpr | None,
    tracker: Tracker,
    scope: Scope,
) -> BoundExpr:
    aggregate = candidate.routine
    assert isinstance(aggregate, AggregateFunction)
    depth = _level(tracker, scope)
    target = _scope_at(depth, scope)
    _check_placement(node, tracker, target, depth)
    if aggregate.hypothetical:
        prepared, result = unify(state, args), aggregate.return_type
    else:
        prepared, result = prepare_arguments(state, candidate, args, node.span)
    if node.star:
        prepared = ()
    if state.recorder is not None and not any(node.arg_names):
        # With DISTINCT, a view's sort keys must still equal the arguments, so neither shows casts.
        if node.distinct and node.order_by:
            note_bound(state.recorder, node.args, prepared)
        else:
            note_arguments(state.recorder, node.args, prepared, candidate.types)
    if state.recorder is not None and node.filter is not None and filter_ is not None:
        note_bound(state.recorder, (node.filter,), (filter_,))
    if aggregate.ordered_set:
        call = _ordered_set(node, aggregate, prepared, result, filter_)
    else:
        if node.distinct:
            _check_distinct(state, prepared, order_by, node)
        call = AggregateCall(aggregate, prepared, result, node.distinct, order_by, filter_)
    for outer in state.trackers:
        outer.aggregates.append((depth, node.span))
        outer.depths.add(depth)
    assert target.select is not None
    if not target.select.aggregates:
        target.select.first_aggregate = node.span
    column = _add_aggregate(state, target, call)
    return var_of(column, span=node.span)


def _add_aggregate(state: BindState, scope: Scope, call: AggregateCall) -> OutputColumn:
    """Register an aggregate; equal ones are computed once, unless they are volatile."""
    select = scope.select
    assert select is not None
    key = expression_key(call)
    column = select.aggregate_keys.get(key)
    # A volatile call is computed anew, but ORDER BY and DISTINCT ON reuse the select list's call.
    if column is None or (
        scope.clause in ("select", "having") and any(map(is_volatile, call.args))
    ):
        column = state.plan_columns.new(call.aggregate.name, call.type)
        note_shape(state, column, call.args)
        select.aggregate_keys[key] = column
        select.aggregates.append((column, call))
    return column


def _ordered_set(
    node: FunctionCall,
    aggregate: AggregateFunction,
    prepared: tuple[BoundExpr, ...],
    result: SqlType,
    filter_: BoundExpr | None,
) -> AggregateCall:
    count = len(node.args)
    direct, plain = prepared[:count], prepared[count:]
    order_by = tuple(
        sort_item(e, descending=k.descending, nulls_first=k.nulls_first)
        for e, k in zip(plain, node.within_group, strict=True)
    )
    return AggregateCall(aggregate, plain, result, order_by=order_by, filter=filter_, direct=direct)


def _check_distinct(
    state: BindState,
    args: tuple[BoundExpr, ...],
    order_by: tuple[SortItem, ...],
    node: FunctionCall,
) -> None:
    keys = {expression_key(_as_written(a)) for a in args}
    # A string argument has become a constant of type text, with no cast left to strip.
    texts = {a.value for a in args if isinstance(a, Const) and a.type is TEXT}
    for item, written in zip(order_by, node.order_by, strict=True):
        # The same string as a sort key may have another type, so compare constants by value.
        key = item.expression
        is_argument = expression_key(key) in keys or (
            isinstance(key, Const) and key.type is VARCHAR and key.value in texts
        )
        if not is_argument or isinstance(written.expression, NullLiteral | StringLiteral):
            raise InvalidColumnReference(
                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
                span=location(item.expression),
            )
    for arg in args:
        require_equality(state, arg)
        require_ordering(
            state, arg, detail="Aggregates with DISTINCT must be able to sort their inputs."
        )


def _as_written(argument: BoundExpr) -> BoundExpr:
    """Return an argument without the casts that the aggregate's signature asked for."""
    while isinstance(argument, CastExpr) and not argument.explicit:
        argument = argument.operand
    return argument


def _level(tracker: Tracker, scope: Scope) -> int:
    depths = [d for d in tracker.depths if d <= scope.depth]
    return max(depths) if depths else scope.depth


def _scope_at(depth: int, scope: Scope) -> Scope:
    while scope.depth > depth:
        assert scope.parent is not None
        scope = scope.parent
    return scope


def _check_placement(node: FunctionCall, tracker: Tracker, target: Scope, depth: int) -> None:
    for level, span in tracker.aggregates:
        if level == depth:
            raise GroupingError("aggregate function calls cannot be nested", span=span)
    if tracker.windows:
        raise GroupingError(
            "aggregate function calls cannot contain window function calls",
            span=tracker.windows[0],
        )
    if tracker.sets:
        raise FeatureNotSupported(
            "aggregate function calls cannot contain set-returning function calls",
            span=tracker.sets[0],
            hint="You might be able to move the set-returning function into a LATERAL FROM item.",
        )
    if target.select is None or target.clause not in AGGREGATE_CLAUSES:
        noun = CLAUSE_NOUNS.get(target.clause, target.clause.upper())
        raise GroupingError(f"aggregate functions are not allowed in {noun}", span=node.span)


def bind_grouping_call(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    """Bind GROUPING(...); its arguments are matched to the grouping expressions later."""
    tracker = Tracker(scope.depth)
    state.trackers.append(tracker)
    try:
        args = bind_arguments(state, node.args, scope)
    finally:
        state.trackers.pop()
    _propagate(state, tracker)
    scope = _scope_at(_level(tracker, scope), scope)
    select = scope.select
    if select is None or scope.clause not in AGGREGATE_CLAUSES:
        noun = CLAUSE_NOUNS.get(scope.clause, scope.clause.upper())
        raise GroupingError(f"grouping operations are not allowed in {noun}", span=node.span)
    column = state.plan_columns.new("grouping", INT4)
    select.groupings.append((column, args, node.span))
    return var_of(column, span=node.span)

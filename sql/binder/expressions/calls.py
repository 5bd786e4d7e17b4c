"""Function calls: plain and set-returning functions, function-notation casts.

Aggregates and window functions go on to ``aggregation`` and ``windows``, which register them with
their query level and return the column that will hold the result.

Source: PostgreSQL docs, "Value Expressions" (function calls), "Type Conversion": "Functions".
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from sql.ast.query import Expression, FieldSelect, FunctionCall
from sql.binder.bound import BoundExpr, CallExpr, ColumnVar
from sql.binder.calling.aggregation import bind_aggregate_or_window, bind_grouping_call
from sql.binder.calling.by_version import of_version
from sql.binder.calling.clause_nouns import ROW_NOUNS
from sql.binder.calling.operators import polymorphic_signature
from sql.binder.calling.routines import (
    bind_arguments,
    choose_routine,
    prepare_arguments,
    resolve_call,
    routine_is_variadic_any,
    user_routines,
)
from sql.binder.calling.user_calls import instantiate
from sql.binder.calling.windows import bind_window_function
from sql.binder.coerce import coerce
from sql.binder.dispatch import HANDLERS, bind
from sql.binder.expressions.xml import bind_xml
from sql.binder.large_objects import identifying_large_objects
from sql.binder.overloads.candidates import Candidate
from sql.binder.overloads.polymorphism import POLYMORPHIC
from sql.binder.row_shapes import note_shape, record_shape
from sql.binder.scopes.select_context import SelectContext, SetCall
from sql.binder.sql_json.forms import bind_json
from sql.binder.state import note_arguments, var_of
from sql.binder.tree import expression_key, walk
from sql.catalog.descriptors.routines import Routine
from sql.errors import DatatypeMismatch, FeatureNotSupported, SqlSyntaxError, WrongObjectType
from sql.functions.information.object_identity import ANSWERS
from sql.functions.json.records import RECORD_READERS, record_reader, record_test
from sql.functions.numbers.casts import taking_json_null
from sql.functions.registry import AggregateFunction, Function, WindowFunction
from sql.functions.variadic import spread
from sql.types.base import SqlType
from sql.types.catalog import JSONB, RECORD, is_row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.span import Span

SET_CLAUSES = frozenset(("select", "order", "group", "distinct", "window", "from function"))


@contextmanager
def forbid_sets(scope: Scope, construct: str) -> Iterator[None]:
    """Raise 0A000 when a set-returning function was met inside ``construct``."""
    select = scope.select
    before = 0 if select is None else len(select.set_spans)
    yield
    if select is not None and len(select.set_spans) > before:
        raise FeatureNotSupported(
            f"set-returning functions are not allowed in {construct}",
            span=select.set_spans[before],
            hint="You might be able to move the set-returning function into a LATERAL FROM item.",
        )


def _call(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    if node.name == ("merge_action",) and not (node.args or node.star):
        return _merge_action(state, node, scope)
    if node.syntax == "grouping":
        return bind_grouping_call(state, node, scope)
    if node.syntax == "xml":
        return bind_xml(state, node, scope)
    if node.json is not None and (form := bind_json(state, node, scope)):
        return form
    if node.within_group or _may_aggregate(state, node):
        aggregate = bind_aggregate_or_window(state, node, scope)
        if aggregate is not None:
            return aggregate
    return _bind_plain_call(state, node, scope)


def _merge_action(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    if node.syntax and scope.merge_action is not None:
        return replace(scope.merge_action, span=node.span)
    if not any(user_routines(state.catalog, node)):
        raise SqlSyntaxError(
            "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command",
            span=node.span,
        )
    return _bind_plain_call(state, node, scope)


def _may_aggregate(state: BindState, node: FunctionCall) -> bool:
    if node.name[-1] in state.resolver.registry.aggregates:
        return True
    return any(routine.aggregate for _, routine in user_routines(state.catalog, node))


def _bind_plain_call(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    """Bind a call whose name means no aggregate here."""
    args = bind_arguments(state, node.args, scope)
    if _means_field(state, node, args):
        return bind(state, FieldSelect(node.args[0], node.name[0], node.span), scope)
    candidate = resolve_call(state, node, args)
    if isinstance(candidate, SqlType):
        return _function_cast(state, args[0], candidate, node.span)
    routine = candidate.routine
    if isinstance(routine, WindowFunction):
        return bind_window_function(state, node, candidate, args, scope)
    assert isinstance(routine, Function)
    check_plain(node)
    if routine.returns_set:
        return _register_set(state, candidate, args, node, scope)
    return build_call(state, candidate, args, node.span)


def _means_field(state: BindState, node: FunctionCall, args: tuple[BoundExpr, ...]) -> bool:
    """Tell whether ``name(row)`` is ``(row).name``: a function of that name comes first."""
    if len(args) != 1 or not is_row(args[0].type):
        return False
    if node != FunctionCall(node.name[:1], node.args, span=node.span, json=node.json):
        return False
    fields = [name for name, _, _ in record_shape(state, args[0]) or ()]
    return node.name[0] in fields and choose_routine(state, node, (args[0].type,)) is None


HANDLERS[FunctionCall] = _call


def check_plain(node: FunctionCall) -> None:
    """Raise 42809 for what only calls of aggregates and window functions may have."""
    shown = ".".join(node.name)
    problem = ""
    if node.star:
        problem = f"{shown}(*) specified, but {shown} is not an aggregate function"
    elif node.distinct:
        problem = f"DISTINCT specified, but {shown} is not an aggregate function"
    elif node.within_group:
        problem = f"WITHIN GROUP specified, but {shown} is not an aggregate function"
    elif node.order_by:
        problem = f"ORDER BY specified, but {shown} is not an aggregate function"
    elif node.filter is not None:
        problem = f"FILTER specified, but {shown} is not an aggregate function"
    elif node.over is not None:
        problem = f"OVER specified, but {shown} is not a window function nor an aggregate function"
    if problem:
        raise WrongObjectType(problem, span=node.span)


def _function_cast(state: BindState, operand: BoundExpr, target: SqlType, span: Span) -> BoundExpr:
    return coerce(state, operand, target, "explicit", span)


def call_by_name(
    state: BindState, name: str, args: tuple[BoundExpr, ...], span: Span, schema: str = ""
) -> BoundExpr | None:
    """Call a plain function by name, or apply the cast of that type name.

    None when neither exists.
    """
    actual = tuple(a.type for a in args)
    found = choose_routine(state, FunctionCall((schema, name) if schema else (name,), ()), actual)
    if isinstance(found, Candidate) and isinstance(found.routine, Routine):
        if found.routine.kind != "function":
            return None
        if state.recorder is not None:
            state.recorder.notations[name, span] = found.routine.id
        found = instantiate(state, found, actual)
    if isinstance(found, SqlType):
        return _function_cast(state, args[0], found, span)
    if not isinstance(found, Candidate) or not isinstance(found.routine, Function):
        return None
    if found.routine.returns_set:
        return None
    return build_call(state, found, args, span)


def build_call(
    state: BindState, candidate: Candidate, args: tuple[BoundExpr, ...], span: Span
) -> CallExpr:
    """Make the call of a chosen function with coerced and packed arguments."""
    function = candidate.routine
    assert isinstance(function, Function)
    if function.volatility == "volatile":
        state.needs.volatile = True
    bound, result = prepare_arguments(state, candidate, args, span)
    function = of_version(state, function, bound)
    if bound and not candidate.expanded and routine_is_variadic_any(function):
        if args[-1].type.element is None:
            raise DatatypeMismatch("VARIADIC argument must be an array", span=args[-1].span)
        function = spread(function)
    if function.name in RECORD_READERS:
        return _record_call(state, function, bound, span)
    if function.name == "jsonb_populate_record_valid":
        reading = _record_call(state, replace(function, name="jsonb_populate_record"), bound, span)
        function = record_test(function, reading.function)
    if function.arg_types == (JSONB,):
        function = taking_json_null(function)
    if function.name in ANSWERS:
        function = identifying_large_objects(state, function, bound[0])
    if any(t in POLYMORPHIC for _, t in function.columns):
        columns = tuple(
            (n, polymorphic_signature(state.resolver, candidate.types, args, t)[1])
            for n, t in function.columns
        )
        function = replace(function, columns=columns)
    state.collated |= result is RECORD and function.call is not None and not function.columns
    return CallExpr(function, bound, result, span=span)


def _record_call(
    state: BindState, function: Function, args: tuple[BoundExpr, ...], span: Span
) -> CallExpr:
    """Give json_populate_record and its kin the columns of their first argument."""
    if "_populate_" in function.name and not is_row(args[0].type):
        raise DatatypeMismatch(f"first argument of {function.name} must be a row type")
    shape = record_shape(state, args[0]) if is_row(args[0].type) else None
    result = args[0].type if is_row(args[0].type) else RECORD
    if shape is not None:
        function = record_reader(function, shape, result)
    return CallExpr(function, args, result, span=span)


def _register_set(
    state: BindState,
    candidate: Candidate,
    args: tuple[BoundExpr, ...],
    node: FunctionCall,
    scope: Scope,
) -> BoundExpr:
    call = build_call(state, candidate, args, node.span)
    if scope.clause == "from function":
        raise FeatureNotSupported(
            "set-returning functions must appear at top level of FROM", span=node.span
        )
    select = scope.select
    if select is None or scope.clause not in SET_CLAUSES:
        noun = ROW_NOUNS.get(scope.clause, scope.clause.upper())
        raise FeatureNotSupported(
            f"set-returning functions are not allowed in {noun}", span=node.span
        )
    for tracker in state.trackers:
        if tracker.level == scope.depth:
            tracker.sets.append(node.span)
    if state.recorder is not None and not (candidate.order or candidate.expanded):
        note_arguments(state.recorder, node.args, call.args, candidate.types)
    return _add_set(state, select, call, node.name[-1])


def _add_set(state: BindState, select: SelectContext, call: CallExpr, name: str) -> BoundExpr:
    """Register a set-returning call and return its column."""
    inner = {s.column.id: s.level for s in select.sets}
    select.set_spans.append(call.span)
    level = 0
    is_volatile = call.function.volatility == "volatile"
    key = expression_key(call)
    for known in select.sets:
        if not is_volatile and expression_key(known.call) == key:
            # Equal set-returning calls yield their rows in step, so they share one column. GROUP BY
            # and ORDER BY find the select list's call that way.
            return var_of(known.column, span=call.span)
    if inner:
        for node in walk(call):
            if type(node) is ColumnVar and node.id in inner:
                level = max(level, inner[node.id] + 1)
    column = state.plan_columns.new(name, call.type)
    note_shape(state, column, (call,))
    select.sets.append(SetCall(column, call, level, call.span))
    return var_of(column, span=call.span)


def bind_from_function(state: BindState, node: Expression, scope: Scope) -> BoundExpr:
    """Bind a call at the top level of FROM, where it may return a set."""
    if type(node) is not FunctionCall or node.syntax in ("grouping", "xml"):
        return bind(state, node, scope)
    if node.json is not None and (form := bind_json(state, node, scope)):
        return form
    if node.star:
        return bind(state, node, scope)
    args = bind_arguments(state, node.args, scope)
    candidate = resolve_call(state, node, args)
    if isinstance(candidate, SqlType):
        return _function_cast(state, args[0], candidate, node.span)
    if isinstance(candidate.routine, AggregateFunction | WindowFunction):
        return bind(state, node, scope)
    check_plain(node)
    return build_call(state, candidate, args, node.span)

"""Window functions: from bound calls to what the executor computes per partition."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.errors import DatetimeFieldOverflow
from sql.executor.joins.join import LoopCode
from sql.executor.windows.frame import FrameSpec, RangeArithmetic, WindowCallSpec, WindowLoop
from sql.functions.builtin import REGISTRY
from sql.functions.registry import AggregateFunction
from sql.planner.compiler.codegen import condition_function, positions, row_function, value_function
from sql.planner.compiler.loops import key_rows_function
from sql.planner.walk import has_subquery, is_volatile, used_columns
from sql.types.catalog import DATE, FLOAT4, FLOAT8, INT2, INT4, INT8, TIME, TIMETZ
from sql.types.compare import HIGHEST, sort_key
from sql.types.times.interval import INFINITY

if TYPE_CHECKING:
    from sql.binder import bound as b
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.planner.compiler.writer import Compiled
    from sql.planner.plan import Planner
    from sql.types.base import SqlType


def _code(compiled: Compiled) -> LoopCode:
    return LoopCode(compiled.call, is_async=compiled.is_async)


def window_loop(planner: Planner, plan: b.WindowPlan, child: PlanNode) -> WindowLoop:
    """Compile the parts of a window: partition keys, peer keys, arguments, frame."""
    layout = child.layout
    sub = planner.plan_subquery
    calls = []
    for _, call in plan.calls:
        args = row_function(call.args, positions(layout, "row"), sub)
        condition = None
        if call.filter is not None:
            condition = _code(condition_function(call.filter, positions(layout, "row"), sub))
        calls.append(
            WindowCallSpec(
                _form_for(call, plan),
                tuple(a.type for a in call.args),
                _code(args),
                condition,
                is_aggregate=isinstance(call.function, AggregateFunction),
                has_constant_offset=not used_columns(call.args[1:2])
                and not is_volatile(call.args[1:2]),
            )
        )
    partition = _code(key_rows_function(plan.partition_by, layout, sub, hashed=True))
    order = [item.expression for item in plan.order_by]
    peers = _code(key_rows_function(order, layout, sub, hashed=True))
    return WindowLoop(partition, peers, _frame(planner, plan, layout), tuple(calls))


def _form_for(call: b.WindowCall, plan: b.WindowPlan) -> Any:
    """Return a call's function; of an aggregate the moving form, where that saves work."""
    function, frame = call.function, plan.frame
    if not isinstance(function, AggregateFunction) or function.moving is None or frame is None:
        return function
    if frame.start.kind == "unbounded_preceding" or is_volatile(call) or has_subquery(call):
        return function
    return function.moving


def _offset(planner: Planner, expression: Any | None) -> LoopCode | None:
    if expression is None:
        return None
    return _code(value_function([expression], planner.plan_subquery, single=True))


def _frame(planner: Planner, plan: b.WindowPlan, layout: tuple[int, ...]) -> FrameSpec:
    frame = plan.frame
    if frame is None:
        return FrameSpec(
            "range",
            "unbounded_preceding",
            "current_row",
            "no_others",
            None,
            None,
            None,
            None,
            has_order=bool(plan.order_by),
            descending=False,
        )
    value = arithmetic = None
    descending = False
    if frame.unit == "range" and (plan.start_offset is not None or plan.end_offset is not None):
        item = plan.order_by[0]
        descending = item.descending
        value = _code(
            row_function(
                [item.expression], positions(layout, "row"), planner.plan_subquery, single=True
            )
        )
        offset = plan.start_offset or plan.end_offset
        assert offset is not None
        arithmetic = _range_arithmetic(item.expression.type.base, offset.type.base)
    return FrameSpec(
        frame.unit,
        frame.start.kind,
        frame.end.kind,
        frame.exclusion,
        _offset(planner, plan.start_offset),
        _offset(planner, plan.end_offset),
        value,
        arithmetic,
        has_order=bool(plan.order_by),
        descending=descending,
    )


def _range_arithmetic(sql_type: SqlType, offset_type: SqlType) -> RangeArithmetic:
    """Return how RANGE moves a value of the ordering column by an offset.

    Numbers and times of day do not overflow: a frame may reach beyond the type's last value.
    """
    to_key = sort_key(sql_type) or _itself
    if sql_type in (INT2, INT4, INT8, FLOAT4, FLOAT8):
        return RangeArithmetic(
            lambda value, _: to_key(value), lambda value, by, sign, _: to_key(value + sign * by)
        )
    if sql_type is TIME:
        return RangeArithmetic(
            lambda value, _: value, lambda value, by, sign, _: value + sign * by[2]
        )
    if sql_type is TIMETZ:
        return RangeArithmetic(
            lambda value, _: to_key(value),
            lambda value, by, sign, _: to_key((value[0] + sign * by[2], value[1])),
        )
    plus, minus = _operator("+", sql_type, offset_type), _operator("-", sql_type, offset_type)

    def move(value: Any, by: Any, sign: int, context: ExecutionContext) -> Any:
        function = plus if sign > 0 else minus
        try:
            if function.needs_context:
                return to_key(function.implementation(context, value, by))
            return to_key(function.implementation(value, by))
        except DatetimeFieldOverflow:
            if by != INFINITY:
                raise
            return HIGHEST  # Infinity less infinity is undefined, like NaN.

    if sql_type is DATE:
        return RangeArithmetic(lambda value, context: move(value, (0, 0, 0), 1, context), move)
    return RangeArithmetic(lambda value, _: to_key(value), move)


def _operator(name: str, left: SqlType, right: SqlType) -> Function:
    return next(o.function for o in REGISTRY.operators[name] if o.left is left and o.right is right)


def _itself(value: Any) -> Any:
    return value

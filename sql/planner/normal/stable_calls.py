"""Treats a call of a stable routine as a parameter, if its arguments name no column.

An execution computes it at its first use, and keeps the value in its own cache. A policy such as
``tenant = current_tenant()`` so costs one call, however often a join looks its table up.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.tree import expression_key
from sql.executor.remembered import remember
from sql.planner.walk import rewrite, walk

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.planner.analysis.effects import CallRules

_VARYING: Final = (b.ColumnVar, b.CaseOperand, b.CastElement, b.SubqueryExpr)


def with_calls_as_parameters(plan: Any, rules: CallRules) -> Any:
    """Return a plan in whose conditions such calls are made once."""
    made: dict[Any, Any] = {}

    def in_plan(node: Any) -> Any | None:
        if type(node) is b.SubqueryExpr:  # One that stands in several places must stay one.
            if node not in made:
                made[node] = rewrite(node, lambda each: None if each is node else in_plan(each))
            return made[node]
        if type(node) not in {b.FilterPlan, b.GuardedPlan, b.JoinPlan}:
            return node if type(node) is b.TargetTable else None
        return rewrite(node, lambda each: None if each is node else in_condition(each))

    def in_condition(node: Any) -> Any | None:
        if type(node) is not b.CallExpr:
            is_plan = type(node) is b.SubqueryExpr or hasattr(node, "columns")
            return rewrite(node, in_plan) if is_plan else None
        if not rules.is_constant(node.function) or any(type(n) in _VARYING for n in walk(node)):
            return None
        return made.setdefault(expression_key(node), replace(node, function=_once(node.function)))

    return rewrite(plan, in_plan)


def _once(function: Function) -> Function:
    key, run = object(), function.implementation

    def implementation(context: ExecutionContext, *arguments: Any) -> Any:
        if key not in context.cache:
            return remember(context, key, run(context, *arguments))
        return context.cache[key]

    assert function.call is not None
    call = function.call._replace(is_made_once=True)
    return replace(function, implementation=implementation, call=call)

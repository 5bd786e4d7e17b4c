"""Planning the scan of a system table: every condition that names objects becomes a key.

Keys only decide which rows are made. The conditions are still applied to those rows.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.analysis.strictness import refused_nulls
from sql.executor.scan import VirtualKey, VirtualScanNode
from sql.planner.access_paths.access import sargables
from sql.planner.analysis.prefixes import WHOLES
from sql.planner.compiler.codegen import value_function
from sql.planner.estimates import estimate as est
from sql.planner.joins.join_keys import plain_name
from sql.planner.plan import NodeSource
from sql.planner.walk import (
    conjuncts,
    has_correlated_subquery,
    has_subquery,
    is_volatile,
    used_columns,
)
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.planner.plan import Planner, Want
    from sql.types.base import Datum

_VISIBILITY: Final = {
    "pg_class": "pg_table_is_visible",
    "pg_proc": "pg_function_is_visible",
    "pg_type": "pg_type_is_visible",
}


class _Term(NamedTuple):
    """An expression, and what makes a column's values of its result; None stands for all."""

    expression: Any
    values: Callable[[Any], Iterable[Datum] | None]


def plan_virtual_scan(
    self: Planner, plan: b.VirtualScan, conditions: list[Any], needed: set[int], _want: Want
) -> PlanNode:
    """Plan a system table: all of it, or what the values of some columns find."""
    table, snapshot = plan.table, self.catalog.snapshot
    node = VirtualScanNode([c.id for c in plan.columns], table, plan.alias)
    node.rows = found_rows = table.row_count(snapshot)
    self.origins.add_virtual(plan, snapshot)
    by_id = {plan.columns[position].id: position for position in table.keys}
    own = set(node.layout)
    named = [
        (_count(terms) / self.origins.distinct(plan.columns[by_id[column]]), by_id[column], terms)
        for condition in conditions
        if by_id and not has_correlated_subquery(condition)
        for column, terms in _terms(condition, own).items()
        if column in by_id
    ]
    for share, position, terms in sorted(named, key=lambda each: each[:2]):
        if position not in node.keys:
            code = value_function([each.expression for each in terms], self.plan_subquery)
            node.keys[position] = VirtualKey(code.call, code.is_async, partial(_values, terms))
            node.sub_plans += code.sub_plans
            found_rows *= min(share, 1.0)
    if any(_asks_visibility(plan, each) for each in conditions):
        for position in table.schema_keys - node.keys.keys():
            node.keys[position] = VirtualKey(_search_path, is_async=False, values=list)
            found_rows /= self.origins.distinct(plan.columns[position])
    for position, read in table.sparse:
        if any(plan.columns[position].id in refused_nulls(each) for each in conditions):
            node.read = read
    for column in plan.columns:
        self.names[column.id] = f"{plan.alias}.{column.name}"
    plain = [c for c in conditions if used_columns(c) & own and not has_subquery(c)]
    found_rows, filtered = max(found_rows, 1.0), self.finish(node, plain)
    filtered.rows = min(filtered.rows, found_rows)
    filtered.total_cost = found_rows * (est.CPU_TUPLE + len(plain) * est.CPU_OPERATOR)
    rest = [c for c in conditions if c not in plain]
    return self.finish(filtered, rest, NodeSource(plan, conditions, needed))


def _terms(condition: Any, own: set[int]) -> dict[int, list[_Term]]:
    """Return, by column, the terms of which one has the column's value if a condition holds."""
    if isinstance(condition, b.BoolExpr) and condition.kind == "or":
        # A later branch may fail where an earlier one holds, so nothing of it is computed ahead.
        branches = [
            {
                column: terms
                for part in conjuncts(branch)
                for column, terms in _terms(part, own).items()
                if all(_is_at_hand(each.expression) for each in terms)
            }
            for branch in condition.operands
        ]
        return {
            column: [term for each in branches for term in each[column]]
            for column in branches[0]
            if all(column in each for each in branches)
        }
    if type(condition) is b.CallExpr:
        condition = replace(condition, args=tuple(map(plain_name, condition.args)))
    elif type(condition) is b.ScalarArrayExpr:
        condition = replace(condition, left=plain_name(condition.left))
    return _pattern_terms(condition, own) or {
        each.column: [_Term(each.values[0], _one if each.comparison == "=" else _elements)]
        for each in sargables([condition], own)
        if each.comparison in {"=", "in"}
    }


def _count(terms: list[_Term]) -> int:
    """Estimate how many values some terms give."""
    return sum(
        len(each.expression.value.elements)
        if type(each.expression) is b.Const and isinstance(each.expression.value, ArrayValue)
        else 1 + (each.values is _elements)
        for each in terms
    )


def _is_at_hand(expression: Any) -> bool:
    return isinstance(est.unlabelled(expression), b.Const | b.ParameterRef | b.ColumnVar)


def _pattern_terms(condition: Any, own: set[int]) -> dict[int, list[_Term]]:
    """Return the term of a pattern that may match a single text, as psql asks for a name."""
    if type(condition) is not b.CallExpr or condition.operator is None:
        return {}
    whole_of = WHOLES.get(condition.operator.name)
    if whole_of is None or not condition.operator.is_builtin or len(condition.args) != 2:
        return {}
    column, pattern = condition.args
    if type(column) is not b.ColumnVar or used_columns(pattern) & own or is_volatile(pattern):
        return {}
    if type(pattern) is b.Const and _matched(whole_of, pattern.value) is None:
        return {}
    return {column.id: [_Term(pattern, partial(_matched, whole_of))]}


def _asks_visibility(plan: b.VirtualScan, condition: Any) -> bool:
    """Tell whether a condition holds only for objects in the schemas of the search path."""
    return (
        type(condition) is b.CallExpr
        and condition.function.call is None
        and condition.function.name == _VISIBILITY.get(plan.table.name)
        and type(oid := condition.args[0]) is b.ColumnVar
        and oid.id == plan.columns[0].id
    )


def _search_path(context: ExecutionContext) -> Sequence[Datum]:
    return context.catalog.search_path_ids()


def _values(terms: list[_Term], results: Sequence[Datum]) -> list[Datum] | None:
    found: list[Datum] = []
    for term, result in zip(terms, results, strict=True):
        values = () if result is None else term.values(result)
        if values is None:
            return None
        found += values
    return [each for each in dict.fromkeys(found) if each is not None]


def _one(value: Datum) -> Iterable[Datum]:
    return (value,)


def _elements(array: Datum) -> Iterable[Datum] | None:
    return array.elements if isinstance(array, ArrayValue) else None


def _matched(whole_of: Callable[[str], str | None], pattern: Datum) -> Iterable[Datum] | None:
    text = whole_of(pattern) if type(pattern) is str else None
    return None if text is None else (text,)

"""Conditions that name a ``ctid`` gain conditions on the key, which an index serves."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder.bound import (
    BoolExpr,
    CallExpr,
    ColumnVar,
    Const,
    FieldExpr,
    ProjectPlan,
    ScalarArrayExpr,
    SubqueryExpr,
    ValuesPlan,
)
from sql.binder.calling.operators import EQUALS, make_operator
from sql.binder.state import var_of
from sql.binder.system_values.flow import is_correlated
from sql.binder.tree import called_function, transform, walk
from sql.functions.columns import system_columns as calls
from sql.functions.columns import write_order
from sql.functions.columns.given_ctids import membership
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, INT4, RECORD

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr
    from sql.binder.state import BindState
    from sql.binder.system_values.flow import ValueFlow
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table


def _is_address(expression: BoundExpr) -> bool:
    return type(expression) is CallExpr and expression.function is calls.ADDRESS


def _table_of(catalog: Catalog, ctid: CallExpr) -> Table:
    assert type(ctid.args[0]) is Const
    table = catalog.snapshot.table(ctid.args[0].value)
    assert table is not None
    return table


def by_keys(flow: ValueFlow, condition: BoundExpr) -> BoundExpr:
    """Return what is true for the same rows as a WHERE, and names the keys of its ctids too."""
    found: BoundExpr | None = None
    if type(condition) is BoolExpr and condition.kind == "and":
        operands = tuple([by_keys(flow, each) for each in condition.operands])
        found = None if operands == condition.operands else replace(condition, operands=operands)
    elif type(condition) is CallExpr:
        if (comparison := write_order.COMPARISONS.get(condition.function)) is not None:
            is_bound = comparison.use != "choice"
            found = _bounded(flow, condition, comparison.name) if is_bound else None
        elif condition.operator is not None and condition.operator.comparison == "=":
            found = _equal(flow, condition, 0) or _equal(flow, condition, 1)
    elif type(condition) is ScalarArrayExpr:
        found = _listed(flow, condition)
    elif type(condition) is SubqueryExpr and len(condition.equalities) == 1:
        found = _selected(flow, condition)
    return condition if found is None else found


def _is_packed(catalog: Catalog, ctid: CallExpr) -> bool:
    return calls.integer_key(_table_of(catalog, ctid)) is None


def _part(catalog: Catalog, ctid: CallExpr, place: int, tid: BoundExpr) -> CallExpr:
    function = calls.key_part(ctid.args[place + 1].type.base, is_packed=_is_packed(catalog, ctid))
    return CallExpr(function, (ctid.args[0], Const(place, INT4), tid), function.return_type)


def _all(tests: Sequence[BoundExpr]) -> BoundExpr:
    return tests[0] if len(tests) == 1 else BoolExpr("and", tuple(tests), BOOL)


def may_repeat(value: BoundExpr) -> bool:
    """Tell whether a value may be computed twice."""
    return not any(
        type(node) is SubqueryExpr
        or ((function := called_function(node)) is not None and function.volatility == "volatile")
        for node in walk(value)
    )


def _repeatable(state: BindState, value: BoundExpr) -> BoundExpr | None:
    """Return a value that may stand in several places, if there is one.

    All copies of a sub-query for several columns share one run, so each sub-query is put into one.
    """
    shared: list[BoundExpr] = []

    def share(node: Any) -> Any:
        if type(node) is not SubqueryExpr or is_correlated(node.plan):
            return None
        values = node, Const(None, BOOL)
        columns = tuple(state.plan_columns.new("ctid", each.type) for each in values)
        row = SubqueryExpr("scalar", ValuesPlan((values,), columns), RECORD)
        shared.append(FieldExpr(row, 0, node.type))
        return shared[-1]

    done: BoundExpr = transform(value, share)
    rest = transform(done, lambda node: Const(None, node.type) if node in shared else None)
    return done if may_repeat(rest) else None


def _equal(flow: ValueFlow, condition: CallExpr, side: int) -> BoundExpr | None:
    state, ctid = flow.state, condition.args[side]
    address = flow.address(ctid)
    if type(address) is not CallExpr or not _is_address(address):
        return None
    value = _repeatable(state, flow.address(other := condition.args[1 - side]))
    if value is None:
        return None
    tests = [
        make_operator(state, EQUALS, column, _part(state.catalog, address, place, value), NO_SPAN)
        for place, column in enumerate(address.args[1:])
    ]
    return _all([*tests, replace(condition, args=(ctid, other if may_repeat(other) else value))])


def _bounded(flow: ValueFlow, condition: CallExpr, comparison: str) -> BoundExpr | None:
    """Add tests of the bound alone, which decide for all rows if it is the address of a page."""
    root, ctid, rank, given, given_rank = condition.args
    address = flow.address(ctid)
    if type(address) is not CallExpr or address.function not in calls.forms_of(calls.ADDRESS):
        return None
    bound = given if may_repeat(given) else _repeatable(flow.state, given)
    if bound is None:
        return None
    condition = replace(condition, args=(root, ctid, rank, bound, given_rank))
    is_page = CallExpr(write_order.ROW_ON_PAGE, (bound, address.args[1]), BOOL)
    leaves_rows = CallExpr(write_order.LEAVES_ROWS[comparison], (root, bound), BOOL)
    return _all([leaves_rows, BoolExpr("or", (is_page, condition), BOOL)])


def _listed(flow: ValueFlow, condition: ScalarArrayExpr) -> BoundExpr | None:
    state, address = flow.state, flow.address(condition.left)
    if type(address) is not CallExpr or not _is_address(address):
        return None
    if not condition.use_any or condition.operator.comparison != "=":
        return None
    first, array = address.args[1], _repeatable(state, condition.array)
    test = make_operator(state, EQUALS, first, _part(state.catalog, address, 0, address), NO_SPAN)
    array_type = first.type.base.array
    if type(test) is not CallExpr or test.operator is None or array_type is None or array is None:
        return None
    function = calls.key_parts(array_type, is_packed=_is_packed(state.catalog, address))
    keys = CallExpr(function, (address.args[0], Const(0, INT4), array), array_type)
    listed = ScalarArrayExpr(test.operator, test.args[0], keys, use_any=True, type=BOOL)
    return _all([listed, CallExpr(membership(), (condition.left, array), BOOL)])


def _selected(flow: ValueFlow, condition: SubqueryExpr) -> BoundExpr | None:
    ((ctid, selected, _),) = condition.equalities
    state, address = flow.state, flow.address(ctid)
    if type(address) is not CallExpr or not _is_address(address):
        return None
    key = address.args[1:]
    found = [_part(state.catalog, address, at, selected) for at in range(len(key))]
    parts: tuple[BoundExpr, ...] = (*found, selected)
    columns = tuple(state.plan_columns.new("ctid", part.type, part.typmod) for part in parts)
    tests, equalities = [], []
    for column, output in zip((*key, ctid), columns, strict=True):
        test = make_operator(state, EQUALS, column, var_of(output), NO_SPAN)
        tests.append(test)
        if type(test) is CallExpr and test.operator and type(test.args[1]) is ColumnVar:
            equalities.append((test.args[0], test.args[1], test.operator))
    return replace(
        condition,
        plan=ProjectPlan(condition.plan, parts, columns),
        test=_all(tests),
        equalities=tuple(equalities) if len(equalities) == len(parts) else (),
    )

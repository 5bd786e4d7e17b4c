"""Conditions that name a ``ctid`` become conditions on the key, which an index serves."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.ast.query import OperatorName
from sql.binder.bound import (
    BoolExpr,
    CallExpr,
    ColumnVar,
    Const,
    ProjectPlan,
    ScalarArrayExpr,
    SubqueryExpr,
)
from sql.binder.calling.operators import EQUALS, make_operator
from sql.binder.state import var_of
from sql.binder.tree import called_function, walk
from sql.functions.columns import system_columns as calls
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, INT4

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table

_BOUNDED: Final = {function: comparison for comparison, function in calls.BOUNDED.items()}


def _is_ctid(expression: BoundExpr) -> bool:
    return type(expression) is CallExpr and expression.function is calls.CTID


def _table_of(catalog: Catalog, ctid: CallExpr) -> Table:
    assert type(ctid.args[0]) is Const
    table = catalog.snapshot.table(ctid.args[0].value)
    assert table is not None
    return table


def ordered_key(catalog: Catalog, ctid: BoundExpr) -> BoundExpr | None:
    """Return the key that has the order of a ``ctid``'s values, if there is one."""
    is_ordered = type(ctid) is CallExpr and _is_ctid(ctid) and not _is_packed(catalog, ctid)
    return ctid.args[1] if type(ctid) is CallExpr and is_ordered else None


def by_keys(state: BindState, condition: BoundExpr) -> BoundExpr:
    """Return what is true for the same rows as a WHERE, with keys in the place of ctids."""
    found: BoundExpr | None = None
    if type(condition) is BoolExpr and condition.kind == "and":
        operands = tuple([by_keys(state, each) for each in condition.operands])
        found = None if operands == condition.operands else replace(condition, operands=operands)
    elif type(condition) is CallExpr and len(condition.args) == 2:
        if condition.function in _BOUNDED:
            found = _bounded(state, condition, _BOUNDED[condition.function])
        elif condition.operator is not None and condition.operator.comparison == "=":
            left, right = condition.args
            found = _equal(state, left, right) if _is_ctid(left) else _equal(state, right, left)
    elif type(condition) is ScalarArrayExpr and _is_ctid(condition.left):
        found = _listed(state, condition)
    elif type(condition) is SubqueryExpr and len(condition.equalities) == 1:
        found = _selected(state, condition)
    return condition if found is None else found


def _is_packed(catalog: Catalog, ctid: CallExpr) -> bool:
    return calls.integer_key(_table_of(catalog, ctid)) is None


def _part(catalog: Catalog, ctid: CallExpr, place: int, tid: BoundExpr) -> CallExpr:
    function = calls.key_part(ctid.args[place + 1].type.base, is_packed=_is_packed(catalog, ctid))
    return CallExpr(function, (ctid.args[0], Const(place, INT4), tid), function.return_type)


def _all(tests: Sequence[BoundExpr]) -> BoundExpr:
    return tests[0] if len(tests) == 1 else BoolExpr("and", tuple(tests), BOOL)


def _may_repeat(value: BoundExpr) -> bool:
    return not any(
        type(node) is SubqueryExpr
        or ((function := called_function(node)) is not None and function.volatility == "volatile")
        for node in walk(value)
    )


def _equal(state: BindState, ctid: BoundExpr, value: BoundExpr) -> BoundExpr | None:
    if type(ctid) is not CallExpr or not _is_ctid(ctid):
        return None
    key = ctid.args[1:]
    if len(key) > 1 and not _may_repeat(value):
        return None
    parts = (_part(state.catalog, ctid, place, value) for place in range(len(key)))
    pairs = zip(key, parts, strict=True)
    return _all([make_operator(state, EQUALS, column, part, NO_SPAN) for column, part in pairs])


def _bounded(state: BindState, condition: CallExpr, comparison: str) -> BoundExpr | None:
    """Add what spares the scan: a test of the bound alone, and a range of an integer key."""
    ctid, value = condition.args
    if type(ctid) is not CallExpr or not _may_repeat(value):
        return None
    tests: list[BoundExpr] = [CallExpr(calls.LEAVES_ROWS[comparison], (value,), BOOL)]
    if (
        _is_ctid(ctid)
        and (key_type := calls.integer_key(_table_of(state.catalog, ctid))) is not None
    ):
        bound = CallExpr(calls.nearest_key(key_type), (ctid.args[0], value), key_type)
        name = OperatorName(comparison[0] + "=")
        tests.append(make_operator(state, name, ctid.args[1], bound, NO_SPAN))
    # Past these tests the address of a page leaves every row, so no ctid has to be computed.
    is_page = CallExpr(calls.ROW_ON_PAGE, (value, ctid.args[1]), BOOL)
    return _all([*tests, BoolExpr("or", (is_page, condition), BOOL)])


def _listed(state: BindState, condition: ScalarArrayExpr) -> BoundExpr | None:
    ctid = condition.left
    assert type(ctid) is CallExpr
    key = ctid.args[1:]
    if not condition.use_any or condition.operator.comparison != "=":
        return None
    if len(key) > 1 and not _may_repeat(condition.array):
        return None
    test = make_operator(state, EQUALS, key[0], _part(state.catalog, ctid, 0, ctid), NO_SPAN)
    array_type = key[0].type.base.array
    if type(test) is not CallExpr or test.operator is None or array_type is None:
        return None
    args = ctid.args[0], Const(0, INT4), condition.array
    keys = CallExpr(
        calls.key_parts(array_type, is_packed=_is_packed(state.catalog, ctid)), args, array_type
    )
    listed = ScalarArrayExpr(test.operator, test.args[0], keys, use_any=True, type=BOOL)
    return listed if len(key) == 1 else _all([listed, condition])


def _selected(state: BindState, condition: SubqueryExpr) -> BoundExpr | None:
    ((ctid, selected, _),) = condition.equalities
    if type(ctid) is not CallExpr or not _is_ctid(ctid):
        return None
    key = ctid.args[1:]
    parts = tuple(_part(state.catalog, ctid, place, selected) for place in range(len(key)))
    columns = tuple(state.plan_columns.new("ctid", part.type, part.typmod) for part in parts)
    tests, equalities = [], []
    for column, output in zip(key, columns, strict=True):
        test = make_operator(state, EQUALS, column, var_of(output), NO_SPAN)
        tests.append(test)
        if type(test) is CallExpr and test.operator and type(test.args[1]) is ColumnVar:
            equalities.append((test.args[0], test.args[1], test.operator))
    return replace(
        condition,
        plan=ProjectPlan(condition.plan, parts, columns),
        test=_all(tests),
        equalities=tuple(equalities) if len(equalities) == len(key) else (),
    )

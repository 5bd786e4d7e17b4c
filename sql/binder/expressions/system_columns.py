"""xmin, xmax, cmin, cmax and ctid: calls on a row's key (``sql.functions.columns.system_columns``).

Conditions and orders that name a ``ctid`` become such of the key, which an index serves.

Source: PostgreSQL docs, "System Columns".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.ast.query import OperatorName
from sql.binder.bound import (
    BoolExpr,
    CallExpr,
    CoalesceExpr,
    ColumnVar,
    Const,
    HierarchyScan,
    ProjectPlan,
    ScalarArrayExpr,
    SubqueryExpr,
)
from sql.binder.calling.operators import EQUALS, make_operator
from sql.binder.scopes.scope import if_present
from sql.binder.state import note_column, var_of
from sql.binder.targets import TargetEntry
from sql.binder.tree import called_function, expression_key, walk
from sql.catalog.keys import row_identity
from sql.errors import FeatureNotSupported
from sql.functions.columns import system_columns as calls
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, INT4, OID, XID

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr, OutputColumn, Scan, TargetTable
    from sql.binder.scopes.scope import Item, Scope
    from sql.binder.state import BindState
    from sql.binder.targets import SortEntry
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.registry import Function
    from sql.span import Span

_READ: Final = {
    "ctid": calls.CTID,
    "xmin": calls.XMIN,
    "xmax": calls.XMAX,
    "cmin": calls.COMMAND,
    "cmax": calls.COMMAND,
}
_LOCKED: Final = _READ | {
    "xmin": calls.NEWEST_XMIN,
    "cmin": calls.NEWEST_COMMAND,
    "cmax": calls.NEWEST_COMMAND,
}
_FIRST_SYSTEM_VIEW_ID: Final = 10000
_BOUNDED: Final = {function: comparison for comparison, function in calls.BOUNDED.items()}


def _is_catalog(item: Item) -> bool:
    return 0 < item.relation_id < _FIRST_SYSTEM_VIEW_ID


def has_version_column(level: Scope, item: Item, name: str) -> bool:
    """Tell whether a name is that of one of these columns of a FROM entry."""
    if _is_catalog(item):
        return name in calls.OF_CATALOGS
    if name not in _READ or item.scan is not None:
        return name in _READ
    if item.written is None or item.alias == "excluded":
        return False
    table = item.written[0]
    return bool(table.clustering_key) and level.clause in ("returning", "update", "where")


def version_column(state: BindState, level: Scope, item: Item, name: str, span: Span) -> BoundExpr:
    """Bind such a column; 0A000 where its row is not one of a table."""
    if item.is_event or level.clause == "trigger when":
        raise FeatureNotSupported(f'system column "{name}" is not supported here', span=span)
    if item.either:
        values = tuple(version_column(state, level, each, name, span) for each in item.either)
        return CoalesceExpr(values, values[0].type, span=span)
    is_written_abroad = item.written is not None and item.written[0].foreign is not None
    if is_written_abroad or (item.scan is not None and item.scan.has_foreign_rows):
        raise FeatureNotSupported(
            f'system column "{name}" is not supported for foreign tables', span=span
        )
    state.needs.note_system_column(item, name)
    found: BoundExpr
    if _is_catalog(item):
        function = calls.OF_CATALOGS[name]
        row = tuple(
            replace(each, name=name, span=span)
            for each in item.expressions
            if type(each) is ColumnVar
        )
        found = CallExpr(function, row, function.return_type, span=span)
    elif item.scan is not None:
        function = _READ[name]
        if name == "xmax" and level.clause == "returning" and item.is_old:
            function = calls.DELETED_XMAX
        found = _of_scan(function, item.scan, item.alias, name, span)
    else:
        found = _of_written(level, item, name, span)
    for each in (found, *found.args) if type(found) is CallExpr else (found,):
        note_column(state, level, item, each)
    return if_present(item.version_presence, found)


def _is_lent(function: Function, table: Table) -> bool:
    return function is calls.CTID and calls.lends_ctids(table)


def _of_scan(function: Function, scan: Scan, alias: str, name: str, span: Span) -> CallExpr:
    if not isinstance(scan, HierarchyScan) or _is_lent(function, scan.table):
        return _call(function, scan.table, scan.columns, alias, name, span)
    args = tuple(
        ColumnVar(c.id, c.type, c.typmod, name, alias, span) for c in (scan.origin, scan.key)
    )
    return CallExpr(calls.of_member(function), args, function.return_type, span=span)


def _call(
    function: Function,
    table: Table,
    columns: Sequence[OutputColumn],
    alias: str,
    name: str,
    span: Span,
) -> CallExpr:
    positions = row_identity(table) if function is calls.CTID else table.clustering_key
    if table.nullable_tenant and function is not calls.CTID:
        function = calls.with_null_tenants(function)
    key = (columns[position] for position in positions)
    args = (ColumnVar(c.id, c.type, c.typmod, name, alias, span) for c in key)
    return CallExpr(function, (Const(table.id, OID), *args), function.return_type, span=span)


def _of_written(level: Scope, item: Item, name: str, span: Span) -> BoundExpr:
    """Bind a column of the row in RETURNING, or of the one that ON CONFLICT has met."""
    assert item.written is not None
    table, columns = item.written
    function = _LOCKED[name]
    if item.is_old:
        function = calls.DELETED_XMAX if name == "xmax" else _READ[name]
    elif level.clause == "returning":
        if name == "xmin":
            return CallExpr(calls.WRITTEN_XMIN, (Const(table.id, OID),), XID, span=span)
        if name == "xmax" and not item.may_conflict:
            return Const(0, XID, span=span)
        function = calls.UPSERTED_XMAX if name == "xmax" else function
    is_of_member = len(columns) > len(table.columns)
    if is_of_member and not _is_lent(function, table):
        raise FeatureNotSupported("cannot retrieve a system column in this context", span=span)
    return _call(function, table, columns, item.alias, name, span)


def with_row_id(
    target: TargetTable, values: tuple[BoundExpr | None, ...], returning: Sequence[BoundExpr]
) -> tuple[BoundExpr | None, ...]:
    """Have an INSERT make the hidden key itself where it returns something of it."""
    table = target.table
    at = next((each for each in table.clustering_key if table.columns[each].hidden), -1)
    if at < 0 or not returning:
        return values
    hidden = target.row_columns[at].id
    if not any(type(n) is ColumnVar and n.id == hidden for e in returning for n in walk(e)):
        return values
    return (*values[:at], CallExpr(calls.ROW_ID, (), calls.ROW_ID.return_type), *values[at + 1 :])


def _is_ctid(expression: BoundExpr) -> bool:
    return type(expression) is CallExpr and expression.function is calls.CTID


def _table_of(catalog: Catalog, ctid: CallExpr) -> Table:
    assert type(ctid.args[0]) is Const
    table = catalog.snapshot.table(ctid.args[0].value)
    assert table is not None
    return table


def order_by_keys(state: BindState, order: list[SortEntry], entries: list[TargetEntry]) -> None:
    """Sort by the key in place of a ``ctid`` that has its order."""
    for each in order if state.recorder is None else ():
        ctid = entries[each.target].expression
        if (
            type(ctid) is CallExpr
            and _is_ctid(ctid)
            and calls.integer_key(_table_of(state.catalog, ctid))
        ):
            key = ctid.args[1]
            listed = [expression_key(entry.expression) for entry in entries]
            if expression_key(key) in listed:
                each.target = listed.index(expression_key(key))
            else:
                each.target = len(entries)
                entries.append(TargetEntry("?column?", key, hidden=True))


def by_keys(state: BindState, condition: BoundExpr) -> BoundExpr:
    """Return what is true for the same rows as a WHERE, with keys in the place of ctids."""
    if state.recorder is not None:
        return condition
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

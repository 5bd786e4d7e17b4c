"""xmin, xmax, cmin, cmax and ctid: calls on a row's key (``sql.functions.columns.system_columns``).

``sql.binder.system_values`` checks later how the statement uses these values.

Source: PostgreSQL docs, "System Columns".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.binder.bound import (
    CallExpr,
    CoalesceExpr,
    ColumnVar,
    Const,
    HierarchyScan,
)
from sql.binder.scopes.scope import if_present
from sql.binder.state import note_column
from sql.binder.tree import walk
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.keys import row_identity
from sql.errors import FeatureNotSupported
from sql.functions.columns import system_columns as calls
from sql.types.catalog import ANY, OID, XID

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr, OutputColumn, Scan, TargetTable
    from sql.binder.scopes.scope import Item, Scope
    from sql.binder.state import BindState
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
_LOCKED: Final = _READ | {"xmin": calls.NEWEST_XMIN, "ctid": calls.NEWEST_CTID}
_FIRST_SYSTEM_VIEW_ID: Final = 10000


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
        found = of_scan(function, item.scan, item.alias, name, span)
    else:
        found = _of_written(state, level, item, name, span)
    for each in walk(found):
        note_column(state, level, item, each)
    return if_present(item.version_presence, found)


def of_scan(function: Function, scan: Scan, alias: str, name: str, span: Span) -> CallExpr:
    """Return the call of a function on the table's id and the key of a scan's row."""
    is_lent = function is calls.ADDRESS and calls.lends_ctids(scan.table)
    if is_lent or not isinstance(scan, HierarchyScan):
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
    positions = row_identity(table) if function is calls.ADDRESS else table.clustering_key
    if table.nullable_tenant and function is not calls.ADDRESS:
        function = calls.with_null_tenants(function)
    key = (columns[position] for position in positions)
    args = (ColumnVar(c.id, c.type, c.typmod, name, alias, span) for c in key)
    return CallExpr(function, (Const(table.id, OID), *args), function.return_type, span=span)


def _of_written(state: BindState, level: Scope, item: Item, name: str, span: Span) -> BoundExpr:
    """Bind a column of the row in RETURNING, or of the one that ON CONFLICT has met."""
    assert item.written is not None
    table, columns = item.written
    function = _LOCKED[name]
    if item.is_old:
        function = calls.DELETED_XMAX if name == "xmax" else _READ[name]
    elif level.clause == "returning":
        if name == "xmin":
            return CallExpr(calls.WRITTEN_XMIN, (Const(table.id, OID),), XID, span=span)
        if name == "xmax" and item.is_inserted:  # An UPDATE would show the locks of its row.
            if not item.may_conflict:
                return Const(0, XID, span=span)
            function = calls.UPSERTED_XMAX
    if len(columns) == len(table.columns):
        return _call(function, table, columns, item.alias, name, span)
    if name != "ctid" or not calls.lends_ctids(table):
        raise FeatureNotSupported(
            "cannot retrieve a system column in this context",
            hint="Return the row's key, or write to the partition itself.",
            span=span,
        )
    origin = ColumnVar(columns[len(table.columns)].id, OID, name=name, span=span)
    args = origin, _member_key(state, item, origin)
    return CallExpr(calls.of_member(function), args, function.return_type, span=span)


def _member_key(state: BindState, item: Item, origin: ColumnVar) -> BoundExpr:
    """Return the clustering key of a row that was written through a partitioned table."""
    assert item.written is not None
    table, columns = item.written
    members = Hierarchy(state.catalog.snapshot, table).members
    names = {each.columns[at].name for each in members for at in each.clustering_key}
    row = (
        ColumnVar(c.id, c.type, c.typmod, c.name, item.alias)
        if of.name in names
        else Const(None, c.type)
        for of, c in zip(table.columns, columns, strict=False)
    )
    return CallExpr(calls.MEMBER_KEY, (Const(table.id, OID), origin, *row), ANY)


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

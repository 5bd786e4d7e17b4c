"""WHERE CURRENT OF: the row that a cursor stands on, found by its key.

A cursor's query returns the keys of its rows after its own columns (``BoundStatement.row_keys``).

Source: PostgreSQL docs, "UPDATE", "DELETE", "DECLARE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import CurrentOf, OperatorName
from sql.binder.bound import BoolExpr, CallExpr, Const, DistinctExpr, HierarchyScan
from sql.binder.calling.operators import make_operator
from sql.binder.dispatch import HANDLERS
from sql.binder.expressions.comparison import coerced_pair
from sql.binder.scopes.scope import Scope
from sql.binder.state import var_of
from sql.binder.targets import TargetEntry
from sql.binder.variables import bind_variable
from sql.catalog.inheritance.hierarchy import has_members
from sql.errors import FeatureNotSupported
from sql.functions.columns.current_row import IS_CURRENT_KEY, key_function
from sql.types.catalog import BOOL, INT4, INT8, OID, TEXT

if TYPE_CHECKING:
    from sql.ast.query import Select
    from sql.binder.bound import BoundExpr, RowLock
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table


def row_key_entries(
    state: BindState,
    node: Select,
    scope: Scope,
    entries: list[TargetEntry],
    locks: tuple[RowLock, ...],
) -> list[TargetEntry]:
    """Return further columns: the keys of the rows that are locked, or of the only table's."""
    if node.distinct_on is not None:
        return []
    scans = [lock.scan for lock in locks]
    if not node.locking and len(scope.all_items) == 1:
        scans = [item.scan for item in scope.all_items if item.scan is not None]
    at = sum(not entry.hidden for entry in entries)
    found: list[TargetEntry] = []
    for scan in scans:
        key = [scan.columns[position] for position in scan.table.clustering_key]
        if isinstance(scan, HierarchyScan):
            key = [scan.origin, scan.key]
        state.row_keys += ((scan.table.id, at, at + len(key), isinstance(scan, HierarchyScan)),)
        at += len(key)
        found += [TargetEntry(column.name, var_of(column)) for column in key]
    return found


def _current_of(state: BindState, node: CurrentOf, scope: Scope) -> BoundExpr:
    scan = scope.items[0].scan
    if scan is None:
        raise FeatureNotSupported("WHERE CURRENT OF on a view is not implemented")
    if scan.has_foreign_rows:
        raise FeatureNotSupported("WHERE CURRENT OF is not supported for this table type")
    table = scan.table
    cursor = bind_variable(state, (node.cursor,), node.span, Scope())
    if cursor is None or cursor.type.name != "refcursor":
        cursor = Const(node.cursor, TEXT)
    names = (cursor, Const(table.name, TEXT), Const(table.id, INT8))
    parts = [(n, scan.columns[position]) for n, position in enumerate(table.clustering_key, 1)]
    nullable = [1 + table.clustering_key.index(at) for at in table.nullable_tenant]
    tests: list[BoundExpr] = []
    if isinstance(scan, HierarchyScan):
        own = _key_names(table)
        if own is None or any(_key_names(each) != own for each in scan.hierarchy.members):
            parts = []
            tests.append(CallExpr(IS_CURRENT_KEY, (*names, var_of(scan.key)), BOOL))
        parts.append((0, scan.origin))
    elif has_members(table):  # With ONLY, the key of a child table's row says nothing.
        origin = CallExpr(key_function(OID), (*names, Const(0, INT4)), OID)
        tests.append(
            make_operator(state, OperatorName("="), Const(table.id, OID), origin, node.span)
        )
    for number, column in parts:
        function = key_function(column.type)
        value = CallExpr(function, (*names, Const(number, INT4)), column.type, span=node.span)
        if number in nullable:
            equals, *pair = coerced_pair(state, OperatorName("="), var_of(column), value, node.span)
            tests.append(DistinctExpr(pair[0], pair[1], equals, negated=True, type=BOOL))
        else:
            tests.append(make_operator(state, OperatorName("="), var_of(column), value, node.span))
    return tests[0] if len(tests) == 1 else BoolExpr("and", tuple(tests), BOOL)


def _key_names(table: Table) -> list[str] | None:
    """Return the columns of a clustering key; None if one is hidden or nullable."""
    columns = [table.columns[position] for position in table.clustering_key]
    is_named = not (table.nullable_tenant or any(c.hidden or c.dropped for c in columns))
    return [c.name for c in columns] if is_named else None


HANDLERS[CurrentOf] = _current_of

"""WHERE CURRENT OF: the row that a cursor stands on, found by its key.

A cursor's query returns the keys of its rows after its own columns (``BoundStatement.row_keys``).

Source: PostgreSQL docs, "UPDATE", "DELETE", "DECLARE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import CurrentOf, OperatorName
from sql.binder.bound import BoolExpr, CallExpr, Const
from sql.binder.dispatch import HANDLERS
from sql.binder.operators import make_operator
from sql.binder.scope import Scope
from sql.binder.state import var_of
from sql.binder.targets import TargetEntry
from sql.binder.variables import bind_variable
from sql.errors import FeatureNotSupported
from sql.functions.current_row import key_function
from sql.types.catalog import BOOL, INT4, INT8, TEXT

if TYPE_CHECKING:
    from sql.ast.query import Select
    from sql.binder.bound import BoundExpr, RowLock
    from sql.binder.state import BindState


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
        state.row_keys += ((scan.table.id, at, at + len(key)),)
        at += len(key)
        found += [TargetEntry(column.name, var_of(column)) for column in key]
    return found


def _current_of(state: BindState, node: CurrentOf, scope: Scope) -> BoundExpr:
    scan = scope.items[0].scan
    if scan is None:
        raise FeatureNotSupported("WHERE CURRENT OF on a view is not implemented")
    table = scan.table
    cursor = bind_variable(state, (node.cursor,), node.span, Scope())
    if cursor is None or cursor.type.name != "refcursor":
        cursor = Const(node.cursor, TEXT)
    names = (cursor, Const(table.name, TEXT), Const(table.id, INT8))
    tests = []
    for number, position in enumerate(table.clustering_key):
        column = scan.columns[position]
        function = key_function(column.type)
        value = CallExpr(function, (*names, Const(number, INT4)), column.type, span=node.span)
        tests.append(make_operator(state, OperatorName("="), var_of(column), value, node.span))
    return tests[0] if len(tests) == 1 else BoolExpr("and", tuple(tests), BOOL)


HANDLERS[CurrentOf] = _current_of

"""pg_largeobject and pg_largeobject_metadata: scans of the tables that hold the objects."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import CallExpr, ProjectPlan, TableScan
from sql.binder.state import var_of
from sql.catalog.large_objects import decode_acl, find_store
from sql.functions.object_information import acl_array
from sql.functions.registry import Function
from sql.types.catalog import BYTEA

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr, LogicalPlan, VirtualScan
    from sql.binder.state import BindState
    from sql.functions.context import ExecutionContext
    from sql.types.array import ArrayValue

STORED_CATALOGS: Final = ("pg_largeobject", "pg_largeobject_metadata")


def scan_stored(state: BindState, empty: VirtualScan) -> LogicalPlan:
    """Return the rows of one of ``STORED_CATALOGS``; its own scan has none."""
    tables = find_store(state.catalog.snapshot, state.catalog.database_id)
    if tables is None:
        return empty
    table = tables.pages if empty.table.name == "pg_largeobject" else tables.objects
    state.relations[table.id] = None
    columns = tuple(state.new_column(column.name, column.type) for column in table.columns)
    values: list[BoundExpr] = list(map(var_of, columns))
    if table is tables.objects:
        shown = empty.columns[-1].type
        function = Function(
            0, "aclitems", (BYTEA,), shown, _privileges, volatility="stable", needs_context=True
        )
        values[-1] = CallExpr(function, (values[-1],), shown)
    return ProjectPlan(TableScan(table, columns, empty.alias), tuple(values), empty.columns)


def _privileges(context: ExecutionContext, stored: bytes) -> ArrayValue:
    return acl_array(context, decode_acl(stored) or ())

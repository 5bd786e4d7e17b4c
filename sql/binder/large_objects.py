"""Catalogs and functions that know large objects: they read the tables that hold the objects.

In a database that has never had one, they are bound as if there were no such thing.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quoting_all
from sql.binder.bound import CallExpr, Const, ProjectPlan, ProjectSet, SetOperationPlan, TableScan
from sql.binder.state import var_of
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.large_objects import decode_acl, find_store
from sql.catalog.listed.system_oids import PG_AUTHID, PG_LARGEOBJECT
from sql.functions.information.object_identity import ANSWERS, large_object_identity
from sql.functions.information.object_information import acl_array
from sql.functions.registry import Function
from sql.types.catalog import BYTEA, INT4, OID

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr, LogicalPlan, OutputColumn, VirtualScan
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.types.array import ArrayValue
    from sql.types.base import Datum, SqlType

STORED_CATALOGS: Final = ("pg_largeobject", "pg_largeobject_metadata", "pg_shdepend")


def scan_stored(state: BindState, listed: VirtualScan) -> LogicalPlan:
    """Return the rows of one of ``STORED_CATALOGS``; its own scan has none of large objects."""
    tables = find_store(state.catalog.snapshot, state.catalog.database_id)
    if tables is None:
        return listed
    table = tables.pages if listed.table.name == "pg_largeobject" else tables.objects
    scan = _scan(state, table, listed.alias)
    if listed.table.name == "pg_shdepend":
        return _with_roles_of_objects(state, listed, scan)
    values: list[BoundExpr] = list(map(var_of, scan.columns))
    if table is tables.objects:
        shown = listed.columns[-1].type
        function = Function(
            0, "aclitems", (BYTEA,), shown, _privileges, volatility="stable", needs_context=True
        )
        values[-1] = CallExpr(function, (values[-1],), shown)
    if table is tables.pages or not state.catalog.snapshot.has_any(CronSchedule):
        return ProjectPlan(scan, tuple(values), listed.columns)
    # The catalog's own scan stops a dump that would lack schedules.
    left, right = _fresh_columns(state, listed), _fresh_columns(state, listed)
    none, stored = replace(listed, columns=left), ProjectPlan(scan, tuple(values), right)
    return SetOperationPlan("union", all=True, left=none, right=stored, columns=listed.columns)


def _fresh_columns(state: BindState, listed: VirtualScan) -> tuple[OutputColumn, ...]:
    return tuple(state.plan_columns.new(column.name, column.type) for column in listed.columns)


def _scan(state: BindState, table: Table, alias: str) -> TableScan:
    state.needs.relations[table.id] = None
    columns = tuple(state.plan_columns.new(column.name, column.type) for column in table.columns)
    return TableScan(table, columns, alias)


def _privileges(context: ExecutionContext, stored: bytes) -> ArrayValue:
    return acl_array(context, decode_acl(stored) or ())


def _with_roles_of_objects(
    state: BindState, listed: VirtualScan, objects: TableScan
) -> LogicalPlan:
    """Return pg_shdepend. ``classid`` is a constant, so a condition on it spares the scan."""
    left, right = _fresh_columns(state, listed), _fresh_columns(state, listed)
    oid, owner, acl = map(var_of, objects.columns)
    role, kind = (
        state.plan_columns.new(column.name, column.type) for column in listed.columns[-2:]
    )
    sets = tuple(
        (column, CallExpr(_of_mentions(at, column.type), (owner, acl), column.type))
        for at, column in enumerate((role, kind))
    )
    values = (
        Const(state.catalog.database_id, OID),
        Const(PG_LARGEOBJECT, OID),
        oid,
        Const(0, INT4),
        Const(PG_AUTHID, OID),
        var_of(role),
        var_of(kind),
    )
    mentions = ProjectPlan(ProjectSet(objects, sets, (*objects.columns, role, kind)), values, right)
    others = replace(listed, columns=left)
    return SetOperationPlan("union", all=True, left=others, right=mentions, columns=listed.columns)


def _of_mentions(at: int, result: SqlType) -> Function:
    """Return a function of an object's owner and privileges: refobjid (0) or deptype (1)."""

    def values(owner: int, stored: bytes | None) -> list[Datum]:
        named = {role for item in decode_acl(stored) or () for role in (item.grantee, item.grantor)}
        mentions = [(owner, "o"), *((role, "a") for role in sorted(named - {owner}))]
        return [each[at] for each in mentions if each[0] >= FIRST_USER_ID]

    return Function(0, "roles", (OID, BYTEA), result, values, strict=False, returns_set=True)


def identifying_large_objects(state: BindState, function: Function, catalog: BoundExpr) -> Function:
    """Return what to call for ``pg_describe_object`` or its kin, given its first argument."""
    is_other = isinstance(catalog, Const) and catalog.value != PG_LARGEOBJECT
    if is_other or find_store(state.catalog.snapshot, state.catalog.database_id) is None:
        return function
    return _reading_objects(function)


@cache
def _reading_objects(function: Function) -> Function:
    """Return a variant that may wait for rows. Like ``lo_get``, it is volatile."""
    plain, answer = function.implementation, ANSWERS[function.name]

    async def call(context: ExecutionContext, class_id: int, oid: int, column: int) -> Datum:
        session = context.session
        if class_id == PG_LARGEOBJECT and await session.large_objects.exists(context, oid):
            return answer(class_id, large_object_identity(oid))
        is_quoting = session.get_setting("quote_all_identifiers") == "on"
        return (quoting_all(plain) if is_quoting else plain)(context, class_id, oid, column)

    return replace(function, implementation=call, is_async=True, volatility="volatile")

"""Functions that answer from the rows of the system catalogs.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.catalog import VirtualTable
from sql.catalog.listed.system_oids import PG_CLASS
from sql.errors import InternalError
from sql.functions.implementation import implements
from sql.functions.information.object_information import acl_array

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

_PG_ATTRIBUTE: Final = 1249


def _rows(context: ExecutionContext, table: VirtualTable, oid: int) -> list[dict[str, Datum]]:
    """Return a catalog's rows that have an OID in their first column."""
    if table.find is None or 0 not in table.keys:
        return []
    names = [name for name, _ in table.columns]
    return [dict(zip(names, row, strict=False)) for row in table.find(context, (0,))((oid,))]


def row_by_oid(context: ExecutionContext, table_id: int, oid: int) -> dict[str, Datum] | None:
    """Return the row that has an OID in a catalog of objects, if there is one."""
    table = context.catalog.system_table(table_id, context.catalog.postgres)
    return next(iter(_rows(context, table, oid)), None)


def attribute_rows(context: ExecutionContext, relation_id: int) -> list[dict[str, Datum]]:
    """Return the rows of pg_attribute for the columns of any relation, an index too."""
    table = context.catalog.system_table(_PG_ATTRIBUTE, context.catalog.postgres)
    return [row for row in _rows(context, table, relation_id) if not row["attisdropped"]]


@implements("pg_get_acl(oid,oid,int4)", context=True)
async def _acl(context: ExecutionContext, class_id: int, oid: int, number: int) -> Datum:
    if not class_id and not oid:
        return None
    table = context.catalog.relation_by_id(class_id)
    if isinstance(table, VirtualTable) and table.name.startswith("pg_largeobject"):
        found = await context.session.large_objects.described(context, oid)
        return None if found is None or found.acl is None else acl_array(context, found.acl)
    if not isinstance(table, VirtualTable) or table.is_view or table.columns[0][0] != "oid":
        raise InternalError(f"unrecognized class ID: {class_id}")
    if class_id == PG_CLASS and number:
        rows = [row for row in attribute_rows(context, oid) if row["attnum"] == number]
    else:
        rows = _rows(context, table, oid)
    return next((row[name] for row in rows for name in row if name.endswith("acl")), None)

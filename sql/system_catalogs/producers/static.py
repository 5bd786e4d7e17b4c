"""System tables about what is built in: operators of classes, tablespaces.

Source: PostgreSQL docs, "System Catalogs"; the rows come from generated tables.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PG_CATALOG_ID, SUPERUSER_ID
from sql.functions.information.monitoring import WAIT_EVENTS
from sql.system_catalogs.producers.static_table import ROWS
from sql.system_catalogs.registry import Record, built_in_table
from sql.system_catalogs.system_columns import system_tables
from sql.types.catalog import (
    ANYENUM,
    ANYMULTIRANGE,
    ANYRANGE,
    CIDR,
    INET,
    OID,
    RECORD,
    REGPROC,
    TEXT,
    VARCHAR,
)
from sql.types.io import text_input
from sql.versions import POSTGRES_15

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.types.base import Datum, SqlType

DEFAULT_TABLESPACE: Final = 1663
_STAND_INS: Final = {VARCHAR: TEXT, CIDR: INET}
_STAND_INS_BY_KIND: Final = {"e": ANYENUM, "c": RECORD}


@cache
def _columns(table: str) -> tuple[tuple[str, SqlType], ...]:
    [found] = (
        item
        for item in system_tables(POSTGRES_15)
        if item.name == table and item.schema_id == PG_CATALOG_ID
    )
    return tuple((c.name, OID if c.type is REGPROC else c.type) for c in found.columns)


@cache
def static_rows(table: str) -> tuple[Record, ...]:
    """Return the generated rows of a catalog; with ``@18``, those that differ in that version."""
    columns = _columns(table.removesuffix("@18"))
    readers = [text_input(sql_type) for _, sql_type in columns]
    result: list[Record] = []
    for line in ROWS[table].strip("\n").split("\n"):
        record: dict[str, Datum] = {}
        for (column, _), read, text in zip(columns, readers, line.split("\t"), strict=True):
            record[column] = None if text == "\\N" else read(text, -1)
        result.append(record)
    return tuple(result)


@cache
def _operator_classes() -> dict[tuple[int, int], int]:
    return {
        (row["opcmethod"], row["opcintype"]): row["oid"]
        for row in static_rows("pg_opclass")
        if row["opcdefault"]
    }


def default_operator_class(sql_type: SqlType, method: int) -> int:
    """Return the OID of a type's default operator class."""
    base = sql_type.base
    stand_in = _STAND_INS.get(base) or _STAND_INS_BY_KIND.get(base.kind, base)
    oid = 2277 if stand_in.is_array and stand_in.name[0] == "_" else stand_in.oid
    oid = ANYRANGE.oid if stand_in.subtype is not None else oid
    oid = ANYMULTIRANGE.oid if stand_in.member is not None else oid
    return _operator_classes().get((method, oid), 0)


@built_in_table("pg_tablespace")
def pg_tablespace() -> Iterator[Record]:
    """List the two tablespaces every cluster has."""
    for oid, name in ((DEFAULT_TABLESPACE, "pg_default"), (1664, "pg_global")):
        yield {"oid": oid, "spcname": name, "spcowner": SUPERUSER_ID}


@built_in_table("pg_wait_events")
def pg_wait_events() -> Iterator[Record]:
    """List what a session can wait for."""
    for kind, name, description in WAIT_EVENTS:
        yield {"type": kind, "name": name, "description": description}

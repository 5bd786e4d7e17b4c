"""The sizes of relations, databases and tablespaces.

Source: PostgreSQL docs, "Database Object Management Functions".
"""

from collections.abc import Iterable

from sql.catalog.descriptor import Database, Table
from sql.errors import InsufficientPrivilege, InvalidCatalogName, InvalidParameterValue
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.information.system_acl import PG_READ_ALL_STATS


def _exists(context: ExecutionContext, oid: int) -> bool:
    catalog = context.catalog
    return catalog.relation_by_id(oid) is not None or catalog.snapshot.index_by_id(oid) is not None


def _index_ids(context: ExecutionContext, oid: int) -> list[int]:
    table = context.catalog.snapshot.table(oid)
    return [] if table is None else [index.id for index in table.indexes]


@implements("pg_relation_size(regclass)", "pg_relation_size(regclass,text)", context=True)
async def _relation_size(context: ExecutionContext, oid: int, fork: str = "main") -> int | None:
    if not _exists(context, oid):
        return None
    if fork not in ("main", "fsm", "vm", "init"):
        raise InvalidParameterValue(
            "invalid fork name", hint='Valid fork names are "main", "fsm", "vm", and "init".'
        )
    if fork != "main":
        return 0
    return await context.session.stored_bytes((oid,), with_long_values=False)


@implements("pg_table_size(regclass)", context=True)
async def _table_size(context: ExecutionContext, oid: int) -> int | None:
    return await context.session.stored_bytes((oid,)) if _exists(context, oid) else None


@implements("pg_indexes_size(regclass)", context=True)
async def _indexes_size(context: ExecutionContext, oid: int) -> int | None:
    if not _exists(context, oid):
        return None
    return await context.session.stored_bytes(_index_ids(context, oid))


@implements("pg_total_relation_size(regclass)", context=True)
async def _total_size(context: ExecutionContext, oid: int) -> int | None:
    if not _exists(context, oid):
        return None
    return await context.session.stored_bytes((oid, *_index_ids(context, oid)))


async def size_of_tables(context: ExecutionContext, tables: Iterable[Table]) -> int:
    """Return the bytes of tables with their indexes."""
    return await context.session.stored_bytes(
        [oid for table in tables for oid in (table.id, *(index.id for index in table.indexes))]
    )


@implements("pg_database_size(name)", "pg_database_size(oid)", context=True)
async def _database_size(context: ExecutionContext, database: str | int) -> int | None:
    catalog, snapshot = context.catalog, context.catalog.all_databases
    found = snapshot.database(database) if isinstance(database, str) else snapshot.get(database)
    if not isinstance(found, Database):
        if isinstance(database, int):
            return None
        raise InvalidCatalogName(f'database "{database}" does not exist')
    may_see = "c" in catalog.privileges_of(catalog.user_id, found)
    if not may_see and PG_READ_ALL_STATS not in catalog.roles_of(catalog.user_id):
        raise InsufficientPrivilege(f"permission denied for database {found.name}")
    tables = (table for table in snapshot.all(Table) if snapshot.database_of(table) == found.id)
    return await size_of_tables(context, tables)

"""The vshards of a row (SHOW ROUTING FOR), and of a table or a database (SHOW RANGES FROM).

A row's vshard is found as the store finds it. The values are those of the primary key, or of the
columns that the table is distributed by; each is read as its column reads text.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import VSHARD_COUNT
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.descriptor import Table
from sql.errors import (
    InvalidCatalogName,
    InvalidParameterValue,
    NullValueNotAllowed,
    ObjectNotInPrerequisiteState,
    UndefinedTable,
    WrongObjectType,
)
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import SessionContext
    from sql.ast.indexes import OptionValue
    from sql.ast.query import QualifiedName


def vshards_of_table(session: SessionContext, name: QualifiedName) -> set[int]:
    """Return the vshards that a table and its partitions use. Errors: 42P01, 42809."""
    catalog, tables = session.catalog().all_databases, [_find_table(session, name)]
    for table in tables:
        if table.partitioning is not None:
            tables += filter(
                None, (catalog.table(p.table_id) for p in table.partitioning.partitions)
            )
    return _vshards_of(tables)


def vshards_of_database(session: SessionContext, name: str) -> set[int]:
    """Return the vshards that the tables of a database use. Errors: 3D000."""
    catalog = session.catalog().all_databases
    database = catalog.database(name)
    if database is None:
        raise InvalidCatalogName(f'database "{name}" does not exist')
    return _vshards_of(t for t in catalog.all(Table) if catalog.database_of(t) == database.id)


def _vshards_of(tables: Iterable[Table]) -> set[int]:
    homes = {each.home for each in tables if each.partitioning is None and each.foreign is None}
    return homes.union(range(VSHARD_COUNT)) if 0 in homes else homes


def vshard_of_key(
    session: SessionContext, name: QualifiedName, values: tuple[OptionValue, ...]
) -> int:
    """Return the vshard of the row with a clustering key, or of a tenant.

    Errors: 42P01, 42809; 55000 for a table without primary key; 22023 for the wrong number of
    values, 22004 for NULL, and what the columns' types say of a value.
    """
    table = _find_table(session, name)
    codec = codec_of(table)
    if codec.rowid_position >= 0 and not table.distribute_by:
        raise ObjectNotInPrerequisiteState(
            f'table "{table.name}" has no primary key',
            detail="Its rows are spread by row numbers of their own.",
        )
    columns = [
        table.columns[position]
        for position in table.clustering_key
        if position != codec.rowid_position
    ]
    if len(values) not in (len(columns), codec.vshard_positions or len(columns)):
        names = ", ".join(column.name for column in columns)
        raise InvalidParameterValue(
            f'the key of table "{table.name}" is ({names}), not {len(values)} values'
        )
    datums = []
    for column, value in zip(columns, values, strict=False):
        if value is None and column.position not in table.nullable_tenant:
            raise NullValueNotAllowed(f'key column "{column.name}" is never null')
        convert = text_input(column.type, session.settings.format)
        datums.append(None if value is None else convert(_text_of(value), column.typmod))
    key = tuple(datums)
    if codec.vshard_positions:
        return codec.vshard(b"", key)  # Only the columns that the table is distributed by count.
    return codec.vshard(codec.rows.key(key), key)


def _text_of(value: OptionValue) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value)


def _find_table(session: SessionContext, name: QualifiedName) -> Table:
    found = session.catalog().find_relation(name)
    if found is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise UndefinedTable(f'relation "{shown}" does not exist', span=name.span)
    if not isinstance(found, Table):
        raise WrongObjectType(f'"{name.name}" is not a table', span=name.span)
    return found

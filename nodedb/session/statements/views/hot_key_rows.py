"""SHOW HOT KEYS: the most used keys of all processes, with their tables and values.

A key is data. A role sees it only if it could select the key's columns from every row of the table.
Members of pg_monitor get the other rows too, but without the key.
"""

from __future__ import annotations

from operator import add
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.kv.keys import PREFIX
from nodedb.session.context.reports import HotKey
from nodedb.session.statements.admin.node_reports import Pacer, may_monitor, quick_reports
from nodedb.session.statements.views.lock_rows import tables_by_storage
from nodedb.txn.encoding.key_text import key_text
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.statistics.key_use import KeyUse
from sql.access.session_catalog import SessionCatalog
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.functions.column_rights import may_read_key

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.txn.encoding.table_codec import IndexCodec
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Row

_WRITE_COST: Final = 5
_WAIT_COST: Final = 25
"""In the order of the rows, a write and a lock wait weigh as much as so many reads."""


async def report_hot_keys(node: NodeContext) -> list[HotKey]:
    """Return this process's hot keys. It describes them itself, because it has their rows."""
    snapshot, pacer, found = node.metadata.catalog, Pacer(node), []
    for key, use in node.hot_keys.hottest(lambda key: bool(_owner_of(snapshot, key))).items():
        if owner := _owner_of(snapshot, key):
            table, index = owner
            described = key_text(codec_of(table), index, key, node.hot_keys.groups())
            found.append(HotKey(key, *described, use))
        await pacer.checkpoint()
    return found


def _owner_of(snapshot: CatalogSnapshot, key: bytes) -> tuple[Table, IndexCodec | None] | None:
    """Return a key's table and secondary index; None unless it is a lasting table's."""
    if len(key) <= PREFIX.size:
        return None
    storage_id, index_id = PREFIX.unpack_from(key)
    table = tables_by_storage(snapshot).get(storage_id)
    if table is None or table.temporary_session:
        return None
    index = codec_of(table).index_by_id.get(index_id)
    return None if index is None and index_id != PRIMARY_INDEX_ID else (table, index)


async def hot_key_rows(session: SessionContext) -> list[Row]:
    """Return the keys that the role may know of, the hottest first."""
    summed: dict[bytes, HotKey] = {}
    busiest: dict[bytes, int] = {}
    answers = await quick_reports(session, "hot keys", report_hot_keys)
    reported = [(hot, answer.node_id) for report, answer in answers for hot in report or ()]
    for hot, node_id in sorted(reported, key=lambda pair: _heat(pair[0]), reverse=True):
        if known := summed.get(hot.key):
            summed[hot.key] = replace(known, use=KeyUse(*map(add, known.use, hot.use)))
        else:
            summed[hot.key], busiest[hot.key] = hot, node_id
    rows = []
    for hot in sorted(summed.values(), key=_heat, reverse=True):
        if row := _row(session, hot, busiest[hot.key]):
            rows.append(row)
        await session.time_slice.checkpoint()
    return rows


def _heat(hot: HotKey) -> float:
    reads, writes, waits, waiting = hot.use
    return reads + _WRITE_COST * writes + _WAIT_COST * (waits + waiting)


def may_see_values(session: SessionContext, table: Table, positions: tuple[int, ...]) -> bool:
    """Tell whether a role could select some columns from every row of any database's table."""
    snapshot = session.node.metadata.catalog
    database_id = snapshot.database_of(table)
    catalog = SessionCatalog(snapshot, database_id=database_id, user_id=session.user_id)
    # Whether a role can get into another database also depends on the rules of --hba.
    return (
        (database_id == session.database_id or catalog.is_superuser)
        and catalog.may_use_schema(table.schema_id)
        and may_read_key(catalog, table, positions)
    )


def _row(session: SessionContext, hot: HotKey, node_id: int) -> Row | None:
    metadata = session.node.metadata
    if (owner := _owner_of(metadata.catalog, hot.key)) is None:
        return None
    table, index = owner
    database_id = metadata.catalog.database_of(table)
    catalog = SessionCatalog(metadata.catalog, database_id=database_id, user_id=session.user_id)
    schema = catalog.schema_name(table.schema_id)
    is_readable = may_see_values(session, table, hot.positions)
    if schema in HIDDEN_SCHEMAS or not (is_readable or may_monitor(session)):
        return None
    return (
        catalog.database_name,
        schema,
        table.name,
        (table.primary_name or None) if index is None else index.index.name,
        hot.text if is_readable else None,
        *(round(figure, 2) for figure in hot.use),
        metadata.cluster.machine_of(node_id),
    )

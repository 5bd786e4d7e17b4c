"""Reads and writes, in a session's transaction, how far replication into a database has come."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

import msgspec
from msgspec.structs import replace

from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE
from nodedb.session.execution.large_objects import newest_store, own_command
from sql.catalog.replication.replication_store import (
    OriginProgress,
    ReplicationRecord,
    find_replication_table,
)
from sql.executor.store import KeySpan, TableAccess

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.executor.store import Store
    from sql.types.base import Row

_Record = TypeVar("_Record", bound=ReplicationRecord)


class ReplicationRecords:
    """The records of a database, by default the session's.

    Each call is a command of its own. It sees the newest committed records and the transaction's
    own writes. Only ``put`` needs the table to exist.
    """

    def __init__(self, session: SessionContext, database_id: int = 0) -> None:
        self._session = session
        self._database_id = database_id or session.database_id

    async def all(self, kind: type[_Record]) -> dict[str, _Record]:
        """Return all records of a kind by their names, without locking them."""
        if (table := self._table()) is None:
            return {}
        found: list[_Record] = []
        with own_command(self._session):
            store = await newest_store(self._session, (table,), ACCESS_SHARE)
            cursor = store.scan(table, (KeySpan((kind.KIND,), (kind.KIND,)),))
            while rows := await cursor.next_batch():
                found += (_decoded(row, kind) for row in rows)
        return {record.name: record for record in found}

    async def lock(self, kind: type[_Record], name: str) -> _Record | None:
        """Lock a record until the transaction ends and return it; None if there is none."""
        if (table := self._table()) is None:
            return None
        with own_command(self._session):
            row = await _locked(await self._writable(table), table, kind, name)
        return None if row is None else _decoded(row, kind)

    async def put(self, record: ReplicationRecord) -> None:
        """Write a record, in place of the one with its name."""
        table = self._table()
        assert table is not None, self._database_id
        access = TableAccess(table)
        new = record.KIND, record.name.encode(), msgspec.msgpack.encode(record)
        with own_command(self._session):
            store = await self._writable(table)
            if (old := await store.insert_or_conflict(access, new, ())) is not None:
                await store.update(access, (old,), (new,))

    async def delete(self, kind: type[ReplicationRecord], name: str) -> None:
        """Delete a record, if it exists."""
        if (table := self._table()) is None:
            return
        with own_command(self._session):
            store = await self._writable(table)
            if (row := await _locked(store, table, kind, name)) is not None:
                await store.delete(TableAccess(table), (row,))

    async def dismiss_worker(self, origin_name: str) -> None:
        """Make sure that an origin's present worker commits nothing after this transaction."""
        if (origin := await self.lock(OriginProgress, origin_name)) is not None:
            await self.put(replace(origin, worker=0))

    def _table(self) -> Table | None:
        return find_replication_table(self._session.catalog().all_databases, self._database_id)

    async def _writable(self, table: Table) -> Store:
        return await newest_store(self._session, (table,), ROW_EXCLUSIVE)


async def _locked(
    store: Store, table: Table, kind: type[ReplicationRecord], name: str
) -> Row | None:
    row = await store.get(table, (kind.KIND, name.encode()))
    if row is not None:
        ((row, _),) = await store.lock(table, (row,), "update", "wait")
    return row


def _decoded(row: Any, kind: type[_Record]) -> _Record:
    return msgspec.msgpack.decode(row[2], type=kind)

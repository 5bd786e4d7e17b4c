"""pg_locks: the holders and waiters of each lock, as PostgreSQL shows it.

Shape: PostgreSQL's columns. Locks of rows are not listed, there and here: a transaction that has
changed or locked any row holds its own ``transactionid``, and a transaction that wants one of the
rows waits for that, or in line for the ``tuple`` (``nodedb.kv.locks.waits``). Pages and tuple
numbers stand for keys and mean nothing beyond being the same for the same row.

Differs from PostgreSQL: no locks of indexes, none of the session's own reading of catalogs, and
never ``fastpath``.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import PREFIX
from nodedb.kv.locks.table import MODE_NAMES, CatalogResource
from nodedb.kv.locks.waits import LOCKTYPES, advisory_place, blockers_of, tuple_place, wait_of
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.transaction_id import has_transaction_id
from nodedb.session.statements.admin.node_reports import reports
from nodedb.txn.global_locks.cached_locks import StandIn
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.locking.wait_graph import is_row_key
from nodedb.txn.transaction import XID_MASK
from sql.catalog.derived import derived
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.catalog.keys import identity_name

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator

    from nodedb.kv.locks.table import LockNames, LockOwner, LockRequest
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Row


class _Place(NamedTuple):
    """The columns of pg_locks that say what is locked, ``locktype`` to ``objsubid``."""

    locktype: str
    database: int | None = None
    relation: int | None = None
    page: int | None = None
    tuple: int | None = None
    virtualxid: str | None = None
    transactionid: int | None = None
    classid: int | None = None
    objid: int | None = None
    objsubid: int | None = None


_XID: Final = _Place._fields.index("transactionid")
_PROCESS_ID: Final = len(_Place._fields) + 1


class SessionLockNames:
    """Says what locked keys mean, by the newest catalog. Implements ``kv.locks.LockNames``."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node

    def database_id(self, owner: LockOwner) -> int:
        """Return the database of the owner's session."""
        session = self._node.sessions.find(int(owner.deadlock_name))
        return 0 if session is None else session.database_id

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Return the table of a key, and the name of the index or table that has it."""
        storage_id, index_id = PREFIX.unpack_from(key)
        tables = tables_by_storage(self._node.metadata.catalog)
        table = tables.get(storage_id)
        if table is None:
            return 0, ""
        if index_id != PRIMARY_INDEX_ID:
            found = next((i.name for i in table.indexes if i.index_id == index_id), "")
            return table.id, found
        return table.id, table.name if is_row else identity_name(table) or table.name

    def is_row(self, key: bytes) -> bool:
        """Tell whether a key is that of a committed row."""
        return is_row_key(key) and self._node.transactions.has_row(key)


def tables_by_storage(snapshot: CatalogSnapshot) -> dict[int, Table]:
    """Return the tables by the storage id with which their keys begin."""
    return derived(snapshot, "tables by storage", _tables_by_storage)


def _tables_by_storage(snapshot: CatalogSnapshot) -> dict[int, Table]:
    return {table.storage_id: table for table in snapshot.all(Table)}


def virtual_transaction(session: SessionContext) -> str:
    """Return ``backend/number`` of the session's transaction; number 0 outside one.

    Our backends are numbered by their process ids.
    """
    transaction = session.block.transaction
    number = transaction.id if transaction is not None and transaction.is_active else 0
    return f"{session.process_id}/{number}"


async def lock_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_locks."""
    node = session.node
    if node.transactions.lock_waits.cluster is None:
        rows = await report_locks(node)
    else:
        rows = [row for each in await reports(session, "locks", report_locks) for row in each]
    waits, names = await waits_of(session)
    xids = {row[_PROCESS_ID]: row[_XID] for row in rows if row[_XID] is not None}
    for requests in waits.values():
        rows += _waiting_rows(node, requests[0], names, xids)
    return rows


async def waits_of(session: SessionContext) -> tuple[dict[int, list[LockRequest]], LockNames]:
    """Return what sessions wait for, by their process ids, and what that is called."""
    waits = session.node.transactions.lock_waits
    if waits.cluster is None:
        requests = waits.locks.waiting()
        return {int(each.owner.deadlock_name): [each] for each in requests}, waits.locks.names
    graph = await interruptible(waits.cluster.graph(), session.interrupts)
    return graph.requests, graph


async def blocker_rows(session: SessionContext) -> list[Row]:
    """Return each waiting session's process id, and a function that gives those in its way.

    These are the lock's holders and the waiters ahead of it: of all at once that is too much.
    """
    waits, names = await waits_of(session)

    def blockers(requests: list[LockRequest]) -> list[int]:
        found = [int(o.deadlock_name) for each in requests for o in blockers_of(each, names)]
        return list(dict.fromkeys(found))

    return [(process_id, partial(blockers, requests)) for process_id, requests in waits.items()]


async def report_locks(node: NodeContext) -> list[Row]:
    """Return the rows of what the sessions of a process hold."""
    rows: list[Row] = []
    for other in node.sessions.all():
        rows += _own_rows(other)
    locks = node.transactions.locks
    for resource, owner, modes, is_granted in locks.entries():
        if not is_granted or isinstance(resource, bytes) or isinstance(owner, StandIn):
            continue
        place = _place(resource, locks.names.database_id(owner))
        if place is not None:
            rows += [
                _row(node, place, owner, name, is_granted=True)
                for bit, name in MODE_NAMES.items()
                if modes & bit
            ]
    return list(dict.fromkeys(rows))  # A session and its transaction may hold the same lock.


def _own_rows(session: SessionContext) -> Iterator[Row]:
    """Yield the locks that a transaction has on itself, for others to wait for its end."""
    transaction = session.block.transaction
    if transaction is None:
        return
    if transaction.is_active:
        place = _Place("virtualxid", virtualxid=virtual_transaction(session))
        yield _row(session.node, place, transaction, "ExclusiveLock", is_granted=True)
    if has_transaction_id(session):
        place = _Place("transactionid", transactionid=transaction.xid)
        yield _row(session.node, place, transaction, "ExclusiveLock", is_granted=True)


def _place(resource: Hashable, database_id: int) -> _Place | None:
    if isinstance(resource, tuple):
        database_id, high, low, kind = advisory_place(resource)
        return _Place("advisory", database_id, classid=high, objid=low, objsubid=kind)
    if isinstance(resource, int):
        return _Place("relation", database_id, resource)
    if isinstance(resource, CatalogResource) and resource.kind == "object":
        return _Place(LOCKTYPES[CatalogResource], database_id, objid=resource.number, objsubid=0)
    return None  # A name: in PostgreSQL that is a row of a catalog.


def _waiting_rows(
    node: NodeContext, request: LockRequest, names: LockNames, xids: dict[int, int]
) -> Iterator[Row]:
    """Yield the rows of one wait. ``xids`` has the xid of each session, by its process id."""
    wait = wait_of(request, names)
    resource, owner = request.lock.resource, request.owner
    database_id = names.database_id(owner)
    row_place = None
    if isinstance(resource, bytes):
        row_place = _Place(
            "tuple",
            database_id,
            names.relation(resource, is_row=True)[0] or None,
            *tuple_place(resource),
        )
    place = _place(resource, database_id)
    if wait.locktype == "tuple":
        place = row_place
    elif wait.locktype == "transactionid":
        xid = xids.get(int(wait.other.deadlock_name), wait.other.started & XID_MASK)
        place = _Place("transactionid", transactionid=xid)
    assert place is not None, resource
    if wait.tuple_mode and row_place is not None:
        yield _row(node, row_place, owner, wait.tuple_mode, is_granted=True)
    since = sql_timestamp(request.since_us) if request.since_us else None
    yield _row(node, place, owner, wait.mode, is_granted=False, since=since)


def _row(
    node: NodeContext,
    place: _Place,
    owner: LockOwner,
    mode: str,
    *,
    is_granted: bool,
    since: int | None = None,
) -> Row:
    process_id = int(owner.deadlock_name)
    session = node.sessions.find(process_id)
    # Without a session: one of another process, or what the node does on its own.
    virtual = f"{process_id}/{owner.started}" if session is None else virtual_transaction(session)
    return (*place, virtual, process_id, mode, is_granted, False, since)

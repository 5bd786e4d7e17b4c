"""pg_export_snapshot and SET TRANSACTION SNAPSHOT: transactions that read at one timestamp.

A snapshot stays at the process whose transaction has exported it, which keeps its versions from
being collected. An importer that does not find it there asks the other processes, and fetches the
snapshot's catalog if definitions have changed since.

Source: PostgreSQL docs, "Snapshot Synchronization Functions", "SET TRANSACTION".
"""

from __future__ import annotations

import re
import zlib
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.api import Result
from nodedb.session.context.attachments import Attachment
from nodedb.session.context.reports import type_of
from nodedb.session.execution import older_storages, serving
from nodedb.txn.snapshots.exported import ExportedSnapshot, SnapshotCatalog, SnapshotFacts
from sql.catalog.changes import CatalogChange, decode_change
from sql.catalog.descriptor import Table
from sql.errors import ActiveSqlTransaction, FeatureNotSupported, InvalidParameterValue

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.snapshots.exported import SnapshotKey
    from nodedb.txn.transaction import Transaction
    from sql.ast.utility import ImportSnapshot
    from sql.catalog.snapshot import CatalogSnapshot

_NAME: Final = re.compile(r"([0-9A-F]{8,15})-([0-9A-F]{8,15})-([0-9]{1,9})")


class DumpChoice(Attachment):
    """The tables that pg_dump's patterns have matched, and 0 once it has expanded one.

    If it is lost, the dump counts as whole (``sql.system_catalogs.dumped_schedules``).
    """

    def __init__(self) -> None:
        self.table_ids: set[int] = set()


def _name(key: SnapshotKey) -> str:
    return "{:08X}-{:08X}-{}".format(*key)


def export_snapshot(session: SessionContext, timestamp: int) -> str:
    """Export the running statement's snapshot until its transaction ends; return its name."""
    node, block, settings = session.node, session.block, session.settings
    if block.in_subtransaction:
        raise ActiveSqlTransaction("cannot export a snapshot from a subtransaction")
    if session.is_stale_read:
        raise FeatureNotSupported(
            "cannot export a snapshot of the past, because any role could import it",
            hint="Begin each transaction with the same AS OF SYSTEM TIME.",
        )
    holder = block.ensure_transaction(session.query_start)
    block.note_other_effects()
    facts = SnapshotFacts(
        timestamp, session.database_id, settings.is_serializable, settings.is_read_only
    )
    catalog = holder.catalog or node.metadata.catalog
    return _name(node.transactions.exported.add(ExportedSnapshot(facts, holder, catalog)))


def export_timestamp(session: SessionContext, timestamp: int) -> tuple[str, Transaction]:
    """Export a settled timestamp outside a block; rolling the transaction back withdraws it."""
    manager = session.node.transactions
    holder = manager.begin(session.process_id, Interrupts())
    facts = SnapshotFacts(timestamp, session.database_id, is_serializable=False, is_read_only=True)
    snapshot = ExportedSnapshot(facts, holder, session.node.metadata.catalog)
    return _name(manager.exported.add(snapshot)), holder


async def import_snapshot(session: SessionContext, statement: ImportSnapshot) -> Result:
    """SET TRANSACTION SNAPSHOT."""
    if statement.is_local:
        raise FeatureNotSupported("SET LOCAL TRANSACTION SNAPSHOT is not implemented")
    if not session.is_in_block:
        session.notice("WARNING", "25P01", "SET TRANSACTION can only be used in transaction blocks")
    block = session.block
    block.ensure_transaction(session.query_start)
    if block.has_snapshot or block.in_subtransaction or block.read_timestamp:
        raise ActiveSqlTransaction("SET TRANSACTION SNAPSHOT must be called before any query")
    if not session.settings.is_snapshot:
        raise FeatureNotSupported(
            "a snapshot-importing transaction must have isolation level SERIALIZABLE"
            " or REPEATABLE READ"
        )
    await serving.wait_until_served(session)
    facts, catalog = await _find(session, statement.name)
    _require_compatible(session, facts)
    await adopt_timestamp(session, facts.timestamp, catalog)
    return Result("SET")


async def _find(session: SessionContext, name: str) -> tuple[SnapshotFacts, CatalogSnapshot]:
    """Return a snapshot with its catalog; 22023."""
    node, parts = session.node, _NAME.fullmatch(name)
    key = (int(parts[1], 16), int(parts[2], 16), int(parts[3])) if parts else ()
    manager = node.transactions
    if (own := manager.exported.find(key, manager.epoch)) is not None:
        return own.facts, own.catalog
    silent = ""
    if key and node.colleagues is not None:
        for answer in await node.colleagues.ask("snapshot", session.interrupts, key):
            if answer.payload is None:
                silent = f"Node {answer.node_id} does not answer: {answer.reason}."
            elif facts := msgspec.msgpack.decode(answer.payload, type=type_of("snapshot")):
                if (catalog := await _fetch_catalog(session, key)) is not None:
                    return facts, catalog
                silent = f"Node {answer.node_id} has not sent the snapshot's definitions."
                break
    error = InvalidParameterValue(f'invalid snapshot identifier: "{name}"', detail=silent)
    if re.fullmatch("[0-9A-F-]*", name):
        error.in_18(sqlstate="42704", message=f'snapshot "{name}" does not exist')
    raise error


def catalog_for_importer(catalog: CatalogSnapshot, known_version: int) -> SnapshotCatalog:
    """Return what an importer whose own catalog has a version needs of a snapshot's."""
    if catalog.schema_version == known_version:
        return SnapshotCatalog(known_version, b"")
    whole = CatalogChange(puts=tuple(catalog.everything()), next_id=catalog.next_id)
    return SnapshotCatalog(catalog.schema_version, zlib.compress(whole.encode(), 1))


async def _fetch_catalog(session: SessionContext, key: SnapshotKey) -> CatalogSnapshot | None:
    """Return the catalog of another process's snapshot, None if nobody sends it."""
    node = session.node
    assert node.colleagues is not None
    await node.transactions.catch_up(session.interrupts)
    own, subject = node.metadata.catalog, type_of("snapshot's catalog")
    asked = *key, own.schema_version
    for answer in await node.colleagues.ask("snapshot's catalog", session.interrupts, asked):
        if answer.payload and (sent := msgspec.msgpack.decode(answer.payload, type=subject)):
            return _as_sent(own, sent) if sent.payload else own
    return None


def _as_sent(own: CatalogSnapshot, sent: SnapshotCatalog) -> CatalogSnapshot:
    """Return a catalog that was sent; it shares with this process's what has not changed."""
    whole = decode_change(zlib.decompress(sent.payload))
    ids = {each.id for each in whole.puts}
    return own.with_changes(
        [each for each in whole.puts if own.get(each.id) != each],
        [each.id for each in own.everything() if each.id not in ids],
        schema_version=sent.schema_version,
        next_id=whole.next_id,
    )


def _require_compatible(session: SessionContext, facts: SnapshotFacts) -> None:
    settings = session.settings
    if settings.is_serializable and not facts.is_serializable:
        raise FeatureNotSupported(
            "a serializable transaction cannot import a snapshot"
            " from a non-serializable transaction"
        )
    if settings.is_serializable and facts.is_read_only and not settings.is_read_only:
        raise FeatureNotSupported(
            "a non-read-only serializable transaction cannot import a snapshot"
            " from a read-only transaction"
        )
    if facts.database_id != session.database_id:
        raise FeatureNotSupported("cannot import a snapshot from a different database")
    if settings.characteristics() == ("serializable", "on", "on"):
        raise FeatureNotSupported(
            "a snapshot-importing transaction must not be READ ONLY DEFERRABLE"
        )


async def adopt_timestamp(
    session: SessionContext, timestamp: int, catalog: CatalogSnapshot | None = None
) -> None:
    """Give a REPEATABLE READ or SERIALIZABLE transaction that has not read yet its snapshot.

    Nothing can be committed at or below the timestamp any more. ``catalog`` is of that time.
    """
    session.block.ensure_transaction(session.query_start)
    await session.node.transactions.catch_up(session.interrupts)
    await serving.wait_until_served(session)
    read_as_of(session, timestamp, catalog)


def read_as_of(session: SessionContext, timestamp: int, catalog: CatalogSnapshot | None) -> None:
    """Do as ``adopt_timestamp``, in a process that has just caught up and may serve."""
    block, manager = session.block, session.node.transactions
    transaction = block.transaction
    assert transaction is not None
    # It begins as of now, and so has a name of its own; what it cannot know of is a conflict.
    manager.statement_store(transaction)
    transaction.snapshot = timestamp
    if transaction.participants is not None:
        transaction.participants.snapshot = timestamp
    block.has_snapshot = True
    block.first_catalog = _unchanged_since(session, timestamp)
    transaction.catalog = catalog or session.node.metadata.catalog
    older_storages.forget_plans(session)


def _unchanged_since(session: SessionContext, timestamp: int) -> CatalogSnapshot:
    """Return the catalog without the tables whose indexes may be too new for a timestamp."""
    metadata = session.node.metadata
    catalog, since = metadata.catalog, metadata.changed.newest_of
    newer = [table.id for table in catalog.all(Table) if since((table.id,)) > timestamp]
    if not newer:
        return catalog
    # What is derived from a catalog is kept by its version, and no other has this one.
    return catalog.with_changes((), newer, schema_version=-timestamp, next_id=catalog.next_id)


def listed_catalog(session: SessionContext) -> CatalogSnapshot | None:
    """Return what system tables list for a snapshot that only reads: the definitions of its time.

    So a dump sees one schema from its first query to its last. None stands for the newest.
    """
    transaction = session.block.transaction
    if transaction is None or not transaction.is_snapshot or not session.settings.is_read_only:
        return None
    if transaction.catalog is None:  # A statement on the fast path has taken the snapshot.
        transaction.catalog = session.node.metadata.catalog
    return transaction.catalog if session.block.overlay is None else None

"""CREATE DATABASE from a template that holds something: one transaction, of one snapshot.

PostgreSQL keeps sessions out of a template while it is copied. Here one may come meanwhile:
definitions and rows are taken in the same event-loop iteration, with every table locked ACCESS
SHARE, as a backup takes them (``nodedb.session.statements.copy.backup.backup``); what that leaves
out is left out.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.backup.catalog.saved import kept
from nodedb.derived.fill.stored_rows import StoredRowSink
from nodedb.kv.locks.table import ACCESS_SHARE, SHARE
from nodedb.kv.metadata.claims import Claim, object_resource
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import serving
from nodedb.session.statements.ddl.named_values import NamedValues
from nodedb.session.statements.ddl.owners_work import run_as_owner
from nodedb.session.statements.ddl.plain_oids import outdated_oids
from nodedb.txn.rows.storage_copy import StorageCopy
from sql.catalog.database_copy import DatabaseCopy
from sql.catalog.derived import contents
from sql.catalog.descriptor import Sequence, Table
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.descriptors.subscriptions import SubscribedTable, Subscription
from sql.catalog.key_versions.key_changes import (
    outdated_indexes,
    untrusted_if_outdated,
    with_trusted_primary_key,
)
from sql.catalog.replication.replication_store import find_replication_table
from sql.errors import FeatureNotSupported, InvalidCatalogName
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import AnyDescriptor, Database
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlEnvironment


async def copy_database(
    session: SessionContext,
    env: DdlEnvironment,
    lock: Callable[[Claim], Awaitable[None]],
    template: Database,
    made: Database,
) -> None:
    """Make a database with its template's objects, rows and values of sequences."""
    session.node.ensure_free_space()
    await lock(Claim(object_resource(template.id), ACCESS_SHARE))
    originals, store = await _hold(session, lock, template)
    copy = DatabaseCopy(env.overlay, template.id, made)
    pairs = list(zip(originals, copy.put(originals), strict=True))
    unfilled = []
    for old, new in pairs:
        if isinstance(old, Table) and isinstance(new, Table):
            home = old.home and await env.placement.home_for(new.schema_id, is_required=False)
            table = replace(new.stored_in(home), columns=NamedValues(old, copy.ids).columns(new))
            if table != new:
                env.overlay.put(table)
            await _refuse_plain_oids(session, store, old, copy)
            left = await _copy_rows(session, store, old, table, copy)
            unfilled += [(old, table, index) for index in table.indexes if index.index_id in left]
        elif isinstance(new, CronSchedule) and new.target and new.is_enabled:
            env.overlay.put(new.copied())
            session.notice("WARNING", "01000", new.copy_warning())
    # After the snapshot, so that none is behind a value that a row of it has.
    states = await session.node.sequences.read_all(
        [s for s in originals if isinstance(s, Sequence)]
    )
    sequences = (new for _, new in pairs if isinstance(new, Sequence))
    for sequence, (value, is_called) in zip(sequences, states, strict=True):
        await env.storage.begin_sequence(sequence, value, is_called=is_called)
    for original, table, index in unfilled:
        build = partial(env.rows.backfill_index, table, untrusted_if_outdated(table, index))
        if error := await run_as_owner(session, table, build, original):
            raise error


async def _hold(
    session: SessionContext, lock: Callable[[Claim], Awaitable[None]], template: Database
) -> tuple[list[AnyDescriptor], StatementStore]:
    """Return a template's definitions, and its rows as of a time at which they were these."""
    manager, transaction = session.node.transactions, session.block.transaction
    assert transaction is not None
    while True:
        snapshot = session.node.metadata.catalog
        if snapshot.get(template.id) is None:
            raise InvalidCatalogName(f'template database "{template.name}" does not exist')
        originals = _copied(snapshot, template)
        for table in originals:
            if isinstance(table, Table):
                # A renewal would empty an outdated index under a reader.
                await lock(Claim(table.id, SHARE if outdated_indexes(table) else ACCESS_SHARE))
        if not session.leadership.may_serve:
            await serving.wait_until_served(session)
        await manager.coordination.ddl_exclusion.wait_for_ddl(transaction, session.interrupts)
        newest = session.node.metadata.catalog
        if newest is snapshot or _copied(newest, template) == originals:
            return originals, manager.statement_store(transaction).newest()


def _copied(snapshot: CatalogSnapshot, template: Database) -> list[AnyDescriptor]:
    """Return the objects that a copy gets: no subscriptions and origins, as in PostgreSQL."""
    records = find_replication_table(snapshot, template.id)
    left_out = () if records is None else (records.id, records.schema_id)
    return [
        each
        for each in contents(kept(snapshot), template.id)
        if not isinstance(each, Subscription | SubscribedTable) and each.id not in left_out
    ]


async def _refuse_plain_oids(
    session: SessionContext, store: StatementStore, table: Table, copy: DatabaseCopy
) -> None:
    """Raise 0A000 if a column of ``oid`` would go on naming the template's objects."""
    catalog = session.node.metadata.catalog
    found = await outdated_oids(session, store, catalog, table, copy.ids)
    if found and (schema := catalog.get(table.schema_id)) is not None:
        raise FeatureNotSupported(
            f'column "{next(iter(found))}" of table "{schema.name}.{table.name}" holds OIDs of '
            "the template's objects",
            detail="The copies get other OIDs, and a value of type oid cannot follow them.",
            hint="In the template, change the column's type to regclass or another reg type, "
            "or to bigint if its numbers must stay as they are.",
        )


async def _copy_rows(
    session: SessionContext, store: StatementStore, old: Table, new: Table, copy: DatabaseCopy
) -> list[int]:
    """Copy a table's rows; returns the ``index_id`` of the indexes that have no entries yet."""
    transaction = session.block.transaction
    assert transaction is not None
    values = NamedValues(old, copy.ids)
    if not values.positions and bool(old.home) == bool(new.home):
        return await StorageCopy(store, transaction.buffer, old, new, session.checkpoint).run()
    with as_owner_of(session, new):
        access = table_access(session.catalog(), replace(with_trusted_primary_key(new), indexes=()))
    await StoredRowSink(store, access, session.checkpoint).copy(old, values.row)
    return [index.index_id for index in new.indexes if not index.is_unbuilt]

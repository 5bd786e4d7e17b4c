"""Lets a snapshot that is older than a table's storage read the former one (ADR 0162).

The new storage has no versions from before the change, so such a snapshot would find it empty. Its
statements are therefore planned with a catalog in which the table still has the former storage, and
those plans are never cached. That storage takes no more writes, so a statement that would write or
lock there gets 40001 (PROTOCOL rule 111).

A rewrite that computes new values keeps no former storage, and the table is empty for an older
snapshot, as in PostgreSQL. After an online one that takes a storage without keys, because the new
one was partly filled by the snapshot's time. A transaction that inserts gets the new storage, and
from then on 40001 for anything else there (rule 138).
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.context.attachments import Attachment
from nodedb.session.plans.key_relations import written_tables
from sql.binder.bound import CallExpr, ColumnVar, HierarchyScan, TableScan
from sql.catalog.derived import derived
from sql.catalog.descriptor import FormerStorage, Table
from sql.catalog.key_versions.former_storages import (
    as_former,
    former_rows,
    has_row_addresses,
    has_unreadable_values,
    in_former,
    lacks_values,
)
from sql.catalog.keys import key_index_id
from sql.catalog.tenants import tenant_key, with_referenced_index
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.errors import ObjectNotInPrerequisiteState, SerializationFailure, SnapshotTooOld
from sql.functions.columns.sampling import SAMPLED, SAMPLED_ONCE
from sql.planner.walk import walk

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.metadata.changed import ChangeTimes
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.catalog.snapshot import CatalogSnapshot

OlderStorages = tuple[tuple[int, FormerStorage | None], ...]
"""Table ids with the storage that a snapshot reads; None if there is no such storage."""
_EMPTY: Final = 1 << 31
"""With this added, the id of a storage is that of one which never has keys."""
_ADDRESSING: Final = frozenset(SYSTEM_COLUMNS) - {"tableoid"}


class _Inserts(Attachment):
    """The rewritten tables that the transaction may have inserted into."""

    def __init__(self) -> None:
        self.table_ids: set[int] = set()


class OwnCopies(Attachment):
    """The storages into which the transaction has copied rows that are newer than its snapshot."""

    def __init__(self) -> None:
        self.storage_ids: set[int] = set()


def older_storages(
    session: SessionContext, catalog: CatalogSnapshot | None = None
) -> OlderStorages:
    """Return the tables whose present storage is too new for the session's snapshot."""
    block, changed = session.block, session.node.metadata.changed
    transaction, timestamp = block.transaction, block.read_timestamp or block.shared_snapshot
    if transaction is not None and transaction.is_snapshot:
        timestamp = transaction.snapshot
    if not timestamp or session.reads_newest:
        return ()
    copies = None if block.overlay is None else block.attached.find(OwnCopies)
    if timestamp >= changed.last_succession and not (copies and copies.storage_ids):
        return ()
    catalog = catalog or session.catalog().all_databases
    succeeded = derived(catalog, "succeeded", partial(_succeeded, changed))
    tables = [
        table
        for table in succeeded
        if changed.storage_since(table.storage_id) > timestamp
        or _is_lost(session, table, timestamp)
    ]
    if copies is not None:
        tables += (table for table in catalog.all(Table) if table.storage_id in copies.storage_ids)
    found = {table.id: _storage_at(session, table, timestamp) for table in tables}
    for table in succeeded if block.read_timestamp else ():
        # A read of the past has no catalog of its time to tell which NOT NULL is newer.
        if changed.newest_of((table.id,)) > timestamp:
            storage = found.get(table.id, as_former(table, table.storage_id))
            found[table.id] = storage and replace(storage, rows=former_rows(table, storage))
    return tuple(found.items())


def storages_of(session: SessionContext, plan: PreparedPlan) -> OlderStorages:
    """Return those of ``older_storages`` that a plan's statement names."""
    storages = older_storages(session)
    return storages and tuple(each for each in storages if each[0] in plan.lock_relations)


@contextmanager
def sharing(session: SessionContext, timestamp: int) -> Iterator[None]:
    """Plan and admit for the older snapshot of a READ COMMITTED caller (PROTOCOL rule 101)."""
    block = session.block
    before, block.shared_snapshot = block.shared_snapshot, timestamp
    try:
        yield
    finally:
        block.shared_snapshot = before


def _succeeded(changed: ChangeTimes, catalog: CatalogSnapshot) -> list[Table]:
    since, lost = changed.storage_since, changed.lost_until
    return [
        table
        for table in catalog.all(Table)
        if since(table.storage_id) or table.id in lost or changed.has_readable_past(table.id)
    ]


def _is_lost(session: SessionContext, table: Table, timestamp: int) -> bool:
    """Tell whether the snapshot's rows were in a storage that a rewrite has not kept so long."""
    metadata = session.node.metadata
    if metadata.changed.lost_until.get(table.id, 0) <= timestamp:
        return False
    # With one log, a snapshot is the last commit of rows, which may be older than the transaction.
    first, now = session.block.first_catalog.table(table.id), metadata.catalog.table(table.id)
    return first is None or now is None or first.storage_id != now.storage_id


def _storage_at(session: SessionContext, table: Table, timestamp: int) -> FormerStorage | None:
    inserts, since = (
        session.block.attached.find(_Inserts),
        session.node.metadata.changed.storage_since,
    )
    if (inserts is not None and table.id in inserts.table_ids) or _is_lost(
        session, table, timestamp
    ):
        return None
    for each in reversed(table.former_storages):
        if since(each.storage_id) > timestamp:
            continue
        if each.rows is not None and lacks_values(table, each.rows):
            break
        return None if each.rows and has_unreadable_values(table, each.rows) else each
    return _empty_storage(session, table) if since(table.storage_id) else None


def _empty_storage(session: SessionContext, table: Table) -> FormerStorage | None:
    """Return what stands in for the storage whose values a rewrite has replaced."""
    block = session.block
    if block.read_timestamp:
        return None
    if table.stored_query is not None and not block.shared_snapshot:
        return None  # Any refresh gives the snapshot of a transaction 40001.
    first = block.first_catalog.table(table.id) or table
    is_moved = (first.home, tenant_key(first)) != (table.home, tenant_key(table))
    if is_moved or not _is_redefined(session, table.id):
        return None
    return replace(as_former(table, table.storage_id), storage_id=_EMPTY + table.storage_id)


def open_for_inserts(session: SessionContext, plan: PreparedPlan) -> None:
    """Give the transaction the new storages of the tables that a statement only inserts into."""
    for table_id, _ in storages_of(session, plan):
        if _only_inserts(session, plan, table_id):
            session.block.attached.ensure(_Inserts).table_ids.add(table_id)


def _only_reads(session: SessionContext, plan: PreparedPlan, table_id: int) -> bool:
    """Tell whether a statement that writes or locks rows does so only in other tables."""
    if table_id in plan.key_relations or table_id in plan.checked_relations:
        return False
    written = written_tables(plan.bound, session.catalog().snapshot, {*"awd"})
    return all(table.id != table_id for table in written)


def _needs_row_addresses(plan: PreparedPlan) -> bool:
    """Tell whether a statement has TABLESAMPLE, or a system column that is computed from a key."""
    return any(
        node.function in (SAMPLED, SAMPLED_ONCE)
        or any(type(a) is ColumnVar and a.name in _ADDRESSING for a in node.args)
        for node in walk(plan.bound.plan)
        if type(node) is CallExpr
    )


def _updates_own_copy(session: SessionContext, plan: PreparedPlan, table_id: int) -> bool:
    """Tell whether ON CONFLICT could take a row from after the snapshot for the block's own."""
    copies = session.block.attached.find(OwnCopies)
    return copies is not None and any(
        table.id == table_id and table.storage_id in copies.storage_ids
        for table in written_tables(plan.bound, session.catalog().snapshot, {"w"})
    )


def _only_inserts(session: SessionContext, plan: PreparedPlan, table_id: int) -> bool:
    return (
        plan.bound.kind == "insert"
        and not _updates_own_copy(session, plan, table_id)
        and table_id in plan.lock_relations
        and table_id not in plan.key_relations
        and not any(
            isinstance(node, HierarchyScan)
            or (isinstance(node, TableScan) and node.table.id == table_id)
            for node in walk(plan.bound.plan)
        )
    )


def with_storages(catalog: CatalogSnapshot, storages: OlderStorages) -> CatalogSnapshot:
    """Return a catalog in which some tables have their former storages."""

    def make(_: CatalogSnapshot) -> CatalogSnapshot:
        changed = {
            table_id: in_former(table, storage)
            for table_id, storage in storages
            if storage is not None and (table := catalog.table(table_id)) is not None
        }
        for parent in filter(None, map(catalog.table, list(changed))):
            ids = parent.id, key_index_id(parent), key_index_id(changed[parent.id])
            for child in filter(None, map(catalog.table, parent.referenced_by)):
                changed[child.id] = with_referenced_index(changed.get(child.id, child), *ids)
        tables = list(changed.values())
        version = catalog.schema_version
        return catalog.with_changes(tables, (), schema_version=version, next_id=catalog.next_id)

    return derived(catalog, ("storages", storages), make)


def admit(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse a new plan that needs a collected storage (72000), or writes beside one (40001)."""
    for table_id, storage in older_storages(session):
        if table_id not in plan.lock_relations and table_id not in plan.checked_relations:
            continue
        if storage is None and _only_inserts(session, plan, table_id):
            continue
        has_rows = storage is not None and storage.storage_id < _EMPTY
        if not (plan.is_read_only or (has_rows and _only_reads(session, plan, table_id))):
            raise _rewritten(session, table_id)
        if storage is None and (_is_redefined(session, table_id) or _has_changed(session)):
            if session.block.read_timestamp:
                raise changed_since_then(session, table_id)
            raise _rewritten(session, table_id)
        if storage is None:
            raise SnapshotTooOld(
                "snapshot too old",
                detail="The distribution of a table has been changed since that time.",
            )
        table = session.catalog().snapshot.table(table_id)
        if (
            table
            and _needs_row_addresses(plan)
            and not has_row_addresses(in_former(table, storage))
        ):
            raise _rewritten(session, table_id)
        if (transaction := session.block.transaction) is not None:
            transaction.has_unchecked_reads |= transaction.is_validated


def _has_changed(session: SessionContext) -> bool:
    return session.block.overlay is not None or session.block.attached.find(_Inserts) is not None


def _rewritten(session: SessionContext, table_id: int) -> SerializationFailure:
    table = session.catalog().snapshot.table(table_id)
    name = "" if table is None else table.name
    return SerializationFailure(
        "could not serialize access due to concurrent update",
        detail=f'Table "{name}" has been rewritten since the snapshot was taken.',
    )


def changed_since_then(session: SessionContext, relation_id: int) -> ObjectNotInPrerequisiteState:
    """Return the refusal to read a relation at a time when it was defined otherwise."""
    relation = session.catalog().snapshot.get(relation_id)
    name = "" if relation is None else relation.name
    return ObjectNotInPrerequisiteState(
        f'relation "{name}" has been changed since the time that is to be read',
        hint="Definitions are kept only as they are now: read a later time.",
    )


def _is_redefined(session: SessionContext, table_id: int) -> bool:
    """Tell whether more than a table's distribution has changed since the snapshot."""
    changed, block = session.node.metadata.changed, session.block
    since = changed.defined_since(table_id)
    taken = block.shared_snapshot or (block.transaction and block.transaction.snapshot)
    return since == changed.newest_of((table_id,)) or since > (taken or block.read_timestamp)


def forget_plans(session: SessionContext) -> None:
    """Have prepared statements planned again if the snapshot has just been set to an older one."""
    if older_storages(session):
        session.settings.outdate_plans()  # Fast paths look at this.
        for prepared in session.prepared.values():
            prepared.plan_snapshot = None

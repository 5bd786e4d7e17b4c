"""Lets a snapshot that is older than a change of distribution read the table's former storage.

The new storage has no versions from before the change, so such a snapshot would find it empty. Its
statements are therefore planned with a catalog in which the table still has the former storage, and
those plans are never cached. That storage takes no more writes, so a statement that would write or
lock there gets 40001 (PROTOCOL rule 111).

An online rewrite keeps no former storage, and an older snapshot would see the part of the new one
that was filled by its time. It reads an empty storage instead, as after any rewrite. A transaction
that inserts gets the new storage, and from then on 40001 for anything else there (rule 138).
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.context.attachments import Attachment
from sql.binder.bound import HierarchyScan, TableScan
from sql.catalog.derived import derived
from sql.catalog.descriptor import FormerStorage, Table
from sql.catalog.former_storages import as_former, in_former
from sql.catalog.keys import key_index_id
from sql.catalog.tenants import with_referenced_index
from sql.errors import ObjectNotInPrerequisiteState, SerializationFailure, SnapshotTooOld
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


class _Inserts(Attachment):
    """The rewritten tables that the transaction may have inserted into."""

    def __init__(self) -> None:
        self.table_ids: set[int] = set()


def older_storages(session: SessionContext) -> OlderStorages:
    """Return the tables whose present storage is too new for the session's snapshot."""
    transaction, changed = session.block.transaction, session.node.metadata.changed
    timestamp = session.block.read_timestamp or session.block.shared_snapshot
    if transaction is not None and transaction.is_snapshot:
        timestamp = transaction.snapshot
    if not 0 < timestamp < changed.last_succession or session.reads_newest:
        return ()
    tables = derived(session.catalog().all_databases, "succeeded", partial(_succeeded, changed))
    return tuple(
        (table.id, _storage_at(session, table, timestamp))
        for table in tables
        if changed.storage_since(table.storage_id) > timestamp
    )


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
    return [table for table in catalog.all(Table) if changed.storage_since(table.storage_id)]


def _storage_at(session: SessionContext, table: Table, timestamp: int) -> FormerStorage | None:
    for each in reversed(table.former_storages):
        if session.node.metadata.changed.storage_since(each.storage_id) <= timestamp:
            return None if any(table.columns[at].dropped for at in each.distribute_by) else each
    return _empty_storage(session, table)


def _empty_storage(session: SessionContext, table: Table) -> FormerStorage | None:
    """Return what stands in for the storage that a rewrite has dropped."""
    block = session.block
    inserts, first = block.attached.find(_Inserts), block.first_catalog.table(table.id) or table
    if block.read_timestamp or (inserts is not None and table.id in inserts.table_ids):
        return None
    if table.stored_query is not None and not block.shared_snapshot:
        return None  # Any refresh gives the snapshot of a transaction 40001.
    is_moved = (first.home, first.distribute_by) != (table.home, table.distribute_by)
    if is_moved or not _is_redefined(session, table.id):
        return None
    return replace(as_former(table, table.storage_id), storage_id=_EMPTY + table.storage_id)


def opens_for_inserts(session: SessionContext, plan: PreparedPlan) -> bool:
    """Give an INSERT the new storages of rewritten tables; True if it must be planned again."""
    table_ids = [
        table_id
        for table_id, storage in older_storages(session)
        if storage is not None and storage.storage_id > _EMPTY and _only_inserts(plan, table_id)
    ]
    if table_ids:
        session.block.attached.ensure(_Inserts).table_ids.update(table_ids)
    return bool(table_ids)


def _only_inserts(plan: PreparedPlan, table_id: int) -> bool:
    return (
        plan.bound.kind == "insert"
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
        if storage is None and _only_inserts(plan, table_id):
            continue
        if not plan.is_read_only:
            raise SerializationFailure("could not serialize access due to concurrent update")
        if storage is None and _is_redefined(session, table_id):
            if session.block.read_timestamp:
                raise changed_since_then(session, table_id)
            raise SerializationFailure(
                "could not serialize access due to concurrent update",
                detail="A table has been rewritten since the snapshot was taken.",
            )
        if storage is None:
            raise SnapshotTooOld(
                "snapshot too old",
                detail="The distribution of a table has been changed since that time.",
            )
        if (transaction := session.block.transaction) is not None:
            transaction.has_unchecked_reads |= transaction.is_validated


def changed_since_then(session: SessionContext, relation_id: int) -> ObjectNotInPrerequisiteState:
    """Return the refusal to read a relation at a time when it was defined otherwise."""
    relation = session.catalog().snapshot.get(relation_id)
    name = "" if relation is None else relation.name
    return ObjectNotInPrerequisiteState(
        f'relation "{name}" has been changed since the time that is to be read',
        hint="Definitions are kept only as they are now: read a later time.",
    )


def _is_redefined(session: SessionContext, table_id: int) -> bool:
    """Tell whether a table's last change was not one of its distribution."""
    changed = session.node.metadata.changed
    return changed.defined_since(table_id) == changed.newest_of((table_id,))


def forget_plans(session: SessionContext) -> None:
    """Have prepared statements planned again if the snapshot has just been set to an older one."""
    if older_storages(session):
        session.settings.outdate_plans()  # Fast paths look at this.
        for prepared in session.prepared.values():
            prepared.plan_snapshot = None

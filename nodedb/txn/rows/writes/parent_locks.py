"""FOR KEY SHARE on the rows of a replicated table, without a request (PROTOCOL rule 169).

A foreign key check that finds its parent in a current mirror takes a *parent lock*, in the lock
table of its own process. Whoever deletes a row, changes its keys or locks it FOR UPDATE pays for
that. It takes the table's gate, after which checks lock their rows at home, and asks all processes
which parent locks are left. It waits for those on its own rows through the global lock manager.

So a transaction waits for the same others as in PostgreSQL, and the search for deadlocks sees it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import CatalogResource
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.global_locks.ddl_requests import ListParentLocks
from nodedb.txn.global_locks.message import PARENT, RELYING_MODE, REVOKING_MODE
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.replicated.gates import take_gate
from nodedb.txn.rows.writes import row_locks, row_writes
from sql.catalog.keys import key_positions
from sql.errors import LockNotAvailable
from sql.executor.store import LockedRow
from sql.functions.services.trigger_functions import are_identical

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from nodedb.kv.locks.table import LockTable
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.routed_locker import RoutedLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.executor.store import LockStrength, TableAccess, WaitPolicy
    from sql.types.base import Row

LOCKS_MAX: Final = 4096
"""A transaction with more locks takes further ones at home, where they can spill."""


def try_parents(routed: RoutedKeys, table: Table, keys: Sequence[bytes], *, are_read: bool) -> bool:
    """Lock rows that exist and that the transaction has not written; False: ask their home.

    Rows that ``are_read``, and all under REPEATABLE READ, must be as the statement sees them.
    """
    router, transaction = routed.router, routed.transaction
    if not table.referenced_by or len(transaction.held) + len(keys) > LOCKS_MAX:
        return False
    if are_read and not transaction.buffer.writes:
        return False  # Only a commit with writes would notice that its process was fenced.
    if are_read or transaction.is_snapshot:
        mirror = router.mirrors.at(table, routed.timestamp)
    else:
        mirror = router.mirrors.current(table)
    if mirror is None:
        return False
    try_acquire, writes = router.running.locks.try_acquire, transaction.buffer.writes
    for key in keys:
        if key in writes or mirror.value(key) is None:
            return False
        if not try_acquire(transaction, CatalogResource(PARENT, table.id, key.hex()), RELYING_MODE):
            return False
    return True


def held_here(locks: LockTable, table_id: int) -> list[str]:
    """Return the names of this process's parent locks on a table."""
    return [
        resource.name
        for resource, _, modes, _ in locks.entries()
        if isinstance(resource, CatalogResource) and modes & RELYING_MODE
        if (resource.kind, resource.number) == (PARENT, table_id)
    ]


def _listed(routed: RoutedKeys, table: Table) -> Collection[str] | None:
    """Return the names of the parent locks that may be held; None while new ones can be taken.

    That goes for a table without children too, because FOR UPDATE lets a foreign key be added.
    """
    found = routed.router.mirrors.tables.get(table.id)
    if found is None or found.table.storage_id != table.storage_id:
        return ()
    known = routed.participants.parent_locks or {}
    if not routed.router.running.locks.holds(routed.transaction, found.gate, REVOKING_MODE):
        known.pop(table.id, None)  # The gate may have gone with a savepoint.
    return known.get(table.id)


async def _held_anywhere(routed: RoutedKeys, table: Table) -> Collection[str]:
    """Stop new parent locks on a table, and return the names of all that may still be held."""
    if (listed := _listed(routed, table)) is not None:
        return listed
    router, transaction, participants = routed.router, routed.transaction, routed.participants
    await take_gate(router.running, transaction, router.mirrors.tables[table.id])
    await router.batches.catch_up(transaction.interrupts)  # This tells of all epochs.
    answers = await router.running.table_locks.ask_everybody(
        ListParentLocks(table.id), list[str], transaction.interrupts
    )
    known = participants.parent_locks = participants.parent_locks or {}
    known[table.id] = {name for names in answers for name in names}
    return known[table.id]


def _may_have_children(routed: RoutedKeys, table: Table, row: Row) -> bool:
    """Tell whether ``wait_for_children`` has anything left to do for a row."""
    if (listed := _listed(routed, table)) is None:
        return True
    resource = CatalogResource(PARENT, table.id, codec_of(table).key_of(row).hex())
    holds = routed.router.running.locks.holds
    return resource.name in listed and not holds(routed.transaction, resource, REVOKING_MODE)


async def wait_for_children(
    routed: RoutedKeys, table: Table, rows: Sequence[Row], wait: WaitPolicy = "wait"
) -> set[int]:
    """Wait for others' parent locks on rows. Returns the positions that SKIP LOCKED passes over."""
    skipped: set[int] = set()
    held = await _held_anywhere(routed, table) if rows else ()
    take = routed.router.running.table_locks.take
    for at, key in enumerate(codec_of(table).keys_of(rows) if held else ()):
        if key.hex() not in held:
            continue
        routed.participants.take_back(())  # No early lock is held during a wait (rule 107).
        resource = CatalogResource(PARENT, table.id, key.hex())
        if (
            await take(routed.transaction, resource, REVOKING_MODE, waits=wait == "wait")
            is Taken.NOT
        ):
            if wait == "nowait":
                raise LockNotAvailable(f'could not obtain lock on row in relation "{table.name}"')
            skipped.add(at)
    return skipped


# The store's methods, for a replicated table


async def lock(
    store: RowView,
    locker: RoutedLocker,
    table: Table,
    rows: Sequence[Row],
    strength: LockStrength,
    wait: WaitPolicy,
    purpose: str,
) -> list[LockedRow]:
    """Lock rows. The parent locks are awaited first, since their holders may need the rows."""
    routed = locker.routed
    if strength == "key share" and try_parents(
        routed, table, codec_of(table).keys_of(rows), are_read=True
    ):
        return [LockedRow(row, changed=False) for row in rows]
    if strength != "update":
        return await row_locks.lock_at_leaders(store, locker, table, rows, strength, wait, purpose)
    skipped = await wait_for_children(routed, table, rows, wait)
    while True:
        mark = len(routed.transaction.held)
        free = [row for at, row in enumerate(rows) if at not in skipped]
        locked = await row_locks.lock_at_leaders(
            store, locker, table, free, strength, wait, purpose
        )
        for at in sorted(skipped):
            locked.insert(at, LockedRow(None, changed=True))
        moved = [
            (at, row)
            for at, (row, changed) in enumerate(locked)
            if changed and row is not None and _may_have_children(routed, table, row)
        ]
        if not moved:
            return locked
        store.locker.locks.release_since(routed.transaction, mark)
        passed = await wait_for_children(routed, table, [row for _, row in moved], wait)
        skipped.update(moved[each][0] for each in passed)


async def insert_or_conflict(
    store: RowView, routed: RoutedKeys, access: TableAccess, row: Row, arbiters: tuple[int, ...]
) -> Row | None:
    """Insert a row, or lock the conflicting one FOR UPDATE. It is not held during a wait."""
    while True:
        mark = len(routed.transaction.held)
        found = await row_writes.insert_or_conflict(store, access, row, arbiters, "update")
        if found is None or not _may_have_children(routed, access.table, found):
            return found
        store.locker.locks.release_since(routed.transaction, mark)
        await wait_for_children(routed, access.table, (found,))


async def update(
    store: RowView,
    routed: RoutedKeys,
    access: TableAccess,
    olds: Sequence[Row],
    news: Sequence[Row],
) -> None:
    """Replace locked rows, whichever way they were locked."""
    keyed = list(key_positions(access.table))
    leaving = [
        old
        for old, new in zip(olds, news, strict=True)
        if not are_identical(tuple(old[at] for at in keyed), tuple(new[at] for at in keyed))
    ]
    await wait_for_children(routed, access.table, leaving)
    await row_writes.update(store, access, olds, news)


async def delete(
    store: RowView, routed: RoutedKeys, access: TableAccess, rows: Sequence[Row]
) -> None:
    """Delete locked rows, whichever way they were locked."""
    await wait_for_children(routed, access.table, rows)
    await row_writes.delete(store, access, rows)

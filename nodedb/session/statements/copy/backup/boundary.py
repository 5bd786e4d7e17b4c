"""Finds a timestamp such that exactly the catalog changes at or below it are applied here.

A backup is of one, and a segment of the archived log ends at one: so the log goes on where a backup
ends, with nothing twice and nothing missing (ADR 0086).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.feed.holds import ALL_DATABASES
from nodedb.kv.keys import PREFIX, SEQUENCE_STORAGE_ID, prefix_range, storage_prefix
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.execution import serving

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore

PAUSE_SECONDS: Final = 0.002


async def take_boundary(session: SessionContext) -> int:
    """Return one of now, up to which the journals may be read. LeaderChanged (40001)."""
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    while True:
        await serving.wait_until_served(session)
        now = await manager.coordination.ddl_exclusion.quiet_timestamp(
            transaction, session.interrupts
        )
        if now is not None:
            await settle(session, now)
            return now
        await manager.pause(PAUSE_SECONDS)
        session.interrupts.check()


async def settle(session: SessionContext, timestamp: int) -> None:
    """Wait for the commits up to a timestamp of this iteration. LeaderChanged (40001)."""
    manager = session.node.transactions
    term = manager.leader_term
    await manager.settle_at(timestamp, session.interrupts)
    if manager.leader_term != term:
        raise LeaderChanged  # Nobody here knows what became of those that were on their way.


def archived_lines(session: SessionContext) -> tuple[str, ...]:
    """Return the lines of the logs that are being archived."""
    slots = session.node.slots.all()
    return tuple(s.plugin for s in slots if s.database_id == ALL_DATABASES and not s.is_lost)


async def reserved(store: StatementStore) -> dict[int, bytes]:
    """Return what a snapshot has stored of the sequences, by their storage ids."""
    found: dict[int, bytes] = {}
    scan = store.scan_keys([prefix_range(storage_prefix(SEQUENCE_STORAGE_ID))])
    while items := await scan.next_batch():
        found.update((int.from_bytes(key[PREFIX.size :], "big"), value) for key, value in items)
    return found

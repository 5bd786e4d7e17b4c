"""Holds a write back until no node relies on keys that this node computes otherwise (ADR 0164).

``nodedb.server.cron.outdated_keys`` sets such indexes aside when the node starts. It needs a lock
that conflicts with writers, so a statement waits here before it locks its tables.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.lockers import pause_for
from nodedb.kv.locks.modes import ACCESS_EXCLUSIVE, ROW_EXCLUSIVE
from nodedb.session.context.cluster_version import has_version
from sql.catalog.derived import derived
from sql.catalog.input_records import InputRecords
from sql.catalog.key_changes import RENEWAL_VERSION
from sql.ddl.upgrades.newer import KEY_INPUTS_VERSION
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

LOOK_SECONDS: Final = 0.05
WAIT_SECONDS_MAX: Final = 60.0
"""The detector of deadlocks does not see this wait, so it has a bound."""


def records_of(node: NodeContext, snapshot: CatalogSnapshot, table: Table) -> InputRecords:
    """Return a table's records, as far as the cluster version allows them."""
    return InputRecords(snapshot, table, has_versions=has_version(node, KEY_INPUTS_VERSION))


async def wait_until_set_aside(session: SessionContext, tables: tuple[Table, ...]) -> bool:
    """Tell whether the statement has waited, and so must be planned again; 55P03."""
    node, has_waited = session.node, False
    if not (node.renews_keys and has_version(node, RENEWAL_VERSION)):
        return False
    limit = session.settings.lock_timeout_ms / 1000 or WAIT_SECONDS_MAX
    deadline = node.clock.monotonic() + limit
    for table in tables:
        while _is_trusted_wrongly(session, table.id):
            is_blocking = _blocks_setting_aside(session, table)
            if is_blocking and not node.metadata.cluster.cluster_id:
                break  # No other node reads it.
            if is_blocking or node.clock.monotonic() > deadline:
                raise LockNotAvailable(
                    f'cannot write to "{table.name}" until its outdated keys are set aside',
                    detail="This node may have other time zones, collations or libraries than "
                    "those by which the keys were computed.",
                    hint="End the transactions that have locked the table, and try again.",
                )
            await pause_for(node.timers, session.interrupts, LOOK_SECONDS)
            has_waited = True
    return has_waited


def _is_trusted_wrongly(session: SessionContext, table_id: int) -> bool:
    def find(snapshot: CatalogSnapshot) -> bool:
        table = snapshot.table(table_id)
        if table is None or table.temporary_session:
            return False
        return records_of(session.node, snapshot, table).is_trusted_wrongly()

    return derived(session.catalog().all_databases, ("trusted wrongly", table_id), find)


def _blocks_setting_aside(session: SessionContext, table: Table) -> bool:
    transaction, locks = session.block.transaction, session.node.transactions.locks
    assert transaction is not None
    bits = range(ROW_EXCLUSIVE.bit_length() - 1, ACCESS_EXCLUSIVE.bit_length())
    return any(locks.holds(transaction, table.id, 1 << bit) for bit in bits)

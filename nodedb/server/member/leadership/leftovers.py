"""Ends what the only coordinator of a cluster below version 16 has left undecided.

That coordinator committed rows together with DDL in three entries. It prepared the rows in the
first data group, decided by the metadata entry that changes the catalog, and then made the rows
visible. A new leader knows every such decision once its fence is applied.

The groups' leaders end all other unfinished work of older protocols as they end today's.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import Setting, encode_command
from cluster.metadata.settings import ROWS_APPEARED
from nodedb.kv.keys import REQUEST_STORAGE_ID, prefix_range, storage_prefix
from nodedb.kv.log_commands import ClearStorage, FinishPrepared, encode_log_command
from nodedb.runtime.errors import DamagedValue
from nodedb.txn.commit.prepared_rows import propose

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.manager import TransactionManager

RECORD_TIMESTAMPS: Final = 1 << 25
"""Room for the LSNs of a change record of unknown length: 134 million steps, or 128 ms."""


async def finish_leftovers(manager: TransactionManager, metadata: MetadataState) -> None:
    """Commit or drop prepared rows. A new leader calls this after its fence, before it serves."""
    group = manager.group
    for transaction_id in sorted(group.prepared - group.records.intents.keys()):
        timestamp = 0
        if transaction_id in metadata.cluster.decisions:
            if group.journal.is_on:
                manager.allocate_timestamp(RECORD_TIMESTAMPS)
            timestamp = manager.allocate_timestamp()
        await propose(manager, FinishPrepared(transaction_id, timestamp))
    for transaction_id in sorted(metadata.changed.awaiting):
        # Reads of the past count the definitions from a timestamp at which their rows are visible.
        appeared = Setting(0, ROWS_APPEARED, f"{transaction_id} {group.last_timestamp}")
        await manager.replicator.propose(METADATA_GROUP, encode_command(appeared), appeared)
    _clear_requests(manager)


def _clear_requests(manager: TransactionManager) -> None:
    """Drop the answers that were kept for gateways. If the entry is lost, they only take space."""
    prefix = storage_prefix(REQUEST_STORAGE_ID)
    with suppress(DamagedValue):  # Damage must not keep a leader from serving.
        if manager.group.rows.scan(*prefix_range(prefix), 1):
            command = ClearStorage((prefix,))
            manager.replicator.propose(manager.group.group_id, encode_log_command(command), command)

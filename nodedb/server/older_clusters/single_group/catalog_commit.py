"""The commit of rows together with DDL under single-group coordination: two logs, one decision.

The rows are prepared first (``prepared_commit``), which makes them durable but invisible. Then one
entry of the metadata group changes the catalog and is the decision for both (PROTOCOL rule 55). A
last entry of the data group gives the rows a timestamp and makes them visible, and the client is
answered. Between the decision and that entry no statement begins on the leader
(``TransactionManager.finishing``), so none sees one half without the other. For reads of the
past, the metadata group is then told the rows' timestamp (``tell_appeared``).

A decision carries the term of the data group's leader, its *fence*. A new leader first writes its
own term into the metadata group, which then refuses what an older leader proposes. So once its
fence is applied, the new leader knows every decision there will ever be about the transactions that
it finds prepared. It finishes the decided ones and drops the others (``finish_orphans``).
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand, Setting, encode_command
from cluster.metadata.settings import ROWS_APPEARED
from nodedb.kv.log_commands import FinishPrepared
from nodedb.server.older_clusters.single_group.prepared_commit import name_of, prepare
from nodedb.txn.commit.prepared_rows import RETRY_SECONDS, drop, propose
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import DiskFull, SerializationFailure, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

ORPHAN_TIMESTAMPS: Final = 1 << 25
"""Room for the LSNs of a change record of unknown length: 134 million steps, or 128 ms."""


async def commit_single_group_ddl(
    manager: RunningTransactions,
    transaction: Transaction,
    catalog_change: Callable[[], bytes | None],
) -> int:
    """Commit rows and a catalog change; returns the metadata index, 0 when nothing changed there.

    After 40001 or 53100 nothing has committed. After 40003 the outcome is unknown.
    """
    manager.validate(transaction)
    leader_term = manager.leader_term
    transaction_id = name_of(manager, transaction)
    await prepare(manager, transaction, transaction_id)
    manager.finishing.add(transaction_id)
    index = 0
    try:
        change = _change_now(manager, transaction, transaction_id, catalog_change)
        if change is not None:
            command = CatalogCommand(change, manager.coordination.catalog_fence, transaction_id)
            index = await _decide(manager, command)
        await _finish(manager, transaction, transaction_id, leader_term, is_decided=index > 0)
    except (DiskFull, SerializationFailure):
        if manager.leader_term == leader_term:
            drop(manager, transaction_id)
        raise
    finally:
        manager.finishing.discard(transaction_id)
    if index:
        manager.note_finished(transaction_id)
    return index


def _change_now(
    manager: RunningTransactions,
    transaction: Transaction,
    transaction_id: int,
    catalog_change: Callable[[], bytes | None],
) -> bytes | None:
    """Validate again, in the iteration that proposes the decision. Returns the change."""
    try:
        manager.check_epoch(transaction)
        manager.validate(transaction)
        change = catalog_change()
    except (DiskFull, SerializationFailure):
        raise  # The caller drops the rows.
    except BaseException:
        drop(manager, transaction_id)
        raise
    if manager.recent_writes.is_watched:
        # No statement begins until the rows are visible, so only running transactions matter.
        spans = transaction.buffer.encoded_writes.spans.values()
        manager.recent_writes.note(
            manager.allocate_timestamp(), list(transaction.buffer.writes), spans
        )
    return change


async def _decide(manager: RunningTransactions, command: CatalogCommand) -> int:
    index = await manager.replicator.propose(METADATA_GROUP, encode_command(command), command)
    if manager.outcome_of(index):
        raise leader_has_changed()
    return index


async def _finish(
    manager: RunningTransactions,
    transaction: Transaction,
    transaction_id: int,
    leader_term: int,
    *,
    is_decided: bool,
) -> None:
    """Make the rows visible. After a decision, retry through a full disk or a leadership transfer.

    Each try takes a new timestamp, because others may have committed since. If this node loses the
    leadership meanwhile, a decided transaction has still committed: the next leader finishes it
    before it serves clients. Without a decision this entry is the commit, and fails like one.
    """
    while True:
        manager.timestamps.make_room(transaction.record)
        outcome = FinishPrepared(transaction_id, manager.timestamps.close_gap(transaction_id))
        try:
            await propose(manager, outcome)
        except (DiskFull, SerializationFailure, StatementCompletionUnknown):
            if not is_decided:
                raise
        else:
            if is_decided:
                await tell_appeared(manager, transaction_id, outcome.commit_timestamp)
            return
        await manager.pause(RETRY_SECONDS)
        if manager.leader_term != leader_term:
            return


async def tell_appeared(manager: RunningTransactions, transaction_id: int, timestamp: int) -> None:
    """Have a transaction's definitions count from a timestamp at which its rows are visible.

    If this entry is lost, the next leader proposes it.
    """
    command = Setting(0, ROWS_APPEARED, f"{transaction_id} {timestamp}")
    with suppress(DiskFull, SerializationFailure, StatementCompletionUnknown):
        await manager.replicator.propose(METADATA_GROUP, encode_command(command), command)


async def finish_orphans(manager: RunningTransactions, decided: Callable[[int], bool]) -> list[int]:
    """Finish or drop what earlier leaders left prepared; returns the ids that were decided.

    A new leader calls this after its fence is applied and before it serves clients.
    """
    committed = []
    group = manager.group
    for transaction_id in sorted(
        {*group.prepared, *group.chunks.counts} - group.records.intents.keys()
    ):
        timestamp = 0
        if decided(transaction_id):
            if group.journal.is_on:
                manager.allocate_timestamp(ORPHAN_TIMESTAMPS)
            timestamp = manager.allocate_timestamp()
            committed.append(transaction_id)
        await propose(manager, FinishPrepared(transaction_id, timestamp))
    return committed

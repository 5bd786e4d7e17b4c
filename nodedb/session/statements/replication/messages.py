"""``pg_logical_emit_message``, which sends slots a message that is stored in no table.

Source: PostgreSQL docs, "Replication Management Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.derived.feed.lsn import lsn_of
from nodedb.txn.buffer.large_buffer import VSHARD
from nodedb.txn.commit.recording import add_message, record_changes
from sql.errors import ReadOnlySqlTransaction

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.buffer.change_record import MessageStep
    from nodedb.txn.transaction import Transaction


async def emit_message(session: SessionContext, message: MessageStep) -> int:
    """Emit a message, and return its LSN; for a transactional one, an LSN that is below it."""
    if session.block.read_timestamp:
        raise ReadOnlySqlTransaction("cannot emit a message in a transaction that reads the past")
    if not message.is_transactional:
        return await _commit_alone(session, message)
    manager = session.node.transactions
    transaction = session.block.ensure_transaction(session.query_start)
    _add(session, transaction, message)
    return lsn_of(manager.recent_timestamp())


def _add(session: SessionContext, transaction: Transaction, message: MessageStep) -> None:
    """Send it where the transaction's rows go, so that the commit needs no further group."""
    if transaction.buffer.undo:
        vshard = transaction.buffer.writes[transaction.buffer.undo[-1]][VSHARD]
    else:
        vshard = session.node.metadata.cluster.home_of(session.database_id)
    add_message(transaction, session.node.transactions.replicator.node_id, message, vshard)


async def _commit_alone(session: SessionContext, message: MessageStep) -> int:
    """Commit a message in a transaction of its own, which makes it durable too."""
    node, manager = session.node, session.node.transactions
    if not node.metadata.records_changes:
        return await node.slots.current_lsn(session.interrupts)
    await session.before_outside_effect()
    transaction = manager.begin(session.process_id, session.interrupts)
    try:
        _add(session, transaction, message)
        list(record_changes(transaction, None, session.block.origin))
        await manager.prepare_commit(transaction)
        await manager.timestamps.ready(session.interrupts)
        await manager.commit(transaction)
    except BaseException:
        manager.rollback(transaction)
        raise
    return lsn_of(transaction.commit_timestamp)

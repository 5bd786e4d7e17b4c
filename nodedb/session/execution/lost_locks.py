"""Keeps a block that has lost its row locks from getting an error that only the loss has caused.

A client that has locked a parent row may count on its children. If the lock ends with its leader,
others can change them. The client must then get 40001, which it retries, and not 23505.
"""

from typing import Final

from nodedb.session.context.context import SessionContext
from nodedb.txn.rows.leader_locks import LeaderLocks
from sql.errors import SqlError

_CAUSED_BY_ROWS: Final = ("21", "22", "23", "44", "P0")
"""Cardinality, data, constraints, check options, and what PL/pgSQL raises."""


async def rule_out_lost_locks(session: SessionContext, error: SqlError) -> None:
    """Raise 40001 in place of a client's error if its block no longer has all its locks."""
    block, router = session.block, session.node.transactions.router
    transaction, participants = block.transaction, block.participants
    if router is None or transaction is None or participants is None or not participants.epoch:
        return
    is_clients = block.state == "open" and session.nested is None
    if is_clients and transaction.is_active and error.sqlstate.startswith(_CAUSED_BY_ROWS):
        await LeaderLocks(router, transaction, participants).confirm()

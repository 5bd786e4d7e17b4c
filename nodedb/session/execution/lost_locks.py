"""Keeps a block that has lost its row locks from getting an error that only the loss has caused.

A client that has locked a parent row may count on its children. If the lock ends with its leader,
others can change them. The client must then get 40001, which it retries, and not 23505.
"""

from typing import Final

from nodedb.session.context.context import SessionContext
from sql.errors import SqlError

_CAUSED_BY_ROWS: Final = ("21", "22", "23", "44", "P0")
"""Cardinality, data, constraints, check options, and what PL/pgSQL raises."""


async def confirmed(session: SessionContext, error: SqlError) -> SqlError:
    """Return a client's error, or 40001 if its block no longer has all its locks."""
    transaction = session.block.transaction
    if transaction is None or session.block.state != "open":
        return error
    if transaction.is_active and error.sqlstate.startswith(_CAUSED_BY_ROWS):
        try:
            await session.node.transactions.coordination.locks.confirm_locks(transaction)
        except SqlError as other:
            return other
    return error

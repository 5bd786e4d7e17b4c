"""Takes back what a compiled write has done, so that operators can run it from the start.

A compiled plan runs in one synchronous call, so no other session has seen anything of it yet. Its
rows leave the write buffer, its locks are released, and its deferred checks are forgotten. The
values that it has drawn go back to their sequences, and a seeded ``random()`` goes back too.
Operators then draw the same values again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ROW_EXCLUSIVE
from sql.executor.at_once import GivesUp

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Sequence


class TentativeWrite:
    """One attempt at a write. It is ``SequenceValues.tentative`` until ``end``."""

    __slots__ = ("_deferred", "_draws", "_mark", "_random", "_session", "_transaction")

    def __init__(self, session: SessionContext, transaction: Transaction) -> None:
        self._session = session
        self._transaction = transaction
        self._mark = transaction.mark()
        self._deferred = len(session.block.deferred)
        self._random = session.random.export()
        self._draws: list[tuple[Callable[[], None], Callable[[], None]]] = []
        """What puts back each value, and what ``currval`` returned before it."""
        session.sequence_values.tentative = self.draw

    def draw(self, sequence: Sequence) -> int:
        """Do as ``nextval``. Raises GivesUp if that would have to wait."""
        session = self._session
        locks, values = session.node.transactions.locks, session.sequence_values
        if not locks.try_acquire(self._transaction, sequence.id, ROW_EXCLUSIVE):
            raise GivesUp
        drawn = session.node.sequences.draw_now(sequence, len(self._draws) + 1)
        if drawn is None:
            raise GivesUp
        value, put_back = drawn
        self._draws.append((put_back, values.undoing(sequence)))
        values.note(sequence, value)
        return value

    def end(self, *, is_kept: bool) -> None:
        """Keep all that the attempt has done, or nothing."""
        session, transaction = self._session, self._transaction
        session.sequence_values.tentative = None
        if is_kept:
            transaction.has_other_effects |= bool(self._draws)
            return
        session.node.transactions.rollback_to(transaction, self._mark, release_locks=True)
        session.block.deferred.keep_first(self._deferred)
        if self._random:
            session.random.restore(self._random)
        for put_back, forget in reversed(self._draws):
            put_back()
            forget()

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
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Sequence


class TentativeWrite:
    """One attempt at a write. That of a trigger's statement lies within its caller's."""

    __slots__ = (
        "_deferred", "_drawn", "_mark", "_outer", "_random", "_sequences", "_session",
        "_taped", "_transaction",
    )  # fmt: skip

    def __init__(self, session: SessionContext, transaction: Transaction) -> None:
        self._session = session
        self._transaction = transaction
        self._mark = transaction.mark()
        self._deferred = session.block.deferred.mark()
        self._random = session.random.export()
        self._sequences: dict[int, Sequence] = {}
        values = session.sequence_values
        self._drawn = len(values.undo)
        self._taped = 0 if session.draws is None else len(session.draws.drawn)
        self._outer, values.tentative = values.tentative, self.draw

    def draw(self, sequence: Sequence) -> int:
        """Do as ``nextval``. Raises GivesUp if that would have to wait."""
        session = self._session
        locks, values = session.node.transactions.locks, session.sequence_values
        if sequence.id not in self._sequences:
            if not locks.try_acquire(self._transaction, sequence.id, ROW_EXCLUSIVE):
                raise GivesUp
            self._sequences[sequence.id] = sequence
        drawn = session.node.sequences.draw_now(sequence)
        if drawn is None:
            raise GivesUp
        value, put_back = drawn
        values.undo.append((put_back, values.undoing(sequence)))
        values.note(sequence, value)
        if session.draws is not None:
            session.draws.note(sequence.storage_id or sequence.id, value)
        return value

    def end(self, *, is_kept: bool) -> None:
        """Keep all that the attempt has done, or nothing."""
        session, transaction = self._session, self._transaction
        session.sequence_values.tentative, undo = self._outer, session.sequence_values.undo
        if is_kept:
            for sequence in self._sequences.values():
                session.node.sequences.refill(sequence)
            if undo and self._outer is None:
                transaction.has_other_effects = True
                undo.clear()
            return
        session.node.transactions.rollback_to(transaction, self._mark, release_locks=True)
        session.block.deferred.restore(self._deferred)
        if session.draws is not None:
            session.draws.cut(self._taped)
        if self._random:
            session.random.restore(self._random)
        while len(undo) > self._drawn:
            put_back, forget = undo.pop()
            put_back()
            forget()

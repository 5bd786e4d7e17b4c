"""Restarts a statement automatically when its transaction has lost a conflict.

A statement outside a block is a transaction of its own. At REPEATABLE READ and SERIALIZABLE it may
lose (40001): another transaction has changed what it read or wants to write. As long as none of its
rows has left, nobody can tell whether it ran once or twice, so it is started again, at a new
snapshot, instead of being reported. It keeps its age, for deadlocks, and its locks: the rows it
lost are its own by then, and it cannot lose them a second time.

Not started again: a statement whose effects are not all in the write buffer (it drew from a
sequence, moved a held cursor, consumed a slot's changes), and whatever stands in a block, whose
earlier answers the client has already used (PROTOCOL rule 26). A seeded ``random()`` goes back.

``nodedb.inject_retry_errors`` is for applications that have to repeat transactions themselves and
want to see that they do: the first statement of a block fails with 40001, three times in a row; the
fourth block goes through.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.runtime.errors import LeaderChanged
from nodedb.session.context.attachments import Attachment
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext

RESTARTS_MAX: Final = 100
"""So often a statement is started again. Each time it holds more of the locks it needs."""
INJECTED_ERRORS: Final = 3
"""So many blocks in a row fail under ``nodedb.inject_retry_errors``."""
_Answer = TypeVar("_Answer")


async def run_alone(
    session: SessionContext, attempt: Callable[[], Awaitable[_Answer]], reset: Callable[[], None]
) -> _Answer:
    """Run a statement that may be a transaction of its own, until it has not lost.

    ``attempt`` runs it up to its commit, ``reset`` makes it ready to be run again. Raises what the
    last attempt did.
    """
    lasting_count = session.block.lasting_count
    series = session.random.is_seeded and session.random.export()
    for _ in range(RESTARTS_MAX):
        try:
            answer = await attempt()
            session.block.validate()
        except SerializationFailure as error:
            transaction = session.block.transaction
            if (
                session.block.state != "implicit"
                or transaction is None
                or transaction.has_other_effects
                or session.block.lasting_count != lasting_count
            ):
                raise
            reset()
            if series:
                session.random.restore(series)
            session.portals.close_those_of_programs()
            if isinstance(error, LeaderChanged):
                session.node.transactions.let_go(transaction)
            session.block.restart()
            session.forget_program_notices()
            # The commit it lost to may still be on its way, and not in a snapshot taken now.
            await session.time_slice.give_way()
            session.node.statements.ledger.restart_count += 1
            session.interrupts.retries += 1
        else:
            return answer
    return await attempt()


class _InjectedErrors(Attachment):
    count = 0
    """Blocks in a row that have failed under ``nodedb.inject_retry_errors``."""


def inject_error(session: SessionContext) -> None:
    """Fail the first statement of a block if the session asks for that (40001)."""
    if not session.settings.injects_errors or session.block.state != "open":
        return
    if session.block.has_snapshot:
        return
    injected = session.attached.ensure(_InjectedErrors)
    if injected.count >= INJECTED_ERRORS:
        injected.count = 0
        return
    injected.count += 1
    raise SerializationFailure(
        "restart transaction: injected by nodedb.inject_retry_errors",
        detail=f"Error {injected.count} of {INJECTED_ERRORS}.",
        hint="Roll the transaction back and run it again from its beginning.",
    )

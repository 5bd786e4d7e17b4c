"""COMMIT, by a statement or at the end of a batch, with the work before and after it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution import constraints, cursors, lost_locks
from nodedb.session.statements.ddl import temporary
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal


async def commit(session: SessionContext, *, is_amid_statement: bool = False) -> None:
    """Commit the running transaction, deferred checks first.

    As in PostgreSQL, the checks count towards statement_timeout only if a procedure commits.
    """
    block, portals = session.block, session.portals
    try:
        if (block.has_waiting_checks() or portals) and block.state != "failed":
            if is_amid_statement or not session.settings.statement_timeout_ms:
                await _finish_deferred(session)
            else:
                await finish_deferred(session)
        if session.has_on_commit_tables:
            await temporary.before_commit(session)
    except SqlError as error:
        try:  # By the time that the error is reported, there are no locks left to confirm.
            raise await lost_locks.confirmed(session, error)
        finally:
            block.rollback()
    except BaseException:
        block.rollback()
        raise
    if block.state == "failed":
        await roll_back(session)
        return
    if session.trace is not None:
        session.trace_transaction()
    await block.commit()
    if portals:
        portals.end_transaction(committed=True)


async def finish_deferred(session: SessionContext) -> None:
    """Do the work that waits for the commit, after the last statement and its time limit."""
    with session.timeouts.suspending_statement(session.settings.statement_timeout_ms):
        await _finish_deferred(session)


async def _finish_deferred(session: SessionContext) -> None:
    """Run the deferred checks, and read the WITH HOLD cursors, which may leave more of both."""
    if session.block.has_waiting_checks():
        await constraints.check_waiting(session)
    done: dict[int, Portal] = {}
    while held := [each for each in cursors.to_hold(session) if id(each) not in done]:
        await cursors.hold(session, held)
        done.update((id(each), each) for each in held)
        if session.block.has_waiting_checks():
            await constraints.check_waiting(session)


async def roll_back(session: SessionContext) -> None:
    """Roll the running transaction back, and wait until its rows are free."""
    participants = session.block.participants
    session.rollback()
    if participants is not None:
        await participants.unlocked()


async def end_copy(session: SessionContext) -> None:
    """COPY FROM is complete: outside a block it commits now."""
    if (
        session.block.state == "implicit"
        and not session.batch.in_multi_statement
        and not session.block.commits_with_answer
    ):
        await commit(session)

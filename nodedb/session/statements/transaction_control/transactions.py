"""BEGIN, COMMIT, ROLLBACK, SET TRANSACTION and their relatives, as statements.

The block itself is ``nodedb.session.context.block``. A transaction's characteristics (isolation
level, read only, deferrable) are variables local to it, so savepoints and rollbacks treat them as
they treat every other variable.

Source: PostgreSQL docs, "BEGIN", "COMMIT", "ROLLBACK", "SET TRANSACTION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.context.api import Result
from nodedb.session.context.characteristics import apply_modes
from nodedb.session.execution import as_of
from nodedb.session.statements.transaction_control.committing import commit as commit_transaction
from nodedb.session.statements.transaction_control.committing import roll_back
from sql.errors import (
    NoActiveSqlTransaction,
    ObjectNotInPrerequisiteState,
    SqlError,
    UndefinedObject,
)

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast import utility as u


def begin(session: SessionContext, statement: u.Begin) -> Result:
    """BEGIN and START TRANSACTION."""
    has_begun = session.block.begin(session.now())
    if not has_begun:
        session.notice("WARNING", "25001", "there is already a transaction in progress")
    try:
        apply_modes(session, statement.modes)
    except SqlError:
        if has_begun:
            session.rollback()  # After the error the session is in no block.
        raise
    return Result("START TRANSACTION" if statement.start else "BEGIN")


async def begin_as_of(session: SessionContext, statement: u.Begin) -> Result:
    """BEGIN AS OF SYSTEM TIME, or as its session says: the block cannot write."""
    state = session.block.state
    # As in PostgreSQL, a second BEGIN still sets its modes. A driver may have sent the first.
    if state == "failed" or (state == "open" and not statement.modes.as_of):
        return begin(session, statement)
    await as_of.enter(session, statement)
    result = begin(session, statement)
    as_of.forbid_writes(session)
    return result


async def set_transaction_as_of(session: SessionContext, statement: u.SetTransaction) -> Result:
    """SET TRANSACTION AS OF SYSTEM TIME."""
    if session.block.state != "open":
        if statement.modes.as_of and (
            session.batch.in_implicit_block or not session.batch.ends_batch
        ):
            raise NoActiveSqlTransaction(
                "SET TRANSACTION AS OF SYSTEM TIME can only be used after BEGIN"
            )
        return set_transaction(session, statement)
    await as_of.enter(session, statement)
    result = set_transaction(session, statement)
    as_of.forbid_writes(session)
    return result


async def commit(session: SessionContext, statement: u.CommitStatement) -> Result:
    """COMMIT; of a failed block it is a ROLLBACK."""
    block = session.block
    if block.state in ("idle", "implicit"):
        if statement.chain:
            raise NoActiveSqlTransaction("COMMIT AND CHAIN can only be used in transaction blocks")
        session.notice("WARNING", "25P01", "there is no transaction in progress")
        if block.state == "implicit":
            await commit_transaction(session)
        return Result("COMMIT")
    if statement.chain:
        as_of.refuse_chain(session)
    block.times.end_block(session.query_start - block.started_at)
    failed = block.state == "failed"
    characteristics = session.settings.characteristics()
    # As in PostgreSQL, COMMIT has no timeout. But it runs deferred triggers and held cursors.
    session.timeouts.keep_only_ceiling()
    await commit_transaction(session)
    if statement.chain:
        _chain(session, characteristics)
    return Result("ROLLBACK" if failed else "COMMIT")


async def rollback(session: SessionContext, statement: u.Rollback) -> Result:
    """ROLLBACK."""
    if session.block.state in ("idle", "implicit"):
        if statement.chain:
            raise NoActiveSqlTransaction(
                "ROLLBACK AND CHAIN can only be used in transaction blocks"
            )
        session.notice("WARNING", "25P01", "there is no transaction in progress")
        await roll_back(session)
        return Result("ROLLBACK")
    if statement.chain:
        as_of.refuse_chain(session)
    session.block.times.end_block(session.query_start - session.block.started_at)
    characteristics = session.settings.characteristics()
    if (participants := session.block.participants) is not None:
        participants.is_journaled = False  # A block that runs again ends with this statement too.
    await roll_back(session)
    if statement.chain:
        _chain(session, characteristics)
    return Result("ROLLBACK")


async def rollback_to(session: SessionContext, statement: u.RollbackToSavepoint) -> Result:
    """ROLLBACK TO SAVEPOINT."""
    session.block.rollback_to(statement.name)
    if (participants := session.block.participants) is not None:
        await participants.unlocked()
    return Result("ROLLBACK")


def _chain(session: SessionContext, characteristics: tuple[str, str, str]) -> None:
    """Begin the next block with the characteristics of the one that ended."""
    session.block.begin(session.now())
    session.settings.set_characteristics(characteristics)
    session.block.follow_isolation()


def prepare_transaction(
    session: SessionContext, statement: u.PrepareTransaction, *, in_multi_statement: bool
) -> Result:
    """PREPARE TRANSACTION ends the block.

    There are no prepared transactions to commit or roll back.
    """
    if statement.action != "prepare":
        command = f"{statement.action.upper()} PREPARED"
        session.require_no_block(command, in_multi_statement=in_multi_statement)
        raise UndefinedObject(
            f'prepared transaction with identifier "{statement.gid}" does not exist'
        )
    state = session.block.state
    if state in ("idle", "implicit"):
        session.notice("WARNING", "25P01", "there is no transaction in progress")
    session.rollback()
    if state == "open" or (state != "failed" and session.batch.in_implicit_block):
        raise ObjectNotInPrerequisiteState(
            "prepared transactions are disabled",
            hint="Set max_prepared_transactions to a nonzero value.",
        ).in_18(hint='Set "max_prepared_transactions" to a nonzero value.')
    return Result("ROLLBACK")


def set_transaction(session: SessionContext, statement: u.SetTransaction) -> Result:
    """SET TRANSACTION and SET SESSION CHARACTERISTICS."""
    modes = statement.modes
    if statement.session:
        settings = session.settings
        if modes.isolation is not None:
            settings.set("default_transaction_isolation", modes.isolation, local=False)
        if modes.read_only is not None:
            settings.set(
                "default_transaction_read_only", "on" if modes.read_only else "off", local=False
            )
        if modes.as_of:
            settings.set("nodedb.as_of_system_time", modes.as_of, local=False)
        if modes.deferrable is not None:
            settings.set(
                "default_transaction_deferrable", "on" if modes.deferrable else "off", local=False
            )
        return Result("SET")
    if not session.is_in_block:
        session.notice("WARNING", "25P01", "SET TRANSACTION can only be used in transaction blocks")
    apply_modes(session, modes)  # Even then: a pipeline's transaction goes on.
    return Result("SET")

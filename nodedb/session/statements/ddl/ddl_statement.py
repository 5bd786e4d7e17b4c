"""Runs one DDL statement of a session: its event triggers, and its change of the catalog."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.events import WatchedCommand
from nodedb.session.statements.ddl.filling.blocking import BlockingReport
from nodedb.session.statements.ddl.filling.distribution import lock_the_rest, move_large_tables
from nodedb.session.statements.ddl.filling.obstacles import (
    EVENT_TRIGGER,
    INDIRECT,
    REFRESH,
    only_distributes,
)
from nodedb.session.statements.ddl.filling.refresh import prepare_refresh
from nodedb.session.statements.ddl.filling.rewrite import OnlineRewrite
from nodedb.session.statements.ddl.job_ceilings import check_jobs
from nodedb.session.statements.ddl.lock_attempts import LockAttempts
from nodedb.session.statements.ddl.new_tenant_tables import shard_new_tables
from nodedb.session.statements.ddl.online_index import FunctionWrites
from nodedb.session.statements.ddl.pauses import PausingPlan
from sql.ast.ddl import AlterTable, CreateIndex, CreateSchema, CreateTable, Drop, RefreshView
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.snapshot import IndexPlace
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.command_names import command_name
from sql.ddl.naming.objects import find_any
from sql.ddl.subscriptions.drop import disable_before_drop
from sql.ddl.triggers.event_triggers import is_watched

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast.ddl import DdlStatement


async def run_ddl(
    session: SessionContext, statement: DdlStatement, *, in_multi_statement: bool
) -> str:
    """Run one DDL statement in the transaction's overlay; returns its command tag.

    On an error the overlay may hold part of the statement: the block fails.
    """
    session.block.ensure_transaction(session.query_start)
    session.check_writable(command_name(statement))
    in_block = session.block.state == "open" or in_multi_statement or session.batch.is_pipelined
    command = None
    if session.catalog().snapshot.has_any(EventTrigger) and is_watched(statement):
        command = WatchedCommand(session, statement)
        command.start()
        if isinstance(statement, CreateIndex) and not statement.concurrently:
            # An online build commits, and then a trigger could no longer refuse the index.
            in_block |= command.has_end_triggers
    if isinstance(statement, Drop) and statement.kind == "subscription" and not in_block:
        await change_catalog(session, partial(disable_before_drop, statement), in_block=False)
        if session.block.ensure_overlay().is_changed:
            await commit_step(session)
    env = await _environment(session, statement, command, in_block=in_block)
    transaction = session.block.ensure_transaction(session.query_start)
    plan = partial(execute_ddl, statement) if command is None else command.plan
    attempts, notices = PausingPlan(session, statement, plan), session.notices[:]
    try:
        tag = await change_catalog(session, attempts, in_block=in_block, environment=env)
    except FunctionWrites:
        session.notices[:] = [each for each in session.notices if each in notices]
        transaction = session.block.ensure_transaction(session.query_start)
        tag = await change_catalog(session, attempts, in_block=True)
    if isinstance(statement, (CreateTable, AlterTable, CreateSchema)):
        await shard_new_tables(session)
    if session.node.ceilings.all:
        check_jobs(session)
    if command is not None:
        command.end()
    session.has_on_commit_tables |= bool(getattr(statement, "on_commit", ""))
    session.node.transactions.end_statement(transaction)
    return tag


async def _environment(
    session: SessionContext,
    statement: DdlStatement,
    command: WatchedCommand | None,
    *,
    in_block: bool,
) -> SessionDdlEnvironment:
    """Do online what can be. The rest runs in an environment that reports blocking rewrites."""
    is_alone, env = not in_block and session.batch.ends_batch, None
    is_watched_early = command is not None and command.forbids_fill
    report = BlockingReport(session, REFRESH if isinstance(statement, RefreshView) else INDIRECT)
    if isinstance(statement, RefreshView):
        may_fill = is_alone and not is_watched_early
        env = await prepare_refresh(session, statement, report, may_fill=may_fill)
    elif isinstance(statement, AlterTable):
        may_be_refused = command is not None and command.has_end_triggers
        moves, changes = is_alone and all(map(only_distributes, statement.actions)), {}
        if moves and not (may_be_refused and is_watched_early):
            changes = await move_large_tables(session, statement, may_be_refused=may_be_refused)
        rewrite = OnlineRewrite(session, statement, report, is_last=is_alone)
        env = await rewrite.prepare(EVENT_TRIGGER if is_watched_early else None)
        if changes and env is None:
            await lock_the_rest(session, changes)
    elif isinstance(statement, Drop) and statement.concurrently and not in_block:
        await _lock_for_index(session, statement)
    env = env or SessionDdlEnvironment(session, in_block=in_block)
    env.rows.before_blocking = report.note
    return env


async def _lock_for_index(session: SessionContext, statement: Drop) -> None:
    """Get the lock of DROP INDEX CONCURRENTLY, behind which clients do not wait in PostgreSQL."""
    if len(statement.names) > 1 or statement.behavior == "cascade":
        return  # The statement is refused.
    found = find_any(SessionDdlEnvironment(session, in_block=False), statement.names[0])
    if isinstance(found, IndexPlace) and session.catalog().owns(found.table):
        await LockAttempts(session, [Claim(found.table.id, ACCESS_EXCLUSIVE)]).lock()

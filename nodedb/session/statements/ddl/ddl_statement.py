"""Runs one DDL statement of a session: its event triggers, and its change of the catalog."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.session.statements.ddl.ddl import change_catalog, commit_step
from nodedb.session.statements.ddl.events import WatchedCommand
from nodedb.session.statements.ddl.filling.distribution import move_large_tables
from nodedb.session.statements.ddl.filling.refresh import prepare_refresh
from nodedb.session.statements.ddl.filling.rewrite import rewrite_online
from nodedb.session.statements.ddl.job_ceilings import check_jobs
from nodedb.session.statements.ddl.new_tenant_tables import shard_new_tables
from nodedb.session.statements.ddl.online_index import FunctionWrites
from nodedb.session.statements.ddl.pauses import PausingPlan
from sql.ast.ddl import AlterTable, CreateIndex, CreateSchema, CreateTable, Drop, RefreshView
from sql.catalog.routines import EventTrigger
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.command_names import command_name
from sql.ddl.subscriptions.drop import disable_before_drop
from sql.ddl.triggers.event_triggers import is_watched

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.ast.ddl import DdlStatement


async def run_ddl(
    session: SessionContext, statement: DdlStatement, *, in_multi_statement: bool
) -> str:
    """Run one DDL statement in the transaction's overlay; returns its command tag.

    On an error the overlay may hold part of the statement: the block fails.
    """
    session.block.ensure_transaction(session.query_start)
    session.check_writable(command_name(statement))
    in_block = session.block.state == "open" or in_multi_statement or session.is_pipelined
    command = None
    if session.catalog().snapshot.has_any(EventTrigger) and is_watched(statement):
        command = WatchedCommand(session, statement)
        command.start()
        if isinstance(statement, CreateIndex) and not statement.concurrently:
            # An online build commits, and then a trigger could no longer refuse the index.
            in_block |= command.has_end_triggers
    if isinstance(statement, AlterTable) and not in_block and session.ends_batch:
        may_be_refused = command is not None and command.has_end_triggers
        if not (command and may_be_refused and command.forbids_fill):
            await move_large_tables(session, statement, may_be_refused=may_be_refused)
    if isinstance(statement, Drop) and statement.kind == "subscription" and not in_block:
        await change_catalog(session, partial(disable_before_drop, statement), in_block=False)
        if session.block.ensure_overlay().is_changed:
            await commit_step(session)
    filled: SessionDdlEnvironment | None = None
    if not in_block and session.ends_batch and not (command and command.forbids_fill):
        if isinstance(statement, AlterTable):
            filled = await rewrite_online(session, statement)
        elif isinstance(statement, RefreshView):
            filled = await prepare_refresh(session, statement)
    transaction = session.block.ensure_transaction(session.query_start)
    plan = partial(execute_ddl, statement) if command is None else command.plan
    attempts, notices = PausingPlan(session, statement, plan), session.notices[:]
    try:
        tag = await change_catalog(session, attempts, in_block=in_block, environment=filled)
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

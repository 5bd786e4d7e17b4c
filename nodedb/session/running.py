"""Runs a portal's statement. This is the one place that dispatches on the kind of statement."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from nodedb.session import statement_sites
from nodedb.session.context.api import Result
from nodedb.session.context.prepared import TableMaking
from nodedb.session.execution import cursors, planned, result_shape, rows, serving
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.session.statements.ddl.ddl_statement import run_ddl
from nodedb.session.statements.utility import UTILITY_CLASSES, columns_of, execute_utility
from nodedb.session.statements.views.sizes import measure_database
from sql.ast import utility as u
from sql.ast.ddl import CreateIndex, CreateTableAs
from sql.ast.query import Insert, Merge, Update
from sql.errors import UniqueViolation

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.session.programs.calling import SessionPrograms
    from sql.ast.ddl import DdlStatement
    from sql.ast.utility import Statement

_EXIT_STATEMENTS: Final = (u.CommitStatement, u.Rollback, u.RollbackToSavepoint)
_ADDS_ROWS: Final = (
    Insert,
    Update,
    Merge,
    u.Copy,
    u.Do,
    u.CallProcedure,
    CreateIndex,
    CreateTableAs,
)
# What neither reads nor writes rows, hence settles nothing about the transaction's snapshot.
_NEEDS_NO_SNAPSHOT: Final = (
    u.Begin,
    u.CommitStatement,
    u.Rollback,
    u.Savepoint,
    u.ReleaseSavepoint,
    u.RollbackToSavepoint,
    u.PrepareTransaction,
    u.SetTransaction,
    u.ImportSnapshot,
    u.SetConstraints,
    u.SetVariable,
    u.ShowVariable,
    u.ResetVariable,
    u.ShowCluster,
    u.Fetch,
    u.LockStatement,
    u.Listen,
    u.Unlisten,
    u.Notify,
    u.Checkpoint,
    u.Load,
    u.CloseCursor,
    u.Deallocate,
    u.Discard,
)


def check_usable(session: SessionContext, statement: Statement | None) -> None:
    """Refuse all in a failed block but what ends it, or goes back in it (25P02)."""
    is_prepare = isinstance(statement, u.PrepareTransaction) and statement.action == "prepare"
    if not (is_prepare or isinstance(statement, _EXIT_STATEMENTS)):
        session.block.check_usable()


async def run(
    session: SessionContext, portal: Portal, row_limit: int = 0, *, in_multi_statement: bool = False
) -> Result:
    """Run a portal's statement, or go on with its rows.

    A duplicate key's error learns its schema here.
    """
    prepared = portal.prepared
    if (
        (charges := session.block.charges) is not None
        and charges.should_measure
        and isinstance(prepared.statement, _ADDS_ROWS)
    ):
        await measure_database(
            session.node, charges.account, session.interrupts, session.checkpoint
        )
    try:
        if (
            prepared.plan is None
            or row_limit
            or portal.is_cursor
            or session.block.state == "failed"
        ):
            result = await _run_any(
                session, portal, row_limit, in_multi_statement=in_multi_statement
            )
        else:
            result = await planned.run(session, portal)
            session.block.has_snapshot = True  # It may have begun its transaction only now.
        if result.more is None:
            count = result.tag.rpartition(" ")[2]
            session.row_count += int(count) if count.isdigit() else len(result.rows)
        return result
    except UniqueViolation as error:
        if not error.schema and prepared.plan is not None:
            error.schema = prepared.plan.schema_of(session.catalog(), error.table)
        raise


async def _run_any(
    session: SessionContext, portal: Portal, row_limit: int, *, in_multi_statement: bool
) -> Result:
    """Run what is not a plan whose rows are wanted one after the other."""
    prepared = portal.prepared
    statement = prepared.statement
    if statement is None or isinstance(statement, u.EmptyStatement):
        result = Result("")
        result.empty = True
        return result
    if session.block.state == "failed":
        check_usable(session, statement)
    if row_limit or portal.is_cursor:
        return await cursors.execute(session, portal, row_limit, run)
    if prepared.plan is not None:
        return await planned.run(session, portal)
    return await _run_unplanned(session, portal, statement, in_multi_statement=in_multi_statement)


async def _run_unplanned(
    session: SessionContext, portal: Portal, statement: Statement, *, in_multi_statement: bool
) -> Result:
    """Run DDL or a utility statement."""
    if portal.finished:
        columns = columns_of(session, portal.prepared)
        if columns is None:
            raise rows.cannot_be_run(portal)
        return Result(rows.with_count(portal.tag, 0), columns)
    portal.finished = portal.is_active = True
    in_multi_statement |= session.batch.is_pipelined and session.batch.in_implicit_block
    leadership = session.leadership
    if (
        not leadership.has_lease
        and statement_sites.site_of(session, statement) is not ExecutionSite.HERE
        and not leadership.may_serve
    ):
        await serving.wait_until_served(session)
    if not isinstance(statement, _NEEDS_NO_SNAPSHOT):
        session.block.has_snapshot = True
    if not isinstance(statement, UTILITY_CLASSES):
        ddl = cast("DdlStatement", statement)  # What has a plan, or no text, is told apart before.
        if not isinstance(ddl, CreateTableAs):
            return Result(await run_ddl(session, ddl, in_multi_statement=in_multi_statement))
        with session.attached.meanwhile(TableMaking) as making:
            outer, making.portal = making.portal, portal
            try:
                return Result(await run_ddl(session, ddl, in_multi_statement=in_multi_statement))
            finally:
                making.portal = outer
    if isinstance(statement, (u.Do, u.CallProcedure)):
        result = await _run_program(session, portal, in_multi_statement=in_multi_statement)
    else:
        result = await execute_utility(
            session, statement, portal, run, in_multi_statement=in_multi_statement
        )
    portal.tag = result.tag
    portal.position = len(result.rows) + 1
    portal.is_active = False
    if result.columns is not None and session.portals.get(portal.name) is portal:
        result_shape.check_columns(portal, result)
    return result


async def _run_program(
    session: SessionContext, portal: Portal, *, in_multi_statement: bool
) -> Result:
    """Run DO or CALL, which may end a transaction that is not a block's."""
    programs = cast("SessionPrograms", session.services.programs)
    session.block.ensure_transaction(session.query_start)
    session.block.has_snapshot = True
    may_commit = session.block.state != "open" and not in_multi_statement
    if programs.host.activations:
        # Not when a function fetches from a portal that the client has bound.
        may_commit &= session.nested is not None and session.nested.portal is portal
    statement = portal.prepared.statement
    if isinstance(statement, u.Do):
        return await programs.do(statement, may_commit=may_commit)
    return await programs.call_procedure(portal, may_commit=may_commit)

"""Dispatches session, transaction and administrative statements: one handler per AST node.

Command tags, warnings and errors as PostgreSQL's (docs, "SQL Commands").
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, assert_never

import msgspec

from nodedb.backup.scheduled.settings import check_backup_text
from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE, ROW_SHARE
from nodedb.session import state_parts
from nodedb.session.context import assignment, holdings
from nodedb.session.context.api import Result, ResultColumn
from nodedb.session.context.attachments import Attachment, TableMutex
from nodedb.session.context.prepared import Portal, PreparedStatement
from nodedb.session.execution import admission, as_of, constraints, cursors, plan_log, preparing
from nodedb.session.statements import maintenance
from nodedb.session.statements.admin import checking, cluster_settings, leaving, rebalancing
from nodedb.session.statements.admin.alter_system import alter_system
from nodedb.session.statements.arguments import evaluate_arguments, explain_columns, filled_in
from nodedb.session.statements.copy import copying
from nodedb.session.statements.ddl.ddl_statement import run_ddl
from nodedb.session.statements.ddl.lock_modes import LOCK_MODES
from nodedb.session.statements.ddl.temporary import drop_temporary
from nodedb.session.statements.explaining import explain
from nodedb.session.statements.transaction_control import snapshots, transactions
from nodedb.session.statements.views import cluster_rows
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import join_values
from nodedb.txn.locking.table_locks import Taken
from sql.access import acl
from sql.access.session_catalog import permission_denied, relation_kind
from sql.ast import utility as u
from sql.catalog.descriptor import Sequence as SequenceDescriptor
from sql.catalog.descriptor import Table, View, is_foreign, is_materialized
from sql.catalog.lookup.type_names import resolve_type
from sql.catalog.temporary import is_temporary_of
from sql.errors import (
    DuplicatePreparedStatement,
    InsufficientPrivilege,
    LockNotAvailable,
    NoActiveSqlTransaction,
    UndefinedObject,
    UndefinedTable,
    WrongObjectType,
)
from sql.functions.naming.reg import is_index_name
from sql.parser.counterparts import counterpart_of
from sql.parser.rules import Rules
from sql.types.catalog import TEXT

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.execution.cursors import RunPortal
    from sql.ast.query import QualifiedName

UTILITY_CLASSES: Final = u.UtilityStatement.__args__  # type: ignore[attr-defined]  # a typing.Union
_CHANGES_SETTINGS: Final = (u.SetVariable, u.ResetVariable, u.SetTransaction)


async def execute_utility(  # one case per statement
    session: SessionContext,
    statement: u.UtilityStatement,
    portal: Portal,
    run: RunPortal,
    *,
    in_multi_statement: bool,
) -> Result:
    """Run one utility statement; ``run`` is for those that are about another one."""
    if isinstance(statement, _CHANGES_SETTINGS):
        # So that what it sets is kept or undone with a transaction, if only its own.
        session.block.ensure_transaction(session.query_start)
    match statement:
        case u.Begin():
            if as_of.text_of(session, statement):
                return await transactions.begin_as_of(session, statement)
            return transactions.begin(session, statement)
        case u.CommitStatement():
            return await transactions.commit(session, statement)
        case u.Rollback():
            return await transactions.rollback(session, statement)
        case u.Savepoint():
            holdings.grow(session, holdings.SAVEPOINT_BYTES)
            session.block.savepoint(statement.name)
            return Result("SAVEPOINT")
        case u.ReleaseSavepoint():
            session.block.release(statement.name)
            return Result("RELEASE")
        case u.RollbackToSavepoint():
            return await transactions.rollback_to(session, statement)
        case u.PrepareTransaction():
            return transactions.prepare_transaction(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.SetTransaction():
            if as_of.text_of(session, statement):
                return await transactions.set_transaction_as_of(session, statement)
            return transactions.set_transaction(session, statement)
        case u.ImportSnapshot():
            return await snapshots.import_snapshot(session, statement)
        case u.SetConstraints():
            return await constraints.set_constraints(session, statement)
        case u.SetVariable():
            return _set_variable(session, statement)
        case u.ShowVariable():
            return _show(session, statement)
        case u.ShowCluster():
            return await cluster_rows.show(session, statement)
        case u.ResetVariable():
            return _reset(session, statement)
        case u.Discard():
            return await _discard(session, statement, in_multi_statement=in_multi_statement)
        case u.PrepareStatement():
            return await _prepare(session, statement)
        case u.ExecutePrepared():
            return await _execute_prepared(session, statement, portal, run)
        case u.CreateFromPrepared():
            query = await filled_in(session, statement.execute)
            table = msgspec.structs.replace(statement.table, query=query)
            tag = await run_ddl(session, table, in_multi_statement=in_multi_statement)
            # As in PostgreSQL, which runs the query for no rows WITH NO DATA.
            return Result(tag if table.with_data or table.if_not_exists else "SELECT 0")
        case u.Deallocate():
            return _deallocate(session, statement)
        case u.DeclareCursor():
            return await cursors.declare(
                session, statement, portal, in_multi_statement=in_multi_statement
            )
        case u.Fetch():
            return await cursors.fetch(session, statement, run)
        case u.CloseCursor():
            return await cursors.close(session, statement)
        case u.Explain():
            return await explain(session, statement, portal)
        case u.Copy():
            return await copying.copy(session, statement)
        case u.Listen():
            session.check_leader("LISTEN")
            holdings.grow(session, holdings.ITEM_BYTES)
            session.node.notifications.listen(session, statement.channel)
            return Result("LISTEN")
        case u.Unlisten():
            session.check_leader("UNLISTEN")
            session.node.notifications.unlisten(session, statement.channel)
            return Result("UNLISTEN")
        case u.Notify():
            session.services.notify(statement.channel, statement.payload)
            return Result("NOTIFY")
        case u.LockStatement():
            return await _lock_table(session, statement, in_multi_statement=in_multi_statement)
        case u.Analyze():
            return await maintenance.analyze(session, statement)
        case u.Vacuum():
            return await maintenance.vacuum(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.Checkpoint():
            _require_superuser(
                session, "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT"
            )
            await maintenance.checkpoint(session)
            return Result("CHECKPOINT")
        case u.Load():
            plan_log.load(session, statement.library)
            return Result("LOAD")
        case u.AlterSystem():
            return await alter_system(session, statement, in_multi_statement=in_multi_statement)
        case u.AlterCluster():
            return await cluster_settings.alter_cluster(
                session, statement, check_backup_text, in_multi_statement=in_multi_statement
            )
        case u.MoveNode():
            return await leaving.move_node(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.AlterVshards():
            return await rebalancing.move_vshards(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.ResizeGroup():
            return await rebalancing.resize_group(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.KillConnection():
            return await cluster_rows.kill_connection(session, statement.address)
        case u.Rebalance():
            return await rebalancing.rebalance(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.CheckCluster():
            return await checking.check_cluster(
                session, statement, in_multi_statement=in_multi_statement
            )
        case u.Do() | u.CallProcedure():
            raise AssertionError("programs are run by nodedb.session.running")
        case u.EmptyStatement():
            return Result("")
        case _ as unreachable:
            assert_never(unreachable)


def columns_of(
    session: SessionContext, prepared: PreparedStatement
) -> tuple[ResultColumn, ...] | None:
    """Return the columns that a statement answers with, None for no rows."""
    statement = prepared.statement
    if prepared.plan is not None or statement is None:
        return prepared.columns
    if isinstance(statement, u.ShowVariable):
        return _SHOW_ALL if statement.name == "all" else _show_columns(statement.name)
    if isinstance(statement, u.Explain):
        return explain_columns(statement)
    if isinstance(statement, u.ExecutePrepared):
        return (
            preparing.find(session, statement.name).columns
            if statement.name in session.prepared
            else None
        )
    if isinstance(statement, u.Fetch) and not statement.move:
        cursor = session.portals.get(statement.cursor)
        return None if cursor is None else cursor.prepared.columns
    if isinstance(statement, u.CallProcedure):
        return preparing.plan_call(session, prepared).columns
    if isinstance(statement, u.ShowCluster):
        return cluster_rows.columns(statement)
    if isinstance(statement, u.Rebalance):
        return rebalancing.COLUMNS
    if isinstance(statement, u.CheckCluster):
        return checking.COLUMNS
    return None


# Variables


def _set_variable(session: SessionContext, statement: u.SetVariable) -> Result:
    name = statement.name.lower()
    if statement.local and not session.is_in_block:
        session.notice("WARNING", "25P01", "SET LOCAL can only be used in transaction blocks")
    value = None if statement.values is None else join_values(name, statement.values)
    assignment.assign(session, name, value, local=statement.local)
    return Result("SET")


_SHOW_ALL: Final = (
    ResultColumn("name", TEXT),
    ResultColumn("setting", TEXT),
    ResultColumn("description", TEXT),
)


def _show_columns(name: str) -> tuple[ResultColumn, ...]:
    variable = BY_NAME.get(name.lower())
    return (ResultColumn(name if variable is None else variable.name, TEXT),)


def _show(session: SessionContext, statement: u.ShowVariable) -> Result:
    if statement.name == "all":
        rows = [row for row in session.settings.rows() if assignment.may_examine(session, row[0])]
        return Result("SHOW", _SHOW_ALL, rows)
    assignment.check_examine(session, statement.name)
    try:
        value = session.settings.show(statement.name)
    except UndefinedObject as error:
        error.hint = error.hint or counterpart_of(("show", statement.name))
        raise
    return Result("SHOW", _show_columns(statement.name), ((value,),))


def _reset(session: SessionContext, statement: u.ResetVariable) -> Result:
    name = statement.name.lower()
    if name == "all":
        session.settings.reset_all()
    else:
        assignment.assign(session, statement.name, None)
    return Result("RESET")


async def _discard(
    session: SessionContext, statement: u.Discard, *, in_multi_statement: bool
) -> Result:
    what = statement.what
    if what == "all":
        session.require_no_block("DISCARD ALL", in_multi_statement=in_multi_statement)
    if what == "sequences":
        session.note_effect()
    state_parts.discard(session, what)
    if what in ("all", "temp"):
        await drop_temporary(session)
    return Result(f"DISCARD {what.upper()}")


# Prepared statements


async def _prepare(session: SessionContext, statement: u.PrepareStatement) -> Result:
    if statement.name in session.prepared:
        raise DuplicatePreparedStatement(f'prepared statement "{statement.name}" already exists')
    types = tuple(resolve_type(session.catalog(), name)[0] for name in statement.types)
    prepared = PreparedStatement(statement.name, statement.source, statement.statement, types)
    prepared.from_sql, prepared.rules = True, Rules(*statement.rules)
    prepared.start = statement.span.start
    prepared.length = statement.span.end - statement.span.start
    prepared.prepared_at = session.query_start
    plan = preparing.plan(session, prepared)
    if session.block.state == "open" and session.leadership.leader_term:
        # As in PostgreSQL, the block keeps the statement's tables, and has its snapshot from now.
        session.block.ensure_transaction(session.query_start)
        while await admission.lock_relations(session, plan):
            prepared.plan = prepared.columns = None
            plan = preparing.plan(session, prepared)
        if session.settings.is_snapshot:
            await admission.new_context(session, (), None)
            session.block.has_snapshot = True
    prepared.settle_types()
    holdings.grow(session, holdings.statement_bytes(prepared) + len(prepared.text))
    session.prepared[statement.name] = prepared
    session.note_effect()
    return Result("PREPARE")


async def _execute_prepared(
    session: SessionContext, statement: u.ExecutePrepared, outer: Portal, run: RunPortal
) -> Result:
    prepared = preparing.find(session, statement.name)
    parameters = await evaluate_arguments(session, prepared, statement)
    preparing.plan(session, prepared)
    session.portals.named_count += 1  # PostgreSQL names this portal, which later names show.
    counted = session.row_count
    portal = Portal("", prepared, parameters, ())
    portal.is_simple_query = outer.is_simple_query
    result = await run(session, portal)
    if result.more is None:
        session.row_count = counted  # They count as the rows of EXECUTE.
    return result


def _deallocate(session: SessionContext, statement: u.Deallocate) -> Result:
    session.note_effect()
    if not statement.name:
        session.deallocate_all()
        return Result("DEALLOCATE ALL")
    if session.prepared.pop(statement.name, None) is None:
        raise preparing.missing_statement(statement.name)
    return Result("DEALLOCATE")


# Locks and maintenance


class _ExplicitLocks(Attachment):
    """Marks a READ COMMITTED block that may count on LOCK TABLE to keep writers out.

    It must not go on after a time without its locks, as other readers do (PROTOCOL rule 149).
    """

    def has_state(self) -> bool:
        return True


async def _lock_table(
    session: SessionContext, statement: u.LockStatement, *, in_multi_statement: bool
) -> Result:
    if session.block.state != "open" and not in_multi_statement:
        raise NoActiveSqlTransaction("LOCK TABLE can only be used in transaction blocks")
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    mode = LOCK_MODES[statement.mode]
    locks = manager.locks
    session.block.attached.ensure(TableMutex)
    if not session.settings.is_snapshot:
        session.block.attached.ensure(_ExplicitLocks)
    for number, name in enumerate(statement.names):
        while True:
            table = _lockable(session, name)
            session.catalog().check_privilege(table, _privileges_to_lock(mode))
            if locks.holds(transaction, table.id, mode):
                break
            await _lock_relation(session, table, mode, nowait=statement.nowait)
            # The previous holder may have given the name to another table.
            found = session.catalog().find_relation(name)
            is_same = isinstance(found, (Table, View)) and found.id == table.id
            if not is_same:
                manager.table_locks.release(transaction, table.id, mode)
        if isinstance(table, View):
            await _lock_below(session, table, mode, nowait=statement.nowait)
        elif number not in statement.only:
            await _lock_children(session, table.id, mode, nowait=statement.nowait)
    return Result("LOCK TABLE")


async def _lock_relation(
    session: SessionContext, relation: Table | View, mode: int, *, nowait: bool
) -> None:
    transaction = session.block.ensure_transaction(session.query_start)
    locks = session.node.transactions.table_locks
    is_private = is_temporary_of(relation, session.process_id)
    taken = await locks.take(
        transaction, relation.id, mode, waits=not nowait, is_private=is_private
    )
    if taken is Taken.NOT:
        raise LockNotAvailable(f'could not obtain lock on relation "{relation.name}"')


async def _lock_children(
    session: SessionContext, table_id: int, mode: int, *, nowait: bool
) -> None:
    """Lock the partitions or child tables of a locked table; its privileges stand for theirs."""
    table = session.catalog().snapshot.table(table_id)
    for child_id in () if table is None else table.child_ids:
        if (child := session.catalog().snapshot.table(child_id)) is not None:
            await _lock_relation(session, child, mode, nowait=nowait)
            await _lock_children(session, child_id, mode, nowait=nowait)


def _privileges_to_lock(mode: int) -> str:
    """Return the privileges of which a role needs one: each allows its mode and weaker ones."""
    if mode == ACCESS_SHARE:
        return "wdDmar"
    return "wdDma" if mode in (ROW_SHARE, ROW_EXCLUSIVE) else "wdDm"


async def _lock_below(session: SessionContext, view: View, mode: int, *, nowait: bool) -> None:
    """Lock what a view reads from, in the same mode, with the privileges that its query has."""
    snapshot = session.catalog().snapshot
    wanted = _privileges_to_lock(mode)
    pending = [view]
    seen = {view.id}
    while pending:
        upper = pending.pop()
        for relation_id in dict.fromkeys(relation_id for relation_id, _ in upper.depends_on):
            lower = snapshot.get(relation_id)
            if not isinstance(lower, (Table, View)):
                continue
            role_id = upper.reads_as or session.user_id
            if not acl.held(snapshot, role_id, lower, session.database_id).intersection(wanted):
                raise permission_denied(lower)
            await _lock_relation(session, lower, mode, nowait=nowait)
            await _lock_children(session, lower.id, mode, nowait=nowait)
            if isinstance(lower, View) and lower.id not in seen:
                seen.add(lower.id)
                pending.append(lower)


def _lockable(session: SessionContext, name: QualifiedName) -> Table | View:
    """Find what LOCK TABLE names. Errors: 42P01, 42809 for what has no rows to lock."""
    found = session.catalog().find_relation(name)
    if found is None and is_index_name(session.catalog(), name):
        raise WrongObjectType(
            f'cannot lock relation "{name.name}"',
            detail="This operation is not supported for indexes.",
        )
    if found is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise UndefinedTable(f'relation "{shown}" does not exist')
    if isinstance(found, SequenceDescriptor):
        raise WrongObjectType(
            f'cannot lock relation "{name.name}"',
            detail="This operation is not supported for sequences.",
        )
    if is_materialized(found) or is_foreign(found):
        raise WrongObjectType(
            f'cannot lock relation "{name.name}"',
            detail=f"This operation is not supported for {relation_kind(found)}s.",
        )
    if not isinstance(found, (Table, View)):
        raise WrongObjectType(
            f'cannot lock relation "{name.name}"',
            detail="This operation is not supported for system views.",
            hint="pg_dump cannot dump the system's schemas. Name your own schemas, or none.",
        )
    return found


def _require_superuser(session: SessionContext, message: str) -> None:
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(message)

"""DECLARE, FETCH, MOVE and CLOSE, and Execute for a part of a portal's rows.

All work on the same portals: SQL may go on with what the protocol has begun to read, and the other
way round. A query is opened, to be computed as its rows are wanted (``portal_rows``). What else has
rows (RETURNING, a WITH that writes, SHOW, EXPLAIN) runs as a whole before its first one is given.
WITH HOLD reads what is left when its transaction commits.

Source: PostgreSQL docs, "DECLARE", "FETCH", "MOVE", "Extended Query".
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.context import holdings, roles
from nodedb.session.context.api import Result
from nodedb.session.context.bound_names import BoundNames
from nodedb.session.context.prepared import Portal, PreparedStatement
from nodedb.session.execution import plan_log, planned, preparing
from nodedb.session.execution.portal_rows import drop_passed, forward, go, read_up_to
from nodedb.session.execution.rows import cannot_be_run, empty_tag, with_count
from sql.access.acl import role_name
from sql.ast import query as q
from sql.ast import utility as u
from sql.ast.ddl import CreateTableAs
from sql.catalog.lookup.older_rows import OlderRows, may_hold_rows
from sql.errors import (
    DuplicateCursor,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidCursorDefinition,
    InvalidCursorName,
    InvalidCursorState,
    NoActiveSqlTransaction,
)
from sql.executor.node import BATCH_ROWS
from sql.executor.pace import Pace, reads_backward

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.execution.admission import SnapshotUse
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

RunPortal = Callable[["SessionContext", Portal], Awaitable[Result]]
"""Runs any statement to its first rows (``nodedb.session.running``)."""
_WITH_KEYS: Final = "\n-- with the keys of its rows"
"""Tells the text of such a query, by which its plan is found, from that of the query itself."""
_UP_TO_NAME: Final = re.compile(r'\s*declare\s+(?:"[^"]+"|\w+)\s', re.IGNORECASE | re.ASCII)


async def declare(
    session: SessionContext, statement: u.DeclareCursor, source: Portal, *, in_multi_statement: bool
) -> Result:
    """DECLARE CURSOR; the parameters of its query are those bound to ``source``."""
    if statement.conflict:
        raise InvalidCursorDefinition(f"cannot specify both {statement.conflict}")
    query = statement.query
    if isinstance(query, q.Select):
        query = replace(query, keeps_keys=True)
    prepared = source.prepared.carrying(query)
    if statement is source.prepared.statement:
        prepared.cached_as = _without_name(session, source.prepared, query.span.start)
    await planned.enter_time(session, prepared)
    _check_updatable(statement)
    if not statement.hold and session.block.state != "open" and not in_multi_statement:
        raise NoActiveSqlTransaction("DECLARE CURSOR can only be used in transaction blocks")
    if statement.name in session.portals:
        raise DuplicateCursor(f'cursor "{statement.name}" already exists')
    portal = Portal(statement.name, prepared, source.parameters, ())
    portal.is_held = statement.hold
    portal.is_binary = statement.binary
    portal.created_at = session.query_start
    portal.query_text = session.query_text
    holdings.grow(session, holdings.cursor_bytes(portal))
    await _open(session, portal, prepared)
    if portal.row_keys and prepared.columns is not None:
        prepared.columns = prepared.columns[: portal.row_keys[0][1]]
    # BINARY is for FETCH: Execute gives text, for there was no Bind to ask for anything else.
    portal.formats = (0,) * len(prepared.columns or ())
    allow_scrolling(portal, scroll=statement.scroll)
    portal.is_of_program = session.nested is not None
    session.portals.keep(portal)
    return Result("DECLARE CURSOR")


def allow_scrolling(portal: Portal, *, scroll: bool | None) -> None:
    """Follow SCROLL or NO SCROLL; with neither a cursor goes backward if its plan could."""
    prepared = portal.prepared
    assert prepared.plan is not None
    portal.keeps_all = bool(scroll)
    portal.is_scrollable = portal.keeps_all or (
        scroll is None
        and not getattr(prepared.statement, "locking", ())
        and reads_backward(prepared.plan.plan.root)
    )


def _without_name(session: SessionContext, declaration: PreparedStatement, query_start: int) -> str:
    """Return the text under which a client's cursors share a plan: drivers name each one anew.

    Their queries must start at the same offset, because a plan holds positions for its errors.
    """
    if session.nested is not None or declaration.rules not in (None, session.settings.rules):
        return ""
    name = _UP_TO_NAME.match(declaration.text)
    return f"DECLARE {query_start} {declaration.text[name.end() :]}" if name else ""


def _check_updatable(statement: u.DeclareCursor) -> None:
    """Refuse what goes with locking rows neither in PostgreSQL nor here (0A000)."""
    query = statement.query
    clause = getattr(query, "with_clause", None)
    ctes = () if clause is None else clause.tables
    if any(not isinstance(cte.statement, (q.Select, q.SetOperation, q.Values)) for cte in ctes):
        raise FeatureNotSupported(
            "DECLARE CURSOR must not contain data-modifying statements in WITH"
        )
    locking = getattr(query, "locking", ())
    if not locking:
        return
    strength = locking[0].strength.upper()
    if statement.hold:
        raise FeatureNotSupported(
            f"DECLARE CURSOR WITH HOLD ... FOR {strength} is not supported",
            detail="Holdable cursors must be READ ONLY.",
        )
    if statement.scroll:
        raise FeatureNotSupported(
            f"DECLARE SCROLL CURSOR ... FOR {strength} is not supported",
            detail="Scrollable cursors must be READ ONLY.",
        )


async def _open(
    session: SessionContext, portal: Portal, source: PreparedStatement, reads: SnapshotUse = "any"
) -> None:
    """Begin the query of ``source`` for a portal, to be computed as its rows are wanted."""
    portal.pace = Pace()
    await planned.open_portal(session, portal, source, reads=reads)
    _note_opened(session, portal, source)


def start(session: SessionContext, portal: Portal, context: ExecutionContext) -> None:
    """Do the same for a program, which has admitted the portal's plan itself."""
    plan = portal.prepared.plan
    assert plan is not None
    portal.pace = portal.pace or Pace()
    # On columns all rows would be computed at once.
    suited = plan.plan if portal.pace.is_strict else preparing.suited_plan(session, plan, context)
    portal.execution = suited.open(context, portal.pace)
    portal.snapshot, portal.opened_at = context.store.timestamp, session.node.clock.monotonic()
    _note_opened(session, portal, portal.prepared)


def _note_opened(session: SessionContext, portal: Portal, source: PreparedStatement) -> None:
    portal.settings, portal.settings_version = session.settings, session.settings.version
    transaction = session.block.transaction
    assert source.plan is not None
    assert transaction is not None
    portal.opened_undo = len(transaction.buffer.undo)
    portal.row_keys = source.plan.bound.row_keys
    portal.tag = empty_tag(source.plan)
    portal.is_cursor = True
    portal.on_growth = partial(holdings.grow, session)
    types = [column.type for column in source.plan.bound.columns]
    if any(map(may_hold_rows, types)):
        portal.older_rows = OlderRows(session.catalog, types)


def is_opened_by_bind(prepared: PreparedStatement) -> bool:
    """Tell whether a portal for a statement sees the rows as they are when it is made."""
    plan = prepared.plan
    return plan is not None and plan.bound.kind == "select" and not plan.is_writing


async def open_bound(session: SessionContext, portal: Portal) -> None:
    """Begin the query of a portal that Bind has made."""
    await planned.enter_statement(session, portal.prepared)
    source = portal.prepared
    if portal.name and isinstance(source.statement, q.Select):
        # SQL can name it, in WHERE CURRENT OF too.
        text = "" if source.from_sql else source.text + _WITH_KEYS
        query = replace(source.statement, keeps_keys=True)
        keyed = PreparedStatement("", text, query, source.parameter_types)
        keyed.rules, keyed.search_path = source.rules, source.search_path
        keyed.bound_names = source.bound_names
        keyed.literal_settings, keyed.enum_literals = source.literal_settings, source.enum_literals
        if preparing.plan(session, keyed).bound.row_keys:
            source = keyed
    await _open(session, portal, source, "planned later")


async def take_over(session: SessionContext, portal: Portal) -> None:
    """Prepare to run a portal after its role, search path or catalog may have changed.

    A query keeps its role's privileges and policies. Any other statement gets those of the
    current role, so a routine that runs as its owner may not begin it (42501).
    """
    if not portal.bound_by or portal.is_cursor or portal.finished:
        return
    has_query = isinstance(portal.prepared.statement, CreateTableAs | u.DeclareCursor | u.Explain)
    if portal.bound_plan is not None or has_query:
        _keep_names(session, portal)
    if portal.bound_by == session.user_id:
        return
    if is_opened_by_bind(portal.prepared):
        with roles.acting_as(session, portal.bound_by, roles.DEFINER):
            await open_bound(session, portal)
    elif session.restriction:
        raise InsufficientPrivilege(
            f'cannot run portal "{portal.name}" within {session.restriction}'
        )
    elif portal.bound_plan is not None:
        _require_schemas(session, portal, portal.bound_plan.bound.relations)


def _keep_names(session: SessionContext, portal: Portal) -> None:
    """Give a portal its own copy of its statement, in which names mean what they did at Bind."""
    assert portal.bound_catalog is not None
    catalog, seen = session.catalog(), portal.bound_overlay or portal.bound_catalog
    if (
        seen is catalog.all_databases
        and portal.bound_by == session.user_id
        and portal.bound_plan is portal.prepared.plan
        and portal.bound_path is session.settings.search_path
    ):
        return
    binder = role_name(catalog.snapshot, portal.bound_by)
    path = [binder if name == "$user" else name for name in portal.bound_path]
    portal.prepared = portal.prepared.along(tuple(path))
    if seen is not catalog.all_databases:
        portal.prepared.bound_names = BoundNames(portal.bound_catalog, seen, portal.bound_by)


def _require_schemas(
    session: SessionContext, portal: Portal, relation_ids: tuple[int, ...]
) -> None:
    """Raise 42501 where the current role would pass over a relation and might find a namesake."""
    catalog = session.catalog()
    searched = catalog.as_role(portal.bound_by, portal.bound_path).explicit_path
    for each in map(catalog.snapshot.get, relation_ids):
        if each and each.parent_id in searched and not catalog.may_use_schema(each.parent_id):
            name = catalog.schema_name(each.parent_id)
            raise InsufficientPrivilege(f"permission denied for schema {name}")


async def _begin(session: SessionContext, portal: Portal, run: RunPortal) -> Result | None:
    """Make a bound portal one that is read in parts; the answer if it has no rows to be read.

    Raises ObjectNotInPrerequisiteState (55000) for one that runs, or has run and had no rows.
    """
    prepared = portal.prepared
    if portal.is_active or (portal.finished and prepared.columns is None):
        raise cannot_be_run(portal)
    if portal.finished:
        portal.dropped = portal.position - 1
        portal.tag = portal.tag if prepared.plan is None else empty_tag(prepared.plan)
    elif is_opened_by_bind(prepared):
        await open_bound(session, portal)
    else:
        counted = session.row_count
        result = await run(session, portal)
        if result.columns is None:
            return result
        rows = list(result.rows)
        while result.more is not None and (batch := await result.more()):
            rows += batch
        if result.finish is not None:
            await result.finish()
        session.row_count = counted  # They count as they are given.
        portal.buffer, portal.position, portal.tag = rows, 0, result.tag
    portal.is_cursor = True
    return None


def _find(session: SessionContext, name: str) -> Portal:
    if not name:
        raise InvalidCursorName("invalid cursor name: must not be empty")
    found = session.portals.get(name)
    if found is None:
        raise InvalidCursorName(f'cursor "{name}" does not exist')
    return found


def current_key(session: SessionContext, name: str, table_name: str, table_id: int) -> Row | None:
    """Return the table and the key of the row that a cursor stands on, for WHERE CURRENT OF.

    That table is the named one or below it; else there is no such row.
    It is the key that the row has by now, None if it is deleted. Raises InvalidCursorName (34000),
    and InvalidCursorState (24000) where the cursor is on no such row.
    """
    portal = _find(session, name)
    if not is_opened_by_bind(portal.prepared):
        raise InvalidCursorState(f'cursor "{name}" is not a SELECT query')
    if portal.is_held and portal.was_committed:
        raise InvalidCursorState(f'cursor "{name}" is held from a previous transaction')
    snapshot = session.catalog().snapshot
    above = _with_ancestors(snapshot, table_id)
    keys = [p for p in portal.row_keys if p[0] == table_id or (p[3] and p[0] in above)]
    if len(keys) != 1:
        problem = "is not a simply updatable scan of table"
        if getattr(portal.prepared.statement, "locking", ()):
            count = "has multiple FOR UPDATE/SHARE references"
            problem = f"{count if keys else 'does not have a FOR UPDATE/SHARE reference'} to table"
        raise InvalidCursorState(f'cursor "{name}" {problem} "{table_name}"')
    at = portal.position - 1 - portal.dropped
    if not 0 <= at < len(portal.buffer):
        raise InvalidCursorState(f'cursor "{name}" is not positioned on a row')
    _, start, end, is_hierarchy = keys[0]
    key, origin = portal.buffer[at][start:end], table_id
    if is_hierarchy:
        origin, key = key
    if table_id not in _with_ancestors(snapshot, origin):
        return None
    table = snapshot.table(origin)
    transaction = session.block.transaction
    assert table is not None, table_id
    assert transaction is not None
    store = session.node.transactions.statement_store(transaction)
    found = store.successor(table, key, portal.snapshot, portal.opened_undo)
    return None if found is None else (origin, *found)


def _with_ancestors(snapshot: CatalogSnapshot, table_id: int) -> list[int]:
    found = [table_id]
    for table in map(snapshot.table, found):
        found += () if table is None else table.parent_ids
    return found


def to_hold(session: SessionContext) -> list[Portal]:
    """Return the cursors that must have all their rows before the transaction can commit."""
    return [p for p in session.portals.values() if p.is_held and not p.was_committed]


async def hold(session: SessionContext, portals: list[Portal]) -> None:
    """Read the rest of WITH HOLD cursors; an error takes all of them away."""
    try:
        for portal in portals:
            if portal.is_failed:
                raise cannot_be_run(portal)
            await read_up_to(portal, None)
    except BaseException:
        for portal in portals:
            session.portals.close(portal.name)
        raise


async def fetch(session: SessionContext, statement: u.Fetch, run: RunPortal) -> Result:
    """FETCH and MOVE."""
    portal = _find(session, statement.cursor)
    if portal.is_failed or portal.is_active:
        raise cannot_be_run(portal)
    if portal.bound_by:
        await take_over(session, portal)
    if not portal.is_cursor:
        if portal.prepared.columns is None:
            raise cannot_be_run(portal)
        await _begin(session, portal, run)
    note_use(session, portal)
    plan_log.note_read(session, portal.opened_plan)
    try:
        count, rows = await go(portal, statement)
    except BaseException:
        portal.is_failed = True
        raise
    drop_passed(portal)
    if statement.move:
        return Result(f"MOVE {count}")
    result = Result(f"FETCH {count}", portal.prepared.columns, rows)
    result.is_binary = portal.is_binary
    return result


async def next_rows(portal: Portal, count: int) -> list[Row]:
    """Fetch forward from a cursor that has begun."""
    if portal.is_failed or portal.is_active:
        raise cannot_be_run(portal)
    try:
        rows = await forward(portal, count)
    except BaseException:
        portal.is_failed = True
        raise
    drop_passed(portal)
    return rows


async def execute(
    session: SessionContext, portal: Portal, row_limit: int, run: RunPortal
) -> Result:
    """Answer an Execute message that wants a part of the rows, or all that are left of them."""
    if portal.is_failed:
        raise cannot_be_run(portal)
    if not portal.is_cursor:
        answer = await _begin(session, portal, run)
        if answer is not None:
            return answer
    note_use(session, portal)
    plan_log.note_read(session, portal.opened_plan)
    result = Result("", portal.prepared.columns)
    if 0 < row_limit <= BATCH_ROWS:
        result.rows = await forward(portal, row_limit)
        drop_passed(portal)
        _end_part(portal, result, len(result.rows), row_limit)
        return result
    count = 0

    async def more() -> Sequence[Row]:
        nonlocal count
        portion = min(row_limit - count, BATCH_ROWS) if row_limit else BATCH_ROWS
        rows = await forward(portal, portion) if portion else []
        drop_passed(portal)
        count += len(rows)
        return rows

    async def finish() -> None:
        _end_part(portal, result, count, row_limit)
        session.row_count += count

    result.more = more
    result.finish = finish
    return result


def _end_part(portal: Portal, result: Result, count: int, row_limit: int) -> None:
    """Say how a part of a portal's rows has ended: there may be more of them, or not."""
    result.suspended = 0 < row_limit == count
    result.tag = with_count(portal.tag, count)


async def close(session: SessionContext, statement: u.CloseCursor) -> Result:
    """CLOSE name or CLOSE ALL."""
    if not statement.name:
        for portal in session.portals.values():
            if portal.is_pinned:
                check_closable(portal)
            note_use(session, portal)
        session.portals.close_all()
        return Result("CLOSE CURSOR ALL")
    portal = _find(session, statement.name)
    check_closable(portal)
    note_use(session, portal)
    session.portals.close(statement.name)
    return Result("CLOSE CURSOR")


def note_use(session: SessionContext, portal: Portal) -> None:
    """Note that a cursor moves or closes. No rollback undoes that for an earlier transaction's."""
    if portal.was_committed:
        session.note_effect()


def check_closable(portal: Portal) -> None:
    """Refuse to close what is running, or what a program's loop reads (24000)."""
    if portal.is_pinned or portal.is_active:
        state = "pinned" if portal.is_pinned else "active"
        raise InvalidCursorState(f'cannot drop {state} portal "{portal.name}"')

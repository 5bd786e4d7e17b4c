"""Point statements that may have to wait, run in a coroutine but without a portal.

A client that executes a prepared statement sends Bind, Describe, Execute and Sync in one packet. If
the fast path falls back, for example because a lock is taken or the session is watched, the
statement comes here. For any other kind of statement ``execute`` returns None, and the general path
runs it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.execution import as_of, point, restart
from nodedb.session.execution.domain_parameters import needs_checks
from nodedb.session.statements.transaction_control import transactions
from nodedb.session.statements.transaction_control.committing import commit
from sql.ast.utility import Begin, CommitStatement
from sql.functions.long_calls import TakesLong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.api import ResultColumn
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.request import Request
    from sql.types.base import Row


_FAST_PATH_STATES: Final = ("idle", "open")


class FastPathAnswer(NamedTuple):
    """Columns (None for no rows; the same object each time), rows and command tag."""

    columns: tuple[ResultColumn, ...] | None
    rows: Sequence[Row]
    tag: str


async def execute(
    session: Session,
    request: Request,
    name: str,
    values: Sequence[bytes | None],
    formats: Sequence[int],
) -> FastPathAnswer | None:
    """Bind, execute and sync one statement: a point read or write, BEGIN or COMMIT.

    The same as the general path without its portal; None before anything has happened when the
    statement is of another kind. Errors are raised as there, and the front end recovers from them
    in the same way.
    """
    prepared = session.prepared.get(name)
    state: str = session.block.state
    if prepared is None or state not in _FAST_PATH_STATES:
        return None
    settings = session.settings
    if settings.statement_timeout_ms or settings.injects_errors or settings.logs_statements:
        return None
    if session.block.charges is not None and session.block.charges.should_measure:
        return None
    if as_of.text_of(session, prepared.statement):
        return None
    plan = prepared.plan
    if plan is None:
        return await _control(session, request, prepared) if not values else None
    if (
        plan.plan.point is None
        or plan.plan.point.needs_foreign_keys
        or prepared.plan_snapshot is not session.node.metadata.catalog
        or prepared.plan_epoch != session.settings.search_path_version
        or (session.block.overlay is not None and session.block.overlay.is_changed)
        or needs_checks(session, prepared.parameter_types)
    ):
        return None
    request.begin(prepared.text)
    session.batch.ends_batch = True
    parameters = prepared.decode(values, formats, session.settings.format)
    try:
        if session.block.state == "idle":
            result = await restart.run_alone(
                session, lambda: point.run(session, plan, parameters), lambda: None
            )
        else:
            result = await point.run(session, plan, parameters)
    except TakesLong:
        result = None
    if result is None:
        # Its table may have changed while it waited: the general path plans again.
        session.block.is_handed_over = state == "idle"
        return None
    session.row_count += int(result.tag.rpartition(" ")[2])
    if session.block.state == "implicit" and not session.block.commits_with_answer:
        await commit(session)
    request.next_statement(prepared.text)
    if not session.block.commits_with_answer:  # Otherwise the Sync commits, and ends the request.
        request.end()
    return FastPathAnswer(result.columns, result.rows, result.tag)


async def _control(
    session: Session, request: Request, prepared: PreparedStatement
) -> FastPathAnswer | None:
    """Run BEGIN or COMMIT in their plain forms."""
    statement = prepared.statement
    if isinstance(statement, Begin) and session.block.state == "idle":
        request.begin(prepared.text)
        result = transactions.begin(session, statement)
    elif isinstance(statement, CommitStatement) and session.block.state == "open":
        request.begin(prepared.text)
        result = await transactions.commit(session, statement)
    else:
        return None
    request.next_statement(prepared.text)
    request.end()
    return FastPathAnswer(None, (), result.tag)

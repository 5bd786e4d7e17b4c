"""A program's DDL and utility statements: run as a client's are, but inside a statement."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.session.context.prepared import NestedUtility
from nodedb.session.context.roles import MAINTENANCE
from sql.ast import utility as u
from sql.errors import ActiveSqlTransaction, FeatureNotSupported, InsufficientPrivilege, RaisedError
from sql.programs.command_tags import TRANSACTION_STATEMENTS, copies_with_client, utility_tag
from sql.programs.host import StatementOutcome

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.api import Result
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.session.programs.call_stack import CallStack

_RESTRICTED: Final = (
    u.PrepareStatement,
    u.Deallocate,
    u.Discard,
    u.Listen,
    u.Unlisten,
    u.CloseCursor,
)
_IN_BLOCK: Final = "cannot run inside a transaction block"


class RunStatement(Protocol):
    """Runs any statement to its first rows (``nodedb.session.running``)."""

    async def __call__(
        self, session: SessionContext, portal: Portal, *, in_multi_statement: bool = False
    ) -> Result:
        """Run a portal."""


async def run_utility(
    stack: CallStack, run: RunStatement, portal: Portal, *, may_commit: bool
) -> StatementOutcome:
    """Run a statement that has no plan; with ``may_commit`` CALL and DO may end the transaction."""
    session, statement = stack.session, portal.prepared.statement
    assert statement is not None
    _check_allowed(session, statement)
    is_alone = (
        may_commit
        and not stack.in_subtransaction
        and isinstance(statement, (u.CallProcedure, u.Do))
    )
    outer, row_count, notice_count = session.nested, session.row_count, len(session.notices)
    session.nested = NestedUtility(portal, _used_relations(stack))
    try:
        with _without_temporary_objects(session):
            return await _outcome_of(await run(session, portal, in_multi_statement=not is_alone))
    except ActiveSqlTransaction as error:
        if session.block.state != "open" and not stack.in_subtransaction:
            error.message = error.message.replace(_IN_BLOCK, "cannot be executed from a function")
        raise
    finally:
        session.nested, session.row_count = outer, row_count
        _add_context(stack, notice_count)


def _check_allowed(session: SessionContext, statement: u.Statement) -> None:
    if isinstance(statement, TRANSACTION_STATEMENTS):
        raise FeatureNotSupported(f"{utility_tag(statement)} is not allowed in a function")
    if copies_with_client(statement):
        raise FeatureNotSupported("cannot COPY to/from client in a function")
    if session.restriction != MAINTENANCE:
        return
    if isinstance(statement, _RESTRICTED):
        verb = utility_tag(statement).split()[0]
        raise InsufficientPrivilege(f"cannot execute {verb} within {MAINTENANCE}")
    if isinstance(statement, u.DeclareCursor) and statement.hold:
        raise InsufficientPrivilege(f"cannot create a cursor WITH HOLD within {MAINTENANCE}")


@contextmanager
def _without_temporary_objects(session: SessionContext) -> Iterator[None]:
    """In maintenance, refuse what would hide a name from the session's own role later."""
    if session.restriction != MAINTENANCE:
        yield
        return
    mark = session.block.ensure_overlay().mark()
    yield
    temporary = session.catalog().temp_schema_id
    changed = session.block.ensure_overlay().changed_since(mark)
    if temporary and any(getattr(after, "schema_id", 0) == temporary for _, after in changed):
        raise InsufficientPrivilege(f"cannot create temporary table within {MAINTENANCE}")


def _used_relations(stack: CallStack) -> frozenset[int]:
    used = {table.id for table in stack.session.tables_in_work}
    for activation in stack.activations:
        used.update(activation.caller.relations)
        if activation.trigger is not None:
            used.add(activation.trigger.relation.id)
    return frozenset(used)


def _add_context(stack: CallStack, start: int) -> None:
    """Have the statement's notices say which program has run it."""
    notices = stack.session.notices
    for at, notice in enumerate(notices[start:], start):
        if notice.report is None:
            report = RaisedError(
                notice.sqlstate, notice.message, detail=notice.detail, hint=notice.hint
            )
            notices[at] = notice._replace(report=stack.locate(report))


async def _outcome_of(result: Result) -> StatementOutcome:
    rows = list(result.rows)
    while result.more is not None and (batch := await result.more()):
        rows += batch
    if result.finish is not None:
        await result.finish()
    words = result.tag.split()
    count = int(words[-1]) if words and words[-1].isdigit() else len(rows)
    fields = None if result.columns is None else tuple(column[:3] for column in result.columns)
    return StatementOutcome(" ".join(w for w in words if not w.isdigit()), count, fields, rows)

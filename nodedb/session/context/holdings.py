"""Accounts for the memory that a session keeps between statements, and limits it (ADR 0100).

Cursors, prepared statements, variables, savepoints and what a transaction will do at its end take
memory that no query's limit covers. Code that adds to them calls ``grow`` with an estimate. When
the estimates amount to a step, the session's holdings are counted. Nobody reports what is freed:
the next count finds that out. A step is an eighth of the last count, so counting takes linear time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.memory import STEP_BYTES
from nodedb.session.context.attachments import Callbacks
from sql.catalog.options.ceilings import QUERY_MEMORY
from sql.errors import OutOfMemory
from sql.executor.node import datum_bytes

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal, PreparedStatement

CURSOR_BYTES: Final = 16 * 1024
"""An open cursor's operators and context, without rows."""
STATEMENT_BYTES: Final = 2048
BYTES_PER_CHARACTER: Final = 64
"""The tree and the plan of a statement take about so much for each character of its text."""
ITEM_BYTES: Final = 400
"""A notification, a channel, a variable's value or a large object's descriptor, without text."""
SAVEPOINT_BYTES: Final = 1024
LIMIT_BYTES_MIN: Final = 64 << 20
"""A low ``query_memory_limit`` is meant for queries."""
CEILING_BYTES_MIN: Final = 16 << 20
"""A lower ceiling still leaves room for the statements that a driver prepares."""
NODE_SHARE: Final = 8
STEP_SHARE: Final = 8


def grow(session: SessionContext, byte_count: int) -> None:
    """Note that a session comes to hold more. Raises OutOfMemory (53200) beyond its limit."""
    session.uncounted_bytes += byte_count
    if session.uncounted_bytes > 0:
        _check(session, byte_count)


def _check(session: SessionContext, wanted_bytes: int) -> None:
    memory = session.node.transactions.memory
    limit = max(session.settings.query_memory_bytes, LIMIT_BYTES_MIN)
    if (ceiling := session.ceilings.get(QUERY_MEMORY)) is not None:
        limit = min(limit, max(ceiling.value * 1024, CEILING_BYTES_MIN))
    limit = min(limit, memory.limit_bytes // NODE_SHARE)
    held = _held(session)
    total = sum(held.values())
    if total > limit:
        most = max(held, key=held.__getitem__)
        raise OutOfMemory(
            "out of memory",
            detail=f"The session holds more than its limit of {limit} bytes, mostly in {most}.",
            hint='Release what is no longer needed, or raise "query_memory_limit".',
        )
    step = max(total // STEP_SHARE, STEP_BYTES)
    if total > STEP_BYTES:
        memory.ensure(wanted_bytes + step)
    session.uncounted_bytes = -step


def _held(session: SessionContext) -> dict[str, int]:
    cursors = [*map(cursor_bytes, session.portals.values())]
    sources = {id(each.text): len(each.text) for each in session.prepared.values()}
    pending_bytes = session.node.notifications.pending_bytes(session)
    callbacks = session.block.attached.find(Callbacks)
    return {
        # The largest has the limit of its query.
        "cursors": sum(cursors) - max(cursors, default=0),
        "prepared statements": sum(map(statement_bytes, session.prepared.values()))
        + sum(sources.values()),
        "variables": session.settings.held_bytes(ITEM_BYTES),
        "savepoints": session.block.depth * SAVEPOINT_BYTES,
        "channels": len(session.channels) * ITEM_BYTES,
        "notifications and other work for the end of the transaction": pending_bytes
        + (len(callbacks.on_rollback) * ITEM_BYTES if callbacks else 0),
    }


def cursor_bytes(portal: Portal) -> int:
    """Return about how much a portal holds: its parameters, its operators and its rows."""
    execution: Any = portal.execution
    given = datum_bytes(portal.parameters)
    rows: int = portal.kept_bytes if execution is None else execution.memory.used_bytes
    return CURSOR_BYTES + given + rows


def statement_bytes(prepared: PreparedStatement) -> int:
    """Return about how much a prepared statement holds."""
    return STATEMENT_BYTES + prepared.length * BYTES_PER_CHARACTER

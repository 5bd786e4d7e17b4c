"""The other sessions of a database that is to be copied, renamed or dropped, at all processes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.session.context.reports import SessionsReport
from nodedb.session.context.session_list import AUTOVACUUM_WORKER
from nodedb.txn.global_locks.ddl_requests import CountSessions

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext

LEAVING_SECONDS: Final = 5.0
"""As in PostgreSQL. A client that has closed its connection does not wait for its session's end."""
_PAUSE_SECONDS_FIRST: Final = 0.001
_PAUSE_SECONDS_MAX: Final = 0.1


async def sessions_staying(session: SessionContext, database_id: int) -> int:
    """Return how many others are still in a database after ``LEAVING_SECONDS``, or 0 sooner."""
    left, pause = LEAVING_SECONDS, _PAUSE_SECONDS_FIRST
    while (count := await _count(session, database_id)) and left > 0:
        await session.node.transactions.pause(pause)
        session.interrupts.check()
        left, pause = left - pause, min(2 * pause, _PAUSE_SECONDS_MAX)
    return count


async def end_sessions(session: SessionContext, database_id: int) -> None:
    """Do as pg_terminate_backend for all of them. Raises InsufficientPrivilege (42501)."""
    found = await _others(session, database_id)
    notice_count = len(session.notices)
    for process_id in sorted(found):
        await session.services.terminate_backend(process_id, 0)
    del session.notices[notice_count:]  # Of those that have left by themselves.


async def _count(session: SessionContext, database_id: int) -> int:
    own = int(database_id == session.database_id)

    async def count_all() -> dict[int, int]:
        return {database_id: len(await _others(session, database_id)) + own}

    answers = await session.node.transactions.coordination.coordinators.ask_coordinators(
        CountSessions(), dict[int, int], session.interrupts, count_all
    )
    return sum(counts.get(database_id, 0) for counts in answers) - own


async def _others(session: SessionContext, database_id: int) -> set[int]:
    """Return their process ids. A node that does not answer ends its own after a drop."""
    node = session.node
    found: set[int] = set()
    if node.colleagues is not None:
        for answer in await node.colleagues.ask("sessions", session.interrupts):
            if answer.payload is not None:
                report = msgspec.msgpack.decode(answer.payload, type=SessionsReport)
                found.update(
                    row.pid
                    for row in report.own
                    if row.datid == database_id and row.backend_type != AUTOVACUUM_WORKER
                )
    found.update(each.process_id for each in node.sessions.all() if each.database_id == database_id)
    return found - {session.process_id} - node.sessions.own_work_ids

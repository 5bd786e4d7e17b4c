"""Chooses when the cluster's own work asks for a lock that stops a table (PROTOCOL rule 152).

Clients queue behind the request until it is granted or withdrawn. A transaction that has already
run for long will probably outlast the request, so none is made while such a one uses the table.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.lockers import oldest_here
from nodedb.txn.global_locks.ddl_requests import OldestLocker

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext

STALL_MS: Final = 750
"""How long clients may queue behind one request."""
REST_SECONDS_MIN: Final = 2.0
REST_SECONDS_MAX: Final = 300.0
REST_FACTOR: Final = 4


async def oldest_locker(session: SessionContext, table_id: int, mode: int) -> tuple[float, int]:
    """Return the age in seconds and the session of the oldest transaction in a lock's way.

    Both are zero if there is none.
    """
    manager, question = session.node.transactions, OldestLocker(table_id, mode, session.process_id)
    answers = await manager.coordination.coordinators.ask_coordinators(
        question, tuple[float, int], session.interrupts, partial(oldest_here, manager, question)
    )
    return max(answers, default=(0.0, 0))


class QuietMoments:
    """The requests for one table. Each that has stalled clients in vain brings a longer rest."""

    def __init__(self) -> None:
        self._rest_seconds = REST_SECONDS_MIN
        self._rest_until = 0.0

    async def obstacle(self, session: SessionContext, table_id: int, mode: int) -> str:
        """Return why the lock is not to be asked for now, or an empty string."""
        if session.node.clock.monotonic() < self._rest_until:
            return "transactions keep using the table"
        seconds, process_id = await oldest_locker(session, table_id, mode)
        if seconds * 1000 > STALL_MS:
            return f"long transactions use the table, now that of session {process_id}"
        return ""

    def note_stall(self, now: float) -> None:
        """Record a request that was withdrawn."""
        self._rest_until = now + self._rest_seconds
        self._rest_seconds = min(REST_FACTOR * self._rest_seconds, REST_SECONDS_MAX)

"""When an online change asks for its table's ACCESS EXCLUSIVE lock, and for how long (ADR 0111).

Clients queue behind a request, so it is withdrawn after a moment and repeated after a rest. That
alone would never succeed among overlapping transactions that each take longer. So the change
watches how long those in its way go on, and then asks once for twice that time.
"""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.runtime.timers import pause_for
from nodedb.session.statements.ddl.quiet_moments import oldest_locker
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext

LOCK_MS: Final = 500
LOCK_MS_MAX: Final = 10_000
"""Clients are not made to wait for transactions that take longer, such as a dump."""
REST_SECONDS: Final = 0.5
RESTS_MAX: Final = 32
"""The rests between two requests double up to this number."""


class LockAttempts:
    """One statement's requests for a table. Their waits together obey ``lock_timeout``."""

    def __init__(self, session: SessionContext, table_id: int) -> None:
        self.rests_left = 0
        self._session = session
        self._table_id = table_id
        self._rest_count = 0
        self._next_ms = LOCK_MS
        self._last_ms = self._waited_ms = 0
        self._blocked_at: float | None = None
        """When a request began whose blockers have not all ended yet."""

    @property
    def lock_ms(self) -> int:
        """Return how long the next request may wait."""
        timeout_ms = self._session.settings.lock_timeout_ms
        return min(self._next_ms, timeout_ms - self._waited_ms) if timeout_ms else self._next_ms

    def note_timeout(self, lock_ms: int) -> None:
        """Record a request that has waited in vain. Raises 55P03 if it was the last one."""
        self._last_ms, self._next_ms = lock_ms, LOCK_MS
        self._waited_ms += lock_ms
        if 0 < self._session.settings.lock_timeout_ms <= self._waited_ms:
            raise LockNotAvailable("canceling statement due to lock timeout")
        if self._blocked_at is None:
            self._blocked_at = self._session.node.clock.monotonic() - lock_ms / 1000

    def back_off(self) -> None:
        """Plan the rests before the next request."""
        self.rests_left = self._rest_count = min(2 * self._rest_count or 1, RESTS_MAX)

    async def rest(self) -> None:
        """Take one rest. Once the blockers have ended, clients get as long as they have waited."""
        session = self._session
        self.rests_left -= 1
        await pause_for(session.node.timers, session.interrupts, REST_SECONDS)
        if self._blocked_at is None:
            return
        seconds = session.node.clock.monotonic() - self._blocked_at
        oldest = await oldest_locker(session, self._table_id, ACCESS_EXCLUSIVE)
        if oldest is not None and oldest[0] < seconds:
            self._blocked_at = None
            self.rests_left = min(ceil(self._last_ms / 1000 / REST_SECONDS) - 1, RESTS_MAX)
            if seconds * 1000 <= LOCK_MS_MAX:
                self._next_ms = min(round(2 * seconds * 1000), LOCK_MS_MAX)

"""How an online change gets the locks that stop a table's clients (ADR 0182).

Clients queue behind a request, so it is withdrawn after a moment and repeated after a rest. That
alone would never succeed among overlapping transactions that each take longer. So the change
watches how long those in its way go on, and then allows one request twice that time. That request
begins with a turnstile, which keeps new transaction blocks out while the running ones end. Single
statements pass it, so they wait only for the last moment.
"""

from __future__ import annotations

from contextlib import contextmanager, suppress
from math import ceil
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.modes import ACCESS_EXCLUSIVE, TURNSTILE
from nodedb.kv.metadata.claims import Claim
from nodedb.runtime.timers import pause_for
from nodedb.session.statements.ddl.quiet_moments import oldest_locker
from nodedb.session.statements.ddl.statement_locks import LookAgain, StatementLocks
from sql.errors import DeadlockDetected, LockNotAvailable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from nodedb.session.context.context import SessionContext

LOCK_MS: Final = 500
LONG_LOCK_MS: Final = 40_000
"""The limit of a long request. It doubles whenever a request of that length has failed."""
LOOK_SECONDS: Final = 0.1
REST_SECONDS: Final = 0.5
RESTS_MAX: Final = 32
"""The rests between two requests double up to this number."""
DEADLOCKS_MAX: Final = 4
"""A deadlock that comes so often is one with a transaction that waits for the whole change."""
MISSES_MAX: Final = 5
"""A statement with ``lock_timeout`` fails after so many requests, once that time has passed."""


@contextmanager
def tentatively(session: SessionContext) -> Iterator[Callable[[], None]]:
    """Undo what is done meanwhile and release its locks, unless the yielded function is called."""
    block, is_kept = session.block, False
    block.ensure_transaction(session.query_start)
    position = block.begin_subtransaction()

    def keep() -> None:
        nonlocal is_kept
        is_kept = True

    try:
        yield keep
    finally:
        if block.depth > position:  # Otherwise the session has ended.
            block.end_subtransaction(position, keep=is_kept)


def _stops_readers(claim: Claim) -> bool:
    return isinstance(claim.resource, int) and claim.mode == ACCESS_EXCLUSIVE


class LockAttempts:
    """One statement's requests for some locks, which it needs together."""

    def __init__(self, session: SessionContext, claims: Sequence[Claim]) -> None:
        self.rests_left = 0
        self._session = session
        self._claims = claims
        self._clock = session.node.clock
        self._rest_count = self._miss_count = self._last_ms = 0
        self._next_ms, self._longest_ms = LOCK_MS, LONG_LOCK_MS
        self._deadlocks: list[DeadlockDetected] = []
        self._began = 0.0
        self._first_at: float | None = None
        self._blocked: tuple[Claim, float] | None = None
        """The lock and the start of a request whose blockers have not all ended yet."""

    async def lock(self) -> None:
        """Try until the transaction has the locks. Raises as ``back_off``."""
        while True:
            with tentatively(self._session) as keep:
                if await self.try_lock():
                    keep()
                    return
            self.back_off()
            while self.rests_left:
                await self.rest()

    async def try_lock(
        self, lock_ms: int = 0, meanwhile: Callable[[], Awaitable[object]] | None = None
    ) -> bool:
        """Make one request. If that fails, the caller releases what it has got, and backs off.

        ``meanwhile`` is called again and again while statements pass the turnstile.
        """
        session = self._session
        is_long = not lock_ms and self._next_ms > LOCK_MS
        lock_ms = lock_ms or min(self._next_ms, session.settings.lock_timeout_ms or self._next_ms)
        self._last_ms, self._next_ms = lock_ms, LOCK_MS
        self._began = self._clock.monotonic()
        if self._first_at is None:
            self._first_at = self._began
        if is_long:
            tables = [each for each in self._claims if _stops_readers(each)]
            if not await self._take([Claim(each.resource, TURNSTILE) for each in tables]):
                return False
            if not await self._outwait(tables, meanwhile):
                return False
        return await self._take(self._claims)

    async def _take(self, claims: Sequence[Claim]) -> bool:
        session = self._session
        locks = StatementLocks(session)
        transaction = session.block.ensure_transaction(session.query_start)
        usual = transaction.lock_timeout_ms, transaction.is_expendable
        transaction.lock_timeout_ms, transaction.is_expendable = self._last_ms, True
        claim = claims[0]
        try:
            for claim in claims:
                waited_ms = round((self._clock.monotonic() - self._began) * 1000)
                transaction.lock_timeout_ms = max(self._last_ms - waited_ms, 1)
                with suppress(LookAgain):  # The lock is held, and the statement is planned later.
                    await locks.lock(claim)
        except LockNotAvailable:
            self._note_miss(claim)
            return False
        except DeadlockDetected as error:
            self._deadlocks.append(error)
            return False
        finally:
            transaction.lock_timeout_ms, transaction.is_expendable = usual
        return True

    async def _outwait(
        self, tables: list[Claim], meanwhile: Callable[[], Awaitable[object]] | None
    ) -> bool:
        """Wait until those have ended who came before the turnstile; False if they take too long.

        One of them may wait for a block that the turnstile has stopped. Then the request goes on at
        once, because only the lock table can let that block pass.
        """
        session, closed_at = self._session, self._clock.monotonic()
        waiting_for = session.node.transactions.coordination.locks.waiting_for
        for claim in tables:
            while True:
                seconds = self._clock.monotonic() - closed_at
                age, locker = await oldest_locker(session, claim.object_id, claim.mode)
                if age <= max(seconds, LOOK_SECONDS):
                    break
                if await waiting_for(session.process_id, {locker}, session.interrupts):
                    return True
                if seconds * 1000 >= self._last_ms:
                    self._note_miss(claim)
                    return False
                await pause_for(session.node.timers, session.interrupts, LOOK_SECONDS)
                if meanwhile is not None:
                    await meanwhile()
        return True

    def _note_miss(self, claim: Claim) -> None:
        self._miss_count += 1
        self._blocked = self._blocked or (claim, self._began)
        self._longest_ms = max(self._longest_ms, 2 * self._last_ms)

    def back_off(self) -> None:
        """Plan the rests before the next request. Raises 40P01 or 55P03 if there is to be none."""
        if len(self._deadlocks) >= DEADLOCKS_MAX:
            raise self._deadlocks[-1]
        self.rests_left = self._rest_count = min(2 * self._rest_count or 1, RESTS_MAX)
        session, settings = self._session, self._session.settings
        assert self._first_at is not None
        if not 0 < settings.lock_timeout_ms <= (self._clock.monotonic() - self._first_at) * 1000:
            return
        # Migration tools try again after 55P03, but not after statement_timeout.
        next_end_ms = (session.now() - session.query_start) / 1000 + LOCK_MS
        next_end_ms += self.rests_left * REST_SECONDS * 1000
        if self._miss_count >= MISSES_MAX or 0 < settings.statement_timeout_ms <= next_end_ms:
            raise LockNotAvailable("canceling statement due to lock timeout")

    async def rest(self) -> None:
        """Take one rest. Once the blockers have ended, clients get as long as they have waited."""
        session = self._session
        self.rests_left -= 1
        await pause_for(session.node.timers, session.interrupts, REST_SECONDS)
        if self._blocked is None:
            return
        claim, began = self._blocked
        seconds = self._clock.monotonic() - began
        oldest, _ = await oldest_locker(session, claim.object_id, claim.mode)
        if oldest < seconds:
            self._blocked = None
            self.rests_left = min(ceil(self._last_ms / 1000 / REST_SECONDS) - 1, RESTS_MAX)
            self._next_ms = min(round(2 * seconds * 1000), self._longest_ms)

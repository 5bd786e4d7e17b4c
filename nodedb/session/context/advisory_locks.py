"""Advisory locks: a transaction's, which end with it, and a session's, which are counted.

Source: PostgreSQL docs, "Advisory Locks", "Advisory Lock Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.locks.table import ADVISORY_EXCLUSIVE, ADVISORY_SHARE, LockRequest
from nodedb.runtime.memory import STEP_BYTES
from nodedb.txn.locking.table_locks import Taken
from sql.errors import OutOfMemory

if TYPE_CHECKING:
    from collections.abc import Hashable

    from nodedb.kv.locks.table import LockOwner
    from nodedb.txn.global_locks.message import GlobalResource
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction

LOCKS_MAX: Final = 32_768
"""Of one session with its transaction. PostgreSQL's default leaves all sessions half as many."""
ORIGIN_LOCKS: Final = 1 << 31
"""With an origin's id, the key of that origin. It is no int4, so SQL cannot name it."""
_LOCKS_PER_STEP: Final = 1024


class SessionLockOwner:
    """The owner of session-level advisory locks: outlives transactions."""

    def __init__(self, process_id: int) -> None:
        self.started = 0
        self.is_expendable = False
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None
        self.deadlock_name = str(process_id)


class AdvisoryLocks:
    """One session's advisory locks. Keys are one or two integers."""

    __slots__ = (
        "_counted_in",
        "_counts",
        "_database_id",
        "_first",
        "_manager",
        "_owner",
        "_transaction_count",
        "are_held_elsewhere",
    )

    def __init__(self, manager: TransactionManager, database_id: int, process_id: int) -> None:
        self._manager = manager
        self._database_id = database_id
        self._owner = SessionLockOwner(process_id)
        self._counts: dict[tuple[Hashable, int], int] = {}
        """How often the session has taken each of its own."""
        self.are_held_elsewhere = False
        """Whether the session's open block has some at its upstream."""
        self._counted_in = self._transaction_count = 0
        """A transaction, by its start, and how many locks that has taken."""
        self._first: tuple[Transaction, GlobalResource, int] | None = None
        """The oldest lock of its transaction. No rollback releases it before the later ones."""

    async def take(
        self,
        key: tuple[int, ...],
        running: Transaction,
        *,
        shared: bool,
        transaction: bool,
        wait: bool,
    ) -> bool:
        """Take a lock, for the ``running`` transaction or for the session; False: it is not free.

        Without ``wait`` that is; with it, this returns when it is.
        """
        resource, mode = self._place(key, shared=shared)
        owner: LockOwner = running if transaction else self._owner
        self._check_count(running, owner, (resource, mode))
        # As old as the transaction it waits in, should there be a deadlock.
        self._owner.started = running.started
        # The session's two owners never conflict with each other.
        locks = self._manager.table_locks
        if await locks.take(running, resource, mode, owner=owner, waits=wait) is Taken.NOT:
            return False
        if not transaction:
            running.has_other_effects = True
            self._counts[resource, mode] = self._counts.get((resource, mode), 0) + 1
        elif not self._has_transaction_locks():
            self._first = running, resource, mode
        return True

    def _has_transaction_locks(self) -> bool:
        if self._first is not None and not self._manager.locks.holds(*self._first):
            self._first = None
        return self._first is not None

    def _check_count(
        self, running: Transaction, owner: LockOwner, lock: tuple[GlobalResource, int]
    ) -> None:
        """Raise OutOfMemory (53200) unless the session may have one more lock."""
        if self._counted_in != running.started:
            self._counted_in, self._transaction_count = running.started, 0
        if self._manager.locks.holds(owner, *lock):
            return
        # A rollback to a savepoint gives locks back without a word.
        self._transaction_count = min(self._transaction_count, len(running.held))
        count = len(self._counts) + self._transaction_count
        if count >= LOCKS_MAX:
            raise OutOfMemory(
                "out of shared memory",
                detail=f"A session may hold {LOCKS_MAX} advisory locks.",
                hint="Release some, or let one lock stand for several objects.",
            )
        if count and not count % _LOCKS_PER_STEP:
            self._manager.memory.ensure(STEP_BYTES)
        self._transaction_count += owner is running

    def release(self, key: tuple[int, ...], *, shared: bool) -> bool:
        """Give back one of the session's own; False if it has none of them."""
        resource, mode = self._place(key, shared=shared)
        count = self._counts.get((resource, mode), 0)
        if count > 1:
            self._counts[resource, mode] = count - 1
            return True
        if not count:
            return False
        del self._counts[resource, mode]
        return self._manager.table_locks.release(self._owner, resource, mode)

    @property
    def are_held(self) -> bool:
        """Tell whether the session has any beyond its transaction."""
        return bool(self._counts)

    @property
    def are_any_held(self) -> bool:
        """Tell whether the session or its transaction has any."""
        return bool(self._counts) or self._has_transaction_locks()

    @property
    def are_held_anywhere(self) -> bool:
        """Tell whether it has any in this process, or at an upstream."""
        return self.are_held_elsewhere or bool(self._counts) or self._has_transaction_locks()

    def export(self) -> tuple[tuple[tuple[int, ...], bool, int], ...]:
        """Return key, whether it is shared, and count of each of the session's own."""
        return tuple(
            (cast("tuple[int, ...]", resource)[2:], mode == ADVISORY_SHARE, count)
            for (resource, mode), count in self._counts.items()
        )

    def unlock_all(self) -> None:
        """Give back those of the session's own that SQL has taken."""
        held = self.export()
        taken = [(key, shared) for key, shared, _ in held if key[:-1] != (ORIGIN_LOCKS,)]
        if len(taken) == len(held):
            self.release_all()
            return
        for key, shared in taken:
            self._counts[self._place(key, shared=shared)] = 1
            self.release(key, shared=shared)

    def release_all(self) -> None:
        """Give all of the session's own back."""
        self._counts.clear()
        self._manager.table_locks.release_all(self._owner)

    def end(self) -> None:
        """Release them for a session that is over, which may still be in line for one."""
        self._manager.locks.forget(self._owner)
        self.release_all()

    def _place(self, key: tuple[int, ...], *, shared: bool) -> tuple[GlobalResource, int]:
        mode = ADVISORY_SHARE if shared else ADVISORY_EXCLUSIVE
        return ("advisory", self._database_id, *key), mode

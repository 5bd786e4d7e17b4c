"""One resource of the lock table: its holders, its queue, and which of them block each other."""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Any, Protocol

from nodedb.kv.locks.modes import CONFLICTS, ROW_UPDATE, STOPPED_BY, TURNSTILE
from nodedb.runtime.waiter import Waiter


@dataclass(frozen=True, slots=True)
class CatalogResource:
    """A name or descriptor of the catalog, which DDL locks (``nodedb.kv.metadata.claims``).

    If ``kind`` is "object", ``number`` is the descriptor's id. Otherwise ``name`` is a name of that
    kind within the object ``number``.
    """

    kind: str
    number: int
    name: str = ""


class LockOwner(Protocol):
    """A holder of locks: a transaction, or a session for its session-level advisory locks.

    ``held`` lists what to release at the end, each resource once, and in between when a lock was
    strengthened. ``waiting`` is set by the table while the owner waits. ``deadlock_name`` is the
    process id: the same for both owners of a session, of which at most one waits at a time.
    An owner that ``is_expendable`` is chosen as a deadlock's victim whatever its age, because no
    client's work is lost with it. Only a transaction has ``is_block``, by which it stops at a
    ``TURNSTILE``.
    """

    is_expendable: bool
    held: Any
    """A ``nodedb.kv.locks.held.Held``. Owners that lock few rows or none declare a list."""
    waiting: "LockRequest | None"
    deadlock_name: str

    @property
    def started(self) -> int:
        """Orders owners by age: larger is younger."""


class LockNames(Protocol):
    """Supplies the names of locked things, for messages and pg_locks only."""

    def database_id(self, owner: LockOwner) -> int:
        """Return the database of the owner's session, 0 when the session is gone."""

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Return (table's OID, table's or unique index's name) of a key; (0, "") if unknown."""

    def is_row(self, key: bytes) -> bool:
        """Tell whether a key is that of a row that is there."""


class NoNames:
    """The default ``LockNames``, for a lock table whose keys have no known meaning."""

    def database_id(self, owner: LockOwner) -> int:
        """Return 0: no session is known."""
        del owner
        return 0

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Return (0, ""): no table is known."""
        del key, is_row
        return 0, ""

    def is_row(self, key: bytes) -> bool:
        """Treat every key as the key of a row."""
        del key
        return True


class LockRequest:
    """One owner's place in a queue.

    ``ticket`` increases in order of arrival. A request that ``is_upgrade`` goes to the front
    whatever its ticket, and waits only for holders: its session holds the lock in another mode, or
    would deadlock further back. ``since_us`` (wall clock) and ``purpose`` (such as "updating") are
    only for monitoring and messages.
    """

    __slots__ = ("is_upgrade", "lock", "mode", "owner", "purpose", "since_us", "ticket", "waiter")

    def __init__(
        self, owner: LockOwner, lock: "QueuedLock", mode: int, ticket: int, *, is_upgrade: bool
    ) -> None:
        self.owner = owner
        self.lock = lock
        self.mode = mode
        self.ticket = ticket
        self.is_upgrade = is_upgrade
        self.since_us = 0
        self.purpose = "locking"
        self.waiter: Waiter[None] = Waiter()


class QueuedLock:
    """Holders (owner to mode bits) and the queue of one contended or shared resource.

    ``modes`` covers every bit held, and maybe some that no longer are: releasing leaves it alone.
    ``waiting_modes`` is the same for the queue, and is reset when the queue is empty.
    """

    __slots__ = ("holders", "modes", "queue", "resource", "waiting_modes")

    def __init__(self, resource: Hashable) -> None:
        self.resource = resource
        self.holders: dict[LockOwner, int] = {}
        self.modes = 0
        self.waiting_modes = 0
        self.queue: list[LockRequest] = []

    def is_held_by(self, name: str) -> bool:
        """Tell whether an owner of this session holds it in any mode."""
        for holder in self.holders:  # noqa: SIM110  twice as fast: each wait comes here
            if holder.deadlock_name == name:
                return True
        return False

    def is_free(self, owner: LockOwner, mode: int) -> bool:
        """Tell whether a request that is not queued could be granted now.

        As in PostgreSQL, only holders block a new request for a row; waiters do not.
        """
        if not self.modes & STOPPED_BY[mode] and not self.queue:
            return True
        self.modes = 0
        for held in self.holders.values():
            self.modes |= held
        if mode <= ROW_UPDATE:
            return not self.conflicting_holders(owner, mode)
        return next(self.blockers(owner, mode, None), None) is None

    def conflicting_holders(self, owner: LockOwner, mode: int) -> list[str]:
        """Return the other sessions that hold the lock in a mode which conflicts with this one."""
        mask, name = CONFLICTS[mode], owner.deadlock_name
        names = (holder.deadlock_name for holder, held in self.holders.items() if held & mask)
        return [each for each in names if each != name]

    def blockers(
        self, owner: LockOwner, mode: int, before: LockRequest | None
    ) -> Iterator[LockOwner]:
        """Yield the owners that block ``owner``: conflicting holders, then earlier waiters."""
        mask = CONFLICTS[mode]
        name = owner.deadlock_name
        is_holder = False
        for holder, held in self.holders.items():
            if holder.deadlock_name == name:
                is_holder = True
            elif held & mask:
                yield holder
        if is_holder or (before is not None and before.is_upgrade):
            return
        if self.modes & STOPPED_BY[mode] & TURNSTILE and getattr(owner, "is_block", False):
            yield from (holder for holder, held in self.holders.items() if held & TURNSTILE)
        for request in self.queue:
            if request is before:
                return
            if request.mode & mask and request.owner.deadlock_name != name:
                yield request.owner

"""One resource of the lock table: who holds it, who waits for it, and who is in whose way."""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Protocol

from nodedb.kv.locks.modes import CONFLICTS, ROW_UPDATE
from nodedb.runtime.waiter import Waiter


@dataclass(frozen=True, slots=True)
class CatalogResource:
    """A name or a descriptor of the catalog, which DDL locks (``nodedb.kv.metadata.claims``).

    ``kind`` "object": ``number`` is the descriptor's id. Else ``name`` is one, of this kind and
    within the object ``number``.
    """

    kind: str
    number: int
    name: str = ""


class LockOwner(Protocol):
    """Whoever holds locks: a transaction, or a session for session-level advisory locks.

    ``started`` orders owners by age (larger is younger). ``held`` lists what to release at the end,
    each resource once, and in between when a lock was strengthened. ``waiting`` is set by the table
    while the owner waits. ``deadlock_name`` is the process id: the same for both owners of a
    session, of which at most one waits at a time.
    ``is_expendable``: whatever its age, it is the victim of a deadlock rather than others, because
    it works on nobody's behalf whose work could be lost.
    """

    started: int
    is_expendable: bool
    held: list[Hashable]
    waiting: "LockRequest | None"
    deadlock_name: str


class LockNames(Protocol):
    """What the lock table does not know of what it locks; for messages and pg_locks only."""

    def database_id(self, owner: LockOwner) -> int:
        """Return the database of the owner's session, 0 when the session is gone."""

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Return (table's OID, table's or unique index's name) of a key; (0, "") if unknown."""

    def is_row(self, key: bytes) -> bool:
        """Tell whether a key is that of a row that is there."""


class NoNames:
    """Stands in where nobody has said what the keys mean."""

    def database_id(self, owner: LockOwner) -> int:
        """Know of no session."""
        del owner
        return 0

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Know of no table."""
        del key, is_row
        return 0, ""

    def is_row(self, key: bytes) -> bool:
        """Take every key for a row's."""
        del key
        return True


class LockRequest:
    """One owner's place in a queue.

    ``ticket`` grows with arrival. ``is_upgrade``: the request stands in front whatever its ticket
    is, and waits for holders only, because its session holds the lock in another mode or would
    deadlock in its place. ``since_us`` is the wall clock and ``purpose`` what is done to a row that
    way ("updating"), both for who looks on.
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
    ``waiting_modes`` is that for the queue, until it is empty.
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
        """Tell whether nobody stands in the way of a request that is not queued.

        As in PostgreSQL, only holders keep a newcomer from a row: it joins the queue if one does.
        """
        mask = CONFLICTS[mode]
        if not self.modes & mask and not self.queue:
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
        """Yield those ``owner`` has to wait for.

        Conflicting holders, then conflicting earlier waiters.
        """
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
        for request in self.queue:
            if request is before:
                return
            if request.mode & mask and request.owner.deadlock_name != name:
                yield request.owner

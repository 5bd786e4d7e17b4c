"""Attachments: the state that a feature keeps in a transaction block, a session or a node.

A feature derives a class from ``Attachment``, overrides the steps that concern it, and adds an
instance to ``block.attached`` or ``session.attached`` when it is first used. A transaction that
uses no such feature has an empty list, and pays nothing.

A block calls the steps from ``mark`` to ``after_commit``; those of a commit stand in their order. A
session calls only ``end_session``. State that outlasts a transaction is also declared in
``nodedb.session.state_parts``.

What a feature keeps for all sessions of a process is in ``node.attached``. It is told of nothing,
so it may be of any class.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.txn.transaction import Transaction

ATTEMPT, TRANSACTION, SESSION = range(3)
"""Lifetimes in a block. An attempt also ends when its transaction restarts, or fails as a whole."""


class Attachment:
    """One feature's state. Each step does nothing unless it is overridden."""

    rank = 2
    """At each step the lower ranks come first, except that ``roll_back_to`` goes backwards."""
    lifetime = ATTEMPT
    has_effects = False
    """Others notice its commit, even if the transaction has written no row."""

    def outside_writes(self) -> int:
        """Count its writes outside the cluster. DDL that has made one is not planned again."""
        return 0

    def has_work(self) -> bool:
        """Tell whether the transaction needs the general commit, in this process and epoch."""
        return False

    def has_state(self) -> bool:
        """Tell whether something would be lost if another process adopted the block."""
        return self.has_work()

    def mark(self) -> object:
        """Return what ``roll_back_to`` needs to come back to a savepoint that is set now."""

    def roll_back_to(self, level: int, mark: Any) -> None:
        """Go back to the savepoint at a level, from 1. No mark: it was set before attaching."""

    def release(self, level: int) -> None:
        """Keep what was done since the savepoint at a level, which ends with those behind it."""

    async def prepare(self) -> None:
        """Begin the commit: add to the writes, or refuse by raising an error."""

    async def write_records(self, transaction: Transaction) -> None:
        """Add records about the commit. All other writes are there, and their tables locked."""

    async def commit_elsewhere(self) -> None:
        """Commit outside the cluster. The transaction is prepared, and writes no more."""

    async def foretell(self, transaction: Transaction) -> None:
        """Take the last step before the commit is proposed."""

    def call_off(self, error: BaseException) -> None:
        """Hear that the commit has failed, at any of its steps, before the rollback."""

    def end(self, *, committed: bool) -> None:
        """Leave the block, because the lifetime is over."""

    async def after_commit(self) -> None:
        """Act on the commit. The block is idle, and the client has not been answered yet."""

    def end_session(self) -> None:
        """Give up what it holds, because the session is over."""


_Kind = TypeVar("_Kind", bound=Attachment)


class Attachments(list[Attachment]):
    """Those of one block or session, by rank and then in the order in which they came."""

    def add(self, attachment: _Kind) -> _Kind:
        """Attach it, unless it is attached."""
        if attachment not in self:
            self.append(attachment)
            self.sort(key=lambda each: each.rank)
        return attachment

    def find(self, kind: type[_Kind]) -> _Kind | None:
        """Return the attachment of a class, if there is one."""
        for each in self:
            if isinstance(each, kind):
                return each
        return None

    def ensure(self, kind: type[_Kind], *arguments: object) -> _Kind:
        """Return the attachment of a class, which is made from the arguments on first use."""
        return self.find(kind) or self.add(kind(*arguments))

    @contextmanager
    def meanwhile(self, kind: type[_Kind]) -> Iterator[_Kind]:
        """Like ``ensure``, for the length of a block, so that later statements pay nothing."""
        found = self.find(kind)
        attachment = found or self.add(kind())
        try:
            yield attachment
        finally:
            if found is None:
                self.remove(attachment)

    def end(self, lifetime: int, *, committed: bool) -> None:
        """End and remove those that last no longer than this."""
        for each in [each for each in self if each.lifetime <= lifetime]:
            self.remove(each)
            each.end(committed=committed)

    def outside_writes(self) -> int:
        """Count the writes of all outside the cluster."""
        return sum(each.outside_writes() for each in self)

    def end_session(self) -> None:
        """Tell all that the session is over."""
        for each in self:
            each.end_session()


_Shared = TypeVar("_Shared")


class NodeAttachments:
    """At most one object of each class. They last as long as the process."""

    __slots__ = ("_by_class",)

    def __init__(self) -> None:
        self._by_class: dict[type, Any] = {}

    def add(self, attachment: _Shared) -> _Shared:
        """Attach an object, in place of any other of its class."""
        self._by_class[type(attachment)] = attachment
        return attachment

    def find(self, kind: type[_Shared]) -> _Shared | None:
        """Return the object of exactly this class, if there is one."""
        return self._by_class.get(kind)

    def ensure(self, kind: type[_Shared]) -> _Shared:
        """Return the object of a class, which is made without arguments on first use."""
        found = self.find(kind)
        return self.add(kind()) if found is None else found


class Callbacks(Attachment):
    """Small actions of any feature, in one order. A rollback to a savepoint drops the newer ones.

    Who adds to one list also adds to ``on_commit``, or has done so.
    """

    rank = 0

    def __init__(self) -> None:
        self.before_commit: list[Callable[[], None]] = []
        self.on_commit: list[Callable[[], None]] = []
        self.on_rollback: list[Callable[[], object]] = []

    def has_work(self) -> bool:
        """Tell whether there are any."""
        return bool(self.on_commit)

    def mark(self) -> tuple[int, int, int]:
        """Return how many there are."""
        return len(self.before_commit), len(self.on_commit), len(self.on_rollback)

    def roll_back_to(self, _level: int, mark: tuple[int, int, int] | None) -> None:
        """Forget what the commit would do, and undo what a rollback undoes, the newest first."""
        before_commit, on_commit, on_rollback = mark or (0, 0, 0)
        del self.before_commit[before_commit:], self.on_commit[on_commit:]
        while len(self.on_rollback) > on_rollback:
            self.on_rollback.pop()()

    async def prepare(self) -> None:
        """Call ``before_commit``."""
        for callback in self.before_commit:
            callback()

    def end(self, *, committed: bool) -> None:
        """Call ``on_rollback`` unless the transaction has committed."""
        if not committed:
            self.roll_back_to(0, None)

    async def after_commit(self) -> None:
        """Call ``on_commit``."""
        for callback in self.on_commit:
            callback()


class Cleanup(Attachment):
    """Calls a function whenever the work since it was attached is undone, and at the end."""

    def __init__(self, clean: Callable[[], None]) -> None:
        self._clean = clean

    def mark(self) -> bool:
        """Tell a later savepoint from an earlier one."""
        return True

    def roll_back_to(self, _level: int, mark: object) -> None:
        """Call the function if the savepoint is an earlier one."""
        if mark is None:
            self._clean()

    def end(self, *, committed: bool) -> None:
        """Call the function."""
        del committed
        self._clean()


class ConstraintModes(Attachment):
    """What SET CONSTRAINTS has chosen: whether a constraint is deferred, by OID; None is ALL."""

    lifetime = TRANSACTION

    def __init__(self) -> None:
        self._deferred: dict[int | None, bool] = {}

    def choose(self, ids: list[int] | None, *, deferred: bool) -> None:
        """SET CONSTRAINTS for the constraints of these OIDs; None means ALL."""
        if ids is None:
            self._deferred = {None: deferred}
        else:
            self._deferred.update(dict.fromkeys(ids, deferred))

    def defers(self, constraint_id: int, *, initially: bool) -> bool:
        """Tell whether a deferrable constraint waits just now."""
        return self._deferred.get(constraint_id, self._deferred.get(None, initially))

    def has_state(self) -> bool:
        """Tell whether anything is chosen."""
        return bool(self._deferred)

    def mark(self) -> dict[int | None, bool]:
        """Return the choices."""
        return self._deferred.copy()

    def roll_back_to(self, _level: int, mark: dict[int | None, bool] | None) -> None:
        """Go back to earlier choices."""
        self._deferred = dict(mark or {})


class TableMutex(Attachment):
    """Marks a block that has run LOCK TABLE, which its client may use to keep others out."""

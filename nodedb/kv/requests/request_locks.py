"""The requests and answers of ``nodedb.kv.requests.request`` that are about locks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Union

import msgspec

from nodedb.kv.left_keys import LeftKey as LeftKey  # noqa: PLC0414


class Release(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """A transaction that has not prepared here is over: its locks are free.

    With a ``lock_lease`` it is refused if they were lost before: nothing was written, but what was
    read under them may have changed (rule 27).
    """

    transaction_id: int
    lock_lease: int = 0
    is_logged: bool = False
    """A gateway may still claim the locks, so the log has to say that they have ended."""
    awaits_heir: bool = False
    """Its gateway may be about to run it again, so the locks stay for a moment."""


class Unlock(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=14):
    """Keys that a transaction has locked and not written are free again.

    Those of ``weakened`` stay locked, but in no other than these modes (bits). Locks from a request
    numbered above ``last_number`` stay as they are, because that request has overtaken this one.
    """

    transaction_id: int
    lock_lease: int
    keys: tuple[bytes, ...]
    weakened: tuple[tuple[bytes, int], ...] = ()
    last_number: int = 0


class Touch(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=5):
    """The transaction heartbeat: these transactions are still running.

    ``oldest`` is the oldest timestamp at which the node ``node_id`` may still read, or 0 if it has
    none to report.
    """

    transaction_ids: tuple[int, ...]
    oldest: int = 0
    node_id: int = 0


class Locked(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """The newest (commit timestamp, payload) of each key, final while the lock is held."""

    lock_lease: int
    versions: list[tuple[int, bytes | None]]


class TakeLocks(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=31):
    """Lock the free ones among some keys, for a process with an epoch; answer ``Granted``.

    With ``wait_ms`` there is one key, and the transaction joins its queue. The leader answers after
    that time at the latest. Repeating the request continues the wait at the same place in the
    queue.
    """

    transaction_id: int
    epoch: int
    lock_lease: int
    number: int
    keys: list[bytes]
    vshards: list[int]
    """The vshards that the sender believes the group to have."""
    mode: int
    wait_ms: int = 0
    present_at: int = 0
    """The one key is locked, or waited for, only if it has a row that is no newer than this."""


class TakeLostLock(TakeLocks, frozen=True, gc=False, array_like=True, tag=34):
    """Lock a row for its deletion, and answer with ``LOST_VERSION`` if no replica can read it."""


LOST_VERSION: Final = 0, b""
"""No stored version has an empty payload: that of a deleted row is None."""


class InspectKeys(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=32):
    """Read the versions and lock holders of keys without locking; the answer is ``Inspected``."""

    transaction_id: int
    keys: list[bytes]
    vshards: list[int]


class NoteLeftKeys(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=33):
    """If the transaction commits, rows leave these keys: (key, new key, its vshard) of each."""

    transaction_id: int
    lock_lease: int
    moves: list[tuple[bytes, bytes | None, int]]
    is_partial: bool = False
    """More rows may leave their keys than the transaction has kept track of."""


class LockClaim(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The locks that a transaction had at a group's last leader."""

    transaction_id: int
    epoch: int
    lock_lease: int
    since: int
    """A timestamp from before its first lock."""
    modes: dict[bytes, int]
    vshards: list[int] = []
    number: int = 0
    """That of its newest request for locks."""
    issued: int = 0
    """A timestamp from before its commit, if that may have begun."""
    has_left_keys: bool = False
    """It may have sent its ``NoteLeftKeys`` to the last leader."""
    is_orphaned: bool = False
    """It comes from a gateway's journal, because the coordinator may be dead."""


class InheritLocks(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=35):
    """Give all locks of a lost run to the run that repeats it; answer ``Locked``.

    The lost run can commit no more. The refusal ``LOCK_LEASE_OVER`` says that its locks have ended.
    """

    transaction_id: int
    lock_lease: int
    heir_id: int
    epoch: int
    """That of the heir."""


class Granted(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=31):
    """The newest version of each key, as ``Locked`` has them; None if the lock is blocked.

    Without a lock lease nothing was locked, because of ``TakeLocks.present_at``.
    """

    lock_lease: int
    versions: Sequence[tuple[int, bytes | None] | None]
    left: Sequence[LeftKey] = ()
    found: int = -1
    """The timestamp of the key's version when the request was queued; -1 if it was free."""
    known_since: int = 0
    """``left`` is complete above this timestamp."""
    term: int = 0
    """That of the leader. The next one has the locks only if they were claimed."""


class Inspected(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=32):
    """The newest versions. ``lockers`` has (key, epoch, transaction) of each possible writer."""

    versions: list[tuple[int, bytes | None]]
    lockers: list[tuple[bytes, int, int]]
    left: list[LeftKey]
    known_since: int


LockingRequest = Union[
    Release, Unlock, Touch, TakeLocks, TakeLostLock, InspectKeys, NoteLeftKeys, InheritLocks
]
LockingAnswer = Union[Locked, Granted, Inspected]

"""The gate: whether this node's replicas may answer a read, and as of which timestamp.

Every stale read has one timestamp for all groups, the smallest of their usable closed ones, so it
never sees half a transaction nor two rows in different orders (PROTOCOL rule 48). It is never below
what the session has read or written. What cannot be had so is for the leader.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING, NamedTuple

from cluster.follower_read.level import BoundedStaleness, Eventual, ReadLevel, Strong

if TYPE_CHECKING:
    from collections.abc import Collection


class ReadRefusal(StrEnum):
    """Why a read is for the leader."""

    NONE = ""
    STRONG = "strong"
    NOTHING_CLOSED = "nothing_closed"
    """This node has not heard of closed timestamps of all groups, or not applied that far."""
    TOO_OLD = "too_old"
    """What it could read is older than the session accepts."""
    BEHIND_SESSION = "behind_session"
    """The session has seen more."""
    NO_REPLICA = "no_replica"
    """A replica here was removed, or is being replaced by a snapshot (rule 51)."""
    DEFINITIONS = "definitions"
    """What the statement names was defined otherwise at that time (rule 49)."""
    RIGHTS = "rights"
    """The older rows could show the role more than it may see now."""


class Choice(NamedTuple):
    """Read here at ``timestamp``, which was up to date at most ``age`` seconds ago; or why not."""

    timestamp: int
    age: float = 0.0
    refusal: ReadRefusal = ReadRefusal.NONE


def choose(level: ReadLevel, closed: Collection[int], *, age: float, seen: int) -> Choice:
    """Choose the timestamp of a read.

    ``closed`` has the usable closed timestamp of each group, ``age`` is that of the smallest one
    (``OracleSamples.age``), ``seen`` the newest timestamp that the session has read or written.
    """
    timestamp = min(closed, default=0)
    if isinstance(level, Strong):
        return Choice(0, refusal=ReadRefusal.STRONG)
    if not timestamp:
        return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)
    if timestamp < seen:
        return Choice(0, refusal=ReadRefusal.BEHIND_SESSION)
    match level:
        case Eventual():
            return Choice(timestamp, age)
        case BoundedStaleness(seconds):
            is_fresh = age <= seconds
            return Choice(timestamp, age) if is_fresh else Choice(0, refusal=ReadRefusal.TOO_OLD)


def choose_at(timestamp: int, closed: Collection[int], *, age: float) -> Choice:
    """Tell whether a read as of a given timestamp can be answered here."""
    if not 0 < timestamp <= min(closed, default=0):
        return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)
    return Choice(timestamp, age)

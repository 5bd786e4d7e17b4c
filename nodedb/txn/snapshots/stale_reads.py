"""Reads that this node answers from its own replicas.

``cluster.follower_read.gate`` has the rules. This module applies them to what the node knows: the
closed timestamps (``ClosedSource``), its replica, and when each definition last changed. A
standalone node leads everything, so it needs none of this.

A group without a leader closes no timestamps. An ``eventual`` read then goes on at the last one
that is closed in all groups. It uses this node's definitions, since there is no leader that could
know newer ones.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple, Protocol

from cluster.follower_read import Choice, Eventual, ReadRefusal, choose, choose_at
from nodedb.txn.snapshots.timestamp_gaps import gap_times_of

if TYPE_CHECKING:
    from collections.abc import Collection

    from cluster.follower_read import ReadLevel
    from nodedb.kv.group import DataGroup
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.leadership import Leadership


class AsOf(NamedTuple):
    """What AS OF SYSTEM TIME asks for: this very timestamp."""

    timestamp: int


class ClosedSource(Protocol):
    """What a member knows of closed timestamps."""

    @property
    def is_following(self) -> bool:
        """Tell whether the leaders have told it something lately: else what it knows is old."""

    @property
    def is_kept_up(self) -> bool:
        """Tell whether the closed timestamps keep up with this node's replicas unasked."""

    def lag_seconds(self) -> float:
        """Return by how much they lag behind the replicas in that case."""

    def want(self) -> None:
        """Follow the closed timestamps for a while from now on."""

    async def catch_up(self, timestamp: int) -> None:
        """Wait a moment for a timestamp to be usable."""

    async def catch_up_to_moment(self, seconds_ago: float) -> None:
        """Wait a while for this node's replicas to have all that was acknowledged so long ago."""

    def usable(self) -> Collection[int]:
        """Return up to which timestamp this node's replica of each group serves; 0: none."""

    def age(self, timestamp: int) -> float:
        """Return how many seconds ago a read at a timestamp was up to date, at the most."""


class StaleReads:
    """The sessions' way to reads that need no leader, and their count."""

    def __init__(self, group: DataGroup, metadata: MetadataState) -> None:
        self.source: ClosedSource | None = None
        self.served_count = 0
        """Reads, or blocks of them, that this node has answered from its replicas."""
        self.forwarded: Counter[ReadRefusal] = Counter()
        """Those that went to the leader instead, by reason."""
        self._group = group
        self._metadata = metadata

    def choose(
        self,
        wanted: ReadLevel | AsOf,
        *,
        relations: Collection[int],
        seen: int,
        leadership: Leadership,
        has_leader: bool = True,
    ) -> Choice:
        """Choose the timestamp of a read of these relations, or say why the leader must answer.

        Its session has seen everything at or below ``seen``; ``has_leader`` tells whether a leader
        can be asked instead.
        """
        if not leadership.may_serve_stale:
            return Choice(0, refusal=ReadRefusal.NO_REPLICA)
        choice = self._among_closed(wanted, seen)
        if choice.refusal and wanted == Eventual() and not has_leader:
            return self._applied(seen)
        if choice.timestamp and self._metadata.changed.newest_of(relations) > choice.timestamp:
            return Choice(0, refusal=ReadRefusal.DEFINITIONS)
        if isinstance(wanted, AsOf) and self._metadata.changed.is_awaiting(relations):
            return Choice(0, refusal=ReadRefusal.DEFINITIONS)
        if choice.timestamp and choice.timestamp < self._group.watermark:
            return Choice(0, refusal=ReadRefusal.TOO_OLD)
        return choice

    def note(self, choice: Choice) -> None:
        """Count what became of a read."""
        if choice.refusal:
            self.forwarded[choice.refusal] += 1
        else:
            self.served_count += 1

    def _among_closed(self, wanted: ReadLevel | AsOf, seen: int) -> Choice:
        source = self.source
        if source is None:
            return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)
        source.want()
        if not source.is_following and not (wanted == Eventual() and source.is_kept_up):
            # What it knows may be hours old. The leader's answer is not, and the next read's
            # timestamp is on its way meanwhile.
            return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)
        closed = source.usable()
        age = source.age(min(closed, default=0))
        if isinstance(wanted, AsOf):
            if gap_times_of(self._metadata.cluster).end_around(wanted.timestamp):
                return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)  # The leader has the times.
            return choose_at(wanted.timestamp, closed, age=age)
        return choose(wanted, closed, age=age, seen=seen)

    def _applied(self, seen: int) -> Choice:
        """Choose the replicas' last consistent state, because there is no leader."""
        group = self._group
        timestamp = 0 if self.source is None else min(self.source.usable(), default=0)
        if group.prepared or not timestamp:
            return Choice(0, refusal=ReadRefusal.NOTHING_CLOSED)
        if timestamp < seen:
            return Choice(0, refusal=ReadRefusal.BEHIND_SESSION)
        return Choice(timestamp, float("inf"))

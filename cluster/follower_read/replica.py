"""What a node makes of closed timestamps and of the oracle's answers, for the replicas it has.

A pair counts only once the replica has applied its index (PROTOCOL rule 46); until then it waits,
in a list whose length is bounded. What counts never falls: not with another leader, whose pairs may
start lower, and not with a snapshot, which has everything up to its index.

How old a read at a timestamp is, is known from samples (rule 47): whatever had been committed when
this node asked the oracle is at or below the answer. So a read at or above that answer is no older
than the ask, by this node's monotonic clock. No wall clock and no millisecond in a timestamp is
believed.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from cluster.follower_read.message import Pair

PAIRS_MAX: Final = 64
"""Pairs that wait to be applied, for each group."""
SAMPLES_MAX: Final = 256
ASKS_MAX: Final = 64
"""Asks whose answers are still awaited; older ones are lost."""


class ClosedTimestamps:
    """The closed timestamps of the replicas of one node."""

    def __init__(self) -> None:
        self._usable: dict[int, int] = {}
        self._waiting: dict[int, list[Pair]] = {}

    def add(self, pair: Pair) -> None:
        """Take a pair of a group's leader, or of one that was its leader when it closed it."""
        waiting = self._waiting.setdefault(pair.group_id, [])
        if pair.timestamp <= self._usable.get(pair.group_id, 0):
            return
        # Ascending in both: what asks for as much and says less is of no use.
        while (
            waiting and waiting[-1].timestamp <= pair.timestamp and waiting[-1].index >= pair.index
        ):
            waiting.pop()
        if waiting and waiting[-1].timestamp >= pair.timestamp:
            return  # It came late.
        waiting.append(pair)
        if len(waiting) > PAIRS_MAX:
            # The replica is far behind. The first pair is reached soonest, the last says most.
            del waiting[1:-1:2]

    def forget(self, group_id: int) -> None:
        """Have nothing count that a replica had reached which is removed."""
        self._usable.pop(group_id, None)

    def usable(self, group_id: int, applied_index: int) -> int:
        """Return up to which timestamp a replica that has applied so far serves; 0: none."""
        waiting = self._waiting.get(group_id)
        reached = self._usable.get(group_id, 0)
        while waiting and waiting[0].index <= applied_index:
            reached = max(reached, waiting.pop(0).timestamp)
        self._usable[group_id] = reached
        return reached


class OracleSamples:
    """When this node has asked the oracle, and what it was told."""

    def __init__(self) -> None:
        self._number = 0
        self._asked: dict[int, float] = {}
        self._samples: list[tuple[int, float]] = []
        """(timestamp, when it was asked for), ascending in both."""

    def ask(self, now: float) -> int:
        """Note that an ask leaves at ``now``; returns its number."""
        self._number += 1
        self._asked[self._number] = now
        if len(self._asked) > ASKS_MAX:
            del self._asked[next(iter(self._asked))]
        return self._number

    def answer(self, number: int, timestamp: int) -> None:
        """Take the oracle's answer to an ask; one that is late, or comes twice, is dropped."""
        asked_at = self._asked.pop(number, None)
        samples = self._samples
        if asked_at is None or (samples and samples[-1][1] >= asked_at):
            return
        while samples and samples[-1][0] >= timestamp:
            samples.pop()  # Asked for earlier: this one says more.
        samples.append((timestamp, asked_at))
        if len(samples) > SAMPLES_MAX:
            del samples[1:-1:2]

    def age(self, timestamp: int, now: float) -> float:
        """Return how many seconds ago a read at ``timestamp`` was up to date, at the most.

        Infinite when nothing is known.
        """
        for sampled, asked_at in reversed(self._samples):
            if sampled <= timestamp:
                return now - asked_at
        return math.inf

"""What the group leaders of one process share: its replicator, its timers and its connections.

A node and a simulation each build their own ``LeaderHost``, so the same leader runs on real and on
virtual time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from nodedb.storage.spill.space import IN_MEMORY, SpillSpace

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.replication.replicator import Replicator
    from nodedb.kv.requests import request as r
    from nodedb.runtime.timers import Timers


class NewestTimestamp:
    """The highest timestamp that this process has seen.

    Only timestamps that the oracle has issued may be observed (PROTOCOL rule 12).
    """

    __slots__ = ("value",)

    def __init__(self) -> None:
        self.value = 0

    def observe(self, timestamp: int) -> None:
        """Record a timestamp that the oracle has issued."""
        self.value = max(self.value, timestamp)


class LeaderHost(NamedTuple):
    """The services that a process provides to its group leaders."""

    replicator: Replicator
    timers: Timers
    newest: NewestTimestamp
    allocate: Callable[..., Awaitable[int]]
    """Asks the oracle for a fresh timestamp. Returns the same object until that request is sent."""
    ask: Callable[[int, r.Request], Awaitable[r.Answer]]
    """Sends a request to the leader of another group, at most once."""
    spill: SpillSpace = IN_MEMORY

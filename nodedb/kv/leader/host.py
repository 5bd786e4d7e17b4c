"""What the group leaders of one process share: its replicator, its timers and its connections.

A node and a simulation each build their own ``LeaderHost``, so the same leader runs on real and on
virtual time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.leader.read_jobs import ReadJobs
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.kv.requests import request as r
    from nodedb.kv.requests.request_locks import LockClaim
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Waiter
    from nodedb.storage.spill.space import SpillSpace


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


class Claimants(Protocol):
    """The processes whose transactions may have had locks at a group's last leader."""

    def gather(self, group_id: int, term: int) -> Waiter[list[LockClaim]]:
        """Ask them all what they held in a term. The waiter is soon done, and never fails."""

    def confirm(self, group_id: int, term: int, lock_leases: list[int]) -> None:
        """Tell them which lock leases of earlier terms a term has begun with."""


class LeaderHost(NamedTuple):
    """The services that a process provides to its group leaders."""

    replicator: Replicator
    timers: Timers
    newest: NewestTimestamp
    allocate: Callable[..., Awaitable[int]]
    """Asks the oracle for a fresh timestamp. Returns the same object until that request is sent."""
    ask: Callable[[int, r.Request], Awaitable[r.Answer]]
    """Sends a request to the leader of another group, at most once."""
    has_ended: Callable[[int], bool]
    """Tells whether this process has applied the end of an epoch (rule 73)."""
    on_wait: Callable[[], None]
    """Called whenever a transaction joins the queue for a row."""
    begin_journal: Callable[[], bool]
    """Has a new group's journal switched on, and tells whether it may serve (rule 190)."""
    read_jobs: ReadJobs
    """All leaders of the process share it."""
    spill: SpillSpace
    claimants: Claimants | None = None

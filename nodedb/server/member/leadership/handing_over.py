"""Transferring a data group's leadership so that no transaction loses a lock.

From cluster version 18 on the locks travel with the lead (``nodedb.kv.leader.lock_hand_over``).

In an older cluster they end with their leader's term. The leader therefore keeps new transactions
out for a moment while those that hold locks finish. If one does not finish in time, the group opens
again, and further attempts come at growing intervals.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.raft.core import RaftCore
    from nodedb.kv.leader.lock_hand_over import LockHandOver
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.timers import Timers

CLOSED_SECONDS_MAX: Final = 0.5
STAGGERED_GROUPS: Final = 7
POLL_SECONDS: Final = 0.005
REST_SECONDS_MIN: Final = 1.0
REST_SECONDS_MAX: Final = 30.0


class LockedGroup(Protocol):
    """What a hand-over needs to know about the row locks at a group's leader."""

    is_handing_over: bool

    @property
    def is_in_use(self) -> bool:
        """Tell whether a transaction would lose something if the leader changed now."""


@dataclass(slots=True)
class _Wish:
    """A pending hand-over in one term: since when it is wanted, and when it is tried next."""

    term: int
    since: float
    asked_at: float
    try_at: float


class HandOvers:
    """The hand-overs of one process.

    ``transfer(group_id, node_id)`` starts Raft's leadership transfer, and may do nothing.
    ``write_back(group_id)`` proposes the state that the leader has only in memory, and tells
    whether there was any. It is called once in each attempt. The transfer then waits while
    ``is_writing(group_id)`` says that some of it is on its way to another group.
    ``carrier_of(group_id)`` is None unless the locks can travel.
    """

    def __init__(
        self,
        replicator: Replicator,
        timers: Timers,
        leader_of: Callable[[int], LockedGroup | None],
        transfer: Callable[[int, int], None],
        write_back: Callable[[int], bool] = lambda _group_id: False,
        is_writing: Callable[[int], bool] = lambda _group_id: False,
        carrier_of: Callable[[int], LockHandOver | None] = lambda _group_id: None,
        is_unfit: Callable[[], bool] = lambda: False,
        may_take: Callable[[int, int], bool] = lambda _group_id, _node_id: True,
    ) -> None:
        self._may_take = may_take
        self._carrier_of = carrier_of
        self._is_unfit = is_unfit
        self._replicas = replicator.replicas
        self._now = replicator.now
        self._timers = timers
        self._leader_of = leader_of
        self._transfer = transfer
        self._write_back = write_back
        self._is_writing = is_writing
        self._wishes: dict[int, _Wish] = {}

    def ask(self, group_id: int, successor: int, patience_seconds: float) -> None:
        """Try to hand a group over. The caller repeats this until the leader has changed.

        After ``patience_seconds`` an unfit node, or one of an older cluster, transfers the group
        even if that loses locks.
        """
        leader, core, now = self._leader_of(group_id), self._replicas[group_id].core, self._now()
        wish = self._wishes.get(group_id)
        if wish is None or wish.term != core.term or now - wish.asked_at > REST_SECONDS_MAX:
            wish = self._wishes[group_id] = _Wish(core.term, now, now, now)
        wish.asked_at, waited = now, now - wish.since
        carrier, is_late = self._carrier_of(group_id), waited >= patience_seconds
        if carrier is not None and not (is_late and self._is_unfit()):
            carrier.begin(
                successor,
                partial(self._transfer, group_id, successor),
                partial(self._write_back, group_id),
                partial(self._is_writing, group_id),
                partial(self._may_take, group_id, successor),
            )
        elif leader is None or is_late:
            self._transfer(group_id, successor)
        elif not leader.is_handing_over and (now >= wish.try_at or not leader.is_in_use):
            # Stagger the attempts. If two groups close together, each may keep out a transaction
            # that holds locks in the other.
            stagger = group_id % STAGGERED_GROUPS * CLOSED_SECONDS_MAX
            wish.try_at = now + min(REST_SECONDS_MIN + waited, REST_SECONDS_MAX) + stagger
            leader.is_handing_over = True
            self._poll(leader, core, successor, now + CLOSED_SECONDS_MAX)

    def _poll(
        self,
        leader: LockedGroup,
        core: RaftCore,
        successor: int,
        deadline: float,
        *,
        has_written: bool = False,
    ) -> None:
        is_in_time = core.is_leader and not core.transferring_to and self._now() < deadline
        is_writing = has_written and self._is_writing(core.group_id)
        is_awaited = is_in_time and (leader.is_in_use or is_writing)
        if is_in_time and not is_awaited:
            # A leader accepts no proposals during a transfer, so these go one poll earlier.
            if not has_written and self._write_back(core.group_id):
                is_awaited = has_written = True
            else:
                self._transfer(core.group_id, successor)
        if is_awaited or core.transferring_to:
            poll = partial(self._poll, leader, core, successor, deadline, has_written=has_written)
            self._timers.later(POLL_SECONDS, poll)
        else:
            leader.is_handing_over = False

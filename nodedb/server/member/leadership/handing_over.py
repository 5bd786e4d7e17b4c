"""Transferring a data group's leadership so that no transaction loses a lock.

The locks travel with the lead (``nodedb.kv.leader.lock_hand_over``). Only a node that is unfit to
lead gives them up, if they have not arrived in time.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.lock_hand_over import LockHandOver
    from nodedb.kv.replication.replicator import Replicator

WISH_SECONDS: Final = 30.0
"""A hand-over that nobody has asked for in this time counts as a new one."""


@dataclass(slots=True)
class _Wish:
    """A pending hand-over in one term: since when it is wanted, and when it was last asked for."""

    term: int
    since: float
    asked_at: float


class HandOvers:
    """The hand-overs of one process.

    ``transfer(group_id, node_id)`` starts Raft's leadership transfer, and may do nothing.
    ``write_back(group_id)`` proposes the state that the leader has only in memory, and tells
    whether there was any. It is called once in each attempt. The transfer then waits while
    ``is_writing(group_id)`` says that some of it is on its way to another group.
    ``carrier_of(group_id)`` is None for a group that has no row locks here.
    """

    def __init__(
        self,
        replicator: Replicator,
        transfer: Callable[[int, int], None],
        write_back: Callable[[int], bool],
        is_writing: Callable[[int], bool],
        carrier_of: Callable[[int], LockHandOver | None],
        is_unfit: Callable[[], bool],
        may_take: Callable[[int, int], bool],
    ) -> None:
        self._may_take = may_take
        self._carrier_of = carrier_of
        self._is_unfit = is_unfit
        self._replicas = replicator.replicas
        self._now = replicator.now
        self._transfer = transfer
        self._write_back = write_back
        self._is_writing = is_writing
        self._wishes: dict[int, _Wish] = {}

    def ask(self, group_id: int, successor: int, patience_seconds: float) -> None:
        """Try to hand a group over. The caller repeats this until the leader has changed.

        After ``patience_seconds`` an unfit node transfers the group even if that loses locks.
        """
        term, now = self._replicas[group_id].core.term, self._now()
        wish = self._wishes.get(group_id)
        if wish is None or wish.term != term or now - wish.asked_at > WISH_SECONDS:
            wish = self._wishes[group_id] = _Wish(term, now, now)
        wish.asked_at = now
        carrier, is_late = self._carrier_of(group_id), now - wish.since >= patience_seconds
        if carrier is None or (is_late and self._is_unfit()):
            self._transfer(group_id, successor)
        else:
            carrier.begin(
                successor,
                partial(self._transfer, group_id, successor),
                partial(self._write_back, group_id),
                partial(self._is_writing, group_id),
                partial(self._may_take, group_id, successor),
            )

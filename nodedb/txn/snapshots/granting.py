"""A leader grants its local snapshot to the other replicas of its group (PROTOCOL rule 192).

It does what ``local_snapshots`` does for a statement of its own, but for all tables at once, and
says which pending writes the replica has to mind. It remembers nothing, so no writer ever waits for
a replica.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, prefix_range
from nodedb.kv.leader.group_requests import begin_answer
from nodedb.kv.leader.state import SETTLE_SECONDS, Refusal
from nodedb.kv.requests import request as r
from nodedb.kv.requests.snapshot_requests import AskSnapshot, DoubtfulWrites, SnapshotGrant
from nodedb.txn.snapshots.local_snapshots import AGE_SECONDS_MAX, RENEW_SECONDS
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.recent_writes import Range
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps

LISTED_KEYS_MAX: Final = 64
"""The writes of a larger transaction are listed as one span in each index."""
_MOVING: Final = r.Refused(r.NOT_SERVED, detail="vshards are being moved")
_NO_TIMESTAMP: Final = r.Refused(r.NOT_SERVED, detail="the oracle does not answer")


class Granting:
    """Answers ``AskSnapshot`` for the groups that this process leads."""

    def __init__(
        self,
        coordinator: Coordinator,
        batches: BatchedTimestamps,
        routing: Routing,
        local: LocalGroups,
        on_question: Callable[[int], None],
    ) -> None:
        self._coordinator = coordinator
        self._newest = coordinator.newest
        self._batches = batches
        self._routing = routing
        self._leaders = local.leaders
        self._on_question = on_question
        self.count = 0
        """How many snapshots it has granted."""

    def answer(self, request: AskSnapshot, _epoch: int) -> r.Answer | Waiter[r.Answer]:
        """Grant a snapshot, at once unless a lease or a timestamp is missing."""
        leader = self._leaders[request.group_id]
        self._on_question(len(leader.pending))
        self._newest.observe(request.floor)
        if leader.state.is_serving():
            if self._batches.renew():
                return self._grant(leader, is_fresh=True)
            if self._age() <= AGE_SECONDS_MAX and not self._awaiting_timestamps(leader):
                return self._grant(leader)
        return begin_answer(self._grant_later(leader))

    async def _grant_later(self, leader: GroupLeader) -> r.Answer:
        state = leader.state
        try:
            term = await state.enter()
            if self._age() > AGE_SECONDS_MAX:
                await self._coordinator.timestamp(SETTLE_SECONDS)
            deadline = state.now() + SETTLE_SECONDS
            # Later writers ask for their timestamps after this moment, so they need not be seen.
            for pending in self._awaiting_timestamps(leader):
                name = pending.transaction_id
                while not pending.is_numbered and leader.pending.get(name) is pending:
                    await state.wait_for(pending, deadline)
            return self._grant(leader) if state.serve() == term else r.Refused(r.NOT_SERVED)
        except Refusal as refusal:
            return refusal.answer
        except CannotConnectNow:
            return _NO_TIMESTAMP

    def _age(self) -> float:
        return self._coordinator.now() - self._coordinator.fresh_at

    def _awaiting_timestamps(self, leader: GroupLeader) -> list[Pending]:
        """Return the writers whose requests to the oracle are on their way."""
        unsent = self._batches.unsent
        return [
            each
            for each in leader.pending.all()
            if not each.is_numbered and each.asking is not None and each.asking is not unsent
        ]

    def _grant(self, leader: GroupLeader, *, is_fresh: bool = False) -> r.Answer:
        """Describe the group in this step. With a fresh timestamp, no writer is doubtful."""
        if leader.fences.standing:
            return _MOVING
        self._newest.observe(max(leader.group.last_timestamp, self._routing.last_cutover))
        state, unsent = leader.state, self._batches.unsent
        index, cutover = state.replica.applied_index, leader.fences.last_cutover
        grant = SnapshotGrant(self._newest.value, state.term, index, cutover, [], [], [])
        for pending in leader.pending.all():
            if pending.asking is not None and pending.asking is unsent:
                continue  # Its timestamp will be above the snapshot.
            if pending.spans is None and len(pending.keys) <= LISTED_KEYS_MAX:
                grant.keys.extend(pending.keys)
            else:
                grant.spans.extend(_spans_of(pending))
            if pending.asking is None and not (pending.is_numbered or is_fresh):
                grant.doubtful.append(DoubtfulWrites(_spans_of(pending), sorted(pending.vshards())))
        if not is_fresh and self._age() > RENEW_SECONDS:
            self._batches.allocate()
        self.count += 1
        return grant


def _spans_of(pending: Pending) -> list[Range]:
    """Return ranges that contain a transaction's writes, with a search for each index."""
    spans = [] if pending.spans is None else list(pending.spans.ranges)
    keys, at = pending.sorted_keys(), 0
    while at < len(keys):
        following = bisect_left(keys, prefix_range(keys[at][: PREFIX.size])[1], at + 1)
        spans.append((keys[at], keys[following - 1] + b"\0"))
        at = following
    return spans

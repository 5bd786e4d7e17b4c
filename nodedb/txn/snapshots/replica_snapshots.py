"""Gets strong snapshots for this process's followers from their leaders (PROTOCOL rule 193).

All statements that wait for one group share a question. None joins a question that has left, so
each grant is made after its statements began. The statements go on once the replica has applied
the grant's index. A process without a replica does the same as a reader (``readers``), if it can.

Every wait is short. If the leader or the replica is late, the statements go on without a grant, and
the replica *rests*: for a while the gateway forwards reads as it does writes.
"""

from __future__ import annotations

import math
from collections import Counter
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

from nodedb.kv.group import TIMESTAMP_MIN
from nodedb.kv.requests.snapshot_requests import AskSnapshot, SnapshotGrant
from nodedb.kv.requests.tail_requests import TailPart
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Waiter
from nodedb.txn.snapshots.granted import FollowerSnapshot, GrantedSnapshot, ReaderSnapshot
from nodedb.txn.snapshots.readers import Reading

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests import request as r
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.participants import Participants
    from nodedb.txn.snapshots.granted import LocalCopy
    from nodedb.txn.snapshots.readers import GroupReaders
    from sql.catalog.descriptor import Table

AWAY_MAX: Final = 2
"""So many questions to one group may be unanswered. Then the next one collects more statements."""
ANSWER_SECONDS: Final = 1.0
APPLY_SECONDS: Final = 0.1
"""How long statements wait for the leader's answer, and then for the replica."""
FLUSH_SECONDS_MAX: Final = 0.02
"""Statements do not wait for a replica whose log takes longer to flush."""
REST_SECONDS: Final = 1.0
WATCH_SECONDS: Final = 0.05


class Miss(StrEnum):
    """Why a statement that has asked for a grant has not read by it."""

    LEADER = "leader"
    BEHIND = "behind"
    NOT_RECENT = "not recent"


class _Question:
    """The statements that share one request, and until when they wait for its present step."""

    __slots__ = ("applied", "deadline", "group_id", "source", "waiters")

    def __init__(self, source: GroupLeader | Reading) -> None:
        self.source = source
        self.group_id = source.group.group_id
        self.waiters: list[Waiter[GrantedSnapshot | None]] = []
        self.deadline = math.inf
        self.applied: Waiter[bool] | None = None
        """Set while the replica has yet to apply the grant's index."""


class ReplicaSnapshots:
    """The questions of one process. ``flush_soon`` has ``flush`` called after this iteration."""

    def __init__(
        self,
        coordinator: Coordinator,
        routing: Routing,
        local: LocalGroups,
        readers: GroupReaders,
        current_mirror: Callable[[Table], LocalCopy | None],
        timers: Timers,
        flush_soon: Callable[[], None],
    ) -> None:
        self.readers = readers
        self._coordinator = coordinator
        self._now = coordinator.now
        self._routing = routing
        self._followers, self._is_closed = local.leaders, local.is_closed
        self._closed: dict[int, GrantedSnapshot] = {}
        self._current_mirror = current_mirror
        self._flush_soon = flush_soon
        self._watch = SupervisedTask(timers, "reads at replicas", self._give_up_late)
        self._unsent: dict[int, _Question] = {}
        self._open: dict[_Question, None] = {}
        """Those that have left, and whose statements still wait."""
        self._away: Counter[int] = Counter()
        self._rests_until: dict[int, float] = {}
        self._held: WeakKeyDictionary[Participants, dict[int, GrantedSnapshot]] = (
            WeakKeyDictionary()
        )
        self._has_granted = False
        self.read_count = 0
        """Statements that have read by a grant. They count themselves."""
        self.misses: Counter[Miss] = Counter()
        routing.on_cutover = self._forget_cached_rows

    def misses_by_name(self) -> dict[str, int]:
        """Return how often statements have gone on without the grant that they had asked for."""
        return {miss.value: count for miss, count in self.misses.items()}

    # Choosing

    def follows(self, group_id: int) -> bool:
        """Tell whether this process is a follower or a reader of a group, and may ask."""
        if self._rests_until and group_id in self._rests_until:
            if self._now() < self._rests_until[group_id]:
                return False
            del self._rests_until[group_id]
        if (follower := self._followers.get(group_id)) is None:
            return self.readers.reading(group_id) is not None
        replica = follower.state.replica
        return not replica.core.is_leader and replica.core.leader_id != 0 and replica.is_readable

    def follows_vshard(self, vshard: int) -> bool:
        """Tell the same of a vshard's group."""
        return self.follows(self._routing.group_at(vshard))

    def group_to_ask(self, tables: Sequence[Table], within: Confinement) -> int:
        """Return the one group that has all rows that matter, if it ``follows``; else 0."""
        group_id = self._group_of(tables, within)
        return group_id if group_id and self.follows(group_id) else 0

    def closed(
        self, tables: Sequence[Table], within: Confinement, timestamp: int
    ) -> GrantedSnapshot | None:
        """Return the replica with all rows that matter, if it has closed a timestamp.

        A closed timestamp is an old grant that lists no pending write.
        """
        group_id = self._group_of(tables, within)
        replica = self._followers.get(group_id)
        if replica is None or not self._is_closed(group_id, timestamp):
            return None
        found = self._closed.get(group_id)
        if found is None or found.timestamp != timestamp or not found.is_serving():
            grant = SnapshotGrant(timestamp, 0, 0, replica.fences.last_cutover, [], [], [])
            found = self._closed[group_id] = FollowerSnapshot(grant, replica, self._routing)
        self._has_granted = True
        return found

    def _group_of(self, tables: Sequence[Table], within: Confinement) -> int:
        group_id, last = 0, -1
        for table in tables:
            if table.is_replicated and self._current_mirror(table):
                continue
            if (vshard := within.snapshot_vshard(table)) is None:
                return 0
            if vshard != last:
                last, found = vshard, self._routing.group_at(vshard)
                if group_id not in (0, found):
                    return 0
                group_id = found
        return group_id

    def accepts(
        self, granted: GrantedSnapshot, tables: Sequence[Table], within: Confinement
    ) -> bool:
        """Tell whether a statement may read by the grant that it has waited for."""
        if granted.is_recent_for(tables, within, self._current_mirror):
            return True
        self.misses[Miss.NOT_RECENT] += 1
        return False

    # Transactions with one snapshot (PROTOCOL rule 198)

    def keep(self, participants: Participants, granted: GrantedSnapshot) -> None:
        """Keep a grant for the later statements of a transaction."""
        self._held.setdefault(participants, {})[granted.group.group_id] = granted

    def held_by(
        self, participants: Participants, group_id: int, timestamp: int
    ) -> GrantedSnapshot | None:
        """Return the grant that a transaction has kept, if it still shows a group at a snapshot."""
        grants = self._held.get(participants)
        granted = None if grants is None else grants.get(group_id)
        is_valid = granted is not None and timestamp <= granted.timestamp and granted.is_serving()
        return granted if is_valid else None

    # Asking

    def ask(self, group_id: int, interrupts: Interrupts) -> Waiter[GrantedSnapshot | None]:
        """Join the next question to a group that it ``follows``. None means that it has failed."""
        question = self._unsent.get(group_id)
        if question is None:
            source = self._followers.get(group_id) or self.readers.readings[group_id]
            question = self._unsent[group_id] = _Question(source)
            if self._away[group_id] < AWAY_MAX:
                self._flush_soon()
        interrupts.round_trips += 1
        waiter: Waiter[GrantedSnapshot | None] = Waiter()
        question.waiters.append(waiter)
        return waiter

    def flush(self) -> None:
        """Have the questions leave that may."""
        for group_id in list(self._unsent) if self._unsent else ():
            if self._away[group_id] < AWAY_MAX and (question := self._unsent.pop(group_id, None)):
                self._away[group_id] += 1
                self._open[question], question.deadline = None, self._now() + ANSWER_SECONDS
                self._watch.schedule(WATCH_SECONDS)
                source, floor = question.source, self._coordinator.newest.value
                on_answer = partial(self._on_answer, question)
                if isinstance(source, Reading):
                    self.readers.ask(source, max(floor, TIMESTAMP_MIN), on_answer)
                else:
                    self._coordinator.send(group_id, AskSnapshot(group_id, floor), on_answer)

    def _on_answer(self, question: _Question, answer: r.Answer | None) -> None:
        if question not in self._open:
            return  # It was given up.
        group_id, source = question.group_id, question.source
        self._away[group_id] -= 1
        if group_id in self._unsent:
            self._flush_soon()
        if not isinstance(source, Reading):
            self._take_grant(question, source, answer)
        elif not self.readers.follow(source, answer):
            self._fail(question, Miss.BEHIND)
        elif isinstance(answer, TailPart) and answer.grant is not None:
            self._hand_out(question, ReaderSnapshot(answer, source, self._routing, self._now))
        else:
            self._fail(question, Miss.LEADER)

    def _take_grant(
        self, question: _Question, follower: GroupLeader, answer: r.Answer | None
    ) -> None:
        state, group_id = follower.state, question.group_id
        if not isinstance(answer, SnapshotGrant):
            self._fail(question, Miss.LEADER)
        elif state.replica.applied_index >= answer.index:
            self._hand_out(question, FollowerSnapshot(answer, follower, self._routing))
        elif (
            state.replicator.replicas.get(group_id) is not state.replica
            or state.replicator.flush_seconds() > FLUSH_SECONDS_MAX
        ):
            self._fail(question, Miss.BEHIND)
        else:
            question.deadline = self._now() + APPLY_SECONDS
            question.applied = state.replicator.follow_commit(group_id, answer.term, answer.index)
            assert not question.applied.done, "entries are applied in a later step"
            question.applied.on_done(partial(self._on_applied, question, follower, answer))

    def _on_applied(self, question: _Question, follower: GroupLeader, grant: SnapshotGrant) -> None:
        assert question.applied is not None
        if question.applied.value:
            self._hand_out(question, FollowerSnapshot(grant, follower, self._routing))
        else:
            self._fail(question, Miss.BEHIND)

    def _hand_out(self, question: _Question, granted: GrantedSnapshot) -> None:
        del self._open[question]
        self._coordinator.newest.observe(granted.timestamp)
        self._has_granted = True
        for waiter in question.waiters:
            waiter.set_result(granted)

    # Giving up

    def _give_up_late(self) -> None:
        now = self._now()
        for question in [each for each in self._open if each.deadline < now]:
            if question.applied is None:
                self._on_answer(question, None)
            elif question.applied.set_result(False) and not isinstance(question.source, Reading):
                question.source.state.replica.forget_reads()
        if self._open:
            self._watch.schedule(WATCH_SECONDS)

    def _fail(self, question: _Question, miss: Miss) -> None:
        """Let the replica rest, and have the statements go on that wait for this or the next."""
        del self._open[question]
        group_id = question.group_id
        self._rests_until[group_id] = self._now() + REST_SECONDS
        following = self._unsent.pop(group_id, None)
        waiters = question.waiters + ([] if following is None else following.waiters)
        self.misses[miss] += len(waiters)
        for waiter in waiters:
            waiter.set_result(None)

    def _forget_cached_rows(self) -> None:
        """Empty the row cache before a moved home is read in its new group (PROTOCOL rule 196)."""
        if self._has_granted and self._followers:
            self._has_granted = False
            next(iter(self._followers.values())).group.row_cache.clear()  # All groups share it.

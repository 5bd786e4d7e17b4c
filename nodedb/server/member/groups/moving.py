"""Decides when the metadata leader moves vshards, and which ones it moves next."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from nodedb.kv.requests.move_requests import VshardBytes, VshardSizes
from nodedb.kv.requests.request import Unanswered
from nodedb.runtime.waiter import Runner
from nodedb.txn.sharding.copying_move import CopyingMove
from nodedb.txn.sharding.relocation import IN_USE, MOVING, VshardMove, between
from sql.errors import DiskFull, SqlError

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

MOVE_PAUSE_SECONDS: Final = 0.5
"""The pause after a step that may have made clients wait."""
FULL_PAUSE_SECONDS: Final = 30.0
STEP_BYTES: Final = 256 << 20
"""The most that a step of several vshards copies before its cutover.

A change of leader restarts the copy of hashed vshards, so this bounds the work that is lost.
"""
STEP_HOMES_MAX: Final = 64
REST_SECONDS_MAX: Final = 600.0
_ByGroups = dict[tuple[int, int], list[int]]
"""Vshards by their source and target."""


class VshardMover:
    """Moves vshards towards the groups where they are wanted, one step at a time."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._router = router
        self._is_moving = False
        self._move_at = 0.0
        """The earliest time of the next step."""
        self._wanted: dict[int, int] = {}
        """The target group of each vshard that has to move, as of the last tick."""
        self._pair = 0, 0
        self._last_vshard = -1
        """The last vshard of the previous step."""
        self._held_up = transactions.timers.supervisor.held_up
        self._due_at: dict[int, float] = {}
        """Until when each vshard that was in use lets the other moves go first."""

    def tick(self) -> None:
        """Start the next step, if one is due (``nodedb.txn.sharding.relocation``)."""
        cluster, leadership = self._metadata.cluster, self._member.leadership
        before, self._wanted = self._wanted, dict(cluster.wanted)
        if before:
            self._report(before)
        if not cluster.wanted or self._is_moving or self._replicator.now() < self._move_at:
            return
        if leadership.leader_term and leadership.may_serve:
            self._is_moving = True
            Runner(self._move(before), self._end_step).step()

    def _report(self, before: dict[int, int]) -> None:
        """Keep the record of the moves that are held up."""
        relocation, group_at = self._router.relocation, self._router.routing.group_at
        if not self._member.leadership.leader_term:
            self._due_at.clear()
            self._held_up.keep_only(MOVING, ())
        elif before != self._wanted:
            self._due_at = {v: at for v, at in self._due_at.items() if v in self._wanted}
            left = {between(group_at(vshard), target) for vshard, target in self._wanted.items()}
            if any(group_at(vshard) == target for vshard, target in before.items()):
                left.discard(between(*self._pair))  # These are getting on.
            self._held_up.keep_only(MOVING, left)
        elif relocation.step is not None and relocation.refusal:
            self._note_refusal()

    def _note_refusal(self) -> None:
        group_at = self._router.routing.group_at
        if any((group_at(vshard), to) == self._pair for vshard, to in self._wanted.items()):
            self._held_up.note(MOVING, between(*self._pair), self._router.relocation.refusal)

    def _is_other_due(self, step: VshardMove) -> bool:
        others = self._wanted.items() - {(vshard, step.target) for vshard in step.vshards}
        return any(self._due_at.get(vshard, 0.0) <= self._replicator.now() for vshard, _ in others)

    async def _move(self, before: dict[int, int]) -> None:
        """Move vshards that were wanted a tick ago: commits unaware of that have ended by now."""
        router = self._router
        pairs: _ByGroups = {}
        for vshard, target in sorted(before.items() & self._wanted.items()):
            pairs.setdefault((router.routing.group_at(vshard), target), []).append(vshard)
        pairs = self._in_turn(pairs)
        if not pairs:
            return
        # Take the pairs of groups in rotation, so that a stuck move does not block the others.
        self._pair = min((pair for pair in pairs if pair > self._pair), default=min(pairs))
        source, target = self._pair
        sizes = await router.relocation.ask(source, VshardSizes())
        assert isinstance(sizes, VshardBytes)
        if homes := [vshard for vshard in pairs[source, target] if vshard >= VSHARD_COUNT]:
            # Always from the first, because only a step of the same homes resumes a copy.
            vshards = _first_of(homes[:STEP_HOMES_MAX], sizes.byte_counts, behind=-1)
        else:
            vshards = _first_of(pairs[source, target], sizes.byte_counts, behind=self._last_vshard)
            self._last_vshard = vshards[-1]
        step = VshardMove(tuple(sorted(vshards)), source, target)
        move = CopyingMove(router, step, partial(self._is_other_due, step))
        unfollow = self._transactions.timers.supervisor.follow("moves", lambda: move.batch_count)
        try:
            await move.run()
        finally:
            unfollow()
        if router.relocation.refusal == IN_USE:
            # Each turn copies them anew, so the turns become rarer.
            rest = min(self._held_up.seconds(MOVING, between(source, target)) / 2, REST_SECONDS_MAX)
            self._due_at |= dict.fromkeys(vshards, self._replicator.now() + rest)

    def _in_turn(self, pairs: _ByGroups) -> _ByGroups:
        """Keep each pair's vshards that are due first, and a resting pair only if all rest."""
        due_at = self._due_at.get
        firsts = {pair: min(due_at(v, 0.0) for v in vshards) for pair, vshards in pairs.items()}
        until = max(self._replicator.now(), min(firsts.values(), default=0.0))
        return {
            pair: [vshard for vshard in pairs[pair] if due_at(vshard, 0.0) == first]
            for pair, first in firsts.items()
            if first <= until
        }

    def _end_step(self, error: BaseException | None) -> None:
        relocation = self._router.relocation
        self._is_moving = False
        if error is not None:
            relocation.refusal = str(error)
        if relocation.refusal:
            self._note_refusal()
            pause = FULL_PAUSE_SECONDS if isinstance(error, DiskFull) else MOVE_PAUSE_SECONDS
            self._move_at = self._replicator.now() + pause
        self._transactions.timers.supervisor.note_end("moves", error, (SqlError, Unanswered))


def _first_of(vshards: list[int], byte_counts: list[int], *, behind: int) -> list[int]:
    """Choose the vshards of one step, at least one, starting after the vshard ``behind``."""
    chosen: list[int] = []
    bytes_left = STEP_BYTES
    for vshard in sorted(vshards, key=lambda vshard: vshard <= behind):
        bytes_left -= byte_counts[vshard]
        if chosen and bytes_left < 0:
            break
        chosen.append(vshard)
    return chosen

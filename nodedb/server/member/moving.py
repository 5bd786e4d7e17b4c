"""When the metadata leader moves vshards, and which ones next."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.move_requests import VshardBytes, VshardSizes
from nodedb.runtime.waiter import Runner
from nodedb.server.member.background import heard
from nodedb.txn.copying_move import CopyingMove
from nodedb.txn.relocation import VshardMove, next_step
from sql.errors import DiskFull

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

MOVE_PAUSE_SECONDS: Final = 0.5
"""Clients are left alone for so long after a step that they may have waited for."""
FULL_PAUSE_SECONDS: Final = 30.0
STEP_BYTES: Final = 256 << 20
"""So much is copied before a cut, if it is several vshards: a lost leader has it begin again."""


class VshardMover:
    """Takes one step at a time."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
        groups: dict[int, DataGroup],
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._router = router
        self._groups = groups
        self._is_moving = False
        self._move_at = 0.0
        """When vshards are moved next."""
        self._wanted: dict[int, int] = {}
        """As of the last tick."""
        self._pair = 0, 0
        self._last_vshard = -1
        """Where the last step ended."""

    def attach(self) -> None:
        """Begin: there are several groups."""

    def tick(self) -> None:
        """Take the next step towards where vshards are wanted (``nodedb.txn.relocation``)."""
        cluster, leadership = self._metadata.cluster, self._member.leadership
        before, self._wanted = self._wanted, dict(cluster.wanted)
        if not cluster.wanted or self._is_moving or self._replicator.now() < self._move_at:
            return
        if leadership.leader_term and leadership.may_serve:
            self._is_moving = True
            work = (
                self._move_by_copy(before)
                if cluster.is_distributed
                else self._move_by_transaction()
            )
            Runner(work, self._end_step).step()

    async def _move_by_copy(self, before: dict[int, int]) -> None:
        """Move what was wanted a tick ago: commits that did not know of it are over by now."""
        router = self._router
        pairs: dict[tuple[int, int], list[int]] = {}
        for vshard, target in sorted(before.items() & self._wanted.items()):
            pairs.setdefault((router.routing.group_at(vshard), target), []).append(vshard)
        if not pairs:
            return
        # In turns, so that what cannot move holds nothing else up.
        self._pair = min((pair for pair in pairs if pair > self._pair), default=min(pairs))
        source, target = self._pair
        sizes = await router.relocation.ask(source, VshardSizes())
        assert isinstance(sizes, VshardBytes)
        vshards = _first_of(pairs[source, target], sizes.byte_counts, behind=self._last_vshard)
        self._last_vshard = vshards[-1]
        await CopyingMove(router, VshardMove(tuple(sorted(vshards)), source, target)).run()

    async def _move_by_transaction(self) -> None:
        wanted, replicas = self._wanted, self._replicator.replicas
        # One that was founded a moment ago may have no leader yet.
        led = {g for g in wanted.values() if g in replicas and replicas[g].core.leader_id}
        found = next_step(
            {vshard: group_id for vshard, group_id in wanted.items() if group_id in led},
            self._router.routing.group_at,
            lambda group_id, vshard: self._groups[group_id].vshard_bytes[vshard],
        )
        if found is not None:
            self._move_at = self._replicator.now() + MOVE_PAUSE_SECONDS
            await self._router.relocation.move(*found)

    def _end_step(self, error: BaseException | None) -> None:
        relocation = self._router.relocation
        self._is_moving = False
        if error is not None:
            relocation.refusal = str(error)
        if relocation.refusal and self._metadata.cluster.is_distributed:
            pause = FULL_PAUSE_SECONDS if isinstance(error, DiskFull) else MOVE_PAUSE_SECONDS
            self._move_at = self._replicator.now() + pause
        heard(error)


def _first_of(vshards: list[int], byte_counts: list[int], *, behind: int) -> list[int]:
    """Return the vshards of one copy, at least one, beginning behind another one."""
    chosen: list[int] = []
    room = STEP_BYTES
    for vshard in sorted(vshards, key=lambda vshard: vshard <= behind):
        room -= byte_counts[vshard]
        if chosen and room < 0:
            break
        chosen.append(vshard)
    return chosen

"""Moving vshards with their rows to another data group, while clients go on.

The metadata group records which vshards should move (``cluster.metadata.command.WantVshards``), and
nothing else is durable. The metadata leader reads that and takes the next step, which moves vshards
to one other group (``nodedb.txn.sharding.copying_move``). This module has the state of that step,
and keeps the vshards of a commit from moving away under it.

One entry of the metadata group decides a step (``cluster.metadata.command.MoveVshards``), so after
any crash the rows are all in the old group or all in the new one. A read below the cutover goes to
the old group (``nodedb.txn.groups.routing``), for as long as the versions are kept there.
"""

from __future__ import annotations

import logging
from contextlib import contextmanager
from itertools import compress, islice
from operator import not_
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.ids import METADATA_GROUP, VSHARD_COUNT
from cluster.metadata.command import Batch, MoveVshards, WantVshards
from nodedb.kv.fault_points import pass_no_step
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.requests import request as r
from nodedb.kv.requests.move_requests import PinVshards
from nodedb.runtime.held_up import WorkKind
from nodedb.txn.buffer.large_buffer import VSHARD
from nodedb.txn.groups.coordinator import REQUEST_SECONDS, Coordinator
from nodedb.txn.groups.refusals import refusal_error
from nodedb.txn.participants import TAKEN_AT_ONCE, Participants
from nodedb.txn.sharding.relocation_status import RelocationStatus
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.kv.fault_points import OperationStep
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.commit.decisions import Decisions
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.running import RunningTransactions

_LOGGER: Final = logging.getLogger("nodedb.relocation")
FOLLOW_SECONDS: Final = 0.02
PINNED_KEYS: Final = 4096
"""A commit of more keys may last from before a move is requested until its cutover."""
IN_USE: Final = "transactions hold locks there"
MOVING: Final = WorkKind(
    "move vshards",
    "Meanwhile short writes cost more, and the load is not rebalanced. SHOW MIGRATIONS lists the "
    "moves. End the long transactions or remove the other cause, or use CANCEL MIGRATION.",
)
_NEVER: Final = -1
"""No leader's term."""


def between(source: int, target: int) -> str:
    """Return the subject under which the moves between two groups are held up."""
    return f"from group {source} to group {target}"


class VshardMove(NamedTuple):
    """What is moved next."""

    vshards: tuple[int, ...]
    source: int
    target: int

    @property
    def has_homes(self) -> bool:
        """Tell whether its vshards are homes. A step does not mix them with hashed ones."""
        return min(self.vshards) >= VSHARD_COUNT


class Relocation:
    """The moves of one coordinator, one step at a time."""

    def __init__(
        self,
        running: RunningTransactions,
        coordinator: Coordinator,
        routing: Routing,
        decisions: Decisions,
    ) -> None:
        self._running = running
        self._coordinator = coordinator
        self._routing = routing
        self._decisions = decisions
        self.step: VshardMove | None = None
        self.participants: Participants | None = None
        """The cutover's transaction. Its vshard fences and chunks need its heartbeats."""
        self.phase = ""
        """The phase of the present step: "copy", "fence" or "cut"."""
        self.refusal = ""
        """Why the last try came to nothing."""
        self.moved_count = 0
        self._leader_term = 0
        self._began = 0.0
        self.pass_step: Callable[[OperationStep], None] = pass_no_step
        """Told of each step, which is where tests kill the node (``nodedb.kv.fault_points``)."""

    # What transactions ask

    async def pin_unlocked(self, buffer: WriteBuffer, participants: Participants) -> None:
        """Pin the vshards of unlocked writes, because a refused commit cannot be routed again."""
        routing, writes = self._routing, buffer.writes
        if not routing.is_moving and len(writes) <= PINNED_KEYS:
            return
        left: set[int] = set()
        items = iter(writes.items())
        while some := list(islice(items, TAKEN_AT_ONCE // 4)):
            modes = participants.modes_of([key for key, _ in some])
            unlocked = compress(some, map(not_, modes))
            left.update(write[VSHARD] for key, write in unlocked if key >= FIRST_TABLE_STORAGE_ID)
            if len(writes) > TAKEN_AT_ONCE:
                await self._coordinator.pause(0.0)
        if len(writes) <= PINNED_KEYS:
            left &= routing.wanted.keys()
        await self.pin(participants, left)

    async def pin(self, participants: Participants, wanted: set[int]) -> None:
        """Keep vshards in their groups for as long as the transaction's lock leases last."""
        routing, now, left = self._routing, self._coordinator.now, set(wanted)
        deadline = now() + REQUEST_SECONDS
        while left:
            group_id = routing.group_at(min(left))
            vshards = tuple(sorted(v for v in left if routing.group_at(v) == group_id))
            request = PinVshards(
                participants.id, participants.lock_leases.get(group_id, 0), vshards
            )
            answer, _ = await self._coordinator.until_served(group_id, request, REQUEST_SECONDS)
            if isinstance(answer, r.Locked):
                participants.lock_leases[group_id] = answer.lock_lease
                left.difference_update(vshards)
                continue
            assert isinstance(answer, r.Refused)
            if answer.reason != r.MOVED or now() > deadline:
                raise refusal_error(answer)
            await self._coordinator.pause(FOLLOW_SECONDS)

    def abandon(self) -> None:
        """Decide nothing more in the present step, because the leader term has ended.

        This node may lead again soon, in the same Raft term: the step is over all the same.
        """
        self._leader_term = _NEVER

    def status(self) -> RelocationStatus:
        """Say what is being moved."""
        step, now = self.step, self._coordinator.now()
        vshards = frozenset(() if step is None else step.vshards)
        return RelocationStatus(vshards, self.phase, now - self._began, self.refusal)

    # Moving

    @contextmanager
    def taking(self, step: VshardMove) -> Iterator[None]:
        """Show a step as being taken; it belongs to the present term."""
        self.step, self.phase, self.refusal = step, "copy", ""
        self._leader_term = self._running.leader_term or _NEVER
        self._began = self._coordinator.now()
        try:
            yield
        finally:
            self.step, self.phase = None, ""

    async def ask(self, group_id: int, request: r.Request) -> r.Answer:
        """Ask a group's leader; a refusal raises SqlError."""
        answer, _ = await self._coordinator.until_served(group_id, request, REQUEST_SECONDS)
        if isinstance(answer, r.Refused):
            raise refusal_error(answer)
        return answer

    def note_moved(self, step: VshardMove, row_count: int) -> None:
        """Count and log a cutover."""
        self.moved_count += len(step.vshards)
        _LOGGER.info(
            "%d vshards with %d rows have moved from group %d to group %d",
            len(step.vshards),
            row_count,
            step.source,
            step.target,
            extra={"group": step.source},
        )

    def decision(
        self, step: VshardMove, participants: Participants
    ) -> Callable[[int], MoveVshards]:
        """Return what makes the decision, when all have prepared and a timestamp is there."""

        def make(timestamp: int) -> MoveVshards:
            self.pass_step("relocation/prepared")
            self.check_leader_term()
            orders = self._running.replicator.in_flight(METADATA_GROUP)
            if not self._routing.are_wanted(step.vshards, step.target) or any(
                isinstance(order, WantVshards | Batch) for order in orders
            ):
                raise SerializationFailure("something else is wanted by now")
            name = participants.id if timestamp else 0
            moment = timestamp or self._decisions.fresh_timestamp()
            return MoveVshards(step.target, step.vshards, moment, name, self._running.leader_term)

        return make

    def check_leader_term(self) -> None:
        """Raise LeaderChanged (40001) once the term is over in which the step began."""
        if self._running.leader_term != self._leader_term:
            raise leader_has_changed()

"""Asks all processes whether their disks have room for a long commit (ADR 0113)."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.methods import DISK_ROOM
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.calls import started
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.liveness.process import Liveness

ANSWER_SECONDS: Final = 2.0
"""A process that takes longer is left out: a commit must not depend on every replica."""
_answers: Final = msgspec.msgpack.Decoder(tuple[int, list[int]])
"""How many bytes a process has for the commit, and the groups of its replicas."""
_FOR_DELETION: Final = b"deletion"
"""This question counts most of the reserve as room. The empty one does not."""
_MIB: Final = 1 << 20


class RoomCalls:
    """Asks and answers that question."""

    def __init__(
        self,
        liveness: Liveness,
        metadata: MetadataState,
        replicator: Replicator,
        coordinator: Coordinator,
    ) -> None:
        self._liveness = liveness
        self._metadata = metadata
        self._replicator = replicator
        self._coordinator = coordinator

    def attach(self) -> None:
        """Start; called when distributed coordination begins."""
        self._liveness.on_call(DISK_ROOM, self._answer)

    async def require(self, needed: Mapping[int, int], *, is_deletion: bool) -> None:
        """Raise DiskFull (53100) unless so many bytes, by group, fit on the replicas' disks."""
        rooms = await self._ask_all(_FOR_DELETION if is_deletion else b"")
        machine_of = self._metadata.cluster.machine_of
        by_machine: Counter[int] = Counter()
        for node_id, (_, groups) in rooms.items():
            by_machine[machine_of(node_id)] += sum(needed.get(each, 0) for each in groups)
        for node_id, (left, groups) in rooms.items():
            byte_count = by_machine[machine_of(node_id)]
            if byte_count > left and not needed.keys().isdisjoint(groups):
                raise DiskFull(
                    "could not extend the store: no space left",
                    detail=f"Node {machine_of(node_id)} needs about {byte_count / _MIB:.0f} MiB "
                    f"for this transaction, and has {left / _MIB:.0f} MiB.",
                    hint="Free disk space, or change fewer rows at a time.",
                )

    async def _ask_all(self, question: bytes) -> dict[int, tuple[int, list[int]]]:
        liveness = self._liveness
        nodes = sorted(liveness.live_epochs())
        calls = {node_id: started(liveness.ask(node_id, DISK_ROOM, question)) for node_id in nodes}
        answered: Waiter[None] = Waiter()

        def note_answer() -> None:
            if all(call.done for call in calls.values()):
                answered.set_result(None)

        for call in calls.values():
            if not call.done:
                call.on_done(note_answer)
        note_answer()
        await self._coordinator.pause(ANSWER_SECONDS, answered)
        return {n: _answers.decode(call.value) for n, call in calls.items() if call.value}

    async def _answer(self, _node_id: int, _epoch: int, question: bytes) -> bytes:
        replicator = self._replicator
        if not replicator.retention.store_use.taken_bytes:
            return b""  # It has just started, and has not looked at its disk yet.
        left = replicator.retention.store_use.left_bytes
        if question == _FOR_DELETION:
            left = max(left, replicator.retention.deletion_bytes)
        return msgspec.msgpack.encode((left, sorted(replicator.replicas)))

"""The transactions of ``tests.simulation.transactions``, committed as where all coordinate.

Timestamps come in batches, leaders answer without a coroutine where they can, and the last group
decides. Some transactions also write a key without its lock, as rows of a table without a key are;
some lock nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from nodedb.kv.keys import index_prefix
from nodedb.kv.log_commands import CommitSteps
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Runner
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.groups.refusals import conflict
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps, TimestampBatch
from tests.simulation.calls import answer_plainly, raise_bugs
from tests.simulation.key_value import KeyValueCoordinator, KeyValueTransaction
from tests.simulation.transactions import (
    DATA_GROUPS,
    HastyWorld,
    TransactionMember,
    TransactionWorld,
    WatchedGroup,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.requests.request import OnAnswer
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.participants import Level

LIVENESS: Final = 1 << 32
TURN_SECONDS: Final = 0.01
_UNLOCKED: Final = index_prefix(1 << 30, 1)


class SteppedGroup(WatchedGroup):
    """Shows its world each step of a shared entry."""

    def apply(self, value: Any, index: int) -> Iterator[int] | None:
        if not isinstance(value, CommitSteps):
            return super().apply(value, index)
        self._world.paths["shared"] += len(value.steps) > 1
        slices = None
        for step in value.steps:
            assert slices is None
            slices = super().apply(step, index)
        return slices


class LivingTransaction(KeyValueTransaction):
    epoch = LIVENESS

    async def commit(self, check_epoch: Any = None) -> int:
        chance = self.id >> 18
        if self.writes and chance % 2:
            group_id = DATA_GROUPS[chance % len(DATA_GROUPS)]
            self.put((group_id, _UNLOCKED + self.id.to_bytes(8, "big")), b"x", 0)
        return await super().commit(check_epoch)


class OptimisticTransaction(LivingTransaction):
    """Only looks where others lock, and commits if its keys are still as they were."""

    async def _lock_in(self, group_id: int, keys: Any, _wait_seconds: float) -> r.Locked:
        (answer,) = await self.ask_all([(group_id, r.Look(tuple(key for key, _ in keys)))])
        assert isinstance(answer, r.Locked)
        return answer

    async def scan(self, *arguments: Any) -> Any:
        if self.places:
            raise conflict()  # It would rely on a lock for other keys than the locked one.
        return await super().scan(*arguments)

    async def commit(self, _check_epoch: Any = None) -> int:
        if any(key not in self.writes.get(g, ()) for key, g in self.places.items()):
            raise conflict()  # Nothing would keep a key as it is that is not written.
        if not self.writes:
            return 0
        writes = {group_id: list(each.values()) for group_id, each in self.writes.items()}
        preconditions: dict[int, r.ExpectedValues] = {group_id: [] for group_id in DATA_GROUPS}
        for key, group_id in self.places.items():
            preconditions[group_id].append((key, self.known[key][1]))
        return await LastAgentCommit(self.coordinator, self, writes, preconditions)


class LivingCoordinator(KeyValueCoordinator):
    async def begin(self, level: Level) -> KeyValueTransaction:
        timestamp = await self.timestamp(10.0)
        kind = LivingTransaction if (timestamp >> 18) % 5 else OptimisticTransaction
        return kind(self, timestamp, level)


class SimulatedWay:
    """Implements ``nodedb.txn.snapshots.timestamp_batches.OracleWay``."""

    def __init__(self, node: BatchingMember) -> None:
        self._node = node

    def sample(self, _count: int) -> int:
        return 0

    def applied_index(self) -> int:
        return 0

    def flush_soon(self) -> None:
        self._node.later(TURN_SECONDS, self._node.batches.flush)

    def send(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        Runner(self._ask(request, on_answer), raise_bugs).step()

    async def _ask(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        node = self._node
        try:
            answer = await node.ask(0, request)
        except r.Unanswered:
            answer = None
        if node.random.random() < 0.1:
            await node.coordinator.pause(node.random.uniform(0, 0.6))
        on_answer(answer)


class BatchingMember(TransactionMember):
    batches: BatchedTimestamps

    def allocate(self) -> TimestampBatch:
        return self.batches.allocate()

    async def _on_request(self, _sender: int, payload: bytes) -> bytes:
        group_id, encoded = msgspec.msgpack.decode(payload)
        request = r.decode_request(encoded)
        if isinstance(request, r.TakeTimestamps):
            return r.encode(await self._give(request.count))
        leader = self.leaseholders[group_id]
        is_step = isinstance(request, r.Commit | r.Prepare | r.Finish)
        answer = await (
            answer_plainly(leader, request, LIVENESS) if is_step else leader.answer(request)
        )
        self.world.paths["renewed"] += answer == r.Refused(r.BEFORE_TERM)
        self.world.check_answer(self, group_id, request, answer)
        return r.encode(answer)

    async def _give(self, count: int) -> r.Answer:
        try:
            first = await self.oracle.take(count)
        except r.Unanswered:
            return r.Refused(r.NOT_SERVED, self.core(0).leader_id)
        self.world.check_number(self, first)
        return r.GivenTimestamps(first, 0)


class LastAgentWorld(TransactionWorld):
    """One run."""

    name = " WORLD=short"
    member_type = BatchingMember
    group_type = SteppedGroup
    coordinator_type = LivingCoordinator

    def number_for_commit(self, node: BatchingMember) -> TimestampBatch:
        return node.allocate()

    def make_coordinator(self, node: BatchingMember) -> Coordinator:
        coordinator = super().make_coordinator(node)
        node.batches = BatchedTimestamps(SimulatedWay(node), coordinator, node)
        return coordinator


class HastyLastAgentWorld(LastAgentWorld, HastyWorld):
    """One whose groups change leaders all the time."""

    name = " WORLD=hasty-short"

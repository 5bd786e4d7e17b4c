"""Counters changed by read-modify-write (PROTOCOL rule 84), while others lock them and write them.

In the end each holds as many increments as have committed, however often a request was repeated.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.keys import index_prefix
from nodedb.kv.leader.read_modify_write import NEVER_HELD
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from tests.lib.raft_checks import Violation
from tests.simulation.key_value import KeyValueTransaction
from tests.simulation.transactions import HastyWorld, TransactionWorld
from tests.simulation.workloads import GROUPS, Attempt, Clients, Lists, put

if TYPE_CHECKING:
    from nodedb.kv.requests import request as r

COUNTER: Final = index_prefix(110, 1) + b"counter"
"""Each group has one."""
ADD_TO_FIRST: Final = ((0, 64),)


class EditingTransaction(KeyValueTransaction):
    """Its one write is the operand of a read-modify-write."""

    async def commit(self, _check_epoch: Any = None) -> int:
        ((group_id, writes),) = self.writes.items()
        preconditions: dict[int, r.ExpectedValues] = {group_id: [(COUNTER, NEVER_HELD)]}
        written = {group_id: list(writes.values())}
        return await LastAgentCommit(self.coordinator, self, written, preconditions, ADD_TO_FIRST)


class Increment(Attempt):
    """Adds one to a counter under its lock; makes it if it is not there."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        self.place = self.chance.choice(GROUPS), COUNTER

    async def work(self, transaction: KeyValueTransaction) -> None:
        ((_, payload),) = await transaction.lock([self.place])
        await self.think()
        put(transaction, self.place, encode_stored((_count_in(payload) + 1,)))


class EditedIncrement(Increment):
    """Leaves that to the leader."""

    async def begin(self) -> KeyValueTransaction:
        coordinator = self.node.coordinator
        return EditingTransaction(coordinator, await coordinator.timestamp(10.0), self.level)

    async def work(self, transaction: KeyValueTransaction) -> None:
        put(transaction, self.place, encode_stored((1,)))

    def over(self) -> None:
        self.clients.world.paths["edited"] += self.outcome == "ok"


def _count_in(payload: bytes | None) -> int:
    return decode_stored(payload)[0] if payload else 0


class EditingWorld(TransactionWorld):
    """One run."""

    name = " WORLD=edits"

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.clients.kinds = [Lists, Increment, EditedIncrement, EditedIncrement, EditedIncrement]
        self.clients.long_share = 0.0

    def _compare(self) -> None:
        super()._compare()
        committed = Counter(
            each.place[0]
            for each in self.clients.done
            if isinstance(each, Increment)
            and each.transaction is not None
            and self.outcomes.get(each.transaction.id)
        )
        for group_id in GROUPS:
            for node in self._members(group_id):
                count = _count_in(node.machines[group_id].newest(COUNTER))
                if count != committed[group_id]:
                    raise Violation(f"group {group_id} counts {count} of {committed[group_id]}")


class HastyEditingWorld(EditingWorld, HastyWorld):
    """One whose groups change leaders all the time."""

    name = " WORLD=hasty-edits"

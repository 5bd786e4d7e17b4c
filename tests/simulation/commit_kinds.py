"""The ways in which the transactions of ``tests.simulation.transactions`` commit.

Most lock what they write. Some also write a key without its lock, as rows of a table without a key
are written, and some lock nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.keys import index_prefix
from nodedb.kv.requests.request_locks import Inspected, InspectKeys
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.groups.coordinator import REQUEST_SECONDS, Coordinator
from nodedb.txn.groups.refusals import conflict
from tests.simulation.key_value import KeyValueTransaction
from tests.simulation.workloads import GROUPS

if TYPE_CHECKING:
    from nodedb.kv.requests import request as r
    from nodedb.txn.groups.places import Version
    from nodedb.txn.participants import Level

_UNLOCKED: Final = index_prefix(1 << 30, 1)


class LockingTransaction(KeyValueTransaction):
    """Writes a further key in every second commit, without locking it."""

    async def commit(self, check_epoch: Any = None) -> int:
        chance = self.id >> 18
        if self.writes and chance % 2:
            group_id = GROUPS[chance % len(GROUPS)]
            self.put((group_id, _UNLOCKED + self.id.to_bytes(8, "big")), b"x", 0)
        return await super().commit(check_epoch)


class OptimisticTransaction(KeyValueTransaction):
    """Only looks where others lock, and commits if its keys are still as they were."""

    async def _lock_in(self, group_id: int, keys: list[bytes], _mode: int) -> list[Version]:
        request = InspectKeys(self.id, keys, list(map(self.vshard_of, keys)))
        (answer,) = await self.ask_all([(group_id, request)])
        assert isinstance(answer, Inspected)
        return answer.versions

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
        preconditions: dict[int, r.ExpectedValues] = {group_id: [] for group_id in GROUPS}
        for key, group_id in self.places.items():
            preconditions[group_id].append((key, self.known[key][1]))
        return await LastAgentCommit(self.coordinator, self, writes, preconditions)


class MixingCoordinator(Coordinator):
    """Begins four locking transactions for each optimistic one."""

    async def begin(self, level: Level) -> KeyValueTransaction:
        """A transaction's first timestamp is its name, its age and its first snapshot."""
        timestamp = await self.timestamp(REQUEST_SECONDS)
        kind = LockingTransaction if (timestamp >> 18) % 5 else OptimisticTransaction
        return kind(self, timestamp, level)

"""The leader of a data group that has no other replica, and whoever asks it."""

from __future__ import annotations

from itertools import count
from typing import Any

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.data import FIRST_EPOCH
from cluster.raft.message import VoteResponse
from nodedb.kv.keys import index_prefix, vshard_of
from nodedb.kv.leader.group_leader import GroupLeader
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import TakeLocks
from nodedb.runtime.waiter import Runner, Waiter
from tests.lib.leader_hosts import bare_host
from tests.unit.nodedb.txn.simulation import SimulatedNode

KEY, OTHER = index_prefix(100, 1) + b"k", index_prefix(100, 1) + b"o"
ELSEWHERE = 2
"""The group that has the decisions."""
EPOCH = FIRST_EPOCH
"""The epoch of whoever asks."""


class Leader:
    """The only replica of a group, and whoever asks it."""

    def __init__(self) -> None:
        self.node = SimulatedNode()
        self.node.replicator.now = self.node.timers.monotonic
        self.node.replicator.tick()
        self.node.timers.run()
        self.newest = NewestTimestamp()
        self.held_back: Waiter[None] | None = None
        """While it is there, no timestamp arrives."""
        node = self.node
        self._ended: set[int] = set()
        host = bare_host(
            node.replicator,
            node.timers,
            self.newest,
            self._allocate,
            self._ask,
            has_ended=self._ended.__contains__,
        )
        self.leaseholder = GroupLeader(node.group, host)
        self._numbers = count(1)

    async def _allocate(self) -> int:
        if self.held_back is not None:
            await self.held_back
        return self.node.transactions.allocate_timestamp()

    async def _ask(self, group_id: int, request: r.Request) -> r.Answer:
        raise r.Unanswered(f"nobody answers {request} for group {group_id}")

    def send(self, request: r.Request) -> list[Any]:
        """Ask; the list has the answer once it is there."""
        answers = self.begin_to_ask(request)
        self.node.timers.run()
        return answers

    def begin_to_ask(self, request: r.Request) -> list[Any]:
        """Ask, but do not let the log's turn come yet."""
        answers: list[Any] = []

        async def ask() -> None:
            answers.append(await self.leaseholder.admission.answer(request, EPOCH))

        def ended(error: BaseException | None) -> None:
            if error is not None:
                raise error

        Runner(ask(), ended).step()
        return answers

    def ask(self, request: r.Request) -> Any:
        (answer,) = self.send(request)
        return answer

    def begin(self) -> int:
        name = self.node.transactions.allocate_timestamp()
        self.newest.observe(name)
        return name

    def lock(self, name: int, key: bytes = KEY, mode: int = ROW_UPDATE, lock_lease: int = 0) -> Any:
        return self.ask(self.locking(name, key, mode, lock_lease))

    def locking(self, name: int, key: bytes, mode: int, lock_lease: int = 0) -> TakeLocks:
        number, vshards = next(self._numbers), [vshard_of(key[6:])]
        return TakeLocks(name, EPOCH, lock_lease, number, [key], vshards, mode)

    def commit(self, name: int, lock_lease: int, payload: bytes = b"new") -> r.Commit:
        writes = [(vshard_of(KEY[6:]), KEY, payload)]
        newest = self.newest.value
        return r.Commit(name, lock_lease, newest, name, writes, epoch=EPOCH, renewed=newest)

    def end_epoch(self) -> None:
        """Have the leader learn that ``EPOCH`` has ended."""
        self._ended.add(EPOCH)
        self.leaseholder.lock_grants.release_epoch(EPOCH)

    def change_term(self) -> None:
        """Depose the leader by word of a newer term, and have it elected again."""
        replicator = self.node.replicator
        term = replicator.term(FIRST_DATA_GROUP)
        replicator.receive([VoteResponse(FIRST_DATA_GROUP, 9, 1, term + 1, is_granted=False)])
        self.node.timers.run()
        while not replicator.replicas[FIRST_DATA_GROUP].core.is_leader:
            self.node.timers.advance(0.1)
            replicator.tick()
            self.node.timers.run()
        assert replicator.term(FIRST_DATA_GROUP) > term

    def fall_asleep(self) -> None:
        """Do what a group with peers does after a while without requests."""
        self.node.replicator.replicas[FIRST_DATA_GROUP].core.is_quiescent = True


def reason(answer: Any) -> str:
    assert isinstance(answer, r.Refused), answer
    return answer.reason

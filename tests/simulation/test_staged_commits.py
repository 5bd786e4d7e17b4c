"""A long commit whose chunks are applied one by one: who passes it, and what faults leave of it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.keys import index_prefix, prefix_range
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.kv.log_commands import ApplyChunk
from nodedb.kv.replication.write_throttle import WriteLimit
from nodedb.runtime.waiter import Waiter
from nodedb.txn.participants import Level
from sql.errors import QueryCanceled
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation.staged_commits import HastyStagedWorld, StagedWorld
from tests.simulation.world import USUAL

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from tests.simulation.key_value import KeyValueTransaction

BIG, SMALL = index_prefix(100, 1), index_prefix(101, 1)
PARENT, NEIGHBOUR = (1, SMALL + b"parent"), (1, SMALL + b"neighbour")
"""Two rows of another table in the primary group. The long transaction locks the first."""
ROWS = 60
"""The rows of the long transaction in each of its groups; each row is a chunk."""
HALF, STUCK = "half a transaction", "never applied"


class LongScene(StagedWorld):
    """Three nodes without faults or clients. Group 1 is the long transaction's primary."""

    late_share = 0.0

    def __init__(self, groups: tuple[int, ...] = (1, 2)) -> None:
        super().__init__(1, 3)
        self.config, self.network.delay_max = USUAL, 0.002
        self.places = [(g, BIG + bytes((n, g))) for g in groups for n in range(ROWS)]
        for node in self.nodes.values():
            node.start()
        self.pass_time(3)
        self.do(self.write([*self.places[::2], PARENT, NEIGHBOUR], b"old"))
        self.before = self.do(self.rows())

    def until(self, condition: Callable[[], object], what: str = STUCK) -> None:
        deadline = self.time.now + 30
        while not condition():
            if self.time.now > deadline:
                raise Violation(what)
            self.pass_time(0.001)

    def pass_time(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, self._check)

    def end_of(self, task: Task) -> str:
        self.until(lambda: task.done)
        return task.outcome

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = Task(work)
        if self.end_of(task) == "57P03":
            raise Violation(STUCK)
        assert task.outcome == "ok", task.error
        return task.value

    async def begin(self) -> KeyValueTransaction:
        node = next(node for node in self.nodes.values() if node.is_running)
        return await node.coordinator.begin(Level.READ_COMMITTED)

    async def writing(self, places: list[tuple[int, bytes]], payload: bytes) -> KeyValueTransaction:
        transaction = await self.begin()
        await transaction.lock(places)
        for place in places:
            transaction.put(place, payload, 0)
        return transaction

    async def write(self, places: list[tuple[int, bytes]], payload: bytes) -> None:
        await (await self.writing(places, payload)).commit()

    async def read(self, place: tuple[int, bytes]) -> bytes | None:
        return (await (await self.begin()).read([place]))[0]

    async def rows(self) -> list[bytes]:
        """Return the large table's payloads at one snapshot."""
        transaction = await self.begin()
        scans = [await transaction.scan(g, *prefix_range(BIG), 1000) for g in (1, 2)]
        return [payload for items in scans for _, payload in items]

    def long_transaction(self) -> KeyValueTransaction:
        transaction = self.do(self.writing(self.places, b"new"))
        self.do(transaction.lock([PARENT], ROW_KEY_SHARE))
        transaction.is_long = True
        return transaction

    def applied_count(self) -> int:
        """Return how many chunks the primary's leader has applied; -1 unless it is amid them."""
        leader = self.newest_leader(1)
        applying = {} if leader is None else leader.machines[1].records.applying
        return next((progress.chunk_count for progress in applying.values()), -1)

    def commit_until(self, chunk_count: int) -> Task:
        commit = Task(self.long_transaction().commit())
        self.until(lambda: self.applied_count() >= chunk_count)
        return commit

    def follower(self) -> Any:
        return next(self.nodes[n] for n in self.initial_voters if not self.nodes[n].leads(1))

    def expect(self, rows: list[bytes]) -> None:
        """Check the table now, and then that nothing is left and all replicas are equal."""
        if self.do(self.rows()) != rows:
            raise Violation(HALF)
        self.until(lambda: all(node.is_running for node in self.nodes.values()))
        self.until(lambda: not self._is_undecided() and self._is_equal())
        if self.do(self.rows()) != rows:
            raise Violation(HALF)
        self._compare()

    def expect_committed(self) -> None:
        self.expect([b"new"] * len(self.places))


@pytest.mark.parametrize("groups", [(1,), (1, 2)])
def test_other_tables_are_served_between_the_chunks(groups: tuple[int, ...]) -> None:
    scene = LongScene(groups)
    commit = scene.commit_until(0)
    reader = Task(scene.rows())
    scene.do(scene.write([NEIGHBOUR], b"passed"))
    assert scene.do(scene.read(NEIGHBOUR)) == b"passed"
    assert scene.do(scene.read(PARENT)) == b"old"
    assert 0 < scene.applied_count() < ROWS // 2
    assert not reader.done
    assert scene.end_of(commit) == "ok"
    assert not any(scene.newest_leader(g).machines[g].records.intents for g in groups)
    assert scene.end_of(reader) == "ok"
    assert reader.value == [b"new"] * len(scene.places)
    scene.expect_committed()


@pytest.mark.parametrize("after", ["RowsChunk", "StagedIntent"])
def test_a_cancel_before_the_decision_leaves_nothing(after: str) -> None:
    scene = LongScene()
    transaction = scene.long_transaction()

    def check_cancel() -> None:
        if scene.paths[after]:
            raise QueryCanceled("canceling statement due to user request")

    transaction.check_cancel = check_cancel
    assert scene.end_of(Task(transaction.commit())) == "57014"
    scene.expect(scene.before)


# Faults amid the chunks


def hand_over(scene: LongScene) -> None:
    successor = scene.follower()
    scene.newest_leader(1).replicator.transfer_leadership(1, successor.node_id)
    scene.until(lambda: successor.leads(1))


def lose_leader(scene: LongScene) -> None:
    scene.crash(scene.newest_leader(1), power_loss=True, down_seconds=4)


def lose_everybody(scene: LongScene) -> None:
    for node in scene.nodes.values():
        node.replicator.commit()
        scene.crash(node, power_loss=False, down_seconds=0.1)
    scene.pass_time(0.2)


@pytest.mark.sample(3)
@pytest.mark.parametrize("chunk_count", [ROWS // 2, 0, 1, ROWS - 1])
@pytest.mark.parametrize("fault", [hand_over, lose_leader, lose_everybody])
def test_a_decided_commit_is_completed(
    fault: Callable[[LongScene], None], chunk_count: int
) -> None:
    scene = LongScene()
    scene.commit_until(chunk_count)
    fault(scene)
    scene.expect_committed()


def test_a_raft_snapshot_carries_the_progress() -> None:
    scene = LongScene((1,))
    behind = scene.nodes[3] if not scene.nodes[3].leads(1) else scene.nodes[2]
    behind.crash(power_loss=True)
    scene.pass_time(3)
    scene.commit_until(ROWS // 2)
    leader = scene.newest_leader(1)
    propose = leader.replicator.propose
    leader.replicator.propose = lambda group_id, payload, value: (
        Waiter() if isinstance(value, ApplyChunk) else propose(group_id, payload, value)
    )
    scene.pass_time(0.1)
    for _ in range(3):
        leader.replicator.note_local_change(1)
        scene.do(scene.write([NEIGHBOUR], b"passed"))
        leader.replicator.commit()
    behind.start()
    scene.until(lambda: behind.machines[1].records.applying)
    assert scene.snapshots.installed_count
    assert behind.machines[1].records.applying == leader.machines[1].records.applying
    scene.pass_time(0.5)
    leader.replicator.propose = propose
    leader.replicator.transfer_leadership(1, behind.node_id)
    scene.until(lambda: behind.leads(1))
    scene.expect_committed()


def test_a_locked_parent_is_not_deleted_at_the_next_leader() -> None:
    scene = LongScene((1,))
    transaction = scene.long_transaction()
    scene.do(transaction.prepare_for(1))
    hand_over(scene)
    deletion = Task(scene.write([PARENT], b""))
    scene.pass_time(0.15)
    assert not deletion.done
    assert scene.end_of(deletion) == "ok"  # The primary aborts the silent transaction.


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(3, 12), 5001, 5002])
@pytest.mark.parametrize("kind", [HastyStagedWorld, StagedWorld])
def test_no_checker_fires(kind: type[StagedWorld], seed: int) -> None:
    world = kind(seed)
    world.run()
    assert world.paths["ApplyChunk"] > 10


def test_chunks_wait_for_a_voters_disk_while_other_commits_pass() -> None:
    scene = LongScene()
    commit = scene.commit_until(5)
    throttle = scene.newest_leader(1).replicator.applier.throttle
    for _ in range(24):  # Longer than anybody waits for a commit that shows no sign of life.
        throttle.take(3, WriteLimit(1000, has_room=False, group_ids=(1,)))
        scene.do(scene.write([NEIGHBOUR], b"passing"))
        scene.pass_time(0.5)
    assert (commit.done, scene.applied_count() <= 6) == (False, True)
    assert scene.end_of(commit) == "ok"
    scene.expect_committed()

"""Rows and a catalog change in a cluster: two groups, one decision (PROTOCOL rules 20, 21, 55).

The same commit is cut at each place between its prepare and its finish, by the death of the leader,
by the loss of its lead, by a full disk; another node takes over. Then rows
and catalog are there on every node, or neither is; and what the client was told is true.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import CatalogChangeAt, EndEpoch
from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.log_commands import CommitSteps, RowWrites
from nodedb.kv.metadata.changed import ChangeTimes
from nodedb.txn.commit.ordered_changes import FINISHED_MAX
from nodedb.txn.groups.coordinator import Coordinator
from sql.catalog.changes import Author, CatalogOverlay
from sql.catalog.descriptor import Column, Table
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.errors import QueryCanceled, SerializationFailure
from tests.lib.small_cluster import SmallCluster, Task, row_key
from tests.simulation.node import SEGMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

TABLE = 20_000
FEW = 3
STEP_SECONDS = 0.00025
STEP_COUNT = 60
"""A commit at the leader takes fewer steps of that length."""
AT_LEADER_AND_FOLLOWER = pytest.mark.parametrize("node_id", [1, 2], ids=["leader", "follower"])


def table(number: int) -> Table:
    column = Column(name="id", type_oid=20, position=0, number=1, not_null=True)
    return Table(
        id=number,
        name=f"t{number}",
        schema_id=2200,
        storage_id=number,
        columns=(column,),
        clustering_key=(0,),
    )


def change_of(node: Any, number: int) -> Callable[[], bytes]:
    """Return what makes the change of the newest catalog: a table more."""

    def encode() -> bytes:
        overlay = CatalogOverlay(node.metadata.catalog)
        if not node.metadata.catalog.schema_version:
            for descriptor in bootstrap_catalog().puts:
                overlay.put(descriptor)
        overlay.put(table(number))
        change = overlay.changes(Author("somebody", 7, "192.0.2.1", 5))
        assert change is not None
        return change.encode(node.manager.recent_timestamp())

    return encode


def writing(node: Any, number: int = TABLE, row_count: int = FEW) -> Any:
    """Return a transaction that has written the rows of a new table."""
    transaction = node.world.do(node.begin())
    for row in range(row_count):
        transaction.buffer.put(row_key(row, number), b"row", 0)
    return transaction


def begin(node: Any, number: int = TABLE, row_count: int = FEW) -> Task:
    """Begin to commit a new table with rows at a node."""
    return Task(node.commit(writing(node, number, row_count), change_of(node, number)))


def facts(node: Any, number: int = TABLE, row_count: int = FEW) -> tuple[bool, bool, int]:
    """Return whether table and rows are there, and what is left prepared."""
    newest = [node.group.newest(row_key(row, number)) for row in range(row_count)]
    assert len(set(newest)) == 1, "half of the rows"
    has_table = node.metadata.catalog.table(number) is not None
    return has_table, newest[0] is not None, len(node.group.records.intents)


def settle(cluster: SmallCluster) -> tuple[bool, bool, int]:
    """Undo all faults, and return what all nodes agree on."""
    cluster.settle()
    found = {facts(node) for node in cluster.nodes.values()}
    assert len(found) == 1, found
    has_table, has_rows, prepared = found.pop()
    assert has_table == has_rows, "half of it"
    assert prepared == 0
    return has_table, has_rows, prepared


def check(cluster: SmallCluster, task: Task, *, was_alive: bool) -> bool:
    """Settle; whatever the client was told is so. Returns whether it is committed."""
    is_committed, _, _ = settle(cluster)
    if task.outcome == "ok":
        assert is_committed
    elif task.outcome in ("40001", "53100", "57P03"):
        assert not is_committed
    else:
        assert task.outcome == "40003" or not was_alive, task.outcome
    return is_committed


def assert_all_or_nothing(node: Any) -> None:
    """Check that a statement at a node finds both the table and its rows, or neither."""
    payload = node.world.do(node.read(node.world.do(node.begin()), row_key(0)))
    assert (payload is not None) == (node.metadata.catalog.table(TABLE) is not None)


def started() -> tuple[SmallCluster, Any]:
    cluster = SmallCluster()
    leader = cluster.elect(1)
    cluster.pass_time(1)
    return cluster, leader


def before_proposal(node: Any, kind: type, action: Callable[[Any], object]) -> None:
    """Call ``action`` with the next command of a kind, just before a node proposes that."""
    propose = node.replicator.propose

    def intercepted(group_id: int, payload: bytes, command: Any) -> Any:
        if isinstance(command, kind):
            del node.replicator.propose
            action(command)
        return propose(group_id, payload, command)

    node.replicator.propose = intercepted


# In order


@AT_LEADER_AND_FOLLOWER
def test_rows_and_catalog_are_committed_together(node_id: int) -> None:
    cluster, leader = started()
    task = begin(cluster.node(node_id))
    cluster.wait_for(lambda: task.done)
    assert task.outcome == "ok"
    assert task.value > 0
    assert cluster.do(leader.read(cluster.do(leader.begin()), row_key(0))) == b"row"
    assert facts(leader) == (True, True, 0)
    assert leader.leadership.may_serve
    assert settle(cluster) == (True, True, 0)


@pytest.mark.parametrize("long_keys", [Coordinator.long_keys, APPLY_SLICE_ROWS])
def test_long_transaction_commits_rows_and_catalog_together(
    long_keys: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also those that are too long for one entry."""
    monkeypatch.setattr(Coordinator, "long_keys", long_keys)
    cluster, leader = started()
    assert cluster.outcome(begin(leader, row_count=3 * APPLY_SLICE_ROWS), 60) == "ok"
    cluster.settle()
    assert facts(leader, row_count=3 * APPLY_SLICE_ROWS) == (True, True, 0)


@pytest.mark.parametrize("fault", ["cancel", "kill", "cut", "transfer"])
def test_a_long_commit_that_ends_amid_its_chunks_leaves_nothing(
    fault: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Coordinator, "long_keys", 1)
    monkeypatch.setattr(Coordinator, "chunk_keys_max", 1)
    cluster, leader = started()
    transaction = writing(leader, row_count=100)
    task = Task(leader.commit(transaction, change_of(leader, TABLE)))
    cluster.wait_for(lambda: leader.group.chunks.counts)
    if fault == "cancel":
        transaction.interrupts.interrupt(QueryCanceled("canceled"))
    elif fault == "kill":
        leader.replicator.commit()
        cluster.stop(leader)
    elif fault == "cut":
        cluster.isolate(1)
        cluster.elect_among(2, 3)
    else:
        cluster.elect(2)
    assert settle(cluster) == (False, False, 0)
    if fault != "kill":
        assert cluster.outcome(task) == ("57014" if fault == "cancel" else "40001")


@AT_LEADER_AND_FOLLOWER
def test_no_statement_sees_the_table_without_its_rows_or_the_reverse(node_id: int) -> None:
    cluster, leader = started()
    node = cluster.node(node_id)

    async def look() -> tuple[bool, bool, bool]:
        had_table = facts(node)[0]
        payload = await node.read(await node.begin(), row_key(0))
        return had_table, payload is not None, facts(node)[0]

    task, looks, is_between = begin(leader), [], False
    for _ in range(STEP_COUNT):
        is_between |= facts(node)[0] and not facts(leader)[1]
        looks.append(Task(look()))
        cluster.pass_time(STEP_SECONDS)
    assert (task.outcome, facts(leader)) == ("ok", (True, True, 0))
    assert is_between, "too coarse"
    assert {cluster.outcome(each) for each in looks} == {"ok"}
    assert all(before <= rows <= after for before, rows, after in (each.value for each in looks))


def test_a_change_that_cannot_be_made_drops_the_rows() -> None:
    cluster, leader = started()
    transaction = writing(leader)

    def change() -> bytes:
        if leader.group.records.intents:
            raise SerializationFailure("somebody else has changed it")
        return change_of(leader, TABLE)()

    assert cluster.outcome(Task(leader.commit(transaction, change))) == "40001"
    assert settle(cluster) == (False, False, 0)


def test_decisions_are_forgotten_once_their_rows_are_there() -> None:
    """Rule 20: not before; but they are not kept for ever either."""
    cluster, leader = started()
    kept: list[int] = []
    for number in range(FINISHED_MAX + 2):
        task = begin(leader, TABLE + number, 1)
        cluster.wait_for(lambda t=task: t.done)
        assert task.outcome == "ok"
        kept.append(len(leader.metadata.cluster.decisions))
    assert max(kept) <= FINISHED_MAX
    cluster.wait_for(lambda: len(leader.metadata.cluster.decisions) <= 2)
    new = cluster.elect(2)
    cluster.wait_for(lambda: not new.metadata.cluster.decisions)


# The leader dies


PLACES_MAX = 200


def passings() -> int:
    """Count the places that the leader passes from the prepare until the rows are there."""
    cluster, leader = started()
    count = [0]

    def watch(_: object) -> None:
        count[0] += 1

    task = begin(leader)
    leader.on_place = watch
    cluster.wait_for(lambda: task.done and facts(leader)[1])
    assert 20 < count[0] < PLACES_MAX
    return count[0]


@pytest.mark.thorough
def test_a_leader_that_dies_anywhere_leaves_all_or_nothing() -> None:
    committed = set()
    for nth in range(1, passings() + 1):
        cluster, leader = started()
        task = begin(leader)
        leader.die_at(nth)
        cluster.wait_for(lambda n=leader, t=task: not n.is_running or (t.done and facts(n)[1]))
        if not leader.is_running:
            assert_all_or_nothing(cluster.elect_among(2, 3))
        committed.add(check(cluster, task, was_alive=leader.is_running))
    assert committed == {True, False}


@pytest.mark.quick_sample(3)
@pytest.mark.sample(11)
@pytest.mark.parametrize("steps", range(0, STEP_COUNT, 3))
def test_a_leader_that_is_cut_off_anywhere_leaves_all_or_nothing(steps: int) -> None:
    """And what its client hears, if it hears anything, is true."""
    cluster, leader = started()
    task = begin(leader)
    cluster.pass_time(steps * STEP_SECONDS)
    cluster.isolate(1)
    assert_all_or_nothing(cluster.elect_among(2, 3))
    cluster.wait_for(lambda: task.done)  # The client must hear something.
    check(cluster, task, was_alive=True)


@pytest.mark.parametrize("group_id", [METADATA_GROUP, FIRST_DATA_GROUP])
@pytest.mark.parametrize("steps", range(0, 40, 4))
def test_the_lead_of_either_group_is_lost_on_the_way(group_id: int, steps: int) -> None:
    cluster, leader = started()
    task = begin(leader)
    cluster.pass_time(steps * STEP_SECONDS)
    leader.replicator.transfer_leadership(group_id, 2)
    cluster.wait_for(lambda: task.done)
    check(cluster, task, was_alive=True)


def test_a_transfer_that_comes_to_nothing_does_not_lose_the_decided_rows() -> None:
    """The finish is refused while the transfer lasts; the term goes on, and so does the finish."""
    cluster, leader = started()
    cluster.isolate(2)
    task = begin(leader)
    cluster.wait_for(lambda: facts(leader)[0] or task.done)
    leader.replicator.transfer_leadership(FIRST_DATA_GROUP, 2)
    cluster.pass_time(0.3)
    assert_all_or_nothing(leader)
    cluster.wait_for(lambda: task.done, 30)
    assert task.outcome == "ok"
    assert settle(cluster) == (True, True, 0)


# Fences


@pytest.mark.parametrize("row_count", [FEW, 0])
def test_the_decision_of_an_epoch_that_has_ended_is_refused(row_count: int) -> None:
    cluster, leader = started()
    node = cluster.node(2)
    end = EndEpoch(node.manager.epoch)
    before_proposal(leader, CatalogChangeAt, lambda _: leader.leadership.propose(end))
    assert cluster.outcome(begin(node, row_count=row_count)) == "40001"
    assert settle(cluster) == (False, False, 0)


def test_a_decision_that_is_repeated_changes_nothing() -> None:
    cluster, leader = started()
    decisions: list[CatalogChangeAt] = []
    before_proposal(leader, CatalogChangeAt, decisions.append)
    assert cluster.outcome(begin(leader)) == "ok"
    cluster.order(*decisions)
    assert leader.metadata.change_count == 1


@pytest.mark.parametrize("wave", range(8))
def test_a_node_serves_again_whose_epoch_has_ended_amid_a_commit(wave: int) -> None:
    cluster, leader = started()
    task = begin(leader)
    cluster.pass_time(wave * 0.0015)
    leader.liveness.give_up()
    cluster.wait_for(lambda: task.done)
    cluster.wait_for(lambda: leader.may_serve, 5)
    check(cluster, task, was_alive=True)


# Disks


@pytest.mark.parametrize("wave", range(6))
def test_a_disk_that_is_full_in_between(wave: int) -> None:
    """Decided rows wait for space; others are refused."""
    cluster, leader = started()
    fill_to_the_brim(cluster, leader)
    leader.disk.quota = 1 << 30
    task = begin(leader, row_count=FEW)
    cluster.pass_time(wave * 0.0015)
    leader.disk.quota = 0
    fill_to_the_brim(cluster, leader)
    cluster.pass_time(2)
    leader.disk.quota = 1 << 30
    cluster.wait_for(lambda: task.done)
    check(cluster, task, was_alive=True)


def fill_to_the_brim(cluster: SmallCluster, leader: Any) -> None:
    """Write with a full disk until that is met."""
    leader.disk.quota = 0
    for _ in range(60):
        if cluster.outcome(Task(leader.write({row_key(0, TABLE + 1): bytes(3000)}))) == "53100":
            return
    raise AssertionError("the disk was never full")


def test_decided_rows_that_a_full_disk_refuses_appear_later() -> None:
    cluster, leader = started()
    filler: list[Any] = []

    def fill(_: object) -> None:
        # It is flushed with the outcome, and no segment has so much space.
        leader.disk.quota = 0
        payload = bytes([1]) * SEGMENT_BYTES
        filler.append(leader.replicator.propose(FIRST_DATA_GROUP, payload, RowWrites(0, 1, [])))

    before_proposal(leader, CatalogChangeAt, lambda _: before_proposal(leader, CommitSteps, fill))
    task = begin(leader)
    cluster.wait_for(lambda: filler and filler[0].done, step_seconds=STEP_SECONDS)
    assert filler[0].error.sqlstate == "53100"
    assert facts(leader) == (True, False, 1)
    leader.disk.quota = 1 << 30
    cluster.do(leader.write({row_key(99): b"meanwhile"}))
    assert cluster.outcome(task) == "ok"
    assert settle(cluster) == (True, True, 0)


# Serializable


def test_a_serializable_reader_notices_rows_that_came_with_a_table() -> None:
    """Write skew between rows with DDL, prepared first, and rows alone."""
    cluster, leader = started()
    reader = cluster.do(leader.begin())
    reader.is_snapshot = reader.is_validated = True
    assert cluster.do(leader.read(reader, row_key(0))) is None
    reader.buffer.put(row_key(50), b"because row 0 is absent", 0)
    task = begin(leader)
    cluster.wait_for(lambda: task.done)
    assert task.outcome == "ok"
    second = Task(leader.commit(reader))
    cluster.wait_for(lambda: second.done)
    assert second.outcome == "40001"


@pytest.mark.quick_sample(6)
@pytest.mark.parametrize("steps", range(0, 40, 2))
def test_write_skew_with_a_concurrent_catalog_commit_is_refused(steps: int) -> None:
    """Each has read what the other writes: at most one of them commits on the old state."""
    cluster, leader = started()
    first, second = (cluster.do(leader.begin()) for _ in range(2))
    for transaction, reads, writes in ((first, 50, 0), (second, 0, 50)):
        transaction.is_snapshot = transaction.is_validated = True
        assert cluster.do(leader.read(transaction, row_key(reads))) is None
        transaction.buffer.put(row_key(writes), b"the other is absent", 0)
    one = Task(leader.commit(first, change_of(leader, TABLE)))
    cluster.pass_time(steps * STEP_SECONDS)
    two = Task(leader.commit(second))
    cluster.wait_for(lambda: one.done and two.done)
    assert sorted((one.outcome, two.outcome)) in (["40001", "ok"], ["40001", "40001"])


def test_definition_counts_from_the_commit_timestamp_of_its_rows() -> None:
    """Also after all replicas have started again."""
    cluster, leader = started()
    assert cluster.outcome(begin(leader)) == "ok"
    settle(cluster)
    rows_at, _ = leader.group.newest_version(row_key(0))
    assert ChangeTimes(leader.engine).newest_of([TABLE]) == rows_at
    for node in cluster.nodes.values():
        cluster.stop(node)
    settle(cluster)
    for node in cluster.nodes.values():
        assert node.metadata.changed.newest_of([TABLE]) == rows_at
        assert not node.metadata.changed.awaiting

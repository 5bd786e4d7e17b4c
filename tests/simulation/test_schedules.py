"""Schedules under central coordination that seeds rarely reach."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from nodedb.kv.keys import SEQUENCE_STORAGE_ID, index_prefix
from nodedb.kv.leader.copies import COPY_SECONDS
from nodedb.kv.leader.holders import SILENCE_SECONDS
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.log_commands import FinishPrepared, encode_log_command
from nodedb.kv.requests import request as r
from nodedb.txn.participants import Level
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation import key_value
from tests.simulation.keyed_workloads import place_of
from tests.simulation.moves import OLD_VERSION
from tests.simulation.scene import Scene, X, Y, append, wait_for

if TYPE_CHECKING:
    from tests.simulation.key_value import KeyValueTransaction

NEW = X + b"new"
"""A key of the same vshard."""


def late_unlock(scene: Scene) -> None:
    transaction = scene.begin()
    scene.hold(r.Unlock, lambda: scene.do(transaction.lock_and_give_back((0, X))))
    scene.do(append(transaction, X, b"a"))
    scene.held.clear()
    scene.pass_time(0.1)
    before = scene.append_at_gateway(X, b"g")
    scene.do(transaction.commit())
    scene.expect(X, before + b"a")


def one_log_is_not_replicated(scene: Scene) -> None:
    node = scene.node
    scene.lead(2, node)
    transaction = scene.appending(b"a", X, Y)
    send = node.send
    node.send = lambda to, messages: send(to, [m for m in messages if m.group_id != 2])
    commit = Task(transaction.commit())
    scene.pass_time(0.1)
    assert not commit.done
    node.crash(power_loss=True)
    _expect_equal(scene)


def _expect_equal(scene: Scene) -> None:
    if len(set(found := scene.read(X, Y))) > 1:
        raise Violation(f"half a transaction: {found}")


def _long_commit(scene: Scene, until: type) -> Task:
    coordinator = scene.node.router.coordinator
    coordinator.long_keys = coordinator.chunk_keys_max = 1
    transaction = scene.appending(b"a", X, NEW, Y)
    return scene.hold(until, lambda: Task(transaction.commit()))


def long_commit_changes_leader(scene: Scene) -> None:
    _long_commit(scene, r.Finish)
    scene.lead(2, scene.third)
    _expect_equal(scene)
    scene.expect(NEW, b"a")


def long_commit_loses_coordinator(scene: Scene) -> None:
    _long_commit(scene, r.Prepare)
    assert scene.other.machines[2].chunks.counts
    scene.crash(scene.node, power_loss=False, down_seconds=0.1)
    scene.pass_time(8)
    scene.expect_nothing_left()


def _stranger(scene: Scene, *, is_long: bool = False) -> KeyValueTransaction:
    """Return a transaction that writes to group 2, and of which nobody who moves knows."""
    transaction = scene.do(key_value.begin(scene.node.router.coordinator, Level.READ_COMMITTED))
    transaction.put((2, NEW), b"s", place_of(NEW))
    transaction.is_long = is_long
    return transaction


def _end_move(scene: Scene, commit: Task) -> None:
    scene.pass_time(0.2)
    scene.held.clear()
    scene.await_move(X, 3)
    scene.expect(NEW, b"s" if scene.end_of(commit) == "ok" else None)


def write_amid_move(until: type, scene: Scene, *, is_long: bool = False) -> None:
    scene.hold(until, lambda: scene.want(X, 3))
    commit = Task(_stranger(scene, is_long=is_long).commit())
    _end_move(scene, commit)
    assert (commit.outcome == "ok") == (until is r.FenceVshards)


def write_prepared_before_fence(scene: Scene) -> None:
    scene.hold(r.FenceVshards, lambda: scene.want(X, 3))
    transaction = _stranger(scene)
    transaction.put((1, Y), b"s", place_of(Y))
    commit = scene.hold(r.Decide, lambda: Task(transaction.commit()))
    scene.held.remove(r.FenceVshards)
    _end_move(scene, commit)
    assert commit.outcome == "ok"


def write_at_restarted_leader(scene: Scene) -> None:
    scene.hold(r.Finish, lambda: scene.want(X, 3))
    scene.pass_time(0.2)
    scene.third.replicator.commit()
    scene.crash(scene.third, power_loss=False, down_seconds=0.01)
    scene.pass_time(2)
    scene.lead(2, scene.third)
    assert scene.third.machines[2].records.intents, "the move has not ended there"
    _end_move(scene, Task(_stranger(scene).commit()))


def write_after_move(scene: Scene, *, is_long: bool = False) -> None:
    scene.move(X, 3)
    _end_move(scene, Task(_stranger(scene, is_long=is_long).commit()))


def move_is_given_up(scene: Scene, *, is_lost: bool) -> None:
    scene.hold(r.Prepare, lambda: scene.want(X, 3))
    assert scene.other.machines[2].records.vshard_fences.standing
    scene.want(X, 2)
    scene.pass_time(0.1)
    if is_lost:
        scene.crash(scene.node, power_loss=False, down_seconds=0.1)
    scene.held.clear()
    scene.pass_time(8 if is_lost else 0.5)
    scene.expect_nothing_left()
    scene.do(scene.appending(b"a", X).commit())
    assert scene.newest_leader(2).machines[2].newest(X) == b"a"


SCHEDULES = {
    "late unlock": late_unlock,
    "write before the fence": partial(write_amid_move, r.FenceVshards),
    "long write before the fence": partial(write_amid_move, r.FenceVshards, is_long=True),
    "write behind the fence": partial(write_amid_move, r.Prepare),
    "write prepared before the fence": write_prepared_before_fence,
    "write at a restarted leader": write_at_restarted_leader,
    "write after the move": write_after_move,
    "long write after the move": partial(write_after_move, is_long=True),
    "move loses its coordinator": partial(move_is_given_up, is_lost=True),
    "long commit changes its leader": long_commit_changes_leader,
    "long commit loses its coordinator": long_commit_loses_coordinator,
    "one log is not replicated": one_log_is_not_replicated,
}


@pytest.mark.sample(4)
@pytest.mark.parametrize("name", SCHEDULES)
def test_nothing_is_lost_or_left_behind(name: str) -> None:
    SCHEDULES[name](Scene())


def test_cancelled_move_leaves_no_vshard_fence_and_no_write_tracking() -> None:
    scene = Scene()
    move_is_given_up(scene, is_lost=False)
    scene.pass_time(1.1 * COPY_SECONDS)
    assert not any(n.machines[g].notes for n in scene.nodes.values() for g in (1, 2, 3))


def test_slow_cutover_keeps_its_vshard_fence() -> None:
    scene = Scene()
    scene.hold(r.Prepare, lambda: scene.want(X, 3))
    scene.pass_time(SILENCE_SECONDS + 2)
    assert scene.other.machines[2].records.vshard_fences.closed == {place_of(X)}


def test_vshards_move_back() -> None:
    scene = Scene()
    for group_id in (1, 2, 3, 2):
        scene.move(X, group_id)
        scene.do(scene.appending(b"%d" % group_id, X).commit())
    scene.expect(X, b"1232")


def test_a_snapshot_carries_the_fences() -> None:
    scene = Scene()
    scene.third.crash(power_loss=False)
    scene.move(X, 3)
    scene.move(Y, 2)
    for _ in range(100):
        scene.do(scene.appending(bytes(100), Y).commit())
    scene.pass_time(3)
    installed: list[int] = []
    scene.on_installed = lambda node, group_id, index: (
        installed.append(group_id),
        Scene.on_installed(scene, node, group_id, index),
    )
    scene.third.start()
    wait_for(scene, lambda: 2 in installed)
    assert scene.third.machines[2].records.vshard_fences.closed == {place_of(X)}


def test_write_tracking_begun_late_by_a_new_leader_is_not_trusted() -> None:
    scene = Scene()
    scene.hold(r.FenceVshards, lambda: scene.want(X, 3))
    twin = r.NoteWrites(scene.other.machines[2].notes.copy_id, (place_of(X),))
    scene.do(_stranger(scene).commit())
    scene.lead(2, scene.third)
    scene.do(scene.node.groups.ask(2, twin))
    scene.held.clear()
    scene.await_move(X, 3)
    scene.expect(NEW, b"s")


@pytest.mark.parametrize("version", [OLD_VERSION, Scene.cluster_version])
def test_the_systems_own_rows_stay_when_their_vshard_moves(version: int) -> None:
    scene = Scene(version)
    key = index_prefix(SEQUENCE_STORAGE_ID, 1) + Y[6:]
    scene.hold(r.Extract, lambda: scene.want(Y, 3))
    scene.do(scene.appending(b"a", key).commit())
    scene.held.clear()
    scene.await_move(Y, 3)
    scene.do(scene.appending(b"b", key).commit())
    scene.expect(key, b"ab")


def test_a_late_unlock_leaves_declared_locks_alone() -> None:
    scene = Scene()
    leader, name = scene.node.groups.leaseholders[1], scene.begin().id
    leader_term = scene.node.manager.leader_term
    held = leader.local.adopt(
        name, leader.local.term_for(leader_term), leader_term, [(Y, ROW_UPDATE)]
    )
    assert scene.do(leader.answer(r.Unlock(name, held, (Y,), (), 1))) == r.Done()
    assert not leader.local.is_free(Y, ROW_UPDATE)


def test_nothing_is_prepared_whose_chunks_were_dropped() -> None:
    """As by a node that takes over again in the same term, while its own commit goes on."""
    scene = Scene()
    commit = _long_commit(scene, r.Prepare)
    (name,) = scene.node.machines[1].chunks.counts
    dropped = FinishPrepared(name, 0)
    scene.node.replicator.propose(1, encode_log_command(dropped), dropped)
    scene.held.clear()
    assert scene.end_of(commit) == "40001"
    assert scene.read(X, Y) == [None, None]

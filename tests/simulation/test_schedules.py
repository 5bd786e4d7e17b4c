"""Schedules of moves and long commits that seeds rarely reach; ``canaries`` has many more."""

import pytest

from nodedb.kv.keys import SEQUENCE_STORAGE_ID, index_prefix
from nodedb.kv.leader.copies import COPY_SECONDS
from nodedb.kv.leader.moves import CUTOVER_SECONDS
from nodedb.kv.log_commands import FinishPrepared, encode_log_command
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from tests.simulation.canaries.hashed_scene import NEW, HashedScene
from tests.simulation.canaries.table import SEED
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, Y


@pytest.fixture
def scene():
    return HashedScene(SEED)


def test_cancelled_move_leaves_no_vshard_fence_and_no_write_tracking(scene):
    cutover = scene.move_until(r.Prepare)
    assert scene.near.machines[2].records.vshard_fences.standing
    scene.want(X, 2)
    scene.pass_time(0.1)
    cutover.release()
    scene.pass_time(0.5)
    assert not scene._is_undecided()
    scene.append(b"a", X)
    assert scene.leader_of(2).group.newest(X) == b"a"
    scene.pass_time(1.1 * COPY_SECONDS)
    assert not any(n.machines[g].notes for n in scene.nodes.values() for g in (1, 2, 3))


def test_slow_cutover_keeps_its_vshard_fence_until_it_is_abandoned(scene):
    cutover, fences = scene.move_until(r.Prepare), scene.near.machines[2].records.vshard_fences
    scene.pass_time(CUTOVER_SECONDS - 0.5)
    assert fences.closed == {place_of(X)}
    scene.pass_time(1)
    assert not fences.closed
    scene.append(b"a", X)
    cutover.release()
    scene.await_move(X, 3)
    scene.expect(X, b"a")


def test_vshards_move_back(scene):
    for group_id in (1, 2, 3, 2):
        scene.move(X, group_id)
        scene.append(b"%d" % group_id, X)
    scene.expect(X, b"1232")


def test_a_snapshot_carries_the_fences(scene):
    behind, installed = scene.far, []
    scene.lead(3, scene.near)
    behind.crash(power_loss=False)
    scene.move(X, 3)
    scene.move(Y, 2)
    for _ in range(100):
        scene.append(bytes(100), Y)
    scene.pass_time(3)
    scene.on_installed = lambda node, group_id, index: (
        installed.append(group_id),
        HashedScene.on_installed(scene, node, group_id, index),
    )
    behind.start()
    scene.until(lambda: 2 in installed)
    assert behind.machines[2].records.vshard_fences.closed == {place_of(X)}


def test_the_systems_own_rows_stay_when_their_vshard_moves(scene):
    key = index_prefix(SEQUENCE_STORAGE_ID, 1) + Y[6:]
    copy = scene.move_until(m.ReadCopy, key=Y)
    scene.append(b"a", key)
    copy.release()
    scene.await_move(Y, 3)
    scene.append(b"b", key)
    scene.expect(key, b"ab")


def test_the_next_mover_ends_a_move_whose_mover_is_deposed_amid_its_copy(scene):
    scene.append(b"a", X)
    deposed, copy = scene.leader, scene.move_until(m.ReadCopy)
    moved_before = deposed.router.relocation.moved_count
    for group_id in (0, 1):
        deposed.replicator.transfer_leadership(group_id, scene.near.node_id)
    scene.until(lambda: scene.near.leadership.may_serve)
    copy.release()
    scene.await_move(X, 3)
    scene.expect(X, b"a")
    assert deposed.router.relocation.moved_count == moved_before


def test_nothing_is_prepared_whose_chunks_were_dropped(scene):
    prepare = scene.hold(r.Prepare)
    commit = scene.start_commit(scene.appending(b"a", X, NEW, Y), is_long=True)
    scene.until(lambda: prepare.held)
    (name,) = scene.near.machines[2].chunks.counts
    dropped = FinishPrepared(name, 0)
    scene.near.replicator.propose(2, encode_log_command(dropped), dropped)
    prepare.release()
    assert scene.outcome(commit) == "40001"
    assert scene.read(X, Y) == [None, None]

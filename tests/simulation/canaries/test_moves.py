"""Canaries of moves. ``X`` is a hashed key, whose vshard goes from group 2 to group 3."""

from functools import partial

import pytest

from nodedb.kv.keys import prefix_range
from nodedb.kv.leader.copies import Copies
from nodedb.kv.leader.moves import VshardMoves
from nodedb.kv.leader.validation import Validator
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.kv.vshards.hidden_vshards import HiddenVshards
from nodedb.kv.vshards.vshard_fences import CopyNotes, VshardFences
from nodedb.txn.groups.routing import Routing
from tests.simulation.canaries.cluster_scene import LEFT, LOST, MISSED, A, read
from tests.simulation.canaries.hashed_scene import HashedScene
from tests.simulation.canaries.table import Canary, each_of, nothing, require
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, Y


def a_row_is_written_after_its_copy(scene, key=X, *, is_long=False):
    scene.append(b"a", key)
    fence = scene.move_until(m.FenceCut, key=key)
    scene.result(scene.start_commit(scene.appending(b"b", key), is_long=is_long))
    fence.release()
    scene.await_move(key, 3)
    scene.expect(key, b"ab")


def a_stray_write_comes_before_the_fence(scene, *, is_long=False):
    fence = scene.move_until(m.FenceCut)
    write = scene.start_stray_write(is_long=is_long)
    scene.end_move(fence, write)
    assert write.outcome == "ok"


def a_commit_is_on_its_way_when_a_copy_begins(scene):
    transaction, request = scene.appending(b"a", X, at=scene.far), scene.hold(r.Commit, 2)
    commit = scene.start_until(request, transaction.commit())
    fence = scene.move_until(m.FenceCut)
    fence.release()
    scene.pass_time(0.2)
    request.release()
    scene.result(commit)
    scene.await_move(X, 3)
    scene.expect(X, b"a")


def a_new_leader_is_told_late_to_take_notes(scene):
    """A duplicate of the mover's first request arrives after a write that nobody has noted."""
    fence = scene.move_until(m.FenceCut)
    duplicate = r.NoteWrites(scene.near.machines[2].notes.copy_id, (place_of(X),))
    write = scene.start_stray_write()
    scene.result(write)
    scene.lead(2, scene.far)
    scene.do(scene.leader.groups.calls.ask(2, duplicate))
    scene.end_move(fence, write)


def a_stray_write_meets_the_fence(scene):
    cutover = scene.move_until(r.Prepare)
    write = scene.start_stray_write()
    scene.end_move(cutover, write)
    assert write.outcome != "ok"


def a_stray_write_is_prepared_before_the_fence(scene):
    fence, decision = scene.move_until(m.FenceCut), scene.hold(r.Commit, 3)
    write = scene.start_stray_write(decided_in=3)
    scene.until(lambda: decision.held)
    fence.release()
    scene.end_move(decision, write)
    assert write.outcome == "ok"


def a_stray_write_meets_a_restarted_leader(scene):
    """The cutover is decided, and the old group has yet to hear of that."""
    telling, asking = scene.move_until(r.Finish, 2), scene.hold(r.Status)
    scene.pass_time(0.2)
    scene.far.replicator.commit()
    scene.crash(scene.far, power_loss=False, down_seconds=0.01)
    scene.pass_time(2)
    scene.lead(2, scene.far)
    assert scene.far.machines[2].records.intents, "the move has not ended there"
    write = scene.start_stray_write()
    scene.pass_time(0.2)
    asking.release()
    scene.end_move(telling, write)


def a_stray_write_follows_the_move(scene, *, is_long=False):
    scene.move(X, 3)
    scene.end_move(None, scene.start_stray_write(is_long=is_long))


def the_mover_dies_behind_its_fence(scene):
    cutover = scene.move_until(r.Prepare)
    assert scene.near.machines[2].records.vshard_fences.standing
    cutover.close()
    scene.want(X, 2)
    scene.until(lambda: scene.cluster.wanted.get(place_of(X)) != 3)
    scene.crash(scene.leader, power_loss=False, down_seconds=0.1)
    scene.expect_nothing_left()
    scene.append(b"a", X, at=scene.near)
    assert scene.leader_of(2).group.newest(X) == b"a"


def a_snapshot_is_older_than_the_move(scene):
    scene.append(b"a", X)
    reader = scene.snapshot()
    scene.move(X, 3)
    require(scene.do(read(reader, X)) == [b"a"], MISSED)


def a_table_is_scanned_amid_a_copy_and_after_it(scene):
    def expect_one_row():
        scan = scene.snapshot()._store.scan_keys([prefix_range(X[:6])], reverse=False, limit=10)
        found = []
        while batch := scene.do(scan.next_batch()):
            found += batch
        require(found == [(X, b"a")], f"a scan finds {len(found)} rows instead of one")

    scene.move(Y, 3)
    scene.append(b"a", X)
    fence = scene.move_until(m.FenceCut)
    expect_one_row()
    fence.release()
    scene.await_move(X, 3)
    expect_one_row()


# Mistakes


def _never_gone(fences, name, _cutover, end=VshardFences.end):
    gone = fences.gone.copy()
    end(fences, name, _cutover)
    fences.gone &= gone
    fences._save()


async def _stage_unnoted(moves, request):
    return await moves._commits.stage(request)


def _notes_of_any_term(copies, copy_id, term, notes_of=Copies.notes_of):
    notes = copies._group.notes
    return notes_of(copies, copy_id, term if notes is None else notes.term)


def _where_it_is_now(routing, vshard, _timestamp=0, group_at=Routing.group_at):
    return group_at(routing, vshard)


NO_NOTES = CopyNotes, "add", nothing
CANARIES = {
    "76 writes during a copy are not noted": Canary(
        a_row_is_written_after_its_copy, LOST, NO_NOTES
    ),
    "76 writes during a home's copy are not noted": Canary(
        partial(a_row_is_written_after_its_copy, key=A), LOST, NO_NOTES
    ),
    "76 chunks during a copy are not noted": Canary(
        partial(a_row_is_written_after_its_copy, is_long=True), LOST, NO_NOTES
    ),
    "76 stray writes during a copy are not noted": Canary(
        a_stray_write_comes_before_the_fence, LOST, NO_NOTES
    ),
    "76 stray chunks during a copy are not noted": Canary(
        partial(a_stray_write_comes_before_the_fence, is_long=True), LOST, NO_NOTES
    ),
    "76 a commit from before the copy is not noted": Canary(
        a_commit_is_on_its_way_when_a_copy_begins, LOST, NO_NOTES
    ),
    "76 notes that began late are trusted": Canary(
        a_new_leader_is_told_late_to_take_notes, LOST, (Copies, "notes_of", _notes_of_any_term)
    ),
    "76 no fence": Canary(
        a_stray_write_meets_the_fence, LOST, (Validator, "_check_fences", nothing)
    ),
    "76 writers are not awaited": Canary(
        a_stray_write_is_prepared_before_the_fence, LOST, (VshardMoves, "_may_write", nothing)
    ),
    "76 the fence is in memory": Canary(
        a_stray_write_meets_a_restarted_leader, LOST, (VshardFences, "load", nothing)
    ),
    "76 open after the cutover": Canary(
        a_stray_write_follows_the_move, LOST, (VshardFences, "end", _never_gone)
    ),
    "76 chunks pass the fence": Canary(
        partial(a_stray_write_follows_the_move, is_long=True),
        LOST,
        (VshardMoves, "_stage", _stage_unnoted),
    ),
    "76 the fence outlives its mover": Canary(
        the_mover_dies_behind_its_fence, LEFT, (VshardMoves, "drop_leftovers", nothing)
    ),
    "76 reads below the cutover ask the new group": Canary(
        a_snapshot_is_older_than_the_move, MISSED, (Routing, "group_at", _where_it_is_now)
    ),
    "76 copied and stray rows show": Canary(
        a_table_is_scanned_amid_a_copy_and_after_it,
        "finds 2 rows",
        (HiddenVshards, "at", lambda *_: set()),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(HashedScene)

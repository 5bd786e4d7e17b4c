"""Canaries of row locks and of the search for deadlocks."""

import pytest
from msgspec.structs import replace

from nodedb.kv.leader.holders import Holders
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import TakeLocks
from nodedb.runtime.waiter import Waiter
from nodedb.txn.locking.deadlocks import Deadlocks
from nodedb.txn.participants import Participants
from tests.lib.small_cluster import Task
from tests.simulation.canaries.cluster_scene import A, B, ClusterScene
from tests.simulation.canaries.table import Canary, each_of, nothing, require

PHANTOM = "a deadlock that never stood"


def _start_waiting(scene, transaction, key, group_id) -> Task:
    locks = scene.leader_of(group_id).state.locks
    before = len(list(locks.waiting()))
    task = Task(transaction.lock([(0, key)]))
    scene.until(lambda: len(list(locks.waiting())) > before)
    return task


def an_unlock_is_overtaken_by_the_next_lock(scene):
    transaction, unlock = scene.begin(), scene.hold(r.Unlock)
    scene.do(transaction.lock_and_give_back((0, A)))
    scene.until(lambda: unlock.held)
    scene.do(transaction.lock([(0, A)]))
    unlock.release()
    rival = Task(scene.begin().lock([(0, A)]))
    scene.pass_time(0.2)
    require(not rival.done, "two hold one row")


def the_first_in_line_asks_again(scene):
    holder = scene.appending(b"a", A)
    first = _start_waiting(scene, scene.begin(), A, 2)
    scene.pass_time(0.2)
    second = _start_waiting(scene, scene.begin(scene.far), A, 2)
    again = scene.hold(TakeLocks, sender=scene.leader)
    scene.until(lambda: again.held)
    again.release()
    scene.do(holder.commit())
    scene.until(lambda: first.done or second.done)
    require(first.outcome == "ok", "has lost its place")


def two_wait_for_each_other(scene):
    first, second = scene.appending(b"a", A), scene.appending(b"b", B, at=scene.far)
    waits = _start_waiting(scene, first, B, 3), _start_waiting(scene, second, A, 2)
    scene.until(lambda: any(wait.done for wait in waits), "a deadlock stands for ever")
    assert sorted(wait.outcome for wait in waits) == ["40P01", "waits"]


def _require_no_victim(scene):
    scene.pass_time(1.5)
    require(not scene.leader.manager.lock_waits.cluster._victim_count, PHANTOM)


def a_lock_is_on_its_way_back(scene):
    first, second = scene.begin(), scene.appending(b"b", B, at=scene.far)
    scene.hold(r.Unlock)
    scene.do(first.lock_and_give_back((0, A)))
    _start_waiting(scene, second, A, 2)
    _start_waiting(scene, first, B, 3)
    _require_no_victim(scene)


def reports_are_of_different_moments(scene):
    """``near`` reports that the second waits for the first, and ``far`` later the reverse."""
    first, second = scene.begin(scene.far), scene.appending(b"b", B, at=scene.near)
    mark = first._transaction.mark()
    scene.do(first.lock([(0, A)]))
    searcher, late = scene.leader.manager.lock_waits.cluster, []
    call = searcher._peers.call

    async def call_far_late(node_id, payload):
        if node_id == scene.far.node_id and not late:
            late.append(Waiter())
            await late[0]
        return await call(node_id, payload)

    searcher._peers.call = call_far_late
    waiting = _start_waiting(scene, second, A, 2)
    scene.until(lambda: late)
    scene.pass_time(0.05)
    scene.far.manager.rollback_to(first._transaction, mark, release_locks=True)
    scene.result(waiting)
    _start_waiting(scene, first, B, 3)
    scene.until(lambda: not first.participants.unlocking_count)
    late[0].set_result(None)
    _require_no_victim(scene)


# Mistakes


def _unlock_whatever(holders, request, unlock=Holders.unlock):
    unlock(holders, replace(request, last_number=holders.get(request.transaction_id).number))


async def _queue_anew(holders, holder, seconds, turn_of=Holders.turn_of):
    await turn_of(holders, holder, seconds)
    request = holder.waiting
    if request is not None and len(request.lock.queue) > 1:
        holders.leave_line(holder)
        holders.join_line(holder, request.lock.resource, request.mode)


async def _unconfirmed(_deadlocks, first):
    return first, set(first.waits())


async def _unlock_uncounted(participants, group_id, request):
    await participants.coordinator.tell(group_id, request)


CANARIES = {
    "75 a late unlock frees what was locked since": Canary(
        an_unlock_is_overtaken_by_the_next_lock,
        "two hold one row",
        (Holders, "unlock", _unlock_whatever),
    ),
    "79 who asks again goes to the end": Canary(
        the_first_in_line_asks_again, "has lost its place", (Holders, "turn_of", _queue_anew)
    ),
    "79 nobody searches": Canary(
        two_wait_for_each_other, "stands for ever", (Deadlocks, "note_wait", nothing)
    ),
    "79 locks on their way back count": Canary(
        a_lock_is_on_its_way_back, PHANTOM, (Participants, "_unlock", _unlock_uncounted)
    ),
    "79 a cycle is not confirmed": Canary(
        reports_are_of_different_moments, PHANTOM, (Deadlocks, "_confirmed", _unconfirmed)
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(ClusterScene)

"""Epochs and their leases: schedules with canaries. ``test_moves.py`` runs seeds with faults."""

from __future__ import annotations

import pytest

from nodedb.kv.requests import request as r
from nodedb.txn.liveness import leases
from nodedb.txn.participants import Level
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
)
from tests.simulation.distributed_member import KEPT_SECONDS
from tests.simulation.scene import X, Y, append, wait_for

pytestmark = pytest.mark.quick

HELD_UP_SECONDS_MAX = 5.0


def test_an_idle_cluster_sleeps_and_keeps_its_epochs() -> None:
    world = Calm()
    living = world.leader.liveness.live_epochs()
    world.pass_time(40)
    assert not any(world.nodes[n].replicator.raft.has_awake for n in world.initial_voters)
    assert not world.other.liveness.has_lease
    world.third.liveness.suspect(world.other.liveness.epoch)
    world.pass_time(10)
    world.write(world.other, X)
    assert world.leader.liveness.live_epochs() == living


def test_paused_process_without_waiters_is_fenced_only_after_a_long_pause() -> None:
    world = Calm()
    world.other.freeze(15)
    world.pass_time(20)
    assert not world.ended_at
    epoch = world.other.liveness.epoch
    world.other.freeze(40)
    world.pass_time(42)
    assert list(world.ended_at) == [epoch]
    world.write(world.other, X)


@pytest.mark.sample(2)
@pytest.mark.parametrize("seed", range(1, 5))
@pytest.mark.parametrize("idle_seconds", [0, 15])
@pytest.mark.parametrize("silent", ["other", "leader"])
def test_silent_process_is_fenced_soon_when_others_wait_for_it(
    silent: str, idle_seconds: int, seed: int
) -> None:
    world = Calm(seed)
    node = getattr(world, silent)
    world.write(node, X)
    world.pass_time(idle_seconds)
    node.freeze(20)
    began = world.time.now
    world.do(world.third.liveness.all_applied(0))
    assert world.time.now - began < HELD_UP_SECONDS_MAX
    assert list(world.ended_at) == [node.liveness.epoch]


def test_requests_to_a_silent_leader_fail_within_a_bound() -> None:
    world = Calm()
    leaders, calls = world.other.router.coordinator, world.other.groups.calls
    calls._leader_of = calls.requests._leader_of = lambda _: world.third.node_id
    world.third.freeze(8)
    began = world.time.now
    for _ in range(3):
        assert world.end_of(leaders.tell(1, r.AskApplied())).outcome == "57P03"
    assert 3 < world.time.now - began < HELD_UP_SECONDS_MAX
    world.pass_time(4.5)
    assert not leaders.is_silent(1)


def test_paused_leader_does_not_count_its_own_pause_as_silence_of_others() -> None:
    table = leases.EpochLeases(0.0)
    table.probed(leases.Silence(7, is_awaited=True), 0.0)
    assert table.overdue(60.0) == []
    assert table.grant(7, 60.0)


def test_an_epoch_that_is_given_up_is_followed_by_another() -> None:
    world = Calm()
    transaction = world.begin(world.other)
    world.do(append(transaction, X, b"lost"))
    world.other.liveness.give_up()
    world.write(world.other, X)
    assert world.end_of(transaction.commit()).outcome == "40001"


def a_lease_outlives_its_leader(world: Calm) -> None:
    """The next leader is asked at once to end an epoch whose lease it has not granted."""
    epoch = world.other.liveness.epoch
    world.begin(world.other)
    world.pass_time(0.05)
    world.isolate(world.other)
    for group_id in (0, 1):
        world.leader.replicator.transfer_leadership(group_id, world.third.node_id)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(leases, "SILENCE_SECONDS", 1.2)
        world.do(world.third.liveness.all_applied(0))
    assert epoch in world.ended_at


def a_commit_comes_after_its_epoch(world: Calm) -> None:
    """It has no lock that would be missed, and is sent again in the process's next epoch."""
    transaction = world.begin(world.other)
    transaction.put((0, X), b"late", 0)
    world.isolate(world.other)
    task = Task(transaction.commit())
    world.do(world.third.liveness.all_applied(0))
    world.network.heal()
    wait_for(world, lambda: task.done)
    assert task.outcome in ("40001", "40003")


def a_commit_comes_after_its_sender_has_given_up(world: Calm) -> None:
    """The first try stays on its way, the others are lost."""
    tries = []
    transaction, leaders = world.begin(world.other), world.other.router.coordinator
    transaction.put((0, X), b"late", 0)

    async def lose(_group_id: int, request: r.Request, _payer: object = None) -> r.Answer:
        tries.append(request)
        raise r.Unanswered

    leaders.ask, leaders.send = lose, leaders._send_by_asking
    assert world.end_of(transaction.commit()).outcome == "40003"
    world.do(world.third.router.coordinator.until_served(1, tries[0], 5))
    if world.outcomes.get(transaction.id):
        raise Violation("it commits when its tables are no longer locked")


def an_old_snapshot_is_read_under_a_new_leader(world: Calm) -> None:
    world.write(world.third, Y)
    reader = world.begin(world.other, Level.REPEATABLE_READ)
    world.write(world.third, Y)
    world.leader.replicator.transfer_leadership(1, world.third.node_id)
    world.pass_time(2 * KEPT_SECONDS)
    if world.end_of(reader.read([(0, Y)])).outcome != "ok":
        raise Violation("what it reads was collected")
    world.do(reader.rollback())
    wait_for(world, lambda: world.other.manager.group.watermark > reader.snapshot)


CANARIES = {
    "73 an epoch ends under its lease": Canary(
        a_lease_outlives_its_leader,
        "has a lease in a life that has ended",
        (leases.EpochLeases, "_is_lease_over", lambda *_: True),
    ),
    "73 a commit of an ended epoch": Canary(
        a_commit_comes_after_its_epoch,
        "commits after the end of its life",
        ("nodedb.txn.liveness.process.Liveness.has_ended", lambda *_: False),
    ),
    "80 only local snapshots are kept": Canary(
        an_old_snapshot_is_read_under_a_new_leader,
        "was collected",
        ("nodedb.txn.snapshots.mvcc_gc.Horizon.is_shared", False),
    ),
    "85 a commit may come at any time": Canary(
        a_commit_comes_after_its_sender_has_given_up,
        "no longer locked",
        (r, "COMMIT_SPAN", 1 << 60),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(Calm)

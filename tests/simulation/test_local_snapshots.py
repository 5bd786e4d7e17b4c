"""Snapshots and reads at a home's leader (PROTOCOL rules 98, 99): seeds, and scenes with canaries."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any
from unittest.mock import patch

import pytest

from cluster.metadata.command import WantVshards
from cluster.metadata.state import ClusterState
from nodedb.kv.keys import prefix_range
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import ScanRanges
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.participants import Level
from nodedb.txn.rows.cursors.home_reads import HomeRows
from nodedb.txn.snapshots.local_snapshots import LocalSnapshots
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
from tests.lib.small_cluster import Task
from tests.simulation.brief_homes import BriefHomesWorld
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    refuting,
)
from tests.simulation.keyed_workloads import HOME_LISTS, place_of
from tests.simulation.led_homes import CREATE_HOMES, HomeMember, HomeWorld, LeaderRead, table_of
from tests.simulation.scene import append, wait_for
from tests.simulation.workloads import Lists

if TYPE_CHECKING:
    from collections.abc import Callable

A, B = (prefix + bytes(4) for prefix in HOME_LISTS)


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2, 3, 4])
def test_no_checker_fires(seed: int) -> None:
    world = HomeWorld(seed)
    world.run()
    assert world.paths["local snapshot of the past"]


class LateTimestampsWorld(BriefHomesWorld):
    """Many clients read and write lists while the oracle's answers come late.

    So a local snapshot often meets a pending write whose timestamp is on its way.
    """

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.clients.kinds, self.clients.count = [Lists, LeaderRead], 20

    def run(self) -> Any:
        on_answer = BatchedTimestamps._on_answer

        def late(batches: BatchedTimestamps, *answer: Any) -> None:
            seconds = self.random.uniform(0, 0.05)
            batches._timers.later(seconds, partial(on_answer, batches, *answer))

        with patch.object(BatchedTimestamps, "_on_answer", late):
            return super().run()


def test_no_checker_fires_while_timestamps_are_late() -> None:
    LateTimestampsWorld(1).run()


class HomeScene(Calm):
    """``A`` is at home in group 2, which ``near`` leads; ``B`` in group 3, which ``far`` leads.

    The oracle is at ``leader``, the third process.
    """

    member_type = HomeMember

    def __init__(self, seed: int = 1) -> None:
        super().__init__(seed)
        assert self._order(CREATE_HOMES)
        self.pass_time(6)
        self.near, self.far = self.newest_leader(2), self.newest_leader(3)
        assert len({self.near, self.far, self.leader}) == 3
        self.write(self.near, A)
        self.write(self.far, B)
        self._held: list[Callable[[], None]] = []

    def hold(self, owner: Any, name: str, applies: Callable[..., bool] = lambda *_: True) -> None:
        """Put off the next call of a method that ``applies``, until ``release``."""
        method = getattr(owner, name)

        def holding(*arguments: Any) -> None:
            if applies(*arguments):
                setattr(owner, name, method)
                self._held.append(partial(method, *arguments))
            else:
                method(*arguments)

        setattr(owner, name, holding)

    def commit_until_held(self, transaction: Any) -> Task:
        task = Task(transaction.commit())
        wait_for(self, lambda: bool(self._held))
        return task

    def release(self, *tasks: Task) -> None:
        """Let the tasks get as far as they can, and then to their end."""
        self.pass_time(0.02)
        self._held.pop()()
        wait_for(self, lambda: all(task.done for task in tasks))

    def appending(self, node: Any, *keys: bytes) -> Any:
        transaction = self.begin(node)
        for key in keys:
            self.do(append(transaction, key, b"y"))
        return transaction

    def lead_elsewhere(self) -> None:
        self.near.replicator.transfer_leadership(2, self.far.node_id)
        wait_for(self, lambda: self.newest_leader(2) is self.far)


def test_a_read_at_the_leader_sends_nothing() -> None:
    world = HomeScene()
    reader = world.begin(world.near)
    world.write(world.far, A)
    given, before = world.newest_given, world.near.router.snapshots.count
    task = Task(reader.read([(0, A)]))
    assert (task.done, task.value) == (True, [b"xx"])
    world.pass_time(0.2)
    assert (world.newest_given, world.near.router.snapshots.count) == (given, before + 1)


def test_only_writers_of_its_tables_delay_a_snapshot() -> None:
    world = HomeScene()
    snapshots, reader = world.near.router.snapshots, world.begin(world.near)
    interrupts = reader._transaction.interrupts
    writer = world.appending(world.near, A)
    world.hold(world.near.router.batches, "_hand_out")
    world.commit_until_held(writer)
    other = table_of(A)._replace(storage_id=999)
    assert Task(snapshots.take([other], interrupts)).value
    waiting = Task(snapshots.take([other, table_of(A)], interrupts))
    assert not waiting.done
    world.release(waiting)
    assert waiting.value


def test_other_homes_hashed_tables_and_old_news_take_the_oracle() -> None:
    world = HomeScene()
    snapshots, interrupts = (
        world.near.router.snapshots,
        world.begin(world.near)._transaction.interrupts,
    )
    assert world.do(snapshots.take([table_of(A)], interrupts))
    assert not world.do(snapshots.take([table_of(A), table_of(B)], interrupts))
    assert not world.do(snapshots.take([table_of(A)._replace(home=0)], interrupts))
    world.near.router.coordinator.fresh_at -= 6
    assert not world.do(snapshots.take([table_of(A)], interrupts))


def no_cycle_through_a_timestamp_on_its_way(world: HomeScene) -> bool:
    """Q sees T1 and not T2. R begins after T2 was acknowledged, so it has to see T1."""
    t1, t2, reader = (
        world.appending(world.near, A),
        world.appending(world.far, B),
        world.begin(world.near),
    )
    world.hold(world.near.router.batches, "_hand_out")
    committing = world.commit_until_held(t1)
    q = world.begin(world.leader, Level.REPEATABLE_READ)
    world.do(t2.commit())
    reading = Task(reader.read([(0, A)]))
    world.release(committing, reading)
    assert world.do(q.read([(0, A)])) + world.do(q.read([(0, B)])) == [b"xy", b"x"]
    return reading.value == [b"xy"]


def an_acknowledged_commit_is_seen_while_it_is_only_prepared(world: HomeScene) -> bool:
    writer, reader = world.appending(world.far, A, B), world.begin(world.near)
    world.hold(
        world.far.router.coordinator, "send", lambda _, asked, *__: isinstance(asked, r.Finish)
    )
    committing = world.commit_until_held(writer)
    wait_for(world, lambda: committing.done)
    reading = Task(reader.read([(0, A)]))
    world.release(reading)
    return reading.value == [b"xy"]


def a_read_waits_for_a_commit_below_its_snapshot(world: HomeScene) -> bool:
    writer = world.appending(world.near, A)
    world.hold(world.near.router.batches, "_hand_out")
    world.commit_until_held(writer)
    reader = world.begin(world.near, Level.REPEATABLE_READ)
    reading = Task(reader.scan(0, *prefix_range(A[:6]), 10))
    world.release(reading)
    return reading.value == [(A, b"xy")]


def a_deposed_leader_takes_no_snapshot(world: HomeScene) -> bool:
    interrupts = world.begin(world.near)._transaction.interrupts
    world.isolate(world.near)
    wait_for(world, lambda: world.newest_leader(2) not in (None, world.near))
    world.write(world.far, A)
    world.near.router.coordinator.fresh_at = world.near.now()
    timestamp = world.do(world.near.router.snapshots.take([table_of(A)], interrupts))
    return not 0 < timestamp < world.newest_leader(2).machines[2].newest_version(A)[0]


def nor_does_one_whose_home_has_left_unnoticed(world: HomeScene) -> bool:
    reader, routing = world.begin(world.near), world.near.router.routing
    routing._metadata = SimpleNamespace(cluster=ClusterState.decode(world.cluster.encode()))
    assert world._order(WantVshards(3, (place_of(A),)))
    wait_for(world, lambda: world.cluster.group_of_vshard(place_of(A)) == 3)
    world.pass_time(0.3)
    world.write(world.far, A)
    timestamp = world.do(
        world.near.router.snapshots.take([table_of(A)], reader._transaction.interrupts)
    )
    return not 0 < timestamp < world.far.machines[3].newest_version(A)[0]


def a_scan_goes_on_by_requests_when_the_lead_is_lost(world: HomeScene) -> bool:
    keys = [A + bytes((number,)) for number in range(3)]
    world.do(world.appending(world.near, keys[0], keys[1]).commit())
    reader = world.begin(world.near, Level.REPEATABLE_READ)
    scan = reader._store.scan_keys([(keys[0], keys[2] + b"\0")], limit=1)
    found = world.do(scan.next_batch())
    assert len(found) == 1
    world.lead_elsewhere()
    asked, send = [], world.near.router.coordinator.ask
    world.near.router.coordinator.ask = lambda *given: asked.append(given[1]) or send(*given)
    while batch := world.do(scan.next_batch()):
        found += batch
    assert [key for key, _ in found] == keys[:2]
    return any(isinstance(request, ScanRanges) for request in asked)


def _whoever_is_here(local: LocalGroups, home: int) -> Any:
    return local.leaders[local._routing.group_at(home)]


NAIVE = LocalSnapshots, "_in_doubt", lambda *_: []
CANARIES = refuting(
    (no_cycle_through_a_timestamp_on_its_way, *NAIVE),
    (an_acknowledged_commit_is_seen_while_it_is_only_prepared, *NAIVE),
    (a_read_waits_for_a_commit_below_its_snapshot, HomeRows, "_writer_in", lambda *_: None),
    (a_deposed_leader_takes_no_snapshot, LocalGroups, "home_leader", _whoever_is_here),
    (nor_does_one_whose_home_has_left_unnoticed, LocalGroups, "home_leader", _whoever_is_here),
    (a_scan_goes_on_by_requests_when_the_lead_is_lost, HomeRows, "is_served", lambda _: True),
)


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(HomeScene)

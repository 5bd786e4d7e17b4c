"""Moves where every process coordinates (PROTOCOL rule 76): seeds, and schedules with canaries."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from cluster.metadata.command import WantVshards
from cluster.metadata.state import ClusterState
from nodedb.kv.leader.copies import Copies
from nodedb.kv.leader.moves import VshardMoves
from nodedb.kv.leader.reads import Reads
from nodedb.kv.leader.validation import Validator
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.participants import Level
from nodedb.txn.sharding.relocation import Relocation
from tests.lib.small_cluster import Task
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    refuting,
)
from tests.simulation.keyed_workloads import place_of
from tests.simulation.restless import RestlessWorld
from tests.simulation.scene import X, Y, append, wait_for

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2])
def test_no_checker_fires(seed: int) -> None:
    world = RestlessWorld(seed)
    world.run()
    assert {"CutoverFence", "CopiedRows", "SweptRows"} <= (+world.paths).keys()


class MoveScene(Calm):
    """``X`` has a row in group 2, which ``source`` leads; ``remote`` leads nothing that matters."""

    held: tuple[type, ...] = ()
    """Requests of these kinds stay on their way."""
    is_holding = False

    def __init__(self, seed: int = 1) -> None:
        super().__init__(seed)
        self.move(2, X, Y)
        self.write(self.leader, X)
        self.pass_time(5)
        self.source = self.newest_leader(2)
        assert self.source is not self.leader
        self.remote = self.third if self.source is self.other else self.other

    async def hold_up(self, node: Any, request: r.Request) -> None:
        while isinstance(request, self.held):
            self.is_holding = True
            await node.coordinator.pause(0.01)

    def hold_move(self, kind: type) -> None:
        """Let the move of ``X`` to group 3 get as far as its first request of a kind."""
        self.held, self.is_holding = (kind,), False
        self.want(3, X)
        wait_for(self, lambda: self.is_holding)

    def want(self, group_id: int, *keys: bytes) -> None:
        assert self._order(WantVshards(group_id, tuple(map(place_of, keys))))

    def group_of(self, key: bytes) -> int:
        return self.cluster.group_of_vshard(place_of(key))

    def move(self, group_id: int, *keys: bytes) -> None:
        self.want(group_id, *keys)
        wait_for(self, lambda: {self.group_of(key) for key in keys} == {group_id})
        self.pass_time(0.6)

    def behind_a_move(self, node: Any, work: Callable[[Any], Coroutine[Any, Any, Any]]) -> Task:
        """Run a transaction at a node that hears late that ``X`` has moved, and was appended to."""
        routing = node.router.routing
        stale = ClusterState.decode(node.metadata.cluster.encode())
        routing._metadata = SimpleNamespace(cluster=stale)
        self.move(3, X)
        self.write(self.leader, X)
        task = Task(work(self.begin(node)))
        self.pass_time(0.5)
        routing._metadata = node.metadata
        wait_for(self, lambda: task.done)
        return task


def stale_reads_are_routed_again(world: MoveScene) -> bool:
    return world.behind_a_move(world.remote, lambda t: t.read([(0, X)])).value == [b"xx"]


def so_are_plain_calls(world: MoveScene) -> bool:
    return world.behind_a_move(world.source, lambda t: t.read([(0, X)])).value == [b"xx"]


def so_are_locks(world: MoveScene) -> bool:
    return world.behind_a_move(world.remote, lambda t: t.lock([(0, X)])).value[0][1] == b"xx"


async def _insert(transaction: Any) -> None:
    transaction.put((0, X + b"new"), b"n", 0)
    await transaction.commit()


def a_stale_write_without_a_lock_is_refused(world: MoveScene) -> bool:
    return world.behind_a_move(world.remote, _insert).outcome == "40001"


def a_write_without_a_lock_follows_a_move_that_it_knows_of(world: MoveScene) -> bool:
    world.hold_move(r.Prepare)
    task = Task(_insert(world.begin(world.remote)))
    world.pass_time(0.2)
    world.held = ()
    wait_for(world, lambda: task.done)
    return task.outcome == "ok"


def a_lock_keeps_its_vshard_and_no_other(world: MoveScene) -> bool:
    holder = world.begin(world.remote)
    world.do(append(holder, X, b"h"))
    world.want(3, X, Y)
    world.pass_time(3)
    places = world.group_of(X), world.group_of(Y)
    world.do(holder.commit())
    wait_for(world, lambda: world.group_of(X) == 3)
    return places == (2, 3)


def who_relies_on_an_absent_key_fails_when_it_has_moved(world: MoveScene) -> bool:
    reader = world.begin(world.remote, Level.SERIALIZABLE)
    assert world.do(reader.read([(0, Y)])) == [None]
    world.move(3, Y)
    world.write(world.leader, Y)
    world.do(append(reader, X, b"r"))
    return world.end_of(reader.commit()).outcome == "40001"


def a_scan_waits_until_the_new_group_knows_of_the_cut(world: MoveScene) -> bool:
    world.hold_move(r.Finish)
    return world.do(world.begin(world.remote).scan(0, X, X + b"\0", 9)) == [(X, b"x")]


def what_is_written_just_before_the_fence_moves_along(world: MoveScene) -> bool:
    world.hold_move(m.FenceCut)
    world.write(world.remote, X)
    world.held = ()
    world.move(3, X)
    return world.do(world.begin(world.remote).read([(0, X)])) == [b"xx"]


async def _nothing(*_: Any) -> None:
    """Leave a step out."""


async def _no_notes(*_: Any) -> m.NotedRows:
    return m.NotedRows([], 0, has_more=False)


CANARIES = refuting(
    (stale_reads_are_routed_again, Reads, "for_routing", lambda *given: given[-1]),
    (so_are_plain_calls, LocalGroups, "_is_ahead", lambda *_: False),
    (so_are_locks, VshardMoves, "check_vshards", lambda *_: None),
    (a_stale_write_without_a_lock_is_refused, Validator, "_check_fences", lambda *_: None),
    (
        a_write_without_a_lock_follows_a_move_that_it_knows_of,
        Relocation,
        "pin_unlocked",
        _nothing,
    ),
    (a_lock_keeps_its_vshard_and_no_other, VshardMoves, "_locked_vshards", lambda _: {}),
    (
        who_relies_on_an_absent_key_fails_when_it_has_moved,
        Validator,
        "_check_cutovers",
        lambda *_: None,
    ),
    (
        a_scan_waits_until_the_new_group_knows_of_the_cut,
        Validator,
        "_add_pending_cutover",
        lambda *_: None,
    ),
    (what_is_written_just_before_the_fence_moves_along, Copies, "_read_notes", _no_notes),
)


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(MoveScene)


def test_a_copy_that_is_called_off_is_swept() -> None:
    world = MoveScene()
    world.hold_move(m.FenceCut)
    group = world.remote.machines[3]
    wait_for(world, lambda: group.newest(X) == b"x")
    world.want(0, X)
    world.held = ()
    wait_for(world, lambda: group.newest(X) is None)
    world.write(world.remote, X)
    assert world.group_of(X) == 2


def test_silent_process_does_not_delay_a_move() -> None:
    world = MoveScene()
    world.isolate(world.remote)
    world.move(1, X)
    assert not world.ended_at

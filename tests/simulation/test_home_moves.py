"""Moves of homes (PROTOCOL rules 113 to 115): seeds, and schedules with canaries."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from unittest.mock import patch

import pytest

from cluster.metadata.command import CreateHome
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import TRANSACTION_STORAGE_ID, index_prefix, prefix_range
from nodedb.kv.leader import copies
from nodedb.kv.leader.moves import VshardMoves
from nodedb.kv.leader.reads import Reads
from nodedb.kv.log_commands import CollectGarbage, RowWrites, encode_log_command
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.kv.vshards import home_keys
from nodedb.txn.sharding.copying_move import CopyingMove
from tests.lib.memory_engine import MemoryEngine
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    refuting,
)
from tests.simulation.home_moves import HOME, OTHER_HOME, MovingHomesWorld, small_copies
from tests.simulation.scene import X, append, wait_for
from tests.simulation.test_copying_moves import MoveScene
from tests.simulation.workloads import LISTS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

KEYS = [LISTS + number.to_bytes(4, "big") for number in range(1, 21)]


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2])
def test_no_checker_fires(seed: int) -> None:
    world = MovingHomesWorld(seed)
    world.run()
    assert {"CutoverFence", "CopyAdvanced", "SweptRows"} <= (+world.paths).keys()
    assert HOME in {moved.vshard for moved in world.cluster.moved}


@pytest.fixture
def homes() -> Iterator[None]:
    with small_copies():
        yield


class HomeScene(MoveScene):
    """The home of ``KEYS``, which all have the row "x", is in group 2."""

    def __init__(self, seed: int = 1) -> None:
        self.asked: list[r.Request] = []
        self.is_held: Callable[[r.Request], bool] = lambda _: False
        super().__init__(seed)
        self.put(dict.fromkeys(KEYS, b"x"))

    def want(self, group_id: int, *keys: bytes) -> None:
        if not self.cluster.homes:
            assert self._order(CreateHome(1, 1))
            wait_for(self, lambda: bool(self.cluster.homes))
        super().want(group_id, *keys[:1])

    async def hold_up(self, node: Any, request: r.Request) -> None:
        self.asked.append(request)
        while self.is_held(request):
            self.is_holding = True
            await node.coordinator.pause(0.01)

    def hold_from(self, is_held: Callable[[r.Request], bool]) -> None:
        """Let things go on until a request of some kind is made, which stays on its way."""
        self.is_held, self.is_holding = is_held, False
        wait_for(self, lambda: self.is_holding)

    def hold_copy_amid(self) -> None:
        """Begin to move the home to group 3, and stop when half of it is copied and saved."""
        self.want(3, X)
        self.hold_from(lambda request: isinstance(request, m.ReadCopy) and request.start > KEYS[10])

    def writing(self, rows: dict[bytes, bytes]) -> Any:
        transaction = self.begin(self.remote)
        self.do(transaction.lock([(0, key) for key in rows]))
        for key, payload in rows.items():
            transaction.put((0, key), payload, 0)
        return transaction

    def put(self, rows: dict[bytes, bytes]) -> None:
        self.do(self.writing(rows).commit())

    def lose_notes(self) -> None:
        """Do to the copy what a new leader of the old group does."""
        self.source.machines[2].notes = None

    def finish(self) -> dict[bytes, bytes]:
        """Let the move end, and return the home's rows."""
        self.is_held, self.asked = lambda _: False, []
        wait_for(self, lambda: self.group_of(X) == 3)
        return dict(self.do(self.begin(self.remote).scan(0, *prefix_range(LISTS), 100)))


def a_home_waits_for_its_lock_holder(world: HomeScene) -> bool:
    holder = world.begin(world.remote)
    world.do(append(holder, X, b"h"))
    world.asked.clear()
    world.want(3, X)
    with patch.object(copies, "COPY_SECONDS", 3.0):
        world.pass_time(12)
    if world.group_of(X) != 2:
        return False
    world.do(holder.commit())
    wait_for(world, lambda: world.group_of(X) == 3)
    assert len({each.copy_id for each in world.asked if isinstance(each, m.ReadCopy)}) == 1
    return world.finish()[X] == b"xh"


def a_resumed_copy_has_what_was_written_while_nobody_took_notes(world: HomeScene) -> bool:
    world.hold_copy_amid()
    world.lose_notes()
    changes = {KEYS[0]: b"new", KEYS[1]: b"", KEYS[15]: b"", LISTS + bytes(4): b"first"}
    world.put(changes)
    rows = world.finish()
    starts = [request.start for request in world.asked if isinstance(request, m.ReadCopy)]
    assert min(starts) > KEYS[10], "it does not begin again"
    return rows == {key: row for key, row in (dict.fromkeys(KEYS, b"x") | changes).items() if row}


def progress_waits_for_a_commit_with_an_earlier_timestamp(world: HomeScene) -> bool:
    transaction = world.writing({KEYS[0]: b"late"})
    elsewhere = next(
        key
        for number in range(99)
        if world.group_of(key := index_prefix(150, 1) + bytes((number,))) != 2
    )
    world.do(transaction.lock([(0, elsewhere)]))  # Its group becomes the primary.
    transaction.put((0, elsewhere), b"y", 0)
    coordinator = world.remote.router.coordinator
    send = coordinator.send
    # Group 2 learns of the outcome only when it asks for it, 3 s later.
    coordinator.send = lambda *given: None if isinstance(given[1], r.Finish) else send(*given)
    world.do(transaction.commit())
    world.want(3, X)
    world.is_held = lambda request: isinstance(request, m.FenceCut)
    world.pass_time(1.5)
    world.lose_notes()
    world.pass_time(3)
    return world.finish()[KEYS[0]] == b"late"


async def _nothing(*_: Any) -> None:
    """Leave a step out."""


CANARIES = refuting(
    (a_home_waits_for_its_lock_holder, VshardMoves, "_locked_vshards", lambda _: {}),
    (
        a_resumed_copy_has_what_was_written_while_nobody_took_notes,
        CopyingMove,
        "_recall_writes",
        _nothing,
    ),
    (progress_waits_for_a_commit_with_an_earlier_timestamp, Reads, "settle_tables", _nothing),
)


@pytest.mark.usefixtures("homes")
@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(HomeScene)


@pytest.mark.usefixtures("homes")
def test_a_new_metadata_leader_resumes_the_copy() -> None:
    world = HomeScene()
    world.hold_copy_amid()
    world.leader.crash(power_loss=False)
    world.pass_time(5)
    assert world.finish() == dict.fromkeys(KEYS, b"x")
    assert all(each.start > KEYS[10] for each in world.asked if isinstance(each, m.ReadCopy))
    assert world.paths["CopyResumed"]


@pytest.mark.usefixtures("homes")
def test_a_copy_begins_again_if_a_deletion_may_have_been_collected() -> None:
    world = HomeScene()
    world.hold_copy_amid()
    world.lose_notes()
    world.put({KEYS[1]: b""})
    group = world.source.machines[2]
    collect = CollectGarbage(group.last_timestamp)
    world.source.run(
        lambda: world.source.replicator.propose(2, encode_log_command(collect), collect)
    )()
    wait_for(world, lambda: group.watermark == collect.watermark)
    group.collect(b"", 1000)
    assert group.rows.get(KEYS[1]) is None
    assert world.finish() == {key: b"x" for key in KEYS if key != KEYS[1]}


def found_keys(vshards: set[int], writes: list[tuple[int, bytes]]) -> list[bytes]:
    """Return the keys of a group at which a search stops that reads one key at a time."""
    group = DataGroup(2, MemoryEngine())
    group.apply(RowWrites(10, 0, [(*write, b"x") for write in writes]), 1)
    found, start = [], home_keys.skip_others(group.rows, vshards, b"")
    while start is not None:
        found.append(start)
        start = home_keys.skip_others(group.rows, vshards, start + b"\0")
    return found


def test_a_move_reads_only_its_own_prefixes() -> None:
    """The canary puts keys of two homes under one prefix, and the move misses one."""
    hashed, ours, theirs = (index_prefix(number, 1) for number in (100, 101, 102))
    writes = [(7, hashed + b"a"), (9, hashed + b"b"), (HOME, ours + b"a"), (HOME, ours + b"b")]
    writes += [(OTHER_HOME, theirs + b"a")]
    assert found_keys({HOME}, writes) == [ours + b"a", ours + b"b"]
    assert found_keys({9}, writes) == [hashed + b"a", hashed + b"b"]
    assert theirs + b"b" not in found_keys({HOME}, [*writes, (HOME, theirs + b"b")])


@pytest.mark.parametrize("vshard", [HOME, 9])
def test_a_move_finds_commit_records_behind_those_of_another_home(vshard) -> None:
    records = index_prefix(TRANSACTION_STORAGE_ID, 2)
    writes = [(OTHER_HOME, records + b"a"), (vshard, records + b"b")]
    assert records + b"b" in found_keys({vshard}, writes)

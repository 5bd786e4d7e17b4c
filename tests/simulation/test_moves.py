"""A few seeds of vshards that move beside everything else; ``make sim WORLD=moves`` for the many."""

from __future__ import annotations

import pytest

from cluster.metadata.command import WantVshards
from nodedb.kv.keys import vshard_of
from nodedb.txn.participants import Level
from tests.lib.small_cluster import Task
from tests.simulation.moves import OLD_VERSION, KeyedTransaction, MovingWorld, StandaloneWorld
from tests.simulation.scene import serving_node, wait_for
from tests.simulation.workloads import LISTS


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(1, 9), 20, 1139, 2078, 5000])
def test_no_checker_fires(seed: int) -> None:
    world = MovingWorld(seed)
    world.run()
    assert world.answers["ok"] > 50
    taken = {"plain lock", "read without a timestamp", "one-step commit"}
    if world.cluster_version > OLD_VERSION:
        taken |= {"VshardFence", "unknown writer"}
        taken |= {"RowsChunk", "LongIntent"} if world.is_staging else set()
    if seed == 1:
        taken |= {"late unlock", "children found"}
    assert taken <= (+world.paths).keys()


def test_a_standalone_node_commits_in_several_groups_by_one_step() -> None:
    world = StandaloneWorld(1)
    world.run()
    assert world.paths["one step in several groups"] > 10


@pytest.mark.slow
def test_vshards_do_move() -> None:
    world = MovingWorld(2)
    world.run()
    assert sum(node.router.relocation.moved_count for node in world.nodes.values()) > 100


def test_gateway_transactions_cannot_write_during_a_move_or_read_during_cutover() -> None:
    """A timestamp above the cutover, with the earlier routing, would show no rows."""
    world = MovingWorld(1)
    node = serving_node(world)
    seen: dict[str, tuple[bool, bool]] = {}

    def look(step: str) -> None:
        entry = node.choice.older.gateway_statements._own_entry(1)
        seen[step] = entry.timestamp > 0, entry.may_write

    node.router.relocation.pass_step = look
    look("before")
    vshard = vshard_of(LISTS[6:] + bytes(4))
    target = 2 if node.metadata.cluster.group_of_vshard(vshard) != 2 else 3
    assert world._order(WantVshards(target, (vshard,)))
    wait_for(world, lambda: node.metadata.cluster.group_of_vshard(vshard) == target)
    wait_for(world, lambda: not node.router.relocation.phase)
    look("after")
    assert seen == {
        "before": (True, True),
        "relocation/copied": (True, False),
        "relocation/fenced": (True, False),
        "relocation/prepared": (False, False),
        "relocation/decided": (True, False),
        "after": (True, True),
    }


def test_read_of_an_absent_key_conflicts_after_its_vshard_has_moved() -> None:
    """It is inserted in its new group, and the old one, which was read, hears nothing of it."""
    world = MovingWorld(1)
    node = serving_node(world)
    read, other = (LISTS + number.to_bytes(4, "big") for number in (1, 2))
    vshard = vshard_of(read[6:])

    async def put(transaction: KeyedTransaction, key: bytes) -> None:
        await transaction.begin_statement()
        await transaction.lock([(0, key)])
        transaction.put((0, key), b"x", vshard_of(key[6:]))
        await transaction.commit()

    reader = KeyedTransaction(node, Level.SERIALIZABLE)
    task = Task(reader.read([(0, read)]))
    wait_for(world, lambda: task.done)
    assert task.value == [None]
    assert world._order(WantVshards(2, (vshard,)))
    wait_for(world, lambda: node.metadata.cluster.group_of_vshard(vshard) == 2)
    for transaction, key, expected in (
        (KeyedTransaction(node, Level.READ_COMMITTED), read, "ok"),
        (reader, other, "40001"),
    ):
        task = Task(put(transaction, key))
        wait_for(world, lambda task=task: task.done)
        assert task.outcome == expected

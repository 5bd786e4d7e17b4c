"""Random interleavings of an index build with the table's writers, and with losses of power.

Whatever the order, a finished index holds exactly what the table's rows say, and one that could not
be finished leaves nothing behind.
"""

from __future__ import annotations

import pytest

from nodedb.derived.index_build import build, index_order
from nodedb.txn.buffer import sliced_sort
from tests.unit.nodedb.derived.index_build.online import (
    KINDS,
    World,
    run_until_power_loss,
    small_batches,
)

SEEDS = 40
MANY_SEEDS = range(10_000, 11_000)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("batch_rows", [1, 3, 100])
def test_the_index_equals_the_table(
    kind: str, batch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    check_seeds(kind, batch_rows, range(SEEDS), monkeypatch)


def in_index_order(monkeypatch: pytest.MonkeyPatch, stretch_bytes: int) -> None:
    monkeypatch.setattr(build, "UNORDERED_ROWS", 0)
    monkeypatch.setattr(index_order, "STRETCH_BYTES_MAX", stretch_bytes)
    monkeypatch.setattr(sliced_sort, "RUN_KEYS", 3)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["plain", "unique"])
@pytest.mark.parametrize(("batch_rows", "stretch_bytes"), [(1, 300), (2, 1 << 20), (100, 1 << 20)])
def test_the_index_equals_the_table_when_it_is_filled_in_its_order(
    kind: str, batch_rows: int, stretch_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    in_index_order(monkeypatch, stretch_bytes)
    check_seeds(kind, batch_rows, range(SEEDS), monkeypatch)


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("batch_rows", [1, 3])
def test_the_index_equals_the_table_in_thousands_of_orders(
    kind: str, batch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    check_seeds(kind, batch_rows, MANY_SEEDS, monkeypatch)


def test_an_insert_passes_an_entry_that_a_failed_build_left(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    check_seeds("unique", 1, range(10_002, 10_003), monkeypatch)


def check_seeds(kind: str, batch_rows: int, seeds: range, monkeypatch: pytest.MonkeyPatch) -> None:
    small_batches(monkeypatch, batch_rows)
    for seed in seeds:
        # Few values make unique keys collide, many let the build succeed.
        world = World(seed, kind, values=(8, 1000)[seed % 2])
        world.start(sessions=4, count=6)
        world.run()
        found = world.check()
        assert (found == "gone") == (world.outcome is not None), f"seed {seed}"


@pytest.mark.thorough
def test_duplicates_end_the_build_and_leave_nothing() -> None:
    outcomes = set()
    for seed in range(SEEDS):
        world = World(seed, "unique", values=8)
        world.start(sessions=4, count=6)
        world.run()
        found = world.check()
        outcomes.add(found)
        assert (found == "gone") == (world.outcome is not None), seed
        if world.outcome is not None:
            assert str(world.outcome) == 'could not create unique index "t_value"'
    assert outcomes == {"gone", "public"}


def test_no_writer_is_the_victim_of_a_build() -> None:
    """Writers of one row each have no cycle of their own."""
    for seed in range(SEEDS):
        world = World(seed, "plain")
        world.start(sessions=5, count=6, rows_max=1)
        world.run()
        assert world.check() == "public"
        assert world.deadlocks == 0, seed


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("kind", "stretch_bytes"), [*((kind, 0) for kind in KINDS), ("plain", 300), ("unique", 300)]
)
def test_a_build_survives_losses_of_power(
    kind: str, stretch_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    if stretch_bytes:
        in_index_order(monkeypatch, stretch_bytes)
    small_batches(monkeypatch, 2)
    crashes = resumed = 0
    for seed in range(SEEDS):
        world = World(seed, kind)
        builds = True
        for _ in range(4):
            world.node.disk.operations_left = world.chance.randrange(2, 80)
            world.start(sessions=3, count=5, builds=builds)
            if not run_until_power_loss(world):
                break
            crashes += 1
            world.crash()
            resumed += bool(world.changes._builds)
            builds = not world.table.indexes and not world.changes._builds and builds
        world.node.disk.operations_left = -1
        world.settle()
        world.check()
    assert crashes > SEEDS // 2
    assert resumed > 10
